// SPDX-License-Identifier: Apache-2.0

package simplex

import (
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/kit/blockchain"
)

// Limits on the observer's memory. It keeps maxObservedViews views above and below the highest view with a vote, and
// maxObservedParents proposed parent blocks per view.
const (
	maxObservedViews   = 1024
	maxObservedParents = 16
)

// ruleChecker checks the votes and commits of correct replicas against the messages that were really sent, and so
// detects a broken rule long before two replicas disagree. It shares no code with the rules.
type ruleChecker struct {
	isMinimmit                    bool
	certificateSize, commitQuorum int
	// hasUnknownVotes marks the replicas whose votes cannot all be observed, and which are therefore assumed to have
	// cast every vote. These are faulty replicas, and restarted replicas, which may have logged a vote without sending
	// it.
	hasUnknownVotes []bool

	views                   map[uint64]*sentView
	lowestView, highestView uint64 // views below lowestView are pruned, and are not checked
	committableView         uint64 // the highest view that is known to have enough votes for a commit
	violations              []protocols.Violation
}

// sentView holds the messages that were sent for one view.
type sentView struct {
	parents []blockchain.Ref
	// votes holds the ID of the block that each replica voted for, by kind of vote and voter. The ID is zero for NULLIFY
	// and for a leader's proposal.
	votes [finalize + 1]map[protocols.NodeID]protocols.Digest
}

// withRuleChecker returns the registry entry for a Spec of Simplex or Minimmit, with a ruleChecker as its observer.
func withRuleChecker(s blockchain.Spec) protocols.Entry {
	entry := s.Entry()
	entry.Observers = func(c *protocols.Config, correct func(protocols.NodeID) bool) []protocols.Observer {
		if c.N == 1 { // a lone replica sends no messages to check
			return nil
		}
		quorum := protocols.Quorum(c.N, c.F)
		e := &ruleChecker{certificateSize: quorum, commitQuorum: quorum, views: make(map[uint64]*sentView)}
		if e.isMinimmit = len(s.Votes) <= int(finalize); e.isMinimmit {
			e.certificateSize, e.commitQuorum = 2*c.F+1, c.N-c.F
		}
		for id := range protocols.NodeID(c.N) {
			e.hasUnknownVotes = append(e.hasUnknownVotes, !correct(id))
		}
		return []protocols.Observer{e}
	}
	return entry
}

func (e *ruleChecker) viewRecord(view uint64) *sentView {
	v := e.views[view]
	if v == nil {
		v = &sentView{votes: [...]map[protocols.NodeID]protocols.Digest{{}, {}, {}}}
		if view >= e.lowestView && view <= e.highestView+maxObservedViews {
			e.views[view] = v
		}
	}
	return v
}

func (e *ruleChecker) shouldCheck(id protocols.NodeID) bool {
	return id.IsReplica() && int(id) < len(e.hasUnknownVotes) && !e.hasUnknownVotes[id] && e.violations == nil
}

// Sent implements protocols.SendObserver.
func (e *ruleChecker) Sent(
	at protocols.Time, from protocols.NodeID, _ string, _ *protocols.MessageType, m protocols.WireMessage,
) {
	switch m := m.(type) {
	case *blockchain.Proposal:
		b := &m.Block
		if uint64(from) != (b.View-1)%uint64(len(e.hasUnknownVotes)) {
			return
		}
		if v := e.viewRecord(b.View); len(v.parents) < maxObservedParents && !slices.Contains(v.parents, b.Parent) {
			v.parents = append(v.parents, b.Parent)
		}
		e.onVote(at, from, notarize, blockchain.Ref{View: b.View})
	case *blockchain.Vote:
		e.onVote(at, from, blockchain.Kind(m.Tag()-notarize.Tag()), m.Ref)
	}
}

func (e *ruleChecker) onVote(at protocols.Time, voter protocols.NodeID, kind blockchain.Kind, ref blockchain.Ref) {
	if !e.shouldCheck(voter) {
		return
	}
	// A jump this large means that, during many views, the only votes came from replicas that are not checked. The
	// proposals of those views were not recorded, so checking resumes at a later view.
	if ref.View > e.highestView+maxObservedViews {
		clear(e.views)
		e.lowestView = ref.View + maxObservedViews
	}
	for e.highestView = max(e.highestView, ref.View); e.lowestView+maxObservedViews < e.highestView; e.lowestView++ {
		delete(e.views, e.lowestView)
	}
	v := e.viewRecord(ref.View)
	if v.hasVote(kind, voter) || ref.View < e.lowestView {
		return
	}
	if problem := e.checkVote(voter, kind, ref); problem != "" {
		e.reportViolation(at, voter, ref.View, problem)
	}
	v.votes[kind][voter] = ref.ID
}

