// SPDX-License-Identifier: Apache-2.0

package tendermint

import (
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/internal/phases"
)

// ruleChecker checks that a correct replica
//
//   - sends PRECOMMIT for a value only after a polka for it in that round,
//   - decides only after a quorum of PRECOMMITs for that value and round, and
//   - sends PREVOTE against its lock only after a polka for the other value since it locked.
type ruleChecker struct {
	phases.Audit
	tally phases.Tally
	locks []phases.Subject // per replica, its last PRECOMMIT for a value
}

var _ protocols.SendObserver = (*ruleChecker)(nil)

func observers(c *protocols.Config, correct func(protocols.NodeID) bool) []protocols.Observer {
	return []protocols.Observer{&ruleChecker{Audit: phases.NewAudit(c, correct), locks: make([]phases.Subject, c.N)}}
}

func subjectOf(path string, t protocols.Tag, v *Vote) phases.Subject {
	return phases.Subject{Tag: t, Slot: v.Height, Round: v.Round, ID: v.ID, Path: path}
}

// Sent implements protocols.SendObserver.
func (e *ruleChecker) Sent(
	at protocols.Time, node protocols.NodeID, path string, _ *protocols.MessageType, m protocols.WireMessage,
) {
	if !e.Correct(node) {
		return
	}
	switch m := m.(type) {
	case *Prevote:
		if !m.Vote.ID.IsZero() {
			e.checkPrevote(at, node, subjectOf(path, TagPrevote, &m.Vote))
		}
	case *Precommit:
		if !m.Vote.ID.IsZero() {
			e.locks[node] = subjectOf(path, TagPrecommit, &m.Vote)
			e.tally.Of(e.locks[node]).Add(node)
			e.Require(at, node, "sends PRECOMMIT", e.tally.Of(subjectOf(path, TagPrevote, &m.Vote)), "PREVOTE")
		}
	}
}

func (e *ruleChecker) checkPrevote(at protocols.Time, node protocols.NodeID, s phases.Subject) {
	votes, lock := e.tally.Of(s), &e.locks[node]
	votes.Add(node)
	if votes == nil || lock.Path != s.Path || lock.Slot != s.Slot || lock.Round >= s.Round || lock.ID == s.ID {
		return
	}
	unlocks := func(v *phases.Votes) bool {
		return v.Tag == TagPrevote && v.ID == s.ID && lock.Round <= v.Round && v.Round < s.Round && e.Plausible(v)
	}
	if !e.tally.Any(s.Path, s.Slot, unlocks) {
		e.Violate(at, node, "sends PREVOTE for %s in round %d of height %d; it has locked %s in round %d, and there was no polka since",
			s.ID, s.Round, s.Slot, lock.ID, lock.Round)
	}
}

// Observe implements protocols.Observer.
func (e *ruleChecker) Observe(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	if ev.Kind == protocols.EventCommitted && e.Correct(node) {
		s := subjectOf(ev.Path, TagPrecommit, &Vote{Height: ev.Seq, Round: ev.View, ID: ev.Digest})
		e.Require(at, node, "decides", e.tally.Of(s), "PRECOMMIT")
	}
}
