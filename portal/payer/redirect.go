// SPDX-License-Identifier: Apache-2.0

package payer

import (
	"context"
	"fmt"
	"net/http"

	"github.com/edgebft/edgebft/portal/internal/direct"
)

// redirect carries a call's state to the next request when http.Client follows a redirect. It is stored in the
// request's context, with redirect{} as the key.
type redirect struct {
	device         *device
	idempotencyKey string
	amountAtRisk   uint64
}

// requestForResponse returns the request to store in Response.Request. If the response is a redirect, that request's
// context carries the call's state to the next request.
func (c *call) requestForResponse(response *http.Response) *http.Request {
	if response.Header.Get("Location") == "" {
		return c.originalRequest
	}
	next := redirect{c.device, c.request.Header.Get(direct.KeyHeader), c.amountAtRisk}
	return c.originalRequest.WithContext(context.WithValue(c.originalRequest.Context(), redirect{}, next))
}

// followRedirect continues a redirected call, under the spending limit of the original call. It rejects a redirect to
// another device. A device could otherwise use the payer's key to call the paid and owner-only routes of other devices.
func (c *call) followRedirect(from *http.Response) error {
	var previous redirect
	if from.Request != nil {
		previous, _ = from.Request.Context().Value(redirect{}).(redirect)
	}
	if previous.device != c.device {
		return fmt.Errorf("refusing a redirect from another host to device %s; call that device directly", c.hexID)
	}
	c.amountAtRisk = previous.amountAtRisk
	// each request needs its own idempotency key
	c.request.Header.Set(direct.KeyHeader, previous.idempotencyKey+"/redirect")
	return nil
}
