// SPDX-License-Identifier: Apache-2.0

package httpgateway

import (
	"container/list"
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"sync"
)

// connectionLimiter limits the number of a server's connections by closing an old connection whenever a new connection
// exceeds the limit. If new connections had to wait instead, an attacker or a large fleet of idle devices could lock
// out other devices by holding all connections.
type connectionLimiter struct {
	limit int

	mu    sync.Mutex
	conns map[net.Conn]*connection
	// unauthenticated lists the connections that have not yet carried an authenticated request. idle lists the
	// authenticated connections that are between requests. Both are ordered oldest first.
	unauthenticated, idle list.List
}

type connection struct {
	net.Conn
	listElement *list.Element // nil during an authenticated request
}

type connectionContextKey struct{}

func newConnectionLimiter(limit int) *connectionLimiter {
	return &connectionLimiter{limit: limit, conns: make(map[net.Conn]*connection)}
}

func (t *connectionLimiter) attachTo(s *http.Server) { s.ConnContext, s.ConnState = t.add, t.onState }

func (t *connectionLimiter) add(ctx context.Context, conn net.Conn) context.Context {
	t.mu.Lock()
	defer t.mu.Unlock()
	c := &connection{Conn: conn}
	t.conns[conn], c.listElement = c, t.unauthenticated.PushBack(c)
	if len(t.conns) > t.limit {
		t.evict()
	}
	return context.WithValue(ctx, connectionContextKey{}, c)
}

// evict closes one connection. It prefers the oldest idle connection, unless unauthenticated connections take up more
// than a quarter of the limit. In that case it closes the oldest unauthenticated connection. Allowing them a quarter of
// the limit gives new devices time to authenticate.
func (t *connectionLimiter) evict() {
	oldest := t.idle.Front()
	if oldest == nil || t.unauthenticated.Len() > t.limit/4 {
		oldest = t.unauthenticated.Front()
	}
	c := oldest.Value.(*connection)
	t.removeFromLists(c)
	delete(t.conns, c.Conn)
	conn := c.Conn
	if secure, ok := conn.(*tls.Conn); ok { // tls.Conn.Close would wait for the peer to read
		conn = secure.NetConn()
	}
	_ = conn.Close()
}

func (t *connectionLimiter) removeFromLists(c *connection) {
	if c.listElement != nil {
		t.unauthenticated.Remove(c.listElement) // Remove does nothing if the element is in the other list
		t.idle.Remove(c.listElement)
		c.listElement = nil
	}
}

// protectFromEviction keeps the connection of an authenticated request open until its response is written.
func (t *connectionLimiter) protectFromEviction(r *http.Request) {
	if c, ok := r.Context().Value(connectionContextKey{}).(*connection); ok {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.removeFromLists(c)
	}
}

func (t *connectionLimiter) onState(conn net.Conn, state http.ConnState) {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch c := t.conns[conn]; {
	case c == nil:
	case state == http.StateIdle && c.listElement == nil:
		c.listElement = t.idle.PushBack(c)
	case state == http.StateClosed:
		t.removeFromLists(c)
		delete(t.conns, conn)
	}
}
