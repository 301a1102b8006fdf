// SPDX-License-Identifier: Apache-2.0

package paywall

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net"

	"github.com/anacrolix/chansync"
	"golang.org/x/sync/errgroup"

	"github.com/edgebft/edgebft/internal/base/httpserver"
	"github.com/edgebft/edgebft/portal/internal/direct"
)

// Serve accepts TLS connections on the listeners until the server's context ends, and then closes the listeners. seed
// is the device's private key.
func (s *Server) Serve(seed [32]byte, listeners ...net.Listener) error {
	defer s.closeIdle()
	server, config := httpserver.New(s), direct.ServerTLS(seed)
	server.ErrorLog = slog.NewLogLogger(s.Logger.Handler(), slog.LevelDebug) // anyone can cause handshake errors
	trackConnections(server)
	group, ctx := errgroup.WithContext(s.ctx)
	for _, l := range listeners {
		group.Go(func() error { return server.Serve(tls.NewListener(newFairListener(l), config)) })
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
