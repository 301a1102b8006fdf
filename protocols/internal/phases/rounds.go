// SPDX-License-Identifier: Apache-2.0

package phases

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/internal/slots"
	"github.com/edgebft/edgebft/protocols/kit"
)

// step applies the protocol's rules repeatedly, until no rule is enabled.
func (x *Engine) step() {
	for {
		x.tryFinishRecovery()
		x.rules.Act()
		r := x.roundFor(x.state.Slot, x.state.Round)
		for _, each := range x.currentSlot.rounds {
			x.validateProposal(each)
		}
		if !x.tryDecide() && (x.mustNotVote() || !x.propose(r) && !x.prepare(r) && !x.commit(r)) {
			x.updateTimer(r)
			return
		}
	}
}

// updateTimer starts or stops the round timer. In round 0 the timer runs while this replica waits for a proposal to
// arrive or to be decided. In later rounds it starts once a quorum has entered the round, or the round's proposal has
// arrived.
func (x *Engine) updateTimer(r *round) {
	x.currentSlot.peerRounds[x.Self] = x.state.Round + 1
	switch {
	case x.mustNotVote() || r.number == 0 && !x.rules.Due() && !x.kit.PeerWaiting() && !x.slotStarted():
		x.roundTimer.Stop()
	case x.roundTimer.Running():
	case r.number == 0 || r.proposal != nil || kit.KthHighest(x.currentSlot.peerRounds, x.Quorum) > r.number:
		x.roundTimer.StartAdaptive(x.timeout)
	}
}

func (x *Engine) timeout() time.Duration { return x.kit.RoundTimeout(x.state.Round) }

// beginSlot starts the slot with the given number.
func (x *Engine) beginSlot(number uint64) {
	x.state, x.lastPrepared, x.loggedPrepared, x.mergeProof = Promise{Slot: number}, nil, nil, nil
	x.currentSlot, x.nextSlot = x.nextSlot, newSlot(x.N)
	x.roundTimer.Stop()
	x.restoreVotes()
	for _, e := range x.currentSlot.earlyProposals {
		x.onPrePrepare(e.from, e.m)
	}
	if x.currentSlot.earlyProposals = nil; x.currentSlot.participantCount > x.F {
		x.joinLaterRound()
	}
}

// enterRound moves to a later round of the current slot.
func (x *Engine) enterRound(in uint64) {
	x.state = Promise{Slot: x.state.Slot, Round: in}
	x.currentSlot.rounds = slices.DeleteFunc(x.currentSlot.rounds, func(r *round) bool { return r.number+roundsKept <= in })
	x.roundTimer.Stop()
}

// Leave suspects the primary of the current round, and moves to the next round.
func (x *Engine) Leave(why string) {
	x.kit.Suspect(x.Primary(), x.View(), why)
	x.enterRoundWithMerge(x.state.Round + 1)
}

func (x *Engine) enterRoundWithMerge(in uint64) {
	if x.enterRound(in); x.mustNotVote() {
		return
	}
	x.state.Merged, x.state.Reported = true, x.lastPrepared.reportedRound()
	x.persist()
	x.signMerge()
	x.sendMerge(x.Replicas)
}

func (x *Engine) signMerge() {
	m := &Merge{Slot: x.state.Slot, Round: x.state.Round, Prepared: x.state.Reported}
	m.Signature = x.kit.Sign(TagMerge, mergeSubject(x.Env.Auth(), m.Slot, m.Round, m.Prepared))
	x.currentSlot.merges[x.Self] = m
}

func (x *Engine) sendMerge(to protocols.Group) {
	m, primary := x.currentSlot.merges[x.Self], x.Primary()
	if x.lastPrepared != nil && primary != x.Self && to.Index(primary) >= 0 {
		with := *m
		with.Proof = []Certified{x.lastPrepared.Certified}
		x.Env.Send(primary, &with)
		to = to.Without(primary)
	}
	x.Env.Multicast(to, m)
}

