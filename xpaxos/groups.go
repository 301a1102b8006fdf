// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"math"
	"math/bits"
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// Group is the synchronous group sg(i) of a view: the t+1 active replicas.
type Group struct {
	View    uint64
	Primary protocols.NodeID
	// Members are the t+1 active replicas, Followers are the members other than the primary, and Passive are all other
	// replicas. Each list is sorted by ID.
	Followers, Members, Passive protocols.Group
}

// Has reports whether a replica is active in the view.
func (g *Group) Has(id protocols.NodeID) bool { return g.Members.Index(id) >= 0 }

// Groups maps views to synchronous groups. It cycles through all subsets of t+1 of the n replicas in lexicographic
// order. The member with the lowest ID is the primary, so the best sites should have the lowest IDs. With Rotate, the
// primary changes in each cycle, so that every member leads its group once in t+1 cycles.
type Groups struct {
	N, T   int
	Rotate bool

	period uint64 // the number of groups, computed on first use
	cache  [8]*Group
}

// binomial returns C(n, k), saturating at MaxUint64. No execution reaches that many views.
func binomial(n, k int) uint64 {
	if k < 0 || k > n {
		return 0
	}
	k = min(k, n-k)
	r := uint64(1)
	for i := 1; i <= k; i++ {
		hi, lo := bits.Mul64(r, uint64(n-k+i))
		if hi >= uint64(i) {
			return math.MaxUint64
		}
		r, _ = bits.Div64(hi, lo, uint64(i))
	}
	return r
}

// Period is the number of groups.
func (g *Groups) Period() uint64 {
	if g.period == 0 {
		g.period = binomial(g.N, g.T+1)
	}
	return g.period
}

// At returns the group of a view.
func (g *Groups) At(view uint64) *Group {
	if x := g.cache[view%uint64(len(g.cache))]; x != nil && x.View == view {
		return x
	}
	x := &Group{View: view}
	rank := view % g.Period()
	for id, left := 0, g.T+1; id < g.N; id++ {
		with := uint64(0) // the number of groups whose next member is id
		if left > 0 {
			with = binomial(g.N-id-1, left-1)
		}
		if rank < with {
			x.Members = append(x.Members, protocols.NodeID(id))
			left--
			continue
		}
		rank -= with
		x.Passive = append(x.Passive, protocols.NodeID(id))
	}
	first := 0
	if g.Rotate {
		first = int(view / g.Period() % uint64(g.T+1))
	}
	x.Primary = x.Members[first]
	x.Followers = x.Members.Without(x.Primary)
	g.cache[view%uint64(len(g.cache))] = x
	return x
}

// lazyReceivers returns the passive replicas to which a follower replicates lazily.
func (g *Group) lazyReceivers(follower protocols.NodeID) protocols.Group {
	k := slices.Index(g.Followers, follower)
	var out protocols.Group
	for i, p := range g.Passive {
		if k >= 0 && i%len(g.Followers) == k {
			out = append(out, p)
		}
	}
	return out
}
