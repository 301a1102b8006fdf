// SPDX-License-Identifier: Apache-2.0

package blocks

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/follow"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/test/cluster"
)

// outage crashes nodes from the given time until 10 s.
func outage(from time.Duration, first protocols.NodeID, count int) netsim.Fault {
	f := netsim.Fault{Kind: netsim.FaultCrash, At: protocols.Time(from), For: 10*time.Second - from}
	for i := range protocols.NodeID(count) {
		f.Nodes = append(f.Nodes, first+i)
	}
	return f
}

func TestAllEdgesRecoverFromARestartAfter300Blocks(t *testing.T) {
	const edges, block, total = 6, 4, 1200
	for name, c := range map[string]struct{ withoutProtocol, state bool }{
		"from blocks":             {},
		"without Config.Protocol": {withoutProtocol: true},
		"from a state":            {state: true},
	} {
		t.Run(name, func(t *testing.T) {
			s := setup{Setup: cluster.Setup{Clients: 8, PerClient: total / 8, OpBytes: 10}, edges: edges, blockSize: block}
			s.Config = func(cfg *netsim.Config) {
				if cfg.Faults = append(cfg.Faults, outage(time.Second, firstEdge, edges)); c.state {
					// The validators lose their blocks.
					cfg.Faults = append(cfg.Faults, outage(9*time.Second, firstValidator, 4))
				}
			}
			if c.withoutProtocol {
				s.config = func(cfg *Config) { cfg.Protocol = nil }
			}
			w := newSimulation(t, s)
			require.True(t, w.Answered(t, time.Minute, total))
			w.Run(t, 30*time.Second)
			for i, e := range w.edges {
				app, at := e.State()
				require.GreaterOrEqual(t, at.Applied, uint64(total), "edge %d", i)
				require.Equal(t, at.Root, app.Root())
				require.True(t, !c.state || e.follower.Status().Transfers > 0)
			}
		})
	}
}

func TestTricklingPeersDoNotSuspendRepair(t *testing.T) {
	const edges, total = 6, 1200
	s := setup{Setup: cluster.Setup{Clients: 8, PerClient: total / 8, OpBytes: 400}, edges: edges, blockSize: 4}
	attacks := follow.Attacks()
	trickle := attacks[slices.IndexFunc(attacks, func(a protocols.Attack) bool { return a.Name == "trickle" })]
	options, err := protocols.ResolveOptions(trickle.Options, nil)
	require.NoError(t, err)
	s.adversaries = make(map[protocols.NodeID]protocols.Adversary)
	for id := firstEdge + 1; id < firstEdge+edges-1; id++ {
		s.adversaries[id] = trickle.New(&protocols.Config{Self: id}, options, protocols.Group{id})
	}
	s.Config = func(cfg *netsim.Config) { // the validators lose their blocks, so the edge node needs a state
		cfg.Faults = append(cfg.Faults, outage(time.Second, firstEdge, 1), outage(9*time.Second, firstValidator, 4))
	}
	w := newSimulation(t, s)
	require.True(t, w.Answered(t, time.Minute, total))
	w.Run(t, 45*time.Second)
	_, at := w.edges[0].State()
	require.GreaterOrEqual(t, at.Applied, uint64(total))
	require.Contains(t, fmt.Sprint(w.suspects), "state transfer abandoned")
}
