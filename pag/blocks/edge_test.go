// SPDX-License-Identifier: Apache-2.0

package blocks

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/pag"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/test/cluster"
)

// pieceCorrupter makes a validator inject pieces with a corrupted byte.
type pieceCorrupter struct{}

func (pieceCorrupter) Env(_ int, e protocols.Env) protocols.Env { return e }

func (pieceCorrupter) Node(_ int, n protocols.Node) protocols.Node {
	return &corruptingValidator{n.(*Validator)}
}

type corruptingValidator struct{ *Validator }

func (l *corruptingValidator) Timeout(t protocols.Timer) {
	for _, x := range l.injections {
		for i, p := range x.pieces {
			if !x.pieceInjected[i] {
				bad := *p
				bad.Payload = slices.Clone(p.Payload)
				bad.Payload[len(bad.Payload)/2] ^= 1
				x.pieces[i] = &bad
			}
		}
	}
	l.Validator.Timeout(t)
}

// attack returns the adversary of a selfish edge node.
func attack(t testing.TB, name string) protocols.Adversary {
	list := pag.Attacks()
	i := slices.IndexFunc(list, func(a protocols.Attack) bool { return a.Name == name })
	require.GreaterOrEqual(t, i, 0)
	o, err := protocols.ResolveOptions(list[i].Options, nil)
	require.NoError(t, err)
	return list[i].New(&protocols.Config{}, o, nil)
}

// Every correct edge node reaches each certified state in time, despite one faulty validator or 20 % free riders.
func TestEdgesFollow(t *testing.T) {
	const edges, block, total = 40, 50, 500
	for _, c := range testenv.Sample([]struct {
		name      string
		dead      bool
		byzantine protocols.Adversary // behaviour of validator 2
		riders    string
		rounds    int // deadline for a block to reach all correct nodes
		blamed    string
	}{
		{name: "no fault", rounds: 8},
		{name: "free riders", riders: "hoard", rounds: 12, blamed: "unbalanced"},
		{name: "a dead validator", dead: true, rounds: 16},
		{name: "a Byzantine validator", byzantine: pieceCorrupter{}, rounds: 16, blamed: "bad-serve"},
	}, 1) {
		t.Run(c.name, func(t *testing.T) {
			rides := func(i int) bool { return c.riders != "" && i%5 == 2 }
			s := setup{
				Setup: cluster.Setup{Clients: 4, PerClient: total / 4, OpBytes: 1000}, edges: edges, blockSize: block,
				adversaries: map[protocols.NodeID]protocols.Adversary{},
			}
			if c.byzantine != nil {
				s.adversaries[firstValidator+2] = c.byzantine
			}
			for i := range edges {
				if rides(i) {
					s.adversaries[firstEdge+protocols.NodeID(i)] = attack(t, c.riders)
				}
			}
			if c.dead {
				s.Config = func(cfg *netsim.Config) {
					cfg.Faults = append(cfg.Faults,
						netsim.Fault{Kind: netsim.FaultCrash, Nodes: []protocols.NodeID{2, firstValidator + 2}})
				}
			}
			w := newSimulation(t, s)
			require.True(t, w.Answered(t, time.Minute, total))
			w.Run(t, 8*time.Second)
			for applied := uint64(block); applied <= total; applied += block {
				last, missing := w.deliveryRounds(applied, func(i int) bool { return !rides(i) })
				require.Zero(t, missing, "block at %d", applied)
				require.LessOrEqual(t, last, c.rounds, "block at %d", applied)
			}
			if status := w.edges[0].follower.Status(); c.name == "no fault" {
				require.Greater(t, status.Offered, 4*status.Pulled, "repair must not replace the gossip")
			}
			for event := range w.suspects {
				if c.dead && strings.Contains(event, "unresponsive") {
					continue
				}
				require.Contains(t, event, c.blamed)
				require.NotEmpty(t, c.blamed, event)
			}
			// The committee has evicted the convicted nodes, and all validators agree on the membership.
			for i, v := range w.validators {
				if e := v.Epochs()[len(v.Epochs())-1]; !c.dead || i != 2 {
					require.Equal(t, w.edges[0].gossip.Epoch(), e)
					require.Equal(t, c.byzantine == nil, slices.Contains(e.Sources, firstValidator+2))
					for j := range w.edges {
						require.Equal(t, !rides(j), slices.Contains(e.Members, firstEdge+protocols.NodeID(j)))
					}
				}
			}
		})
	}
}
