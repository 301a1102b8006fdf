// SPDX-License-Identifier: Apache-2.0

package node

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/base/mdns"
	"github.com/edgebft/edgebft/internal/base/netaddr"
)

// openListener opens a listener if the node has its own listen address, which overrides the address in the cluster
// file. Otherwise it returns nil.
func (n *localNode) openListener(ctx context.Context, logger *slog.Logger) (net.Listener, error) {
	if n.Listen == "" {
		return nil, nil
	}
	ln, err := netaddr.Listen(ctx, net.ListenConfig{}, n.Listen, logger)
	if err != nil {
		return nil, n.doc.Errorf("listen", "%w", err)
	}
	if n.natAddress != "" {
		ln = netaddr.Claim(ln, n.natAddress)
	}
	return ln, nil
}

// lookupTimeout bounds the lookups of the peers' names in chooseListenAddresses.
const lookupTimeout = 5 * time.Second

// machineNetwork abstracts this machine's name resolution and local addresses.
type machineNetwork struct {
	lookup     func(ctx context.Context, network, host string) ([]netip.Addr, error)
	hasAddress func(netip.Addr) bool
	isMDNSName func(host string) bool
}

func thisMachine() machineNetwork {
	return machineNetwork{lookup: net.DefaultResolver.LookupNetIP, hasAddress: hasAddress, isMDNSName: mdns.Answered}
}

// resolve returns the IP addresses of host:port.
func (v machineNetwork) resolve(ctx context.Context, address string) (list []netip.Addr, err error) {
	host, _, _ := net.SplitHostPort(address)
	if ip, err := netip.ParseAddr(host); err == nil {
		return []netip.Addr{ip.Unmap()}, nil // a lookup would drop the IPv6 zone
	}
	found, err := v.lookup(ctx, "ip", host)
	for _, ip := range found {
		list = append(list, ip.Unmap())
	}
	return list, err
}

// chooseListenAddresses makes the node listen on all interfaces if binding to its advertised address would make it
// unreachable, for example behind NAT. Explicit listen addresses are not changed, nor is a metrics address whose host
// differs from the advertised host. If the node's own name does not resolve, the function returns an error, so that the
// daemon repeats the choice; a listener that was opened meanwhile could bind to the address of only one link.
func (n *localNode) chooseListenAddresses(
	ctx context.Context, c *Cluster, address string, v machineNetwork, logger *slog.Logger,
) error {
	host, port, _ := net.SplitHostPort(address)
	metricsHost, metricsPort, _ := net.SplitHostPort(n.Metrics)
	withMetrics := metricsHost == host && n.MetricsListen == ""
	if host == "" || host == "localhost" || n.Listen != "" && !withMetrics {
		return nil
	}
	own, err := v.resolve(ctx, address) // like a listener, it waits as long as the resolver does
	if err != nil {
		return fmt.Errorf("cannot resolve the node's own address %s: %w", address, err)
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	remote := func(id int) bool {
		// Ignore the error, so that a name that does not resolve counts as remote.
		peer, _ := v.resolve(ctx, c.Replicas[id].Address)
		return !slices.ContainsFunc(peer, netip.Addr.IsLoopback)
	}
	reason, level := "", slog.LevelInfo
	switch {
	case slices.ContainsFunc(own, netip.Addr.IsLoopback): // Debian maps a machine's own name to 127.0.1.1
		if net.ParseIP(host) != nil || !slices.ContainsFunc(c.Present(), remote) {
			return nil
		}
		reason = "the node's host name resolves to a loopback address"
	case !slices.ContainsFunc(preferIPv4(own), v.hasAddress):
		reason, level = "this machine does not have the node's address, so NAT is assumed", slog.LevelWarn
		if n.Listen == "" {
			n.natAddress = address
		}
		if withMetrics {
			n.metricsListenerScope = &metricsScope{
				advertisedAddresses: preferIPv4(own), hasAddress: v.hasAddress,
				allowAnyPrivate: n.launch.inExperiment,
			}
			if !n.metricsListenerScope.allowAnyPrivate && !n.metricsListenerScope.hasPublicAddress() {
				reason += "; to serve metrics through NAT at this private address, set metrics_listen"
			}
		}
	case v.isMDNSName(host):
		reason = "the node's mDNS name resolves to another address on each link"
		if withMetrics {
			n.metricsListenerScope = &metricsScope{advertisedAddresses: preferIPv4(own), allowAnyPrivate: true}
		}
	default:
		return nil
	}
	if n.Listen = cmp.Or(n.Listen, ":"+port); withMetrics {
		n.MetricsListen = ":" + metricsPort
	}
	logger.Log(ctx, level, reason, "host", host, "listen", n.Listen, "metrics_listen", n.MetricsListen)
	return nil
}

// preferIPv4 returns only the IPv4 addresses if the list has any, and otherwise the whole list. net.Listen has the same
// preference.
func preferIPv4(list []netip.Addr) []netip.Addr {
	if slices.ContainsFunc(list, netip.Addr.Is4) {
		return slices.DeleteFunc(slices.Clone(list), netip.Addr.Is6)
	}
	return list
}

// startMetricsServer starts the server of the metrics address.
func (n *localNode) startMetricsServer(mux *http.ServeMux, logger *slog.Logger) (io.Closer, error) {
	return n.startHTTPServer("metrics", cmp.Or(n.MetricsListen, n.Metrics), mux, logger)
}
