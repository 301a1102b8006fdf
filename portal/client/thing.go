// SPDX-License-Identifier: Apache-2.0

package client

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"net/http"

	"github.com/edgebft/edgebft/workloads/market"
)

// Thing fetches the exact bytes of a device description and verifies them against the hash from the ledger.
func (c *Client) Thing(ctx context.Context, h market.Hash) ([]byte, error) {
	if l := c.selector.provedLedger.Load(); l != nil {
		return firstSuccess(ctx, l.portals, func(ctx context.Context, peer *Client) ([]byte, error) {
			return peer.Thing(ctx, h)
		})
	}
	b, err := c.requestThingDescription(ctx, http.MethodGet, h, "", nil)
	if err == nil && sha256.Sum256(b) != h {
		err = fmt.Errorf("%s returned a description that does not match the ledger's hash %x", c.URL(), h)
	}
	return b, err
}

// PutThing stores a description and returns its hash for the ledger. The parameter model is the device's model, or zero
// if the device is already registered.
func (c *Client) PutThing(ctx context.Context, description []byte, model market.ID) (market.Hash, error) {
	h := market.Hash(sha256.Sum256(description))
	query := ""
	if model != (market.ID{}) {
		query = fmt.Sprintf("?model=%x", model)
	}
	_, err := c.requestThingDescription(ctx, http.MethodPut, h, query, description)
	return h, err
}

func (c *Client) requestThingDescription(ctx context.Context, method string, h market.Hash, query string, body []byte) ([]byte, error) {
	header := http.Header{"Content-Type": {"application/td+json"}}
	a, err := c.roundTrip(ctx, method, fmt.Sprintf("/v1/things/%x%s", h, query), header, body)
	if err != nil {
		return nil, err
	}
	defer a.Body.Close()
	b, err := io.ReadAll(io.LimitReader(a.Body, maxResponseSize))
	if err != nil || a.StatusCode < http.StatusBadRequest {
		return b, err
	}
	p := &Problem{Status: a.StatusCode}
	if json.Unmarshal(b, p) != nil {
		p.Detail = fmt.Sprintf("%s answered %s", c.URL(), a.Status)
	}
	p.setRetry(a.Header)
	return nil, p
}
