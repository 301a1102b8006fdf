// SPDX-License-Identifier: Apache-2.0

package node

import (
	"context"
	"log/slog"
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/cluster"
	"github.com/edgebft/edgebft/protocols/epoch"
)

func TestAvoidLoopback(t *testing.T) {
	for _, c := range []struct {
		name, own, peer string // what the two names resolve to
		listen, metrics string
		want            [2]string
	}{
		{"Debian's hosts file", "127.0.1.1", "192.0.2.2", "", "pi1:7001", [2]string{":7000", ":7001"}},
		{"the peer does not resolve yet", "::1", "", "", "pi1:7001", [2]string{":7000", ":7001"}},
		{"explicit addresses", "127.0.1.1", "192.0.2.2", "192.0.2.1:7000", "127.0.0.1:7001", [2]string{"192.0.2.1:7000", ""}},
		{"a real address", "192.0.2.1", "192.0.2.2", "", "pi1:7001", [2]string{}},
		{"all on this machine", "127.0.1.1", "127.0.1.2", "", "pi1:7001", [2]string{}},
	} {
		files := &Cluster{Replicas: []Replica{{Address: "pi1:7000"}, {Address: "pi2:7000"}}}
		cluster.AdoptEpochs(files, []epoch.Link{{Record: epoch.Record{Members: []epoch.Member{{ID: 0}, {ID: 1}}}}})
		n := &localNode{config: &Node{Listen: c.listen, Metrics: c.metrics}}
		n.avoidLoopback(t.Context(), files, func(_ context.Context, _, host string) ([]netip.Addr, error) {
			address, err := netip.ParseAddr(map[string]string{"pi1": c.own, "pi2": c.peer}[host])
			return []netip.Addr{address}, err
		}, slog.New(slog.DiscardHandler))
		require.Equal(t, c.want, [2]string{n.Listen, n.MetricsListen}, c.name)
	}
}
