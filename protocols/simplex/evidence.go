// SPDX-License-Identifier: Apache-2.0

package simplex

import (
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/kit/blockchain"
)

// Bounds of the observer's memory: views on either side of the highest vote, and parents proposed in one view.
const (
	observedViews   = 1024
	observedParents = 16
)

// evidence checks the votes and commits of correct replicas against the messages that were really sent, and so detects
// a broken rule long before two replicas disagree. It shares no code with the rules.
type evidence struct {
	minimmit                  bool
	certificate, commitQuorum int
	// unknown marks the replicas that count as senders of every vote: faulty ones, and restarted ones, which may have
	// logged a vote without sending it.
	unknown []bool

	views       map[uint64]*sentView
	floor, top  uint64 // views below floor are pruned, and pass every check
	committable uint64 // the highest view that is known to have enough votes for a commit
	found       []protocols.Violation
}

// sentView holds the messages that were sent for one view.
type sentView struct {
	parents []blockchain.Ref
	// votes holds block ids by kind and voter. The id is zero for NULLIFY and for a leader's proposal.
	votes [finalize + 1]map[protocols.NodeID]protocols.Digest
}

// withEvidence returns the entry of Simplex or Minimmit with its observer.
func withEvidence(s blockchain.Spec) protocols.Entry {
	entry := s.Entry()
	entry.Observers = func(c *protocols.Config, correct func(protocols.NodeID) bool) []protocols.Observer {
		if c.N == 1 { // nothing is sent
			return nil
		}
		quorum := protocols.Quorum(c.N, c.F)
		e := &evidence{certificate: quorum, commitQuorum: quorum, views: make(map[uint64]*sentView)}
		if e.minimmit = len(s.Votes) <= int(finalize); e.minimmit {
			e.certificate, e.commitQuorum = 2*c.F+1, c.N-c.F
		}
		for id := range protocols.NodeID(c.N) {
			e.unknown = append(e.unknown, !correct(id))
		}
		return []protocols.Observer{e}
	}
	return entry
}

func (e *evidence) at(view uint64) *sentView {
	v := e.views[view]
	if v == nil {
		v = &sentView{votes: [...]map[protocols.NodeID]protocols.Digest{{}, {}, {}}}
		if view >= e.floor && view <= e.top+observedViews {
			e.views[view] = v
		}
	}
	return v
}

func (e *evidence) checked(id protocols.NodeID) bool {
	return id.IsReplica() && int(id) < len(e.unknown) && !e.unknown[id] && e.found == nil
}

// Sent implements protocols.SendObserver.
func (e *evidence) Sent(at protocols.Time, from protocols.NodeID, _ string, _ *protocols.MessageType, m protocols.WireMessage) {
	switch m := m.(type) {
	case *blockchain.Proposal:
		b := &m.Block
		if uint64(from) != (b.View-1)%uint64(len(e.unknown)) {
			return
		}
		if v := e.at(b.View); len(v.parents) < observedParents && !slices.Contains(v.parents, b.Parent) {
			v.parents = append(v.parents, b.Parent)
		}
		e.onVote(at, from, notarize, blockchain.Ref{View: b.View})
	case *blockchain.Vote:
		e.onVote(at, from, blockchain.Kind(m.Tag()-notarize.Tag()), m.Ref)
	}
}

func (e *evidence) onVote(at protocols.Time, voter protocols.NodeID, kind blockchain.Kind, ref blockchain.Ref) {
	if !e.checked(voter) {
		return
	}
	// for many views only unchecked replicas voted, and their proposals were not recorded
	if ref.View > e.top+observedViews {
		clear(e.views)
		e.floor = ref.View + observedViews
	}
	for e.top = max(e.top, ref.View); e.floor+observedViews < e.top; e.floor++ {
		delete(e.views, e.floor)
	}
	v := e.at(ref.View)
	if v.has(kind, voter) || ref.View < e.floor {
		return
	}
	if problem := e.checkVote(voter, kind, ref); problem != "" {
		e.report(at, voter, ref.View, problem)
	}
	v.votes[kind][voter] = ref.ID
}

