// SPDX-License-Identifier: Apache-2.0

package phases

import "github.com/edgebft/edgebft/protocols"

// ruleChecker detects a broken rule long before two replicas disagree. It checks that a correct replica
//
//   - sends COMMIT only after a quorum of PREPAREs for that value and round,
//   - decides only after a quorum of COMMITs for that value and round,
//   - sends PRE-PREPARE or PREPARE after round 0 only after a quorum of MERGEs for that round, and
//   - never sends PREPARE against a value that may have been decided in an earlier round.
type ruleChecker struct {
	Audit
	tally Tally
}

var _ protocols.SendObserver = (*ruleChecker)(nil)

// Observers implements protocols.Entry.Observers.
func Observers(c *protocols.Config, correct func(protocols.NodeID) bool) []protocols.Observer {
	return []protocols.Observer{&ruleChecker{Audit: NewAudit(c, correct)}}
}

func (e *ruleChecker) votes(path string, t protocols.Tag, v Vote) *Votes {
	return e.tally.Of(Subject{Tag: t, Slot: v.Slot, Round: v.Round, ID: v.ID, Path: path})
}

// Sent implements protocols.SendObserver.
func (e *ruleChecker) Sent(
	at protocols.Time, node protocols.NodeID, path string, _ *protocols.MessageType, m protocols.WireMessage,
) {
	if !e.Correct(node) {
		return
	}
	merges := func(slot, round uint64) *Votes { return e.votes(path, TagMerge, Vote{Slot: slot, Round: round}) }
	switch m := m.(type) {
	case *Merge:
		merges(m.Slot, m.Round).Add(node)
	case *PrePrepare:
		if m.Round > 0 {
			e.Require(at, node, "sends PRE-PREPARE", merges(m.Slot, m.Round), "MERGE")
		}
	case *Prepare:
		e.votes(path, TagPrepare, m.Vote).Add(node)
		if m.Vote.Round > 0 {
			e.Require(at, node, "sends PREPARE", merges(m.Vote.Slot, m.Vote.Round), "MERGE")
			e.checkAgainstEarlierCommits(at, node, path, &m.Vote)
		}
	case *Commit:
		e.votes(path, TagCommit, m.Vote).Add(node)
		e.Require(at, node, "sends COMMIT", e.votes(path, TagPrepare, m.Vote), "PREPARE")
	}
}

// checkAgainstEarlierCommits records a violation if a PREPARE conflicts with a value that may have been decided in an
// earlier round. The rule rests on quorum intersection, so it is checked only with at most f faulty replicas.
func (e *ruleChecker) checkAgainstEarlierCommits(at protocols.Time, node protocols.NodeID, path string, v *Vote) {
	conflicts := func(c *Votes) bool {
		return c.Tag == TagCommit && c.Round < v.Round && c.ID != v.ID && c.count+e.faultyCount >= e.quorum
	}
	if e.faultyCount <= e.f && e.tally.Any(path, v.Slot, conflicts) {
		e.Violate(at, node, "sends PREPARE for %s in round %d of slot %d, but another value may have been decided earlier",
			v.ID, v.Round, v.Slot)
	}
}

// Observe implements protocols.Observer.
func (e *ruleChecker) Observe(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	if ev.Kind == protocols.EventCommitted && e.Correct(node) {
		e.Require(at, node, "decides", e.votes(ev.Path, TagCommit, Vote{Slot: ev.Seq, Round: ev.View, ID: ev.Digest}), "COMMIT")
	}
}
