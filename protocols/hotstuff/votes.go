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

// poll holds the votes of one view, at its collector or at an inner node.
type poll struct {
	view    uint64
	openers slots.Set // replicas that have opened a tally; each may open only one
	tallies []*tally
	// At an inner node: whether the timer for its children's votes has started, and whether the aggregate has been sent.
	waits, sent bool
}

// tally holds the votes for one block: verified signatures, or parts of an aggregate signature.
type tally struct {
	block   Ref
	ballot  slots.Ballot
	parts   []part // with disjoint signers
	signers int
	voters  slots.Set // replicas whose own VOTE was counted
}

// part is a signature share or a partial aggregate. A single replica's share is verified only if the whole aggregate
// turns out to be invalid.
type part struct {
	kit.Certificate
	checked bool
}

func (o *Orderer) vote(block Ref) *Vote {
	subject := block.subject(o.Env.Auth())
	if o.aggregator != nil {
		return &Vote{block, o.aggregator.Share(TagVote, subject)}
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
	case to[0] == o.Self || o.layout.isInner(o.Self):
		o.onVote(o.Self, m)
	case len(o.layout.inner) == 0:
		o.Env.Send(to[0], m)
	case o.layout.isInner(via):
		o.Env.Send(via, m)
	default:
		o.Env.Send(o.layout.parent, m)
	}
}

// onVote handles VOTE.
func (o *Orderer) onVote(from protocols.NodeID, m *Vote) {
	o.noteVote(from)
	p, t := o.tallyFor(from, m.Block)
	switch {
	case t == nil:
		return
	case o.aggregator != nil:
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
	if !o.layout.isInner(from) || o.layout.root != o.Self || !slots.Set(m.Votes.Signers).Within(o.N) {
		return
	}
	p, t := o.tallyFor(from, m.Block)
	if t == nil {
		return
	}
	subject := m.Block.subject(o.Env.Auth())
	switch {
	case o.aggregator != nil:
		if t.addsSigners(m.Votes.Signers) && o.validAggregate(subject, &m.Votes) {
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
	inner := o.turnOf(view) == o.layout.turn && o.layout.isInner(o.Self)
	if view <= o.qc.Block.View || view+1 < o.view || view >= o.view+o.pipeline+viewSlack || !inner && !o.collects(view) {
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

// count builds a QC once a quorum has voted. An inner node sends the votes to the root instead.
func (o *Orderer) count(p *poll, t *tally) {
	if !o.collects(p.view) {
		o.gather(p, t)
		return
	}
	if t.signers < o.Quorum {
		return
	}
	if votes := o.certificate(t, o.Quorum); o.Enough(&votes) {
		o.onQC(QC{t.block, votes})
	}
}

// certificate returns the valid votes of a tally: at most limit individual signatures, or the aggregate of all shares.
// If the aggregate is invalid, the shares are verified one by one.
func (o *Orderer) certificate(t *tally, limit int) kit.Certificate {
	if o.aggregator == nil {
		return t.ballot.Signatures(limit)
	}
	subject, sum := t.block.subject(o.Env.Auth()), o.aggregate(t.parts)
	if slices.ContainsFunc(t.parts, func(p part) bool { return !p.checked }) && !o.validAggregate(subject, &sum) {
		t.parts = slices.DeleteFunc(t.parts, func(p part) bool { return !p.checked && !o.validAggregate(subject, &p.Certificate) })
		sum = o.aggregate(t.parts)
	}
	for i := range t.parts {
		t.parts[i].checked = true
	}
	t.signers = slots.Set(sum.Signers).Len()
	return sum
}

func (o *Orderer) aggregate(parts []part) (s kit.Certificate) {
	shares := make([][]byte, len(parts))
	for i, p := range parts {
		shares[i] = p.Proof
		for _, id := range slots.Set(p.Signers).All() {
			(*slots.Set)(&s.Signers).Add(id)
		}
	}
	s.Proof = o.aggregator.Sum(shares)
	return s
}

func (o *Orderer) validAggregate(subject protocols.Digest, s *kit.Certificate) bool {
	signers := make(protocols.Group, 0, slots.Set(s.Signers).Len())
	for _, id := range slots.Set(s.Signers).All() {
		signers = append(signers, id)
	}
	return o.aggregator.VerifySum(TagVote, signers, subject, s.Proof)
}

func intersects(a, b slots.Set) bool {
	for i := range min(len(a), len(b)) {
		if a[i]&b[i] != 0 {
			return true
		}
	}
	return false
}

// addsSigners reports whether an aggregate has more signers than the overlapping parts that it would replace.
func (t *tally) addsSigners(signers slots.Set) bool {
	left := signers.Len()
	for _, p := range t.parts {
		if intersects(p.Signers, signers) {
			left -= slots.Set(p.Signers).Len()
		}
	}
	return left > 0
}

// put adds a part and removes the parts that overlap it, if that increases the number of signers.
func (t *tally) put(p part) bool {
	if !t.addsSigners(p.Signers) {
		return false
	}
	t.parts = append(slices.DeleteFunc(t.parts, func(old part) bool {
		gone := intersects(old.Signers, p.Signers)
		if gone {
			t.signers -= slots.Set(old.Signers).Len()
		}
		return gone
	}), p)
	t.signers += slots.Set(p.Signers).Len()
	return true
}

// validQC reports whether a quorum has voted for the block of a QC. If admitted is set, admission has already verified
// individual signatures. The highest known QC is not verified again, unless the copy has different signers and signers
// affect the leader election.
func (o *Orderer) validQC(qc *QC, admitted bool) bool {
	switch {
	case qc.Block == Ref{}:
		return !o.reputation || len(qc.Votes.Signers) == 0
	case qc.Block == o.qc.Block && (!o.reputation || bytes.Equal(qc.Votes.Signers, o.qc.Votes.Signers)):
		return true
	case !o.Enough(&qc.Votes):
		return false
	case o.aggregator != nil:
		return o.validAggregate(qc.Block.subject(o.Env.Auth()), &qc.Votes)
	case admitted:
		return qc.Votes.Listed()
	}
	return o.kit.VerifyCertificate(TagVote, qc.Block.subject(o.Env.Auth()), &qc.Votes, o.Quorum)
}

// onQC processes a verified QC.
func (o *Orderer) onQC(qc QC) {
	if qc.Block.View > o.qc.Block.View {
		o.qc, o.changed, o.recount = qc, true, true
		o.advance()
	}
}