// justification returns what the primary needs to propose after round 0: a quorum of MERGEs for the current round, and
// the prepared value to carry over, if any. None of the returned MERGEs reports a value that was prepared in a later
// round than the carried value. The last result is false until enough MERGEs have arrived.
func (x *Engine) justification() (merges slots.Reports, carried *certifiedValue, ok bool) {
	if carried = x.lastPrepared; x.mergeProof.reportedRound() > carried.reportedRound() &&
		x.mergeProof.Round < x.state.Round {
		carried = x.mergeProof
	}
	for i, m := range x.currentSlot.merges {
		if m != nil && m.Round == x.state.Round && m.Prepared <= carried.reportedRound() && len(merges.Numbers) < x.Quorum {
			merges.Add(protocols.NodeID(i), m.Prepared, m.Signature)
		}
	}
	return merges, carried, len(merges.Numbers) == x.Quorum
}

// propose sends PRE-PREPARE if this replica is the primary. If an earlier round may have decided a value, the primary
// proposes that value again. Otherwise it proposes a new value.
func (x *Engine) propose(r *round) bool {
	if x.Primary() != x.Self || x.state.Proposed || !x.kit.InWindow(false) {
		return false
	}
	m := PrePrepare{Slot: x.state.Slot, Round: r.number}
	var carried *certifiedValue
	if r.number > 0 {
		var ok bool
		if m.Merges, carried, ok = x.justification(); !ok {
			return false
		}
	}
	if carried != nil {
		m.Value, m.Prepared, m.Prepares, r.value = carried.Value, carried.reportedRound(), carried.Votes, carried.Value
	} else if whole, sent, ok := x.rules.Make(x.kit.PeerWaiting() || x.slotStarted()); ok {
		whole.Round, sent.Round = r.number, r.number
		m.Value, r.value = sent, whole
	} else {
		return false
	}
	x.state.Proposed, r.proposal, r.id = true, new(PrePrepare), r.value.id(x.Env.Auth(), m.Slot)
	*r.proposal = m
	x.persist()
	x.kit.Broadcast(r.proposal)
	return true
}

// prepare votes for the proposal of the current round.
func (x *Engine) prepare(r *round) bool {
	if r.id.IsZero() || !x.state.Voted.IsZero() || !x.kit.InWindow(len(r.value.Requests) > 0 && r.proposal.Prepared == 0) {
		return false
	}
	if x.state.Voted = r.id; r.number > 0 {
		x.kit.ReportViewChange()
	}
	x.persist()
	x.kit.Preverify(r.id, r.value.Requests)
	x.kit.Broadcast(&Prepare{*x.castVote(TagPrepare, r.id)})
	return true
}

// commit sends COMMIT once a quorum of matching PREPAREs has arrived.
func (x *Engine) commit(r *round) bool {
	id, won := r.prepares.Winner(x.Quorum)
	if !won || id != r.id || id.IsZero() || x.state.Committed {
		return false
	}
	x.state.Committed, x.lastPrepared = true, &certifiedValue{Certified{x.state.Slot, r.number, r.value, r.prepares.Certificate(id, x.Quorum)}, id}
	x.persist()
	x.kit.Broadcast(&Commit{*x.castVote(TagCommit, id)})
	return true
}

// castVote signs and counts a vote of this replica.
func (x *Engine) castVote(t protocols.Tag, id protocols.Digest) *Vote {
	v := &Vote{Slot: x.state.Slot, Round: x.state.Round, ID: id}
	v.Signature = x.kit.Sign(t, v.subject(x.Env.Auth()))
	r := x.roundFor(v.Slot, v.Round)
	r.votesOf(t).Add(x.Self, id, v.Signature)
	r.ownVotes[t-TagPrepare] = v
	return v
}

// tryDecide decides a value that a quorum has committed in any round.
func (x *Engine) tryDecide() bool {
	for _, r := range x.currentSlot.rounds {
		id, won := r.commits.Winner(x.Quorum)
		var v Value
		switch {
		case !won:
			continue
		case id == r.id:
			v = r.value
		case x.lastPrepared != nil && id == x.lastPrepared.id:
			v = x.lastPrepared.Value
		default:
			continue
		}
		x.decide(&Decision{Certified{x.state.Slot, r.number, v, r.commits.Certificate(id, x.Quorum)}}, id)
		return true
	}
	return false
}

func (x *Engine) decide(m *Decision, id protocols.Digest) {
	c := &m.Certified
	x.rules.Apply(&c.Value)
	x.kit.Decide(c.Round, id, c.Value.Requests, m)
	x.beginSlot(c.Slot + 1)
}
