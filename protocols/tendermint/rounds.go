// SPDX-License-Identifier: Apache-2.0

package tendermint

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/kit"
)

// step applies the protocol's rules repeatedly, until no rule is enabled.
func (o *Orderer) step() {
	for o.tryDecide() {
	}
	for !o.pauseTimer.Running() {
		o.tryFinishRecovery()
		r := o.roundFor(o.state.Height, o.state.Round)
		if o.mustNotVote() || !o.propose(r) && !o.prevote(r) && !o.precommit(r) && !o.tryDecide() &&
			!o.skipSilentProposer(r) {
			o.updateTimers(r)
			return
		}
	}
}

// beginHeight starts the height with the given number.
func (o *Orderer) beginHeight(number uint64) {
	o.state, o.validValue, o.loggedValidValue, o.lastPolkaSentRound = Promise{Height: number, Round: 1}, nil, nil, 0
	o.currentHeight, o.nextHeight = o.nextHeight, newHeightState(o.N)
	o.stopTimers()
	o.restoreVotes()
	if o.currentHeight.participantCount > o.F {
		o.joinLaterRound()
	}
}

func (o *Orderer) stopTimers() {
	for i := range o.stepTimers {
		o.stepTimers[i].Stop()
	}
}

// enterRound moves to a later round of the current height.
func (o *Orderer) enterRound(in uint64) {
	o.state.Round, o.state.Step, o.state.Proposed = in, stepPropose, false
	o.currentHeight.rounds = slices.DeleteFunc(o.currentHeight.rounds, func(r *round) bool { return r.number+roundsKept <= in })
	o.stopTimers()
	o.sendPolka(in)
	o.kit.ReportViewChange()
}

// sendPolka sends validValue, with its quorum of PREVOTEs, to the proposer of the given round.
func (o *Orderer) sendPolka(in uint64) {
	if to := proposer(o.state.Height, in, o.N); o.validValue != nil && o.lastPolkaSentRound != in && to != o.Self {
		o.lastPolkaSentRound = in
		o.Env.Send(to, &Polka{o.validValue.Certified})
	}
}

// propose sends a PROPOSAL if this replica is the proposer. It proposes validValue if that is set, or else a new value.
func (o *Orderer) propose(r *round) bool {
	if o.Primary() != o.Self || o.state.Proposed || o.state.Step > stepPropose || !o.kit.HasWork() && !o.heightStarted() || !o.kit.InWindow(false) {
		return false
	}
	m := &Proposal{Height: o.state.Height, Round: r.number}
	if v := o.validValue; v != nil && v.Round < r.number {
		m.Requests, m.Valid, m.Polka = v.Requests, v.Round, v.Votes
	} else if m.Requests = o.kit.NextBatch(nil); len(m.Requests) == 0 && !o.kit.PeerWaiting() && !o.heightStarted() {
		return false
	}
	o.state.Proposed, r.proposal, r.valueID = true, m, valueID(o.Env.Auth(), m.Height, m.Requests)
	o.persist()
	o.kit.Broadcast(m)
	return true
}

// prevote answers the proposal. It votes for the value, unless the requests are invalid or this replica locked another
// value in a later round than the proposal's quorum of PREVOTEs (polka). In those cases it votes nil.
func (o *Orderer) prevote(r *round) bool {
	m := r.proposal
	if o.state.Step != stepPropose || m == nil || !o.kit.InWindow(len(m.Requests) > 0 && m.Valid == 0) {
		return false
	}
	var id protocols.Digest
	if (o.state.LockRound <= m.Valid || o.state.Lock == r.valueID) && (m.Valid > 0 || o.kit.Authentic(m.Requests)) {
		id = r.valueID
		o.kit.Preverify(id, m.Requests)
	}
	o.vote(stepPrevote, id)
	return true
}

// precommit acts on a polka, which is a quorum of matching PREVOTEs. The polka's value always becomes validValue. The
// replica also locks that value, unless it has already sent its PRECOMMIT.
func (o *Orderer) precommit(r *round) bool {
	id, polka := r.prevotes.Winner(o.Quorum)
	if !polka || o.state.Step == stepPropose {
		return false
	}
	if !id.IsZero() && (o.validValue == nil || o.validValue.Round < r.number) {
		requests, ok := o.requestsOf(id)
		if !ok {
			return false
		}
		o.validValue, o.lastPolkaSentRound = &value{Certified{o.state.Height, r.number, requests, r.prevotes.Certificate(id, o.Quorum)}, id}, 0
	}
	if o.state.Step != stepPrevote || !id.IsZero() && o.validValue.id != id {
		return false
	}
	if !id.IsZero() {
		o.state.Lock, o.state.LockRound = id, r.number
	}
	o.vote(stepPrecommit, id)
	return true
}

