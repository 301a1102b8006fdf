// SPDX-License-Identifier: Apache-2.0

package ocpp

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gorilla/websocket"
)

// connection is the websocket of a station.
type connection struct {
	socket *websocket.Conn
	closed chan struct{}
	// writeMu serialises writes. It is also held while a call from the station is handled, so that the response is sent
	// before any command that the call triggers.
	writeMu sync.Mutex
	// callSemaphore admits one command at a time, because OCPP allows one outstanding call in each direction.
	callSemaphore  chan struct{}
	pendingCommand atomic.Pointer[pendingCommand]
}

// write calls the function compose, and sends the resulting message unless it is nil.
func (c *connection) write(compose func() []any) error {
	c.writeMu.Lock()
	defer c.writeMu.Unlock()
	message := compose()
	if message == nil {
		return nil
	}
	return errors.Join(c.socket.SetWriteDeadline(time.Now().Add(peerTimeout)), c.socket.WriteJSON(message))
}

// serveConnection answers calls until the connection ends.
func (e *Endpoint) serveConnection(ctx context.Context, socket *websocket.Conn) error {
	c := &connection{socket: socket, closed: make(chan struct{}), callSemaphore: make(chan struct{}, 1)}
	e.currentConn.Store(c)
	defer close(c.closed)
	defer e.currentConn.Store(nil)
	extendDeadline := func() error { return socket.SetReadDeadline(time.Now().Add(3 * Heartbeat)) }
	pong := socket.PingHandler()
	for {
		socket.SetPingHandler(func(data string) error { return errors.Join(extendDeadline(), pong(data)) })
		if err := errors.Join(ctx.Err(), extendDeadline()); err != nil {
			return err
		}
		_, message, err := socket.NextReader()
		if err != nil {
			return err
		}
		socket.SetPingHandler(pong) // pings do not extend the deadline for reading a message
		if err := e.receive(ctx, c, message); err != nil {
			return err
		}
	}
}

// receive reads and answers one message.
func (e *Endpoint) receive(ctx context.Context, c *connection, message io.Reader) error {
	if err := c.socket.SetReadDeadline(time.Now().Add(cmp.Or(e.messageTimeout, Heartbeat))); err != nil {
		return err
	}
	text, err := io.ReadAll(io.LimitReader(message, MessageMost+1))
	if err != nil {
		return err
	}
	if len(text) <= MessageMost {
		return c.write(func() []any { return e.answer(ctx, text) })
	}
	f := readAbridged(io.MultiReader(bytes.NewReader(text), message))
	if _, err := io.Copy(io.Discard, message); err != nil {
		return err
	}
	return c.write(func() []any { return e.rejectOversized(ctx, &f) })
}
