// SPDX-License-Identifier: Apache-2.0

package paywall

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"sync"

	"github.com/anacrolix/chansync"
	"golang.org/x/net/netutil"
	"golang.org/x/sync/errgroup"

	"github.com/edgebft/edgebft/internal/system/httpserver"
	"github.com/edgebft/edgebft/portal/internal/direct"
)

const (
	// maxConnections is the maximum number of open connections per listener. Further connections wait.
	maxConnections = 512
	// maxConnectionsPerAddress keeps one host from taking all connections. Tunnels are limited by the portal instead.
	maxConnectionsPerAddress = maxConnections / 4
)

// limitConnsPerAddress returns a callback for http.Server.ConnState. The callback closes a new connection if its remote
// address already has maxConnectionsPerAddress connections.
func limitConnsPerAddress() func(net.Conn, http.ConnState) {
	var mu sync.Mutex
	open := make(map[netip.Addr]int)
	return func(c net.Conn, state http.ConnState) {
		remote, ok := c.RemoteAddr().(*net.TCPAddr)
		if !ok {
			return
		}
		mu.Lock()
		defer mu.Unlock()
		switch host := remote.AddrPort().Addr(); state {
		case http.StateNew:
			if open[host]++; open[host] > maxConnectionsPerAddress {
				_ = c.Close()
			}
		case http.StateClosed:
			if open[host]--; open[host] == 0 {
				delete(open, host)
			}
		}
	}
}

// Serve accepts TLS connections on the listeners until the server's context ends, and then closes the listeners. seed
// is the device's private key.
func (s *Server) Serve(seed [32]byte, listeners ...net.Listener) error {
	defer s.closeIdle()
	server, config := httpserver.New(s), direct.ServerTLS(seed)
	server.ErrorLog = slog.NewLogLogger(s.Logger.Handler(), slog.LevelDebug) // anyone can cause handshake errors
	server.ConnState = limitConnsPerAddress()
	group, ctx := errgroup.WithContext(s.ctx)
	for _, l := range listeners {
		group.Go(func() error { return server.Serve(tls.NewListener(netutil.LimitListener(l, maxConnections), config)) })
	}
	<-ctx.Done()
	_ = server.Close()
	err := group.Wait()
	if s.shutdownMu.Lock(); s.ctx.Err() != nil { // waits for the handlers
		return nil
	}
	return err
}

// Tunnels is a listener for the connections that arrive through a portal.
type Tunnels struct {
	connections chan net.Conn
	closed      chansync.SetOnce
}

// NewTunnels returns an open listener.
func NewTunnels() *Tunnels { return &Tunnels{connections: make(chan net.Conn)} }

// Add passes a connection to Accept. If ctx ends first, Add closes the connection.
func (t *Tunnels) Add(ctx context.Context, c net.Conn) {
	select {
	case t.connections <- c:
	case <-ctx.Done():
		_ = c.Close()
	}
}

// Accept implements net.Listener.
func (t *Tunnels) Accept() (net.Conn, error) {
	select {
	case c := <-t.connections:
		return c, nil
	case <-t.closed.Done():
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (t *Tunnels) Close() error {
	t.closed.Set()
	return nil
}

// Addr implements net.Listener.
func (*Tunnels) Addr() net.Addr { return new(net.TCPAddr) }
