// SPDX-License-Identifier: Apache-2.0

package abstract_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/adversary"
	"github.com/edgebft/edgebft/test/cluster"
)

// Messages are lost, duplicated, delayed and reordered, and one replica runs a generic attack. For a longer campaign
// with crashes and Byzantine clients, run edgebft check --protocol aliph --seeds 100000.
func TestRandomSchedules(t *testing.T) {
	seeds := testenv.Size[uint64](10, 60)
	if testing.Short() {
		seeds = 10
	}
	for seed := range seeds {
		r := rand.New(rand.NewPCG(seed, 20))
		entry := []protocols.Entry{aliph(), azyzzyva(), quorumBackup(), chainBackup()}[r.IntN(4)]
		lossy := cluster.OneHop()
		lossy.Paths[0][0].LossPPM = 200_000
		s := setup{
			Entry: entry, Seed: seed, Topology: lossy, Clients: 1 + r.IntN(4), PerClient: 10,
			Options: map[string]int64{
				"checkpoint": 1 + r.Int64N(8), "delta": int64(10 * time.Millisecond), "resend": int64(10 * time.Millisecond),
			},
			Config: func(c *netsim.Config) {
				c.Transport = netsim.Datagram
				c.Datagram = netsim.Impairments{DuplicatePPM: 50_000, ReorderPPM: 200_000, Window: 5 * hop}
			},
		}
		attacks := adversary.All(entry.Messages())
		a := attacks[r.IntN(len(attacks))]
		if a.Copies <= 1 {
			attacker := protocols.NodeID(r.IntN(4))
			options, err := protocols.ResolveOptions(a.Options, nil)
			require.NoError(t, err)
			c := &protocols.Config{Cluster: 7, Self: attacker, N: 4, F: 1, Replicas: protocols.Replicas(4)}
			s.Liars = adversaries{attacker: a.New(c, options, protocols.Group{attacker})}
		}
		t.Logf("seed %d: %s, %s", seed, entry.Name, a.Name)
		newTestCluster(t, s).finish(t, time.Hour)
	}
}
