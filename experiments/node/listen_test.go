// SPDX-License-Identifier: Apache-2.0

package node

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/cluster"
	"github.com/edgebft/edgebft/protocols/epoch"
)

func TestChooseListen(t *testing.T) {
	for _, c := range []struct {
		name, own, peer string // own and peer are the addresses that pi1 and pi2 resolve to
		listen, metrics string
		want            [2]string
	}{
		{"Debian's hosts file", "127.0.1.1", "192.0.2.2", "", "pi1:7001", [2]string{":7000", ":7001"}},
		{"the peer does not resolve yet", "::1", "", "", "pi1:7001", [2]string{":7000", ":7001"}},
		{"explicit addresses", "127.0.1.1", "192.0.2.2", "192.0.2.1:7000", "127.0.0.1:7001", [2]string{"192.0.2.1:7000", ""}},
		{"a real address", "192.0.2.1", "192.0.2.2", "", "pi1:7001", [2]string{}},
		{"NAT", "198.51.100.1", "192.0.2.2", "", "pi1:7001", [2]string{":7000", ":7001"}},
		{"NAT with private metrics", "198.51.100.1", "192.0.2.2", "", "127.0.0.1:7001", [2]string{":7000", ""}},
		{"NAT with explicit addresses", "198.51.100.1", "", "10.0.0.1:7000", "10.0.0.1:7001", [2]string{"10.0.0.1:7000", ""}},
		{"mDNS", "192.0.2.1", "192.0.2.2", "", "pi1:7001", [2]string{":7000", ":7001"}},
		{"the own name does not resolve yet", "", "192.0.2.2", "", "pi1:7001", [2]string{}},
		{"all on this machine", "127.0.1.1", "127.0.1.2", "", "pi1:7001", [2]string{}},
	} {
		files := &Cluster{Replicas: []Replica{{Address: "pi1:7000"}, {Address: "pi2:7000"}}}
		cluster.AdoptEpochs(files, []epoch.Link{{Record: epoch.Record{Members: []epoch.Member{{ID: 0}, {ID: 1}}}}})
		n := &localNode{config: &Node{Listen: c.listen, Metrics: c.metrics}}
		view := machineNetwork{
			hasAddress: netip.MustParsePrefix("192.0.2.1/32").Contains, isMDNSName: func(string) bool { return c.name == "mDNS" },
		}
		ownResolved := false
		view.lookup = func(ctx context.Context, _, host string) ([]netip.Addr, error) {
			_, limited := ctx.Deadline()
			require.Equal(t, host == "pi1" && !ownResolved, !limited, "only the own name waits for a second name server")
			ownResolved = true
			address, err := netip.ParseAddr(map[string]string{"pi1": c.own, "pi2": c.peer}[host])
			return []netip.Addr{address}, err
		}
		err := n.chooseListenAddresses(t.Context(), files, "pi1:7000", view, slog.New(slog.DiscardHandler))
		require.Equal(t, c.own == "", err != nil, "%s: %v", c.name, err)
		require.Equal(t, c.name == "NAT" || c.name == "mDNS", n.metricsListenerScope != nil, c.name)
		require.Equal(t, c.own == "198.51.100.1" && c.listen == "", n.natAddress == "pi1:7000", c.name)
		require.Equal(t, c.want, [2]string{n.Listen, n.MetricsListen}, c.name)
	}
}

func TestMetricsScopeKeepsPrivateAddressesPrivate(t *testing.T) {
	for _, c := range []struct {
		advertised, local string
		appeared, want    bool
	}{
		{"192.0.2.1", "10.0.0.1", false, true},
		{"192.0.2.1", "198.51.100.1", false, true},
		{"10.8.0.1", "10.0.0.1", false, false},
		{"10.8.0.1", "192.0.2.1", false, false},
		{"100.64.0.1", "2001:db8::1", false, false},
		{"10.8.0.1", "10.0.0.1", true, false},
		{"10.8.0.1", "10.8.0.1", true, true},
		{"10.8.0.1", "127.0.0.1", true, true},
	} {
		l := metricsScope{advertisedAddresses: []netip.Addr{netip.MustParseAddr(c.advertised)}}
		l.hasAddress = func(netip.Addr) bool { return c.appeared }
		require.Equal(t, c.want, l.isAllowed(netip.MustParseAddr(c.local)), c)
	}
	links := metricsScope{advertisedAddresses: []netip.Addr{netip.MustParseAddr("10.8.0.1")}, allowAnyPrivate: true}
	require.True(t, links.isAllowed(netip.MustParseAddr("10.0.0.1")))
	require.False(t, links.isAllowed(netip.MustParseAddr("2001:db8::1")))
}

func TestLocalCheckNeedsNoRouteToTheMetricsAddress(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/node" {
			w.Header().Set(FingerprintHeader, "node")
		}
	}))
	defer server.Close()
	_, port, _ := net.SplitHostPort(server.Listener.Addr().String())
	n := &localNode{config: &Node{Metrics: "not..resolvable:" + port}}
	_, _, _, err := n.getFromMetricsServer("/node", true)
	require.NoError(t, err)
	_, _, _, err = n.getFromMetricsServer("/other-program", true)
	require.Error(t, err)
	_, _, _, err = n.getFromMetricsServer("/node", false)
	require.Error(t, err)
}
