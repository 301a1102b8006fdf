// SPDX-License-Identifier: Apache-2.0

package paywall

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"sync/atomic"
)

const (
	maxDirectConnections = 512
	// maxTunnels is below the portal's limit for a device. The portal cannot identify callers, so the device decides
	// which tunnel to close.
	maxTunnels = 128
	// maxBytesBeforeRequest bounds the TLS handshake together with the first request's header. crypto/tls alone would
	// accept and retain 256 KiB of client certificates per connection.
	maxBytesBeforeRequest = 64 << 10
)

var errHandshakeTooLarge = errors.New("the TLS handshake is too large")

// fairListener limits the open connections of a listener. At the limit, it closes a connection of the party that has
// the most, so idle or slow connections never keep a new caller out.
type fairListener struct {
	net.Listener
	limit int
	clock atomic.Uint64 // orders the uses of the connections

	mu   sync.Mutex
	open map[*connection]struct{}
}

func newFairListener(l net.Listener) *fairListener {
	limit := maxDirectConnections
	if _, ok := l.(*Tunnels); ok {
		limit = maxTunnels
	}
	return &fairListener{Listener: l, limit: limit, open: make(map[*connection]struct{})}
}

// Accept implements net.Listener.
func (l *fairListener) Accept() (net.Conn, error) {
	raw, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	c := &connection{Conn: raw, listener: l, cancel: func() {}}
	if remote, ok := raw.RemoteAddr().(*net.TCPAddr); ok {
		c.address = remote.AddrPort().Addr()
	}
	c.markUsed()
	if victim := l.add(c); victim != nil {
		_ = victim.Close()
	}
	return c, nil
}

// add registers a connection. If that exceeds the limit, it returns the least recently used connection of the largest
// party. Addresses are easier to obtain than accounts, so accounts are exempt while most connections are anonymous.
func (l *fairListener) add(c *connection) (victim *connection) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.open[c] = struct{}{}
	if len(l.open) <= l.limit {
		return nil
	}
	counts, anonymousCount := make(map[party]int), 0
	for c := range l.open {
		p := c.party()
		counts[p]++
		if p.account == 0 {
			anonymousCount++
		}
	}
	largest := 0
	for c := range l.open {
		p := c.party()
		if p.account != 0 && anonymousCount > l.limit/2 {
			continue
		}
		if n := counts[p]; victim == nil || n > largest || n == largest && c.usedAt.Load() < victim.usedAt.Load() {
			victim, largest = c, n
		}
	}
	return victim
}

// connection is a caller's connection below TLS.
type connection struct {
	net.Conn
	listener           *fairListener
	address            netip.Addr    // zero for a tunnel
	account            atomic.Uint64 // zero until a request has identified the caller
	usedAt             atomic.Uint64
	hasRequest         atomic.Bool
	bytesBeforeRequest int
	// cancel ends the waits of the connection's request. The server notices a close only while it reads.
	cancel context.CancelFunc
}

func (c *connection) markUsed() { c.usedAt.Store(c.listener.clock.Add(1)) }

func (c *connection) party() party { return c.partyWith(c.account.Load()) }

func (c *connection) partyWith(account uint64) party {
	if account != 0 {
		return party{account: account}
	}
	return party{address: c.address}
}

// Read implements net.Conn.
func (c *connection) Read(p []byte) (int, error) {
	if c.hasRequest.Load() {
		return c.Conn.Read(p)
	}
	if c.bytesBeforeRequest > maxBytesBeforeRequest {
		return 0, errHandshakeTooLarge
	}
	n, err := c.Conn.Read(p)
	c.bytesBeforeRequest += n
	return n, err
}

// Close implements net.Conn.
func (c *connection) Close() error {
	c.listener.mu.Lock()
	delete(c.listener.open, c)
	c.listener.mu.Unlock()
	c.cancel()
	return c.Conn.Close()
}

type connectionKey struct{}

// trackConnections makes a server record the use of its connections, which must be TLS connections over a fairListener.
func trackConnections(server *http.Server) {
	unwrap := func(c net.Conn) *connection { return c.(*tls.Conn).NetConn().(*connection) }
	server.ConnContext = func(ctx context.Context, c net.Conn) context.Context {
		conn := unwrap(c)
		ctx, conn.cancel = context.WithCancel(ctx)
		return context.WithValue(ctx, connectionKey{}, conn)
	}
	server.ConnState = func(c net.Conn, state http.ConnState) {
		if state == http.StateActive {
			unwrap(c).hasRequest.Store(true)
			unwrap(c).markUsed()
		}
	}
}

func connectionOf(r *http.Request) *connection {
	return r.Context().Value(connectionKey{}).(*connection)
}
