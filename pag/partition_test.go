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

// small is a world of 20 members that are evicted when they are convicted.
func small(t require.TestingT) *world {
	w := reference(t, 20)
	w.updates, w.size, w.evict = 2, 20, true
	return w
}

// whole requires that all members take part in the present epoch, and get what is made from some round on.
func (w *world) whole(t require.TestingT, from int) {
	last := w.registrar.Epoch()
	require.EqualValues(t, protocols.Replicas(w.n), last.Members)
	for _, n := range w.nodes {
		require.Equal(t, last.Number, n.Epoch().Number, "%d", n.self)
		require.False(t, n.Away(), "%d", n.self)
	}
	require.Greater(t, w.delivery(from, from+2, nil), 0.95)
}

// Whenever and however long the links of a member are broken, in one direction or both, it is a member again soon
// after, and nobody says worse of it than that it was silent.
func TestMemberThatWasCutOff(t *testing.T) {
	long(t)
	const member = 6
	others := []protocols.NodeID{sourceID, sourceID + 1}
	for i := range protocols.NodeID(20) {
		if i != member {
			others = append(others, i)
		}
	}
	for name, links := range map[string]netsim.Fault{
		"both":  {Nodes: []protocols.NodeID{member}},
		"sends": {Nodes: []protocols.NodeID{member}, OneWay: true},
		"hears": {Nodes: others, Peers: []protocols.NodeID{member}, OneWay: true},
	} {
		for _, at := range testenv.Sample([]time.Duration{2050, 2400, 2800}, 1) {
			for _, lasts := range testenv.Sample([]time.Duration{1000, 1400, 1900, 3000, 5500}, 2) {
				t.Run(fmt.Sprintf("%s/%d+%d", name, at, lasts), func(t *testing.T) {
					w := small(t)
					f := links
					f.Kind, f.At, f.For = netsim.FaultPartition, w.config.Start.Add(at*time.Millisecond), lasts*time.Millisecond
					w.net.Faults = []netsim.Fault{f}
					w.run(24)
					for _, v := range w.registrar.Verdicts {
						require.Equal(t, Unresponsive, v.Kind, "%d in %d", v.Accused, v.Round)
						require.Equal(t, protocols.NodeID(member), v.Accused)
					}
					w.whole(t, 19)
				})
			}
		}
	}
}

// After an outage of the network that strikes all members, or most, the gossip goes on with all of them.
func TestOutage(t *testing.T) {
	long(t)
	for _, struck := range []int{12, 20} {
		for _, lasts := range []time.Duration{1000, 2000, 5000} {
			t.Run(fmt.Sprintf("%d/%d", struck, lasts), func(t *testing.T) {
				w := small(t)
				f := netsim.Fault{Kind: netsim.FaultPartition, At: w.config.Start.Add(2300 * time.Millisecond), For: lasts * time.Millisecond}
				f.Groups = [][]protocols.NodeID{{sourceID, sourceID + 1}}
				for i := range protocols.NodeID(w.n) {
					if int(i) < struck {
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
				w.whole(t, 34)
			})
		}
	}
}

// Who misses the announcement of an epoch that it belongs to, member or source, learns of it.
func TestMissedEpoch(t *testing.T) {
	for _, id := range []protocols.NodeID{4, sourceID} {
		t.Run(fmt.Sprint(id), func(t *testing.T) {
			w := small(t)
			start := w.config.Start
			w.net.Faults = []netsim.Fault{
				{Kind: netsim.FaultCrash, At: start.Add(2500 * time.Millisecond), For: time.Second, Nodes: []protocols.NodeID{9}},
				{Kind: netsim.FaultPartition, At: start, For: 9 * time.Second, Nodes: []protocols.NodeID{id}, Peers: []protocols.NodeID{sourceID + 1}},
			}
			w.run(8)
			require.NotZero(t, w.registrar.Epoch().Number)
			require.Zero(t, w.nodes[min(int(id), w.n)].Epoch().Number)
			w.run(30)
			w.whole(t, 24)
		})
	}
}

// A node that is alone with partners who are down is not cut off.
func TestPartnersAreDown(t *testing.T) {
	w := small(t)
	p := plan(t, w.config.Relations, w.config.Genesis)
	const member, round = 6, 3
	partners := slices.Concat(p.Round(round).Successors(member), p.Round(round).Predecessors(member))
	w.net.Faults = []netsim.Fault{{Kind: netsim.FaultPartition, At: w.config.Start.Add(round*w.config.Round - time.Millisecond), For: w.config.Round, Nodes: []protocols.NodeID{member}, Peers: partners}}
	w.run(round)
	require.NoError(t, w.sim.Run(w.config.Start.Add(round*w.config.Round+840*time.Millisecond)))
	require.True(t, w.nodes[member].slot(round).unanswered())
	w.run(round + 1)
	require.False(t, w.nodes[member].Away())
	w.run(12)
	require.Empty(t, w.verdicts())
	require.Zero(t, w.registrar.Epoch().Number)
}

// A node that was paused for nearly a round makes up for what it missed: it is not cut off.
func TestShortPause(t *testing.T) {
	for _, lasts := range []time.Duration{700, 920, 1000} {
		w := small(t)
		w.net.Faults = []netsim.Fault{{Kind: netsim.FaultPause, At: w.config.Start.Add(2960 * time.Millisecond), For: lasts * time.Millisecond, Nodes: []protocols.NodeID{6}}}
		w.run(12)
		require.Empty(t, w.verdicts(), "%d", lasts)
		require.Zero(t, w.registrar.Epoch().Number, "%d", lasts)
	}
}