// checkVote describes the rule that a vote breaks, or returns "".
func (e *ruleChecker) checkVote(voter protocols.NodeID, kind blockchain.Kind, ref blockchain.Ref) string {
	v := e.viewRecord(ref.View)
	switch {
	case kind == finalize && !e.mayHaveVotes(e.certificateSize, notarize, ref):
		return "sends FINALIZE for a block without a notarization"
	case kind == nullify && e.isMinimmit && v.hasVote(notarize, voter) && !e.isContradicted(voter, v):
		return "sends NULLIFY after NOTARIZE, although fewer than 2f+1 replicas contradict its vote"
	case kind != notarize || len(v.parents) == maxObservedParents:
	case !slices.ContainsFunc(v.parents, func(p blockchain.Ref) bool { return e.mayExtend(p, ref.View) }):
		return "votes, although the leader proposed no block with a notarized parent and nullifications of the views between"
	case e.isMinimmit && !e.mayHaveVotes(e.certificateSize, notarize, ref) &&
		!slices.ContainsFunc(v.parents, func(p blockchain.Ref) bool { return !e.isVoteMissing(voter, p.View) }):
		return "accepts the notarization of an uncommitted parent without having voted in the parent's view"
	}
	return ""
}

func (v *sentView) hasVote(kind blockchain.Kind, voter protocols.NodeID) bool {
	_, ok := v.votes[kind][voter]
	return ok
}

// countReplicas returns the number of replicas that satisfy a condition. Replicas with unknown votes are always
// counted.
func (e *ruleChecker) countReplicas(condition func(protocols.NodeID) bool) (n int) {
	for id, unknown := range e.hasUnknownVotes {
		if unknown || condition(protocols.NodeID(id)) {
			n++
		}
	}
	return n
}

// mayHaveVotes reports whether ref may have received at least threshold votes of the given kind. A zero ID matches
// every block.
func (e *ruleChecker) mayHaveVotes(threshold int, kind blockchain.Kind, ref blockchain.Ref) bool {
	votes := e.viewRecord(ref.View).votes[kind]
	return ref.View < max(e.lowestView, 1) || threshold <= e.countReplicas(func(voter protocols.NodeID) bool {
		id, ok := votes[voter]
		return ok && !areDifferentBlocks(id, ref.ID)
	})
}

func areDifferentBlocks(a, b protocols.Digest) bool { return a != b && !a.IsZero() && !b.IsZero() }

func (e *ruleChecker) mayExtend(parent blockchain.Ref, view uint64) bool {
	for skipped := view - 1; skipped > max(parent.View, e.lowestView); skipped-- {
		if !e.mayHaveVotes(e.certificateSize, nullify, blockchain.Ref{View: skipped}) {
			return false
		}
	}
	return parent.View < view && e.mayHaveVotes(e.certificateSize, notarize, parent)
}

func (e *ruleChecker) isContradicted(voter protocols.NodeID, v *sentView) bool {
	return e.certificateSize <= e.countReplicas(func(other protocols.NodeID) bool {
		return v.hasVote(nullify, other) || areDifferentBlocks(v.votes[notarize][other], v.votes[notarize][voter])
	})
}

// isVoteMissing reports whether a replica has not voted in a view that still lacks the votes for a commit.
func (e *ruleChecker) isVoteMissing(voter protocols.NodeID, view uint64) bool {
	v := e.viewRecord(view)
	return !v.hasVote(notarize, voter) && !v.hasVote(nullify, voter) && !e.mayCommit(view)
}

// mayCommit reports whether this view or a later one may have enough votes for a commit.
func (e *ruleChecker) mayCommit(view uint64) bool {
	kind := finalize
	if e.isMinimmit {
		kind = notarize
	}
	for later := view; e.committableView < view && later <= max(e.highestView, view); later++ {
		if e.mayHaveVotes(e.commitQuorum, kind, blockchain.Ref{View: later}) {
			e.committableView = later
		}
	}
	return e.committableView >= view
}

func (e *ruleChecker) reportViolation(at protocols.Time, replica protocols.NodeID, view uint64, problem string) {
	detail := fmt.Sprintf("in view %d, %s", view, problem)
	e.violations = []protocols.Violation{{Invariant: "evidence", At: at, Node: replica, Detail: detail}}
}

// Observe implements protocols.Observer. It checks that a commit has enough votes. The committing replica's own vote
// always counts, because that vote may not be sent until a log write completes.
func (e *ruleChecker) Observe(at protocols.Time, replica protocols.NodeID, ev *protocols.Event) {
	if ev.Kind == protocols.EventCommitted && e.shouldCheck(replica) {
		e.hasUnknownVotes[replica] = true
		if !e.mayCommit(ev.View) {
			e.reportViolation(at, replica, ev.View, "commits a block without enough votes for it or for a later block")
		}
		e.hasUnknownVotes[replica] = false
	}
}

// Restarted implements netsim.Restarter.
func (e *ruleChecker) Restarted(replica protocols.NodeID) {
	if e.shouldCheck(replica) {
		e.hasUnknownVotes[replica] = true
	}
}

// Finish implements protocols.Observer.
func (e *ruleChecker) Finish(protocols.Time) []protocols.Violation { return e.violations }
