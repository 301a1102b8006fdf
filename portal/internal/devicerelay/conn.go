// SPDX-License-Identifier: Apache-2.0

package devicerelay

import (
	"context"
	"sync"
	"time"

	"github.com/gorilla/websocket"

	"github.com/edgebft/edgebft/internal/base/ctxtime"
)

const (
	peerTimeout        = 15 * time.Second // bounds a handshake, a write or a reply; also the ping interval
	maxMessageSize     = 4 << 10
	maxPendingRequests = 1024 // requests per device
)

// conn is the WebSocket connection between a device and its portal. Both sides use this type.
type conn struct {
	*websocket.Conn
	writeMu sync.Mutex
}

// newConn wraps a WebSocket, which is closed when ctx ends.
func newConn(ctx context.Context, ws *websocket.Conn) *conn {
	context.AfterFunc(ctx, func() { _ = ws.Close() })
	ws.SetReadLimit(maxMessageSize)
	_ = ws.SetReadDeadline(time.Now().Add(peerTimeout))
	return &conn{Conn: ws}
}

// keepAlive makes reads fail once the peer stops answering pings.
func (c *conn) keepAlive(ctx context.Context) {
	extend := func(string) error { return c.SetReadDeadline(time.Now().Add(3 * peerTimeout)) }
	_ = extend("")
	c.SetPongHandler(extend)
	go func() {
		for {
			if ctxtime.Sleep(ctx, peerTimeout) != nil {
				return
			}
			_ = c.WriteControl(websocket.PingMessage, nil, time.Now().Add(peerTimeout))
		}
	}()
}

// send writes a message. If the write fails, send closes the connection, so that the next read reports the failure.
func (c *conn) send(message any) {
	c.writeMu.Lock()
	defer c.writeMu.Unlock()
	_ = c.SetWriteDeadline(time.Now().Add(peerTimeout))
	if c.WriteJSON(message) != nil {
		_ = c.Close()
	}
}
