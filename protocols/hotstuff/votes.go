// SPDX-License-Identifier: Apache-2.0

package hotstuff

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/internal/slots"
	"github.com/edgebft/edgebft/protocols/kit"
)

// poll has the votes of one view, at its collector or at an inner node.
type poll struct {
	view    uint64
	openers slots.Set // each replica may name one block that nobody had named
	tallies []*tally
	// An inner node waits for its children, and has sent its sum after that.
	waits, sent bool
}

// tally has the votes for one block: good signatures, or parts of a sum.
type tally struct {
	block   Ref
	ballot  slots.Ballot
	parts   []part // whose signers are apart
	signers int
	voters  slots.Set // replicas whose own VOTE was counted
}

// part is a share or a sum. One that a replica sent for itself is not checked until the whole sum is found wrong.
type part struct {
	kit.Certificate
	checked bool
}

func (o *Orderer) vote(block Ref) *Vote {
	subject := block.subject(o.Env.Auth())
	if o.sums != nil {
		return &Vote{block, o.sums.Share(TagVote, subject)}
	}
	return &Vote{block, o.kit.Sign(TagVote, subject)}
}

// sendVote signs a block, and sends the vote to its collectors. via is the replica that the proposal came from.
func (o *Orderer) sendVote(block Ref, via protocols.NodeID) {
	m := o.vote(block)
	switch to := o.collectors(block); {
	case len(to) > 1:
		o.Env.Multicast(to, m)
		o.onVote(o.Self, m)
	case to[0] == o.Self || o.at.isInner(o.Self):
		o.onVote(o.Self, m)
	case len(o.at.inner) == 0:
		o.Env.Send(to[0], m)
	case o.at.isInner(via):
		o.Env.Send(via, m)
	default:
		o.Env.Send(o.at.parent, m)
	}
}

// onVote handles VOTE.
func (o *Orderer) onVote(from protocols.NodeID, m *Vote) {
	o.noteVote(from)
	p, t := o.tallyFor(from, m.Block)
	switch {
	case t == nil:
		return
	case o.sums != nil:
		var one slots.Set
		one.Add(from)
		if len(m.Signature) != protocols.AggregateSize || !t.put(part{kit.Certificate{Signers: one, Proof: m.Signature}, from == o.Self}) {
			return
		}
	case t.ballot.Has(from) || from != o.Self && !o.kit.Verify(TagVote, from, m.Block.subject(o.Env.Auth()), m.Signature):
		return
	default:
		t.ballot.Add(from, m.Signature)
		t.signers++
	}
	t.voters.Add(from)
	o.count(p, t)
}

// onAggregate handles AGGREGATE.
func (o *Orderer) onAggregate(from protocols.NodeID, m *Aggregate) {
	if !o.at.isInner(from) || o.at.root != o.Self || !slots.Set(m.Votes.Signers).Within(o.N) {
		return
	}
	p, t := o.tallyFor(from, m.Block)
	if t == nil {
		return
	}
	subject := m.Block.subject(o.Env.Auth())
	switch {
	case o.sums != nil:
		if t.gains(m.Votes.Signers) && o.goodSum(subject, &m.Votes) {
			t.put(part{m.Votes, true})
		}
	case m.Votes.Listed():
		for i, id := range slots.Set(m.Votes.Signers).All() {
			if t.ballot.Has(id) {
				continue
			}
			if !o.kit.Verify(TagVote, id, subject, m.Votes.At(i)) {
				break
			}
			t.ballot.Add(id, m.Votes.At(i))
			t.signers++
		}
	}
	o.count(p, t)
}

// collects reports whether this replica makes a QC of the votes of a view. With reputation votes may arrive before the
// block that elects their collector, so every replica counts those that it gets.
func (o *Orderer) collects(view uint64) bool { return o.reputation || o.leader(view+1) == o.Self }

// tallyFor returns where votes for a block are counted; nil if this replica has no use for them.
func (o *Orderer) tallyFor(from protocols.NodeID, block Ref) (*poll, *tally) {
	view := block.View
	inner := o.turnOf(view) == o.at.turn && o.at.isInner(o.Self)
	if view <= o.qc.Block.View || view+1 < o.view || view >= o.view+o.pipeline+reach || !inner && !o.collects(view) {
		return nil, nil
	}
	at, ok := slices.BinarySearchFunc(o.polls, view, func(p *poll, view uint64) int { return cmp.Compare(p.view, view) })
	if !ok {
		o.polls = slices.Insert(o.polls, at, &poll{view: view})
	}
	p := o.polls[at]
	for _, t := range p.tallies {
		if t.block == block {
			return p, t
		}
	}
	if p.openers.Has(from) {
		return nil, nil
	}
	p.openers.Add(from)
	p.tallies = append(p.tallies, &tally{block: block})
	return p, p.tallies[len(p.tallies)-1]
}

