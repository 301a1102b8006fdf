// SPDX-License-Identifier: Apache-2.0

package netaddr

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/edgebft/edgebft/internal/base/ctxtime"
)

const (
	resolveInterval = 5 * time.Second
	resolveTimeout  = 15 * time.Second // allows for an unresponsive first name server
)

// Listen opens a TCP listener. If the address has a host name, the listener resolves it periodically and moves to the
// name's new address, for example after a new DHCP lease. Accepted connections stay open. ctx bounds only this call.
func Listen(ctx context.Context, config net.ListenConfig, address string, logger *slog.Logger) (net.Listener, error) {
	socket, err := config.Listen(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	host, _, _ := net.SplitHostPort(address)
	if _, err := netip.ParseAddr(host); err == nil || host == "" || strings.EqualFold(host, "localhost") {
		return socket, nil
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	l := &namedListener{config: config, host: host, logger: logger, cancel: cancel, socket: socket}
	go l.watchAddress(ctx)
	return l, nil
}

// namedListener listens on the current address of a host name.
type namedListener struct {
	config net.ListenConfig
	host   string
	logger *slog.Logger
	cancel context.CancelFunc

	mu     sync.Mutex
	socket net.Listener
}

func (l *namedListener) currentSocket() net.Listener {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.socket
}

// Accept implements net.Listener.
func (l *namedListener) Accept() (net.Conn, error) {
	for {
		socket := l.currentSocket()
		if conn, err := socket.Accept(); err == nil || socket == l.currentSocket() {
			return conn, err
		}
	}
}

// Addr implements net.Listener.
func (l *namedListener) Addr() net.Addr { return l.currentSocket().Addr() }

// Close implements net.Listener.
func (l *namedListener) Close() error {
	l.cancel()
	return l.currentSocket().Close()
}

func (l *namedListener) watchAddress(ctx context.Context) {
	for warned := false; ; {
		if ctxtime.Sleep(ctx, resolveInterval) != nil {
			return
		}
		lookup, cancel := context.WithTimeout(ctx, resolveTimeout)
		addresses, err := net.DefaultResolver.LookupIPAddr(lookup, l.host)
		cancel()
		if err == nil {
			err = l.rebind(ctx, addresses)
		}
		if err != nil && !warned && ctx.Err() == nil {
			l.logger.Warn("cannot listen on the current address of the host name; keeping the previous address",
				"host", l.host, "address", l.Addr().String(), "error", err)
		}
		warned = err != nil
	}
}

// rebind moves the listener to one of the given addresses that belongs to this machine. It prefers IPv4 to IPv6, as
// net.Listen does. Within an address family, it prefers the current address. On error, the listener is unchanged.
func (l *namedListener) rebind(ctx context.Context, addresses []net.IPAddr) (failure error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	old, ok := l.socket.Addr().(*net.TCPAddr)
	if !ok || ctx.Err() != nil {
		return ctx.Err()
	}
	rank := func(a net.IPAddr) (n int) {
		if a.IP.To4() == nil {
			n += 2
		}
		if !a.IP.Equal(old.IP) {
			n++
		}
		return n
	}
	slices.SortStableFunc(addresses, func(a, b net.IPAddr) int { return rank(a) - rank(b) })
	for _, a := range addresses {
		if a.IP.IsUnspecified() || a.IP.IsLoopback() && !old.IP.IsLoopback() {
			// Ignore unspecified and loopback addresses. Resolvers return them for a blocked name, and for the machine's own
			// name while the machine is offline.
			continue
		}
		next, unchanged := net.TCPAddr{IP: a.IP, Port: old.Port, Zone: a.Zone}, a.IP.Equal(old.IP)
		if unchanged {
			next.Port = 0 // only checks that the machine still has the address
		}
		socket, err := l.config.Listen(ctx, "tcp", next.String())
		if err != nil {
			failure = cmp.Or(failure, err)
			continue
		}
		if !unchanged {
			l.socket, socket = socket, l.socket
			l.logger.Info("listening on a new address", "host", l.host, "previous", old.String(), "address", next.String())
		}
		_ = socket.Close() // a listener has no data to lose
		return nil
	}
	return failure
}