// checkVote describes the rule that a vote breaks, or returns "".
func (e *evidence) checkVote(voter protocols.NodeID, kind blockchain.Kind, ref blockchain.Ref) string {
	v := e.at(ref.View)
	switch {
	case kind == finalize && !e.mayHave(e.certificate, notarize, ref):
		return "sends FINALIZE for a block without a notarization"
	case kind == nullify && e.minimmit && v.has(notarize, voter) && !e.contradicted(voter, v):
		return "sends NULLIFY after NOTARIZE, although fewer than 2f+1 replicas contradict its vote"
	case kind != notarize || len(v.parents) == observedParents:
	case !slices.ContainsFunc(v.parents, func(p blockchain.Ref) bool { return e.mayExtend(p, ref.View) }):
		return "votes, although the leader proposed no block with a notarized parent and nullifications of the views between"
	case e.minimmit && !e.mayHave(e.certificate, notarize, ref) &&
		!slices.ContainsFunc(v.parents, func(p blockchain.Ref) bool { return !e.owesVote(voter, p.View) }):
		return "accepts the notarization of an uncommitted parent without having voted in the parent's view"
	}
	return ""
}

func (v *sentView) has(kind blockchain.Kind, voter protocols.NodeID) bool {
	_, ok := v.votes[kind][voter]
	return ok
}

// count returns the number of replicas that are unknown or satisfy a condition.
func (e *evidence) count(condition func(protocols.NodeID) bool) (n int) {
	for id, unknown := range e.unknown {
		if unknown || condition(protocols.NodeID(id)) {
			n++
		}
	}
	return n
}

// mayHave reports whether a subject may have received at least threshold votes. A zero ID matches every block.
func (e *evidence) mayHave(threshold int, kind blockchain.Kind, ref blockchain.Ref) bool {
	votes := e.at(ref.View).votes[kind]
	return ref.View < max(e.floor, 1) || threshold <= e.count(func(voter protocols.NodeID) bool {
		id, ok := votes[voter]
		return ok && !differ(id, ref.ID)
	})
}

func differ(a, b protocols.Digest) bool { return a != b && !a.IsZero() && !b.IsZero() }

func (e *evidence) mayExtend(parent blockchain.Ref, view uint64) bool {
	for skipped := view - 1; skipped > max(parent.View, e.floor); skipped-- {
		if !e.mayHave(e.certificate, nullify, blockchain.Ref{View: skipped}) {
			return false
		}
	}
	return parent.View < view && e.mayHave(e.certificate, notarize, parent)
}

func (e *evidence) contradicted(voter protocols.NodeID, v *sentView) bool {
	return e.certificate <= e.count(func(other protocols.NodeID) bool {
		return v.has(nullify, other) || differ(v.votes[notarize][other], v.votes[notarize][voter])
	})
}

// owesVote reports whether a view that cannot be committed yet lacks the vote of a replica.
func (e *evidence) owesVote(voter protocols.NodeID, view uint64) bool {
	v := e.at(view)
	return !v.has(notarize, voter) && !v.has(nullify, voter) && !e.mayCommit(view)
}

// mayCommit reports whether this view or a later one may have enough votes for a commit.
func (e *evidence) mayCommit(view uint64) bool {
	kind := finalize
	if e.minimmit {
		kind = notarize
	}
	for later := view; e.committable < view && later <= max(e.top, view); later++ {
		if e.mayHave(e.commitQuorum, kind, blockchain.Ref{View: later}) {
			e.committable = later
		}
	}
	return e.committable >= view
}

func (e *evidence) report(at protocols.Time, replica protocols.NodeID, view uint64, problem string) {
	detail := fmt.Sprintf("in view %d, %s", view, problem)
	e.found = []protocols.Violation{{Invariant: "evidence", At: at, Node: replica, Detail: detail}}
}

// Observe implements protocols.Observer. The replica's own vote may still wait for its log, so it counts in any case.
func (e *evidence) Observe(at protocols.Time, replica protocols.NodeID, ev *protocols.Event) {
	if ev.Kind == protocols.EventCommitted && e.checked(replica) {
		e.unknown[replica] = true
		if !e.mayCommit(ev.View) {
			e.report(at, replica, ev.View, "commits a block without enough votes for it or for a later block")
		}
		e.unknown[replica] = false
	}
}

// Restarted implements netsim.Restarter.
func (e *evidence) Restarted(replica protocols.NodeID) {
	if e.checked(replica) {
		e.unknown[replica] = true
	}
}

// Finish implements protocols.Observer.
func (e *evidence) Finish(protocols.Time) []protocols.Violation { return e.found }
