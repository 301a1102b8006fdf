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

// connections bounds a server's connections by closing old ones. If new connections had to wait instead, any sender
// could lock out the devices by holding all of them, and so could a large fleet of idle devices.
type connections struct {
	limit int

	mu  sync.Mutex
	all map[net.Conn]*connection
	// anonymous lists the connections that have not yet carried an authenticated request. idle lists the authenticated
	// connections that are between requests. Both are ordered oldest first.
	anonymous, idle list.List
}

type connection struct {
	net.Conn
	place *list.Element // nil during an authenticated request
}

type connectionKey struct{}

func newConnections(limit int) *connections {
	return &connections{limit: limit, all: make(map[net.Conn]*connection)}
}

func (t *connections) watch(s *http.Server) { s.ConnContext, s.ConnState = t.add, t.onState }

func (t *connections) add(ctx context.Context, conn net.Conn) context.Context {
	t.mu.Lock()
	defer t.mu.Unlock()
	c := &connection{Conn: conn}
	t.all[conn], c.place = c, t.anonymous.PushBack(c)
	if len(t.all) > t.limit {
		t.evict()
	}
	return context.WithValue(ctx, connectionKey{}, c)
}

// evict leaves a quarter of the limit to anonymous connections, which gives new devices time to authenticate.
func (t *connections) evict() {
	oldest := t.idle.Front()
	if oldest == nil || t.anonymous.Len() > t.limit/4 {
		oldest = t.anonymous.Front()
	}
	c := oldest.Value.(*connection)
	t.unlist(c)
	delete(t.all, c.Conn)
	conn := c.Conn
	if secure, ok := conn.(*tls.Conn); ok { // its Close would wait for the peer to read
		conn = secure.NetConn()
	}
	_ = conn.Close()
}

func (t *connections) unlist(c *connection) {
	if c.place != nil {
		t.anonymous.Remove(c.place) // only the list that has the element removes it
		t.idle.Remove(c.place)
		c.place = nil
	}
}

// protect keeps the connection of an authenticated request open until its response is written.
func (t *connections) protect(r *http.Request) {
	if c, ok := r.Context().Value(connectionKey{}).(*connection); ok {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.unlist(c)
	}
}

func (t *connections) onState(conn net.Conn, state http.ConnState) {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch c := t.all[conn]; {
	case c == nil:
	case state == http.StateIdle && c.place == nil:
		c.place = t.idle.PushBack(c)
	case state == http.StateClosed:
		t.unlist(c)
		delete(t.all, conn)
	}
}
