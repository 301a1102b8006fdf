// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/test/cluster"
)

// attackers returns colluding adversaries that run the named attack on the given nodes.
func attackers(t *testing.T, f int, name string, set map[string]int64, who ...protocols.NodeID) map[protocols.NodeID]protocols.Adversary {
	m := make(map[protocols.NodeID]protocols.Adversary)
	for _, a := range append(Attacks(), Protocol().ClientAttacks...) {
		if a.Name != name {
			continue
		}
		o, err := protocols.ResolveOptions(a.Options, set)
		require.NoError(t, err)
		for _, id := range who {
			own, err := protocols.ResolveOptions(Options(), nil)
			require.NoError(t, err)
			m[id] = a.New(&protocols.Config{Self: id, N: 3*f + 1, F: f, Replicas: protocols.Replicas(3*f + 1), Options: own}, o, who)
		}
	}
	require.Len(t, m, len(who))
	return m
}

// Each attack causes the expected number of instance changes, and floods reach the correct nodes, which reject them.
// The suite rbft measures the loss of throughput.
func TestAttacksCauseExpectedInstanceChanges(t *testing.T) {
	for name, c := range map[string]struct {
		attack  string
		f       int
		who     []protocols.NodeID
		set     map[string]int64
		flood   bool
		changes uint64
	}{
		"a correct master, f = 1": {"worst-attack-1", 1, []protocols.NodeID{3}, nil, true, 0},
		"a correct master, f = 2": {"worst-attack-1", 2, []protocols.NodeID{5, 6}, nil, true, 0},
		"a slow master":           {"worst-attack-2", 1, []protocols.NodeID{0}, map[string]int64{"propose": 5}, true, 1},
		"a slow master, f = 2":    {"worst-attack-2", 2, []protocols.NodeID{0, 6}, map[string]int64{"propose": 5}, true, 1},
		// With closed-loop clients no backup can order more than the master, so only the latency test detects this
		// attack.
		"a slow master with closed-loop clients": {"worst-attack-2", 1, []protocols.NodeID{0}, map[string]int64{"propose": 400}, true, 1},
		"an attacking master at full speed":      {"worst-attack-2", 1, []protocols.NodeID{0}, map[string]int64{"propose": 1 << 30}, true, 0},
		"a slightly unfair master":               {"unfair-primary", 1, []protocols.NodeID{0}, map[string]int64{"client": 2, "by": int64(2 * ms)}, false, 0},
		"an unfair master":                       {"unfair-primary", 1, []protocols.NodeID{0}, map[string]int64{"client": 2}, false, 1},
		"a very unfair master":                   {"unfair-primary", 1, []protocols.NodeID{0}, map[string]int64{"client": 2, "by": int64(1500 * ms)}, false, 1},
		"a boosted backup":                       {"boost", 1, []protocols.NodeID{1}, nil, false, 0},
	} {
		t.Run(name, func(t *testing.T) {
			if name != "a slow master" {
				testenv.Campaign(t)
			}
			w, n := newCluster(t, cluster.Setup{F: c.f, Clients: 8, PerClient: 400, Liars: attackers(t, c.f, c.attack, c.set, c.who...)})
			w.Finish(t, time.Minute)
			for i := range w.N {
				if id := protocols.NodeID(i); w.Liars[id] == nil {
					require.Equal(t, c.changes, n.viewByNode[id], "node %d", i)
				}
			}
			refused := uint64(0)
			for _, x := range w.Sim.Stats().Nodes {
				refused += x.Drops[netsim.DropBadSeal]
			}
			require.Equal(t, c.flood, refused > 1000, "%d messages refused", refused)
		})
	}
}
