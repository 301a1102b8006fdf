// SPDX-License-Identifier: Apache-2.0

package pag

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
)

// smallSimulation returns a simulation of 20 members with eviction enabled.
func smallSimulation(t require.TestingT) *simulation {
	w := paperSimulation(t, 20)
	w.updatesPerRound, w.updateSize, w.evict = 2, 20, true
	return w
}

// requireAllActive asserts that all members are active in the latest epoch and receive the updates of the two rounds
// that start at from.
func (w *simulation) requireAllActive(t require.TestingT, from int) {
	last := w.registrar.Epoch()
	require.EqualValues(t, protocols.Replicas(w.memberCount), last.Members)
	for _, n := range w.nodes {
		require.Equal(t, last.Number, n.Epoch().Number, "%d", n.self)
		require.False(t, n.Away(), "%d", n.self)
	}
	require.Greater(t, w.deliveryRatio(from, from+2, nil), 0.95)
}

// A member rejoins soon after a one-way or two-way partition of any timing, and is at worst convicted as unresponsive.
func TestPartitionedMemberRejoins(t *testing.T) {
	skipIfShort(t)
	const member = 6
	others := []protocols.NodeID{sourceID, sourceID + 1}
	for i := range protocols.NodeID(20) {
		if i != member {
			others = append(others, i)
		}
	}
	for name, links := range map[string]netsim.Fault{
		"both":     {Nodes: []protocols.NodeID{member}},
		"outgoing": {Nodes: []protocols.NodeID{member}, OneWay: true},
		"incoming": {Nodes: others, Peers: []protocols.NodeID{member}, OneWay: true},
	} {
		for _, at := range testenv.Sample([]time.Duration{2050, 2400, 2800}, 1) {
			for _, lasts := range testenv.Sample([]time.Duration{1000, 1400, 1900, 3000, 5500}, 2) {
				t.Run(fmt.Sprintf("%s/%d+%d", name, at, lasts), func(t *testing.T) {
					w := smallSimulation(t)
					f := links
					f.Kind = netsim.FaultPartition
					f.At, f.For = w.config.Start.Add(at*time.Millisecond), lasts*time.Millisecond
					w.net.Faults = []netsim.Fault{f}
					w.run(24)
					for _, v := range w.registrar.Verdicts {
						require.Equal(t, Unresponsive, v.Kind, "%d in %d", v.Accused, v.Round)
						require.Equal(t, protocols.NodeID(member), v.Accused)
					}
					w.requireAllActive(t, 19)
				})
			}
		}
	}
}

// After a network outage that isolates most or all members, gossip resumes with all of them.
func TestGossipResumesAfterNetworkOutage(t *testing.T) {
	skipIfShort(t)
	for _, isolated := range []int{12, 20} {
		for _, lasts := range []time.Duration{1000, 2000, 5000} {
			t.Run(fmt.Sprintf("%d/%d", isolated, lasts), func(t *testing.T) {
				w := smallSimulation(t)
				f := netsim.Fault{
					Kind: netsim.FaultPartition, At: w.config.Start.Add(2300 * time.Millisecond),
					For: lasts * time.Millisecond,
				}
				f.Groups = [][]protocols.NodeID{{sourceID, sourceID + 1}}
				for i := range protocols.NodeID(w.memberCount) {
					if int(i) < isolated {
						f.Groups = append(f.Groups, []protocols.NodeID{i})
					} else {
						f.Groups[0] = append(f.Groups[0], i)
					}
				}
				w.net.Faults = []netsim.Fault{f}
				w.run(40)
				for _, v := range w.registrar.Verdicts {
					require.Equal(t, Unresponsive, v.Kind, "%d in %d", v.Accused, v.Round)
				}
				w.requireAllActive(t, 34)
			})
		}
	}
}

// A member or source that misses the announcement of an epoch rejoins in a later epoch.
func TestNodeRecoversFromMissedEpoch(t *testing.T) {
	for _, id := range []protocols.NodeID{4, sourceID} {
		t.Run(fmt.Sprint(id), func(t *testing.T) {
			w := smallSimulation(t)
			start := w.config.Start
			w.net.Faults = []netsim.Fault{
				{
					Kind: netsim.FaultCrash, At: start.Add(2500 * time.Millisecond), For: time.Second,
					Nodes: []protocols.NodeID{9},
				},
				{
					Kind: netsim.FaultPartition, At: start, For: 9 * time.Second, Nodes: []protocols.NodeID{id},
					Peers: []protocols.NodeID{sourceID + 1},
				},
			}
			w.run(8)
			require.NotZero(t, w.registrar.Epoch().Number)
			require.Zero(t, w.nodes[min(int(id), w.memberCount)].Epoch().Number)
			w.run(30)
			w.requireAllActive(t, 24)
		})
	}
}

// A node does not consider itself isolated if only its successors and predecessors are unreachable.
func TestNodeStaysActiveWhenItsPartnersAreDown(t *testing.T) {
	w := smallSimulation(t)
	p := mustPlan(t, w.config.Relations, w.config.Genesis)
	const member, round = 6, 3
	partners := slices.Concat(p.Round(round).Successors(member), p.Round(round).Predecessors(member))
	w.net.Faults = []netsim.Fault{{
		Kind: netsim.FaultPartition, At: w.config.Start.Add(round*w.config.Round - time.Millisecond),
		For: w.config.Round, Nodes: []protocols.NodeID{member}, Peers: partners,
	}}
	w.run(round)
	require.NoError(t, w.sim.Run(w.config.Start.Add(round*w.config.Round+840*time.Millisecond)))
	require.True(t, w.nodes[member].findRound(round).noPartnerAnswered())
	w.run(round + 1)
	require.False(t, w.nodes[member].Away())
	w.run(12)
	require.Empty(t, w.verdicts())
	require.Zero(t, w.registrar.Epoch().Number)
}

// A node that pauses for up to one round catches up and stays a member.
func TestShortPauseCausesNoEviction(t *testing.T) {
	for _, lasts := range []time.Duration{700, 920, 1000} {
		w := smallSimulation(t)
		w.net.Faults = []netsim.Fault{{
			Kind: netsim.FaultPause, At: w.config.Start.Add(2960 * time.Millisecond), For: lasts * time.Millisecond,
			Nodes: []protocols.NodeID{6},
		}}
		w.run(12)
		require.Empty(t, w.verdicts(), "%d", lasts)
		require.Zero(t, w.registrar.Epoch().Number, "%d", lasts)
	}
}
