// SPDX-License-Identifier: Apache-2.0

package paywall

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net"

	"github.com/anacrolix/chansync"
	"golang.org/x/net/netutil"
	"golang.org/x/sync/errgroup"

	"github.com/edgebft/edgebft/internal/system/httpserver"
	"github.com/edgebft/edgebft/portal/internal/direct"
)

// maxConnections is the limit of each listener. Further connections wait.
const maxConnections = 512

// Serve serves the listeners with the device's private key until the server's context ends, and closes them.
func (s *Server) Serve(seed [32]byte, listeners ...net.Listener) error {
	defer s.closeIdle()
	server, config := httpserver.New(s), direct.ServerTLS(seed)
	server.ErrorLog = slog.NewLogLogger(s.Logger.Handler(), slog.LevelDebug) // anyone can cause handshake errors
	group, ctx := errgroup.WithContext(s.ctx)
	for _, l := range listeners {
		group.Go(func() error { return server.Serve(tls.NewListener(netutil.LimitListener(l, maxConnections), config)) })
	}
	<-ctx.Done()
	_ = server.Close()
	err := group.Wait()
	if s.running.Lock(); s.ctx.Err() != nil { // waits for the handlers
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

// Add passes a connection to Accept, or closes it when ctx ends.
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
