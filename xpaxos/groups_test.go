// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

func groupsOf(t int) *Groups { return &Groups{N: 2*t + 1, T: t} }

// The groups for t = 1 match the paper's table, and the groups for t = 2 are in lexicographic order.
func TestGroupsInOrder(t *testing.T) {
	g := groupsOf(1)
	for view := range uint64(9) {
		x := g.At(view)
		want := [][3]protocols.NodeID{{0, 1, 2}, {0, 2, 1}, {1, 2, 0}}[view%3]
		require.Equal(t,
			Group{View: view, Primary: want[0], Followers: protocols.Group{want[1]}, Members: protocols.Group{want[0], want[1]}, Passive: protocols.Group{want[2]}},
			*x)
	}
	g = groupsOf(2)
	var names []string
	for view := range uint64(11) {
		m := g.At(view).Members
		names = append(names, fmt.Sprint(m[0], m[1], m[2]))
	}
	require.Equal(t,
		[]string{"0 1 2", "0 1 3", "0 1 4", "0 2 3", "0 2 4", "0 3 4", "1 2 3", "1 2 4", "1 3 4", "2 3 4", "0 1 2"},
		names)
}

// There are C(2t+1, t+1) groups.
func TestGroupCounts(t *testing.T) {
	for i, want := range []uint64{3, 10, 35, 126, 462, 1716, 6435, 24310, 92378, 352716} {
		require.Equal(t, want, groupsOf(i+1).Period())
	}
	require.Equal(t, uint64(math.MaxUint64), groupsOf(40).Period(), "more than fit into 64 bits")
	require.Len(t, groupsOf(40).At(math.MaxUint64-1).Members, 41)
}

// Every group occurs once per cycle and contains its primary. Low IDs are primary most often; with rotation, all
// replicas are primary equally often over t+1 cycles.
func TestEveryGroupOncePerPeriod(t *testing.T) {
	for f, led := range [][]int{1: {2, 1, 0}, 2: {6, 3, 1, 0, 0}, 3: {20, 10, 4, 1, 0, 0, 0}} {
		if f == 0 {
			continue
		}
		g := groupsOf(f)
		seen, got := make(map[string]int), make([]int, g.N)
		for view := range 3 * g.Period() {
			x := g.At(view)
			require.Len(t, x.Members, f+1)
			require.True(t, slices.IsSorted(x.Members))
			require.True(t, x.Has(x.Primary))
			require.Equal(t, x.Members.Without(x.Primary), x.Followers)
			all := append(slices.Clone(x.Members), x.Passive...)
			slices.Sort(all)
			require.Equal(t, protocols.Replicas(g.N), all)
			seen[fmt.Sprint(x.Members)]++
			got[x.Primary]++
		}
		require.Len(t, seen, int(g.Period()))
		for who, n := range seen {
			require.Equal(t, 3, n, who)
		}
		for i := range led {
			require.Equal(t, 3*led[i], got[i], "views led by s%d, t = %d", i, f)
		}

		g, got = &Groups{N: g.N, T: f, Rotate: true}, make([]int, g.N)
		for view := range uint64(f+1) * g.Period() {
			got[g.At(view).Primary]++
		}
		for i := range got {
			require.Equal(t, got[0], got[i], "views led by s%d in %d periods", i, f+1)
		}
	}
}

// Checks the longest run of consecutive views with a faulty member, over all choices of f faulty replicas.
func TestLongestRunOfFaultyGroups(t *testing.T) {
	for threshold, want := range [][]int{1: {2}, 2: {6, 9}, 3: {20, 30, 34}, 4: {70, 105, 120, 125}, 5: {252, 378, 434, 455, 461}} {
		if threshold == 0 {
			continue
		}
		g := groupsOf(threshold)
		period := int(g.Period())
		members := make([]int, period) // for each view, a bitset of the group's members
		for view := range members {
			for _, id := range g.At(uint64(view)).Members {
				members[view] |= 1 << id
			}
		}
		worst := make([]int, threshold+1)
		for bad := range 1 << g.N {
			f := 0
			for b := bad; b != 0; b &= b - 1 {
				f++
			}
			if f == 0 || f > threshold {
				continue
			}
			run := 0
			for i := range 2 * period { // a run may continue into the next cycle
				if members[i%period]&bad != 0 {
					run++
				} else {
					run = 0
				}
				worst[f] = max(worst[f], run)
			}
		}
		require.Equal(t, want, worst[1:], "t = %d", threshold)
	}
}

// Every passive replica is served by one follower.
func TestEachPassiveReplicaHasOneLazySender(t *testing.T) {
	for f := 1; f <= 4; f++ {
		g := groupsOf(f)
		for view := range g.Period() {
			x := g.At(view)
			var served protocols.Group
			for _, r := range x.Members {
				served = append(served, x.lazyReceivers(r)...)
			}
			slices.Sort(served)
			require.Equal(t, x.Passive, served)
			require.Empty(t, x.lazyReceivers(x.Primary))
		}
	}
}
