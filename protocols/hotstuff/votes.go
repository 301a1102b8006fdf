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

// viewVotes holds the votes of one view, at the replica that builds the view's QC or at an inner node of Kauri's tree.
type viewVotes struct {
	view          uint64
	tallyCreators slots.Set // replicas whose vote created a tally; limited to one tally each
	tallies       []*tally
	// At an inner node: whether the timer for its children's votes has started, and whether the aggregate has been sent.
	timerStarted, aggregateSent bool
}

// tally holds the votes for one block: verified signatures, or parts of an aggregate signature.
type tally struct {
	block       Ref
	ballot      slots.Ballot
	parts       []partialSignature // with disjoint signers
	signerCount int
	voters      slots.Set // replicas whose own VOTE was counted
}

// partialSignature is a signature share or a partial aggregate. A single replica's share is verified only if the whole
// aggregate turns out to be invalid.
type partialSignature struct {
	kit.Certificate
	verified bool
}

func (o *Orderer) signVote(block Ref) *Vote {
	subject := block.subject(o.Env.Auth())
	if o.aggregator != nil {
		return &Vote{block, o.aggregator.Share(TagVote, subject)}
	}
	return &Vote{block, o.kit.Sign(TagVote, subject)}
}

// sendVote signs a vote for a block, and sends it to the replicas that collect the votes for that block. The second
// argument is the replica from which the proposal came.
func (o *Orderer) sendVote(block Ref, via protocols.NodeID) {
	m := o.signVote(block)
	switch to := o.collectors(block); {
	case len(to) > 1:
		o.Env.Multicast(to, m)
		o.onVote(o.Self, m)
	case to[0] == o.Self || o.layout.isInner(o.Self):
		o.onVote(o.Self, m)
	case len(o.layout.innerNodes) == 0:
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
		if len(m.Signature) != protocols.AggregateSize ||
			!t.addPart(partialSignature{kit.Certificate{Signers: one, Proof: m.Signature}, from == o.Self}) {
			return
		}
	case t.ballot.Has(from) || from != o.Self && !o.kit.Verify(TagVote, from, m.Block.subject(o.Env.Auth()), m.Signature):
		return
	default:
		t.ballot.Add(from, m.Signature)
		t.signerCount++
	}
	t.voters.Add(from)
	o.countVotes(p, t)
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
			t.addPart(partialSignature{m.Votes, true})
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
			t.signerCount++
		}
	}
	o.countVotes(p, t)
}

// isCollector reports whether this replica builds a QC from the votes of a view. With leader reputation it is always
// true, because votes may arrive before the block that determines the next leader.
func (o *Orderer) isCollector(view uint64) bool {
	return o.reputationEnabled || o.leaderOfView(view+1) == o.Self
}

// tallyFor returns the votes of a block's view and the block's tally, creating them if necessary. It returns nil if
// this replica has no use for the vote.
func (o *Orderer) tallyFor(from protocols.NodeID, block Ref) (*viewVotes, *tally) {
	view := block.View
	inner := o.turnOf(view) == o.layout.turn && o.layout.isInner(o.Self)
	if view <= o.qc.Block.View || view+1 < o.view || view >= o.view+o.pipelineDepth+viewSlack ||
		!inner && !o.isCollector(view) {
		return nil, nil
	}
	at, ok := slices.BinarySearchFunc(o.votesByView, view, func(p *viewVotes, view uint64) int {
		return cmp.Compare(p.view, view)
	})
	if !ok {
		o.votesByView = slices.Insert(o.votesByView, at, &viewVotes{view: view})
	}
	p := o.votesByView[at]
	for _, t := range p.tallies {
		if t.block == block {
			return p, t
		}
	}
	if p.tallyCreators.Has(from) {
		return nil, nil
	}
	p.tallyCreators.Add(from)
	p.tallies = append(p.tallies, &tally{block: block})
	return p, p.tallies[len(p.tallies)-1]
}

// countVotes builds a QC once a quorum has voted. An inner node sends the votes to the root instead.
func (o *Orderer) countVotes(p *viewVotes, t *tally) {
	if !o.isCollector(p.view) {
		o.sendAggregateOrWait(p, t)
		return
	}
	if t.signerCount < o.Quorum {
		return
	}
	if votes := o.buildCertificate(t, o.Quorum); o.Enough(&votes) {
		o.onQC(QC{t.block, votes})
	}
}

// buildCertificate builds a certificate from the valid votes of a tally. The parameter limit caps the number of
// individual signatures; an aggregate signature includes all shares. If the aggregate is invalid, the shares are
// verified one by one.
func (o *Orderer) buildCertificate(t *tally, limit int) kit.Certificate {
	if o.aggregator == nil {
		return t.ballot.Signatures(limit)
	}
	subject, sum := t.block.subject(o.Env.Auth()), o.aggregate(t.parts)
	if slices.ContainsFunc(t.parts, func(p partialSignature) bool { return !p.verified }) && !o.validAggregate(subject, &sum) {
		t.parts = slices.DeleteFunc(t.parts, func(p partialSignature) bool {
			return !p.verified && !o.validAggregate(subject, &p.Certificate)
		})
		sum = o.aggregate(t.parts)
	}
	for i := range t.parts {
		t.parts[i].verified = true
	}
	t.signerCount = slots.Set(sum.Signers).Len()
	return sum
}

func (o *Orderer) aggregate(parts []partialSignature) (s kit.Certificate) {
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

// addsSigners reports whether an aggregate has more signers than the partial signatures that it would replace, namely
// those that share a signer with it.
func (t *tally) addsSigners(signers slots.Set) bool {
	left := signers.Len()
	for _, p := range t.parts {
		if intersects(p.Signers, signers) {
			left -= slots.Set(p.Signers).Len()
		}
	}
	return left > 0
}

// addPart adds a partial signature to the tally, and removes the partial signatures that share a signer with it. It
// does so only if the total number of signers increases.
func (t *tally) addPart(p partialSignature) bool {
	if !t.addsSigners(p.Signers) {
		return false
	}
	t.parts = append(slices.DeleteFunc(t.parts, func(old partialSignature) bool {
		gone := intersects(old.Signers, p.Signers)
		if gone {
			t.signerCount -= slots.Set(old.Signers).Len()
		}
		return gone
	}), p)
	t.signerCount += slots.Set(p.Signers).Len()
	return true
}

// validQC reports whether a quorum has voted for the block of a QC. The boolean argument is true if the host has
// already verified the individual signatures. A copy of the highest known QC is normally not verified again. The
// exception is a copy with different signers under leader reputation, where the signers affect the election.
func (o *Orderer) validQC(qc *QC, admitted bool) bool {
	switch {
	case qc.Block == Ref{}:
		return !o.reputationEnabled || len(qc.Votes.Signers) == 0
	case qc.Block == o.qc.Block && (!o.reputationEnabled || bytes.Equal(qc.Votes.Signers, o.qc.Votes.Signers)):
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
		o.qc, o.changed, o.needsTimeoutRecount = qc, true, true
		o.advanceView()
	}
}
