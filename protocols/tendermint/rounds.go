// SPDX-License-Identifier: Apache-2.0

package tendermint

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/kit"
)

// step applies the rules until none applies.
func (o *Orderer) step() {
	for o.tryDecide() {
	}
	for !o.pause.Running() {
		o.graduate()
		r := o.place(o.now.Height, o.now.Round)
		if o.mute() || !o.propose(r) && !o.prevote(r) && !o.precommit(r) && !o.tryDecide() && !o.skip(r) {
			o.wait(r)
			return
		}
	}
}

// begin begins a height.
func (o *Orderer) begin(number uint64) {
	o.now, o.valid, o.logged, o.told = Promise{Height: number, Round: 1}, nil, nil, 0
	o.at, o.next = o.next, newHeight(o.N)
	o.stopTimers()
	o.resume()
	if o.at.heard > o.F {
		o.follow()
	}
}

func (o *Orderer) stopTimers() {
	for i := range o.timers {
		o.timers[i].Stop()
	}
}

// enter begins a later round.
func (o *Orderer) enter(in uint64) {
	o.now.Round, o.now.Step, o.now.Proposed = in, stepPropose, false
	o.at.rounds = slices.DeleteFunc(o.at.rounds, func(r *round) bool { return r.number+roundsKept <= in })
	o.stopTimers()
	o.tellProposer(in)
	o.kit.ReportViewChange()
}

// tellProposer sends the valid value to the proposer of a round.
func (o *Orderer) tellProposer(in uint64) {
	if to := proposer(o.now.Height, in, o.N); o.valid != nil && o.told != in && to != o.Self {
		o.told = in
		o.Env.Send(to, &Polka{o.valid.Certified})
	}
}

// propose lets the proposer offer its valid value, or a new one.
func (o *Orderer) propose(r *round) bool {
	if o.Primary() != o.Self || o.now.Proposed || o.now.Step > stepPropose || !o.kit.HasWork() && !o.begun() || !o.kit.InWindow(false) {
		return false
	}
	m := &Proposal{Height: o.now.Height, Round: r.number}
	if v := o.valid; v != nil && v.Round < r.number {
		m.Requests, m.Valid, m.Polka = v.Requests, v.Round, v.Votes
	} else if m.Requests = o.kit.NextBatch(nil); len(m.Requests) == 0 && !o.kit.PeerWaiting() && !o.begun() {
		return false
	}
	o.now.Proposed, r.proposal, r.id = true, m, idOf(o.Env.Auth(), m.Height, m.Requests)
	o.promise()
	o.kit.Broadcast(m)
	return true
}

// prevote answers the proposal: for it, if this replica is not locked on another value since before its polka.
func (o *Orderer) prevote(r *round) bool {
	m := r.proposal
	if o.now.Step != stepPropose || m == nil || !o.kit.InWindow(len(m.Requests) > 0 && m.Valid == 0) {
		return false
	}
	var id protocols.Digest
	if (o.now.LockRound <= m.Valid || o.now.Lock == r.id) && (m.Valid > 0 || o.kit.Authentic(m.Requests)) {
		id = r.id
		o.kit.Preverify(id, m.Requests)
	}
	o.vote(stepPrevote, id)
	return true
}

// precommit answers a polka. One for a value makes that the valid one in any case, and locks it unless this replica has sent its PRECOMMIT.
func (o *Orderer) precommit(r *round) bool {
	id, polka := r.prevotes.Winner(o.Quorum)
	if !polka || o.now.Step == stepPropose {
		return false
	}
	if !id.IsZero() && (o.valid == nil || o.valid.Round < r.number) {
		requests, ok := o.requestsOf(id)
		if !ok {
			return false
		}
		o.valid, o.told = &value{Certified{o.now.Height, r.number, requests, r.prevotes.Certificate(id, o.Quorum)}, id}, 0
	}
	if o.now.Step != stepPrevote || !id.IsZero() && o.valid.id != id {
		return false
	}
	if !id.IsZero() {
		o.now.Lock, o.now.LockRound = id, r.number
	}
	o.vote(stepPrecommit, id)
	return true
}

