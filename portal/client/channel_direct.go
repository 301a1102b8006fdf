// SPDX-License-Identifier: Apache-2.0

package client

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/edgebft/edgebft/portal/internal/direct"
	"github.com/edgebft/edgebft/workloads/market"
)

const (
	// directRetryInterval is the time between two lookups of a device, and the pause after a failed direct connection.
	directRetryInterval  = time.Minute
	lookupTimeout        = 3 * time.Second
	directRequestTimeout = 15 * time.Second
)

// directPath is a channel's direct connection to its device.
type directPath struct {
	link                 *direct.Link // nil if the device has no address
	peer                 direct.Peer
	lookedUpAt, failedAt time.Time
}

// lookUpDeviceAddress looks up the device's address at most once per directRetryInterval. It keeps the last result
// while the portals are down.
func (c *Channel) lookUpDeviceAddress(ctx context.Context) {
	d, api := &c.direct, c.account.client
	if time.Since(d.lookedUpAt) < directRetryInterval {
		return
	}
	d.lookedUpAt = time.Now()
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	if d.peer.Device == (direct.ID{}) {
		var payee direct.Peer
		if api.Get(ctx, fmt.Sprintf("/v1/accounts/%d", c.Payee), &payee) != nil ||
			api.Get(ctx, fmt.Sprintf("/v1/device-keys/%x", payee.Key), &payee) != nil {
			return
		}
		d.peer.Device = payee.Device
	}
	if p, err := direct.Find(ctx, api, d.peer); err == nil && p != d.peer {
		if d.peer, d.link = p, nil; p.Address != "" && !p.Revoked {
			d.link = direct.NewLink(&c.account.wallet.Seed, p, nil)
		}
	}
}

// post sends a promise to the device, directly if possible and otherwise through the portal. A promise that arrives
// over both paths is paid only once.
func (c *Channel) post(ctx context.Context, route string, body []byte, into any) error {
	c.lookUpDeviceAddress(ctx)
	d, path := &c.direct, fmt.Sprintf("%x/%s", c.ID, route)
	if d.link != nil && time.Since(d.failedAt) > directRetryInterval {
		request, cancel := context.WithTimeout(ctx, directRequestTimeout)
		defer cancel()
		err := d.link.Ask(request, direct.ChannelsPath+path, body, into)
		if p, ok := errors.AsType[direct.Problem](err); ok && p.Code != direct.UnknownChannel.Code {
			return &Problem{Title: http.StatusText(p.Status), Status: p.Status, Detail: p.Detail}
		}
		if err == nil {
			return nil
		}
		d.failedAt = time.Now()
	}
	// Limit the wait for the portal, so that the direct connection can be retried even if the portal hangs.
	if d.link != nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, directRequestTimeout)
		defer cancel()
	}
	_, err := c.account.client.send(ctx, http.MethodPost, "/v1/channels/"+path, "application/json", body, into)
	if err != nil {
		d.failedAt = time.Time{}
	}
	return err
}

// fetchPriceFromDevice asks a device for its price per reading, and returns 0 if that fails.
func (c *Client) fetchPriceFromDevice(ctx context.Context, device market.ID) uint64 {
	ctx, cancel := context.WithTimeout(ctx, directRequestTimeout)
	defer cancel()
	var terms direct.Terms
	if p, err := direct.Find(ctx, c, direct.Peer{Device: direct.ID(device)}); err == nil && !p.Revoked {
		link := direct.NewLink(nil, p, nil)
		defer link.CloseIdleConnections()
		_ = link.Ask(ctx, direct.TermsPath, nil, &terms)
	}
	return terms.ReadingPrice
}
