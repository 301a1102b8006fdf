// SPDX-License-Identifier: Apache-2.0

package pag

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/edgebft/edgebft/protocols"
)

func mustPlan(t require.TestingT, r Relations, e *Epoch) *Plan {
	p, err := NewPlans(r).Of(e)
	require.NoError(t, err)
	return p
}

// Successors, predecessors and monitors are distinct and consistent, for regular and random graphs of any size.
func TestPlanAssignsConsistentRelations(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		r := Relations{
			Successors: rapid.IntRange(1, 7).Draw(t, "f"), Monitors: rapid.IntRange(1, 7).Draw(t, "m"),
			Targets: rapid.IntRange(1, 7).Draw(t, "targets"), Regular: rapid.Bool().Draw(t, "regular"),
		}
		n := rapid.IntRange(max(r.Successors, r.Monitors, r.Targets)+1, 60).Draw(t, "n")
		e := &Epoch{Seed: protocols.Digest{rapid.Byte().Draw(t, "seed")}, Sources: []protocols.NodeID{7, 5000}}
		step := rapid.IntRange(1, 3).Draw(t, "step") // ids with and without gaps
		for i := range n {
			e.Members = append(e.Members, protocols.NodeID(i*step+8*min(step-1, 1)))
		}
		if step == 1 {
			e.Sources = e.Sources[1:]
		}
		p := mustPlan(t, r, e)
		number := rapid.Uint64().Draw(t, "round")
		round := p.Round(number)

		served, watchers := map[protocols.NodeID][]protocols.NodeID{}, map[protocols.NodeID][]protocols.NodeID{}
		for _, id := range append(slices.Clone(e.Members), e.Sources...) {
			succ := round.Successors(id)
			want := r.Successors
			if !p.Has(id) {
				want = r.Targets
				require.Empty(t, p.Monitors(id))
				require.Empty(t, round.Predecessors(id))
			}
			require.Len(t, succ, want)
			require.NotContains(t, succ, id)
			for _, s := range succ {
				require.True(t, p.Has(s))
				served[s] = append(served[s], id)
			}
			require.Len(t, served[succ[0]], len(slices.Compact(slices.Sorted(slices.Values(served[succ[0]])))),
				"a node serves each successor once")
		}
		for _, id := range e.Members {
			slices.Sort(served[id])
			require.Equal(t, served[id], append([]protocols.NodeID(nil), round.Predecessors(id)...))
			if r.Regular {
				members := 0
				for _, a := range served[id] {
					if p.Has(a) {
						members++
					}
				}
				require.Equal(t, r.Successors, members)
			}
			m := p.Monitors(id)
			require.Len(t, m, r.Monitors)
			require.NotContains(t, m, id)
			require.Len(t, slices.Compact(slices.Sorted(slices.Values(m))), r.Monitors, "monitors are different")
			for _, w := range m {
				watchers[w] = append(watchers[w], id)
			}
			for j := range served[id] {
				require.Contains(t, m, round.Designated(id, j))
				require.Equal(t, round.Designated(id, j), round.Designated(id, j+r.Monitors), "monitors rotate")
			}
		}
		for _, id := range e.Members {
			require.ElementsMatch(t, watchers[id], p.Watched(id))
		}
		// The plan depends only on the epoch.
		copied := *e
		again := mustPlan(t, r, &copied)
		require.Equal(t, round.successors, again.Round(number).successors)
		require.Equal(t, p.monitors, again.monitors)
		other := *e
		other.Seed[31] ^= 1
		if n > 20 {
			require.NotEqual(t, round.successors, mustPlan(t, r, &other).Round(number).successors)
			require.NotEqual(t, round.successors, p.Round(number+1).successors)
		}
	})
}

// With independently drawn successors, the number of predecessors is close to Poisson distributed.
func TestPredecessorCountIsPoisson(t *testing.T) {
	e := &Epoch{Members: protocols.Replicas(1000)}
	p := mustPlan(t, Relations{Successors: 3, Monitors: 3, Targets: 3}, e)
	count := map[int]int{}
	for r := range uint64(50) {
		for _, id := range e.Members {
			count[len(p.Round(r).Predecessors(id))]++
		}
	}
	for k, want := range []float64{0.050, 0.149, 0.224, 0.224} {
		require.InDelta(t, want, float64(count[k])/50000, 0.006, "%d predecessors", k)
	}
}

// Removing a member changes few monitors, so most members keep monitors that saw their earlier rounds.
func TestRemovalChangesFewMonitors(t *testing.T) {
	r := Relations{Successors: 3, Monitors: 3, Targets: 3}
	all := mustPlan(t, r, &Epoch{Members: protocols.Replicas(1000)})
	less := mustPlan(t, r, &Epoch{Number: 1, Members: all.Members[:999]})
	same := 0
	for _, id := range less.Members {
		if slices.Equal(all.Monitors(id), less.Monitors(id)) {
			same++
		}
	}
	require.Greater(t, same, 985)
}

func TestInvalidEpochsAreRejected(t *testing.T) {
	r := Relations{Successors: 3, Monitors: 3, Targets: 3}
	for want, e := range map[string]*Epoch{
		"has 3 members":                      {Members: protocols.Replicas(3)},
		"members are not in ascending":       {Members: []protocols.NodeID{0, 1, 2, 4, 3}},
		"source 2 is a member too":           {Members: protocols.Replicas(5), Sources: []protocols.NodeID{2}},
		"sources are not in ascending order": {Members: protocols.Replicas(5), Sources: []protocols.NodeID{9, 9}},
	} {
		_, err := NewPlans(r).Of(e)
		require.ErrorContains(t, err, want)
	}
	r.Monitors = 17
	_, err := NewPlans(r).Of(&Epoch{Members: protocols.Replicas(50)})
	require.ErrorContains(t, err, "17 monitors; must be 1 to 16")
}

// BenchmarkRound measures the computation of one round's graph for 10,000 nodes, which every process performs.
func BenchmarkRound(b *testing.B) {
	p := mustPlan(b, Relations{Successors: 3, Monitors: 3, Targets: 3}, &Epoch{Members: protocols.Replicas(10000)})
	for i := range b.N {
		p.computeRound(uint64(i))
	}
}
