// SPDX-License-Identifier: Apache-2.0

package test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/abstract/composition"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/adversary"
	"github.com/edgebft/edgebft/protocols/bullshark"
	"github.com/edgebft/edgebft/protocols/hotstuff"
	"github.com/edgebft/edgebft/protocols/pbft"
	"github.com/edgebft/edgebft/protocols/prime"
	"github.com/edgebft/edgebft/protocols/simplex"
	"github.com/edgebft/edgebft/protocols/tendermint"
	"github.com/edgebft/edgebft/rbft"
	"github.com/edgebft/edgebft/test/cluster"
	"github.com/edgebft/edgebft/xpaxos"
)

// newQueryFloodAdversary returns an adversary that runs the attack named "questions" on the last replica of a cluster
// with f = 1.
func newQueryFloodAdversary(t *testing.T, e *protocols.Entry) map[protocols.NodeID]protocols.Adversary {
	attacks := adversary.All(e.Messages())
	attack := attacks[slices.IndexFunc(attacks, func(a protocols.Attack) bool { return a.Name == "questions" })]
	options, err := protocols.ResolveOptions(attack.Options, nil)
	require.NoError(t, err)
	n := e.Replicas(1)
	self := protocols.NodeID(n - 1)
	c := &protocols.Config{Self: self, N: n, F: 1, Replicas: protocols.Replicas(n)}
	return map[protocols.NodeID]protocols.Adversary{self: attack.New(c, options, protocols.Group{self})}
}

// A Byzantine replica floods its peers with requests for data, which must not ruin the throughput. The links are the
// bottleneck, so each byte served to the attacker costs throughput.
//
// Spinning, Aardvark, Jolteon, Kauri and the other compositions are omitted, because they share their handlers with a
// listed protocol.
func TestFloodOfQuestionsLeavesThroughput(t *testing.T) {
	const warmup, window = 2 * time.Second, 2 * time.Second
	for _, e := range []protocols.Entry{
		pbft.Protocol(), tendermint.Protocol(), prime.Protocol(), hotstuff.HotStuff(), bullshark.Protocol(), rbft.Protocol(),
		simplex.Simplex(),
		xpaxos.Protocol(), composition.AZyzzyva(pbft.Protocol()),
	} {
		t.Run(e.Name, func(t *testing.T) {
			if e.Name != "pbft" && e.Name != "xpaxos" {
				testenv.Campaign(t)
			}
			t.Parallel()
			answered := func(byzantine map[protocols.NodeID]protocols.Adversary) int {
				net := cluster.OneHop()
				net.Places[0].Link = topology.Link{Up: 20e6, Down: 20e6, MTU: 1500}
				w := cluster.New(t, cluster.Setup{
					Entry: e, Clients: 4, PerClient: 1 << 20, OpBytes: 8000, ReplyBytes: 4000, Topology: net, Liars: byzantine,
					Options: map[string]int64{"checkpoint": 16},
				})
				w.Run(t, warmup)
				before := len(w.Samples)
				w.Run(t, window)
				return len(w.Samples) - before
			}
			healthy, attacked := answered(nil), answered(newQueryFloodAdversary(t, &e))
			t.Logf("%d of %d requests", attacked, healthy)
			require.Positive(t, healthy)
			require.GreaterOrEqual(t, 100*attacked, 75*healthy)
		})
	}
}