// count makes a QC of a quorum of votes. An inner node passes them up instead.
func (o *Orderer) count(p *poll, t *tally) {
	if !o.collects(p.view) {
		o.gather(p, t)
		return
	}
	if t.signers < o.Quorum {
		return
	}
	if votes := o.total(t, o.Quorum); o.Enough(&votes) {
		o.onQC(QC{t.block, votes})
	}
}

// total returns good votes of a tally: at most so many listed ones, or the sum of all. If that is wrong, the shares are checked one by one.
func (o *Orderer) total(t *tally, most int) kit.Certificate {
	if o.sums == nil {
		return t.ballot.Signatures(most)
	}
	subject, sum := t.block.subject(o.Env.Auth()), o.sum(t.parts)
	if slices.ContainsFunc(t.parts, func(p part) bool { return !p.checked }) && !o.goodSum(subject, &sum) {
		t.parts = slices.DeleteFunc(t.parts, func(p part) bool { return !p.checked && !o.goodSum(subject, &p.Certificate) })
		sum = o.sum(t.parts)
	}
	for i := range t.parts {
		t.parts[i].checked = true
	}
	t.signers = slots.Set(sum.Signers).Len()
	return sum
}

func (o *Orderer) sum(parts []part) (s kit.Certificate) {
	shares := make([][]byte, len(parts))
	for i, p := range parts {
		shares[i] = p.Proof
		for _, id := range slots.Set(p.Signers).All() {
			(*slots.Set)(&s.Signers).Add(id)
		}
	}
	s.Proof = o.sums.Sum(shares)
	return s
}

func (o *Orderer) goodSum(subject protocols.Digest, s *kit.Certificate) bool {
	signers := make(protocols.Group, 0, slots.Set(s.Signers).Len())
	for _, id := range slots.Set(s.Signers).All() {
		signers = append(signers, id)
	}
	return o.sums.VerifySum(TagVote, signers, subject, s.Proof)
}

func meet(a, b slots.Set) bool {
	for i := range min(len(a), len(b)) {
		if a[i]&b[i] != 0 {
			return true
		}
	}
	return false
}

// gains reports whether a sum has more signers than the parts that it cannot be added to.
func (t *tally) gains(signers slots.Set) bool {
	left := signers.Len()
	for _, p := range t.parts {
		if meet(p.Signers, signers) {
			left -= slots.Set(p.Signers).Len()
		}
	}
	return left > 0
}

// put takes a part in place of those that have signers in common with it, if that gains something.
func (t *tally) put(p part) bool {
	if !t.gains(p.Signers) {
		return false
	}
	t.parts = append(slices.DeleteFunc(t.parts, func(old part) bool {
		gone := meet(old.Signers, p.Signers)
		if gone {
			t.signers -= slots.Set(old.Signers).Len()
		}
		return gone
	}), p)
	t.signers += slots.Set(p.Signers).Len()
	return true
}

// genuine reports whether a quorum has voted for the block of a QC. Listed votes of a PROPOSE were admitted; the highest QC is not checked again,
// unless it names other signers and those decide who leads.
func (o *Orderer) genuine(qc *QC, admitted bool) bool {
	switch {
	case qc.Block == Ref{}:
		return !o.reputation || len(qc.Votes.Signers) == 0
	case qc.Block == o.qc.Block && (!o.reputation || bytes.Equal(qc.Votes.Signers, o.qc.Votes.Signers)):
		return true
	case !o.Enough(&qc.Votes):
		return false
	case o.sums != nil:
		return o.goodSum(qc.Block.subject(o.Env.Auth()), &qc.Votes)
	case admitted:
		return qc.Votes.Listed()
	}
	return o.kit.VerifyCertificate(TagVote, qc.Block.subject(o.Env.Auth()), &qc.Votes, o.Quorum)
}

// onQC takes a genuine QC.
func (o *Orderer) onQC(qc QC) {
	if qc.Block.View > o.qc.Block.View {
		o.qc, o.changed, o.recount = qc, true, true
		o.advance()
	}
}
