// SPDX-License-Identifier: Apache-2.0

package hotstuff

import (
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/internal/slots"
)

// rules holds the parameters derived from the options: the leader schedule, and which blocks count as consecutive.
type rules struct {
	kind          kind
	n, f          int
	viewsPerTurn  uint64 // a turn is a run of views with the same leader
	pipelineDepth uint64 // the maximum number of blocks in flight
	fanout        int    // inner nodes per tree; 0 if only stars are used
	// reputationEnabled is true if leaders are elected by reputation. Round-robin (rules.leaderOfView,
	// rules.leaderOfTurn) is then only the fallback.
	reputationEnabled bool
	// areConsecutive reports whether a block's view and the view of its QC count as consecutive for the commit rule.
	areConsecutive func(justify, view uint64) bool
}

func (k kind) rules(c *protocols.Config) *rules {
	r := &rules{kind: k, n: c.N, f: c.F, viewsPerTurn: stableTurnViews, pipelineDepth: 1}
	r.areConsecutive = func(justify, view uint64) bool {
		return view == justify+1 || justify > 0 && r.turnOf(justify) == r.turnOf(view)
	}
	if k != kauriTree {
		r.viewsPerTurn, r.reputationEnabled = uint64(c.Options.Int("turn")), c.Options.Choice("leaders") == slots.Reputation
		return r
	}
	r.pipelineDepth = uint64(c.Options.Int("pipeline"))
	if r.fanout = c.Options.Int("fanout"); r.fanout == 0 {
		for r.fanout*(r.fanout+1) < c.N { // the integer nearest to the square root of n
			r.fanout++
		}
	}
	if r.fanout >= c.N-1 {
		r.fanout = 0
	}
	return r
}

// turnOf returns the number of the turn that contains a view. A turn is a run of views with the same leader, and turns
// are numbered from 0.
func (r *rules) turnOf(view uint64) uint64 { return (max(view, 1) - 1) / r.viewsPerTurn }

// firstViewOfTurn and lastViewOfTurn return the bounds of the leader turn that contains the given view.
func (r *rules) firstViewOfTurn(view uint64) uint64 { return r.turnOf(view)*r.viewsPerTurn + 1 }
func (r *rules) lastViewOfTurn(view uint64) uint64  { return (r.turnOf(view) + 1) * r.viewsPerTurn }

func (r *rules) leaderOfView(view uint64) protocols.NodeID { return r.leaderOfTurn(r.turnOf(view)) }

// leaderOfTurn returns the leader of a turn.
func (r *rules) leaderOfTurn(turn uint64) protocols.NodeID {
	leader, _ := r.groupOf(turn)
	return leader
}

// groupOf returns the leader of a turn, and the first replica ID of that turn's group. A group is the range of
// consecutive replica IDs that serve as the tree's root and inner nodes. If the turn uses a star, the second result is
// protocols.Nobody.
func (r *rules) groupOf(turn uint64) (leader, first protocols.NodeID) {
	n := uint64(r.n)
	if r.fanout == 0 {
		return protocols.NodeID(turn % n), protocols.Nobody
	}
	size, stars := uint64(r.fanout+1), uint64(r.f+1)
	trees := n / size
	cycle, at := turn/(trees+stars), turn%(trees+stars)
	if at >= trees {
		return protocols.NodeID((cycle*stars + at - trees + 1) % n), protocols.Nobody
	}
	return protocols.NodeID(at*size + cycle%size), protocols.NodeID(at * size)
}

// layout is a replica's position in the tree or star of a turn.
type layout struct {
	turn       uint64
	root       protocols.NodeID
	innerNodes protocols.Group // empty in a star
	parent     protocols.NodeID
	children   protocols.Group // in a star, the root has all replicas as children
	voters     []voter         // for an inner node: itself and its children, except adopted leaves
}

func (l *layout) isInner(id protocols.NodeID) bool { return slices.Contains(l.innerNodes, id) }

// starLayout is the layout without inner nodes.
func starLayout(turn uint64, root, self protocols.NodeID, all protocols.Group) layout {
	l := layout{turn: turn, root: root, parent: root}
	if self == root {
		l.children = all
	}
	return l
}

// layoutOf returns a replica's layout in a turn. The leaves are spread evenly over the inner nodes.
func (r *rules) layoutOf(turn uint64, self protocols.NodeID, all protocols.Group) layout {
	root, first := r.groupOf(turn)
	if first == protocols.Nobody {
		return starLayout(turn, root, self, all)
	}
	l := layout{turn: turn, root: root, parent: root}
	l.innerNodes = all[first:][:r.fanout+1].Without(root)
	if self == root {
		l.children = l.innerNodes
	}
	for i, leaf := range slices.Concat(all[:first], all[int(first)+r.fanout+1:]) {
		switch parent := l.innerNodes[i%r.fanout]; self {
		case leaf:
			l.parent = parent
		case parent:
			l.children = append(l.children, leaf)
		}
	}
	if l.isInner(self) {
		for _, id := range append(protocols.Group{self}, l.children...) {
			l.voters = append(l.voters, voter{id: id})
		}
	}
	return l
}
