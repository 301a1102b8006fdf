// SPDX-License-Identifier: Apache-2.0

package relay

import (
	"context"
	"sync"
	"time"

	"github.com/gorilla/websocket"
)

const (
	timeout        = 15 * time.Second // bounds a handshake, a write or a reply; also the ping interval
	maxMessageSize = 4 << 10
	maxPending     = 1024 // requests per device
)

// conn is either end of a device's connection.
type conn struct {
	*websocket.Conn
	writing sync.Mutex
}

// newConn closes ws when ctx ends.
func newConn(ctx context.Context, ws *websocket.Conn) *conn {
	context.AfterFunc(ctx, func() { _ = ws.Close() })
	ws.SetReadLimit(maxMessageSize)
	_ = ws.SetReadDeadline(time.Now().Add(timeout))
	return &conn{Conn: ws}
}

// keepAlive makes reads fail once the peer stops answering pings.
func (c *conn) keepAlive(ctx context.Context) {
	extend := func(string) error { return c.SetReadDeadline(time.Now().Add(3 * timeout)) }
	_ = extend("")
	c.SetPongHandler(extend)
	go func() {
		for {
			select {
			case <-time.After(timeout):
				_ = c.WriteControl(websocket.PingMessage, nil, time.Now().Add(timeout))
			case <-ctx.Done():
				return
			}
		}
	}()
}

// send closes the connection if the write fails, so that the reader reports the failure.
func (c *conn) send(message any) {
	c.writing.Lock()
	defer c.writing.Unlock()
	_ = c.SetWriteDeadline(time.Now().Add(timeout))
	if c.WriteJSON(message) != nil {
		_ = c.Close()
	}
}
