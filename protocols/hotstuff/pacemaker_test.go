// SPDX-License-Identifier: Apache-2.0

package hotstuff

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/test/cluster"
)

// The links are so slow that sending one block takes several times the default timeout. The first burst of requests
// therefore makes Kauri fall back to a star. Kauri must return to a tree once the timeout has adapted.
func TestTimeoutAdaptsToThinLinks(t *testing.T) {
	for _, e := range testenv.Sample([]protocols.Entry{HotStuff(), Jolteon(), Kauri()}, 1) {
		answers := func(options map[string]int64) (n int) {
			for seed := range uint64(3) { // one run has only about ten full blocks
				net := cluster.OneHop()
				net.Places[0].Link = topology.Link{Up: 600e3, Down: 600e3, MTU: 1500}
				w := cluster.New(t, cluster.Setup{Entry: e, Seed: seed, Clients: 16, PerClient: 1 << 20, OpBytes: 17000, Topology: net, Options: options})
				w.Run(t, 240*time.Second)
				n += runAndCountReplies(t, w, 120*time.Second)
			}
			return n
		}
		const hour = int64(time.Hour)
		patient := answers(map[string]int64{"round_timeout": hour, "resend": hour, "client_timeout": hour})
		require.Greater(t, answers(nil), patient*8/10, e.Name)
	}
}

// Replica 3 receives no blocks while the others continue, so it must repeat its FETCH at growing intervals.
func TestFetchBacksOff(t *testing.T) {
	asked := map[protocols.Digest]int{}
	tap := cluster.Hook(func(_ protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		switch m := m.(type) {
		case *Fetch:
			asked[m.ID]++
		case *Propose:
			if to == 3 && m.Block.View == 2 {
				return nil
			}
		case *CreditedBlocks:
			return nil
		}
		return m
	})
	options := shortTimeouts(Jolteon())
	options["checkpoint"] = 4096 // no state transfer
	w := cluster.New(t, cluster.Setup{Entry: Jolteon(), Clients: 1, PerClient: 1 << 20, Options: options, Taps: nodes{0: tap, 1: tap, 2: tap, 3: tap}})
	w.Run(t, time.Second)
	require.Len(t, asked, 1)
	for _, times := range asked { //lint:allow determinism one entry
		require.InDelta(t, 15, times, 5, "without backoff there would be one FETCH in each of 50 periods")
	}
}
