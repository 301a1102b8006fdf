// SPDX-License-Identifier: Apache-2.0

package hotstuff

import (
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// judge compares the votes and commits of correct replicas with what was said before, and so sees a broken rule long before two replicas
// disagree. It shares no code with the orderer, and knows blocks by their views: where a leader has proposed several, the mildest counts.
type judge struct {
	kind    kind
	correct func(protocols.NodeID) bool
	views   map[uint64]*said
	order   []uint64 // the same, as they came
	locks   []uint64
	found   []protocols.Violation
}

// said is what left the replicas for one view.
type said struct {
	proposed     bool
	oldest, best uint64 // views of the QCs in its proposals
	shown        bool   // one of them follows its QC, or a TC that names no higher one
}

// viewsJudged bounds the views that are remembered.
const viewsJudged = 4096

func (k kind) observers(c *protocols.Config, correct func(protocols.NodeID) bool) []protocols.Observer {
	return []protocols.Observer{&judge{kind: k, correct: correct, views: make(map[uint64]*said), locks: make([]uint64, c.N)}}
}

func (j *judge) of(view uint64) *said {
	s := j.views[view]
	if s == nil {
		if len(j.order) == viewsJudged {
			delete(j.views, j.order[0])
			j.order = j.order[1:]
		}
		s = new(said)
		j.views[view], j.order = s, append(j.order, view)
	}
	return s
}

func (j *judge) violate(at protocols.Time, node protocols.NodeID, format string, args ...any) {
	if len(j.found) == 0 {
		j.found = append(j.found, protocols.Violation{Invariant: "evidence", At: at, Node: node, Detail: fmt.Sprintf(format, args...)})
	}
}

// Sent implements protocols.SendObserver.
func (j *judge) Sent(at protocols.Time, node protocols.NodeID, _ string, _ *protocols.MessageType, m protocols.WireMessage) {
	if !node.IsReplica() || int(node) >= len(j.locks) {
		return
	}
	switch m := m.(type) {
	case *Propose:
		s, qc := j.of(m.Block.View), m.Block.Justify.View
		if !s.proposed || qc < s.oldest {
			s.oldest = qc
		}
		s.proposed, s.best = true, max(s.best, qc)
		s.shown = s.shown || qc+1 == m.Block.View || m.TC.View+1 == m.Block.View && !slices.ContainsFunc(m.TC.Timeouts.Numbers, func(high uint64) bool { return high > qc })
	case *Vote:
		if j.correct(node) {
			j.vote(at, node, m.Block.View)
		}
	}
}

func (j *judge) vote(at protocols.Time, node protocols.NodeID, view uint64) {
	s := j.views[view]
	switch {
	case s == nil || !s.proposed:
	case j.kind == twoChain && !s.shown:
		j.violate(at, node, "votes in view %d, whose proposal has the QC of view %d and no TC that allows that", view, s.best)
	case j.kind != twoChain && s.best < j.locks[node]:
		j.violate(at, node, "votes in view %d for a block with the QC of view %d, and is locked in view %d", view, s.best, j.locks[node])
	case j.views[s.oldest] != nil:
		j.locks[node] = max(j.locks[node], j.views[s.oldest].oldest)
	}
}

// Observe implements protocols.Observer. A commit needs proposals in successive views, from the committed block on or later.
func (j *judge) Observe(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	if ev.Kind != protocols.EventCommitted || j.kind == overTree || !j.correct(node) || len(j.order) == viewsJudged {
		return
	}
	for _, view := range slices.Backward(j.order) {
		last := j.views[view]
		if before := j.views[view-1]; last.best+1 >= view && (j.kind == twoChain && view > ev.View || view > ev.View+1 && before != nil && before.best+2 >= view) {
			return
		}
	}
	j.violate(at, node, "commits the block of view %d, and no blocks from there on were proposed in successive views", ev.View)
}

// Finish implements protocols.Observer.
func (j *judge) Finish(protocols.Time) []protocols.Violation { return j.found }