// vote enters a step with its vote.
func (o *Orderer) vote(step uint8, id protocols.Digest) {
	o.timers[step-1].Stop()
	if o.now.Step = step; step == stepPrevote {
		o.now.Prevoted = id
		o.promise()
		o.kit.Broadcast(&Prevote{*o.cast(TagPrevote, id)})
		return
	}
	o.now.Committed = id
	o.promise()
	o.kit.Broadcast(&Precommit{*o.cast(TagPrecommit, id)})
}

// cast signs and counts an own vote.
func (o *Orderer) cast(t protocols.Tag, id protocols.Digest) *Vote {
	v := &Vote{Height: o.now.Height, Round: o.now.Round, ID: id}
	v.Signature = o.kit.Sign(t, v.subject(o.Env.Auth()))
	r := o.place(v.Height, v.Round)
	r.poll(t).Add(o.Self, id, v.Signature)
	r.own[t-TagPrevote] = v
	return v
}

// tryDecide decides a value that a quorum has precommitted in any round.
func (o *Orderer) tryDecide() bool {
	for _, r := range o.at.rounds {
		id, won := r.precommits.Winner(o.Quorum)
		if !won || id.IsZero() {
			continue
		}
		if requests, ok := o.requestsOf(id); ok {
			if pause := o.Options.Duration("pause"); pause > 0 {
				o.pause.Start(pause)
			}
			o.decide(&Decision{Certified{o.now.Height, r.number, requests, r.precommits.Certificate(id, o.Quorum)}}, id)
			return true
		}
	}
	return false
}

func (o *Orderer) decide(m *Decision, id protocols.Digest) {
	o.kit.Decide(m.Value.Round, id, m.Value.Requests, m)
	o.begin(m.Value.Height + 1)
}

// skip ends the two waits that the round of a silent proposer costs: for its proposal, and for further PRECOMMITs once
// a quorum has sent nil. Other rounds keep the second wait, in which a polka reaches the next proposer.
func (o *Orderer) skip(r *round) bool {
	if r.proposal != nil || !o.skipper.Skips(o.Primary()) {
		return false
	}
	if o.now.Step == stepPropose && (o.kit.HasWork() || o.begun()) {
		o.vote(stepPrevote, protocols.Digest{})
		return true
	}
	if id, won := r.precommits.Winner(o.Quorum); won && id.IsZero() {
		o.enter(r.number + 1)
		return true
	}
	return false
}

// wait starts the timers that are due.
func (o *Orderer) wait(r *round) {
	if o.mute() {
		return
	}
	if o.now.Step == stepPropose && (o.kit.HasWork() || o.begun()) {
		o.start(stepPropose)
	} else {
		o.timers[stepPropose].Stop()
	}
	if o.now.Step == stepPrevote && o.passed(&r.prevotes) {
		o.start(stepPrevote)
	}
	if o.passed(&r.precommits) {
		o.start(stepPrecommit)
		o.tellProposer(r.number + 1)
	}
}

func (o *Orderer) start(step uint8) {
	if t := o.timers[step]; !t.Running() {
		t.StartAdaptive(func() time.Duration { return o.timeout(step) })
	}
}

// timeout returns the wait of a step in the current round.
func (o *Orderer) timeout(step uint8) time.Duration {
	first, limit := o.kit.RoundTimeout(0), o.MaxRoundTimeout()
	each := first / 6
	if step != stepPropose {
		first /= 3
	}
	return min(first+time.Duration(min(o.now.Round-1, uint64(limit/each)))*each, limit)
}

// passed reports whether a quorum has voted, for whatever, or is in a later round.
func (o *Orderer) passed(p *kit.Votes) bool {
	count := p.Len()
	if count+o.F < o.Quorum { // more than f in a later round would have been followed
		return false
	}
	for i, in := range o.at.reached {
		if in > o.now.Round && !p.Has(protocols.NodeID(i)) {
			count++
		}
	}
	return count >= o.Quorum
}

// expire handles the time-out of a step.
func (o *Orderer) expire(step uint8) {
	switch step {
	case stepPropose:
		o.kit.Suspect(o.Primary(), o.View(), "no proposal in time")
		if o.Primary() != o.Self {
			o.skipper.Missed(o.Primary())
		}
		o.vote(stepPrevote, protocols.Digest{})
	case stepPrevote:
		o.vote(stepPrecommit, protocols.Digest{})
	default:
		o.enter(o.now.Round + 1)
	}
}
