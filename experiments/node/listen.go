// SPDX-License-Identifier: Apache-2.0

package node

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/follow/enrol"
	"github.com/edgebft/edgebft/internal/system/netaddr"
	"github.com/edgebft/edgebft/protocols"
)

// listener opens the address at which a node listens if that is not the one in the file of the
// cluster; otherwise it returns nil.
func (n *localNode) listener(ctx context.Context, logger *slog.Logger) (net.Listener, error) {
	if n.Listen == "" {
		return nil, nil
	}
	ln, err := netaddr.Listen(ctx, net.ListenConfig{}, n.Listen, logger)
	if err != nil {
		return nil, n.doc.Errorf("listen", "%w", err)
	}
	return ln, nil
}

// lookupTimeout bounds all name lookups of avoidLoopback.
const lookupTimeout = 5 * time.Second

type lookupFunc func(ctx context.Context, network, host string) ([]netip.Addr, error)

// avoidLoopback makes a node listen on all interfaces if its host name resolves to a loopback address while other
// members are remote. Debian maps a machine's own name to 127.0.1.1. Explicit listen addresses are not changed.
func (n *localNode) avoidLoopback(ctx context.Context, c *Cluster, lookup lookupFunc, logger *slog.Logger) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	address := func(id int) string {
		if slot, ok := enrol.Slot(protocols.NodeID(id)); ok {
			return c.Followers(c.Record()).Relay(slot).Address
		}
		return c.Replicas[id].Address
	}
	remote := func(id int) bool {
		host, _, _ := net.SplitHostPort(address(id))
		addresses, _ := lookup(ctx, "ip", host) // a name that does not resolve is not on the loopback interface
		return !slices.ContainsFunc(addresses, netip.Addr.IsLoopback)
	}
	host, port, _ := net.SplitHostPort(address(int(n.Node)))
	if host == "localhost" || net.ParseIP(host) != nil || remote(int(n.Node)) || !slices.ContainsFunc(c.Present(), remote) {
		return
	}
	n.Listen = cmp.Or(n.Listen, ":"+port)
	if metricsHost, port, _ := net.SplitHostPort(n.Metrics); metricsHost == host {
		n.MetricsListen = cmp.Or(n.MetricsListen, ":"+port)
	}
	logger.Info("the node's host name resolves to a loopback address", "host", host, "listen", n.Listen, "metrics_listen", n.MetricsListen)
}