// vote enters the prevote or precommit step, and logs and broadcasts this replica's vote for that step.
func (o *Orderer) vote(step uint8, id protocols.Digest) {
	o.stepTimers[step-1].Stop()
	if o.state.Step = step; step == stepPrevote {
		o.state.Prevoted = id
		o.persist()
		o.kit.Broadcast(&Prevote{*o.castVote(TagPrevote, id)})
		return
	}
	o.state.Committed = id
	o.persist()
	o.kit.Broadcast(&Precommit{*o.castVote(TagPrecommit, id)})
}

// castVote signs and counts a vote of this replica.
func (o *Orderer) castVote(t protocols.Tag, id protocols.Digest) *Vote {
	v := &Vote{Height: o.state.Height, Round: o.state.Round, ID: id}
	v.Signature = o.kit.Sign(t, v.signedDigest(o.Env.Auth()))
	r := o.roundFor(v.Height, v.Round)
	r.votesOf(t).Add(o.Self, id, v.Signature)
	r.ownVotes[t-TagPrevote] = v
	return v
}

// tryDecide decides a value that a quorum has precommitted in any round.
func (o *Orderer) tryDecide() bool {
	for _, r := range o.currentHeight.rounds {
		id, won := r.precommits.Winner(o.Quorum)
		if !won || id.IsZero() {
			continue
		}
		if requests, ok := o.requestsOf(id); ok {
			if pause := o.Options.Duration("pause"); pause > 0 {
				o.pauseTimer.Start(pause)
			}
			o.decide(&Decision{Certified{o.state.Height, r.number, requests, r.precommits.Certificate(id, o.Quorum)}}, id)
			return true
		}
	}
	return false
}

func (o *Orderer) decide(m *Decision, id protocols.Digest) {
	o.kit.Decide(m.Value.Round, id, m.Value.Requests, m)
	o.beginHeight(m.Value.Height + 1)
}

// skipSilentProposer avoids two timeouts in a round whose proposer is known to be silent. The replica does not wait for
// the proposal, and it leaves the round as soon as a quorum has precommitted nil. Other rounds keep the PRECOMMIT
// timeout, because it gives a polka time to reach the next proposer.
func (o *Orderer) skipSilentProposer(r *round) bool {
	if r.proposal != nil || !o.fastSkip.Skips(o.Primary()) {
		return false
	}
	if o.state.Step == stepPropose && (o.kit.HasWork() || o.heightStarted()) {
		o.vote(stepPrevote, protocols.Digest{})
		return true
	}
	if id, won := r.precommits.Winner(o.Quorum); won && id.IsZero() {
		o.enterRound(r.number + 1)
		return true
	}
	return false
}

// updateTimers starts each step's timer once the condition for that timer holds in round r.
func (o *Orderer) updateTimers(r *round) {
	if o.mustNotVote() {
		return
	}
	if o.state.Step == stepPropose && (o.kit.HasWork() || o.heightStarted()) {
		o.startTimer(stepPropose)
	} else {
		o.stepTimers[stepPropose].Stop()
	}
	if o.state.Step == stepPrevote && o.quorumVoted(&r.prevotes) {
		o.startTimer(stepPrevote)
	}
	if o.quorumVoted(&r.precommits) {
		o.startTimer(stepPrecommit)
		o.sendPolka(r.number + 1)
	}
}

func (o *Orderer) startTimer(step uint8) {
	if t := o.stepTimers[step]; !t.Running() {
		t.StartAdaptive(func() time.Duration { return o.stepTimeout(step) })
	}
}

// stepTimeout returns the timeout for a step of the current round.
func (o *Orderer) stepTimeout(step uint8) time.Duration {
	first, limit := o.kit.RoundTimeout(0), o.MaxRoundTimeout()
	each := first / 6
	if step != stepPropose {
		first /= 3
	}
	return min(first+time.Duration(min(o.state.Round-1, uint64(limit/each)))*each, limit)
}

// quorumVoted reports whether a quorum of replicas have either cast any vote or moved to a later round.
func (o *Orderer) quorumVoted(p *kit.Votes) bool {
	count := p.Len()
	if count+o.F < o.Quorum { // at most f replicas are in a later round, or this replica would have joined them
		return false
	}
	for i, in := range o.currentHeight.peerRounds {
		if in > o.state.Round && !p.Has(protocols.NodeID(i)) {
			count++
		}
	}
	return count >= o.Quorum
}

// onStepTimeout handles the timeout of a step.
func (o *Orderer) onStepTimeout(step uint8) {
	switch step {
	case stepPropose:
		o.kit.Suspect(o.Primary(), o.View(), "no proposal in time")
		if o.Primary() != o.Self {
			o.fastSkip.Missed(o.Primary())
		}
		o.vote(stepPrevote, protocols.Digest{})
	case stepPrevote:
		o.vote(stepPrecommit, protocols.Digest{})
	default:
		o.enterRound(o.state.Round + 1)
	}
}
