// SPDX-License-Identifier: Apache-2.0

package devicerelay

import (
	"context"
	"crypto/ed25519"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"

	"github.com/gorilla/websocket"
	"golang.org/x/sync/errgroup"
)

// Sell connects a device to a portal, announces the device's offer there, and handles requests concurrently, until the
// connection breaks or ctx ends.
func Sell(ctx context.Context, portal string, seed [32]byte, o Offer, onLogin func(),
	handle func(context.Context, *Request) Reply,
) error {
	var handlers errgroup.Group
	handlers.SetLimit(maxPendingRequests)
	ctx, cancel := context.WithCancel(ctx)
	defer func() {
		cancel()
		_ = handlers.Wait()
	}()
	ws, err := dial(ctx, fmt.Sprintf("%s/v1/devices/%x/seller", strings.TrimSuffix(portal, "/"), o.Device))
	if err != nil {
		return err
	}
	c := newConn(ctx, ws)
	var challenge string
	if err := c.ReadJSON(&challenge); err != nil {
		return err
	}
	c.send(login{o.Price, ed25519.Sign(ed25519.NewKeyFromSeed(seed[:]), loginMessage(challenge, o.Price)), o.Calls})
	var result Reply
	if err := c.ReadJSON(&result); err != nil {
		return err
	}
	if result.Refusal != nil && o.Price == 0 {
		return fmt.Errorf("%w; if the portal is too old to relay calls, upgrade it or use --listen", result.Refusal)
	}
	if result.Refusal != nil {
		return result.Refusal
	}
	c.keepAlive(ctx)
	onLogin()
	for {
		var q Request
		if err := c.ReadJSON(&q); err != nil {
			return err
		}
		handlers.Go(func() error {
			reply := handle(ctx, &q)
			reply.ID = q.ID
			c.send(&reply)
			return nil
		})
	}
}

func dial(ctx context.Context, url string) (*websocket.Conn, error) {
	d := websocket.Dialer{Proxy: http.ProxyFromEnvironment, HandshakeTimeout: peerTimeout}
	ws, response, err := d.DialContext(ctx, "ws"+strings.TrimPrefix(url, "http"), nil)
	if err == nil {
		return ws, nil
	}
	if r := new(Refusal); response != nil && json.NewDecoder(response.Body).Decode(r) == nil {
		return nil, r
	}
	return nil, err
}
