// SPDX-License-Identifier: Apache-2.0

package phases

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/internal/slots"
	"github.com/edgebft/edgebft/protocols/kit"
)

// step applies the rules until none applies.
func (x *Engine) step() {
	for {
		x.graduate()
		x.rules.Act()
		r := x.place(x.now.Slot, x.now.Round)
		for _, each := range x.at.rounds {
			x.complete(each)
		}
		if !x.tryDecide() && (x.mute() || !x.propose(r) && !x.prepare(r) && !x.commit(r)) {
			x.wait(r)
			return
		}
	}
}

// wait runs the timer: in round 0 while a value is due, in a later one when a quorum is there.
func (x *Engine) wait(r *round) {
	x.at.reached[x.Self] = x.now.Round + 1
	switch {
	case x.mute() || r.number == 0 && !x.rules.Due() && !x.kit.PeerWaiting() && !x.begun():
		x.timer.Stop()
	case x.timer.Running():
	case r.number == 0 || r.proposal != nil || kit.KthHighest(x.at.reached, x.Quorum) > r.number:
		x.timer.StartAdaptive(x.timeout)
	}
}

func (x *Engine) timeout() time.Duration { return x.kit.RoundTimeout(x.now.Round) }

// begin begins a slot.
func (x *Engine) begin(number uint64) {
	x.now, x.prepared, x.logged, x.shown = Promise{Slot: number}, nil, nil, nil
	x.at, x.next = x.next, newSlot(x.N)
	x.timer.Stop()
	x.resume()
	for _, e := range x.at.early {
		x.onPrePrepare(e.from, e.m)
	}
	if x.at.early = nil; x.at.heard > x.F {
		x.follow()
	}
}

// enter begins a later round.
func (x *Engine) enter(in uint64) {
	x.now = Promise{Slot: x.now.Slot, Round: in}
	x.at.rounds = slices.DeleteFunc(x.at.rounds, func(r *round) bool { return r.number+roundsKept <= in })
	x.timer.Stop()
}

// Leave gives up the primary of the present round.
func (x *Engine) Leave(why string) {
	x.kit.Suspect(x.Primary(), x.View(), why)
	x.merge(x.now.Round + 1)
}

func (x *Engine) merge(in uint64) {
	if x.enter(in); x.mute() {
		return
	}
	x.now.Merged, x.now.Reported = true, x.prepared.number()
	x.promise()
	x.signMerge()
	x.sendMerge(x.Replicas)
}

func (x *Engine) signMerge() {
	m := &Merge{Slot: x.now.Slot, Round: x.now.Round, Prepared: x.now.Reported}
	m.Signature = x.kit.Sign(TagMerge, mergeSubject(x.Env.Auth(), m.Slot, m.Round, m.Prepared))
	x.at.merges[x.Self] = m
}

func (x *Engine) sendMerge(to protocols.Group) {
	m, primary := x.at.merges[x.Self], x.Primary()
	if x.prepared != nil && primary != x.Self && to.Index(primary) >= 0 {
		with := *m
		with.Proof = []Certified{x.prepared.Certified}
		x.Env.Send(primary, &with)
		to = to.Without(primary)
	}
	x.Env.Multicast(to, m)
}

// justification returns the MERGEs of a quorum for the present round, and a value that is prepared as late as they say; ok is false until there are enough.
func (x *Engine) justification() (merges slots.Reports, carried *certified, ok bool) {
	if carried = x.prepared; x.shown.number() > carried.number() && x.shown.Round < x.now.Round {
		carried = x.shown
	}
	for i, m := range x.at.merges {
		if m != nil && m.Round == x.now.Round && m.Prepared <= carried.number() && len(merges.Numbers) < x.Quorum {
			merges.Add(protocols.NodeID(i), m.Prepared, m.Signature)
		}
	}
	return merges, carried, len(merges.Numbers) == x.Quorum
}

// propose lets the primary offer what may have been decided, or else a new value.
func (x *Engine) propose(r *round) bool {
	if x.Primary() != x.Self || x.now.Proposed || !x.kit.InWindow(false) {
		return false
	}
	m := PrePrepare{Slot: x.now.Slot, Round: r.number}
	var carried *certified
	if r.number > 0 {
		var ok bool
		if m.Merges, carried, ok = x.justification(); !ok {
			return false
		}
	}
	if carried != nil {
		m.Value, m.Prepared, m.Prepares, r.value = carried.Value, carried.number(), carried.Votes, carried.Value
	} else if whole, sent, ok := x.rules.Make(x.kit.PeerWaiting() || x.begun()); ok {
		whole.Round, sent.Round = r.number, r.number
		m.Value, r.value = sent, whole
	} else {
		return false
	}
	x.now.Proposed, r.proposal, r.id = true, new(PrePrepare), r.value.id(x.Env.Auth(), m.Slot)
	*r.proposal = m
	x.promise()
	x.kit.Broadcast(r.proposal)
	return true
}

// prepare votes for the proposal of the present round.
func (x *Engine) prepare(r *round) bool {
	if r.id.IsZero() || !x.now.Voted.IsZero() || !x.kit.InWindow(len(r.value.Requests) > 0 && r.proposal.Prepared == 0) {
		return false
	}
	if x.now.Voted = r.id; r.number > 0 {
		x.kit.ReportViewChange()
	}
	x.promise()
	x.kit.Preverify(r.id, r.value.Requests)
	x.kit.Broadcast(&Prepare{*x.cast(TagPrepare, r.id)})
	return true
}

// commit answers a quorum of PREPAREs.
func (x *Engine) commit(r *round) bool {
	id, won := r.prepares.Winner(x.Quorum)
	if !won || id != r.id || id.IsZero() || x.now.Committed {
		return false
	}
	x.now.Committed, x.prepared = true, &certified{Certified{x.now.Slot, r.number, r.value, r.prepares.Certificate(id, x.Quorum)}, id}
	x.promise()
	x.kit.Broadcast(&Commit{*x.cast(TagCommit, id)})
	return true
}

// cast signs and counts an own vote.
func (x *Engine) cast(t protocols.Tag, id protocols.Digest) *Vote {
	v := &Vote{Slot: x.now.Slot, Round: x.now.Round, ID: id}
	v.Signature = x.kit.Sign(t, v.subject(x.Env.Auth()))
	r := x.place(v.Slot, v.Round)
	r.poll(t).Add(x.Self, id, v.Signature)
	r.own[t-TagPrepare] = v
	return v
}

// tryDecide decides a value that a quorum has committed in any round.
func (x *Engine) tryDecide() bool {
	for _, r := range x.at.rounds {
		id, won := r.commits.Winner(x.Quorum)
		var v Value
		switch {
		case !won:
			continue
		case id == r.id:
			v = r.value
		case x.prepared != nil && id == x.prepared.id:
			v = x.prepared.Value
		default:
			continue
		}
		x.decide(&Decision{Certified{x.now.Slot, r.number, v, r.commits.Certificate(id, x.Quorum)}}, id)
		return true
	}
	return false
}

func (x *Engine) decide(m *Decision, id protocols.Digest) {
	c := &m.Certified
	x.rules.Apply(&c.Value)
	x.kit.Decide(c.Round, id, c.Value.Requests, m)
	x.begin(c.Slot + 1)
}
