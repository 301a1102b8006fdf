// SPDX-License-Identifier: Apache-2.0

package payer

import (
	"context"
	"fmt"
	"net/http"

	"github.com/edgebft/edgebft/portal/internal/direct"
)

// redirect is the state that a call passes to the request with which http.Client follows its redirect. The zero value
// is the context key.
type redirect struct {
	device *device
	key    string
	risked uint64
}

// responseRequest returns the value of Response.Request. For a redirect, its context carries the call's state.
func (c *call) responseRequest(response *http.Response) *http.Request {
	if response.Header.Get("Location") == "" {
		return c.original
	}
	next := redirect{c.device, c.request.Header.Get(direct.KeyHeader), c.risked}
	return c.original.WithContext(context.WithValue(c.original.Context(), redirect{}, next))
}

// follow continues a redirected call within the same limit. It stays on the device, which could otherwise use the
// payer's key for the paid and owner-only routes of other devices.
func (c *call) follow(from *http.Response) error {
	var previous redirect
	if from.Request != nil {
		previous, _ = from.Request.Context().Value(redirect{}).(redirect)
	}
	if previous.device != c.device {
		return fmt.Errorf("refusing a redirect from another host to device %s; call that device directly", c.name)
	}
	c.risked = previous.risked
	c.request.Header.Set(direct.KeyHeader, previous.key+"/redirect") // a key is valid for only one request
	return nil
}
