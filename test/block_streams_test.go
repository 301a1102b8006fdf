// SPDX-License-Identifier: Apache-2.0

package test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/catalog"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
	"github.com/edgebft/edgebft/test/cluster"
)

// Replica 0 serves no blocks and signs only every fifth block, and its votes arrive first. The readers are so far away
// that fetching one block per round trip would take more than six seconds.
func TestDistantReadersGetEveryBlockDespiteSelectiveVotes(t *testing.T) {
	selective := cluster.Hook(func(_ protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		if vote, ok := m.(*smr.Certify); m.Tag() == smr.TagBlock || ok && vote.Applied%5 != 0 {
			return nil
		}
		return m
	})
	for _, name := range []string{"quorum", "chain", "rbft", "xpaxos"} {
		t.Run(name, func(t *testing.T) {
			entry, err := catalog.Protocols().Lookup(name)
			require.NoError(t, err)
			replicas, agents := protocols.Replicas(entry.Replicas(1)), cluster.AgentsOf(entry.Replicas(1))
			w := cluster.New(t, cluster.Setup{
				Entry: *entry, Clients: 8, PerClient: 40, Readers: agents,
				Options: map[string]int64{"block": 1, "certificates": 1024},
				Liars:   map[protocols.NodeID]protocols.Adversary{0: selective},
				Config: func(c *netsim.Config) {
					c.Faults = []netsim.Fault{
						{Kind: netsim.FaultDelay, Nodes: replicas[1:], Peers: replicas[1:], Delay: time.Millisecond},
						{Kind: netsim.FaultDelay, Nodes: agents, Peers: replicas, Delay: 10 * time.Millisecond},
					}
				},
			})
			readers := w.Read(t, 1)
			w.Run(t, 3*time.Second)
			w.Finish(t, 0)
			for i, r := range readers {
				require.Equal(t, w.Want(), len(r.Blocks), "blocks of reader %d", i)
			}
		})
	}
}
