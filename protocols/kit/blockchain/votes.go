// SPDX-License-Identifier: Apache-2.0

package blockchain

import (
	"iter"
	"math/bits"
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/kit"
)

// tally holds the votes of one kind in one view.
type tally struct {
	votes        kit.Votes
	ballots      []ballot // the same votes, in the order of arrival
	ownVote      *Vote
	certificates []*certificate // for each Ref, the certificate with the most signers
}

type ballot struct {
	voter protocols.NodeID
	id    protocols.Digest
}

func (m *certificate) signerCount() (signers int) {
	for _, b := range m.Votes.Signers {
		signers += bits.OnesCount8(b)
	}
	return signers
}

// certificateSize returns the number of votes in the certificate for an id, or 0. The tally may be nil.
func (t *tally) certificateSize(id protocols.Digest) int {
	for i := 0; t != nil && i < len(t.certificates); i++ {
		if m := t.certificates[i]; m.Ref.ID == id {
			return m.signerCount()
		}
	}
	return 0
}

func (c *Chain) checkKindDeclared(kind Kind) bool {
	if int(kind) >= len(c.spec.Votes) {
		c.stopOnMisuse("a rule uses vote kind %d, but Spec.Votes declares only kinds 0 to %d", kind, len(c.spec.Votes)-1)
		return false
	}
	return true
}

func (c *Chain) tally(kind Kind, view uint64) *tally {
	if r := c.viewMessages(view); c.checkKindDeclared(kind) && r != nil {
		return &r.tallies[kind]
	}
	return nil
}

func (c *Chain) thresholds(kind Kind) (threshold, limit int) {
	return c.spec.Votes[kind].thresholds(c.replica.N, c.replica.F)
}

// isRelevant reports whether a vote of this kind for ref is well formed and not below the committed view. A timeout
// vote must have a zero block ID, and any other vote a nonzero ID.
func (c *Chain) isRelevant(kind Kind, ref Ref) bool {
	return int(kind) < len(c.spec.Votes) && c.spec.Votes[kind].Timeout == ref.ID.IsZero() && ref.View >= c.committed.View
}

// Vote logs a vote and sends it to all replicas. The view of ref must not be above the current view. Vote has no effect
// in these cases:
//   - The replica has already cast a vote of this kind in that view, even before a restart.
//   - A block of a later view is committed.
//   - The replica is recovering from a lost disk.
func (c *Chain) Vote(kind Kind, ref Ref) {
	if !c.checkKindDeclared(kind) {
		return
	}
	switch v := &c.spec.Votes[kind]; {
	case ref == Ref{} && !v.Timeout: // genesis needs no votes
	case ref.View > c.view:
		c.stopOnMisuse("Vote(%s) is for view %d, but the current view is %d; call Enter first", v.Name, ref.View, c.view)
	case v.Timeout != ref.ID.IsZero() || ref.View == 0:
		c.stopOnMisuse("Vote(%s) has the wrong subject; pass Ref{View: v} if VoteSpec.Timeout is set, and a block otherwise",
			v.Name)
	case c.maySign(kind, ref.View):
		if v.Timeout && ref.View == c.view {
			c.suspectLeader()
			c.informNextLeader()
		}
		c.replica.Broadcast(c.castVote(kind, ref))
	}
}

func (c *Chain) maySign(kind Kind, view uint64) bool {
	return c.misuseErr == nil && !c.replica.Recovering() && view >= c.committed.View && !c.Voted(kind, view) &&
		c.openViewMessages(view) != nil
}

// castVote signs, logs and counts a vote of this replica.
func (c *Chain) castVote(kind Kind, ref Ref) *Vote {
	t := c.tally(kind, ref.View)
	t.ownVote, c.ruleHadEffect = NewVote(c.auth(), kind, ref), true
	c.logVote(t.ownVote)
	c.countVote(c.replica.Self, t.ownVote)
	return t.ownVote
}

// Voted reports whether this replica has cast a vote of the given kind in the given view. A proposal is its leader's
// vote of kind 0.
func (c *Chain) Voted(kind Kind, view uint64) bool {
	t := c.tally(kind, view)
	return t != nil && t.ownVote != nil
}

// Votes yields each vote of the given kind in the given view, as the voter and the Ref that it voted for, including the
// vote of this replica. Votes that are known only from a certificate are omitted.
func (c *Chain) Votes(kind Kind, view uint64) iter.Seq2[protocols.NodeID, Ref] {
	return func(yield func(protocols.NodeID, Ref) bool) {
		t := c.tally(kind, view)
		for i := 0; t != nil && i < len(t.ballots); i++ {
			if b := t.ballots[i]; !yield(b.voter, Ref{view, b.id}) {
				return
			}
		}
	}
}

// Count returns the number of votes of the given kind for ref, received singly or as a certificate. See VoteSpec.Max.
func (c *Chain) Count(kind Kind, ref Ref) int {
	if t := c.tally(kind, ref.View); t != nil {
		return max(t.votes.Count(ref.ID), t.certificateSize(ref.ID))
	}
	return 0
}

// Certificates yields each Ref for which the replica holds a certificate of the given kind, from the highest view down
// to the view of [Chain.Committed]. The certified blocks may not have arrived yet. The loop body may act on the Chain.
func (c *Chain) Certificates(kind Kind) iter.Seq[Ref] {
	return func(yield func(Ref) bool) {
		for at := len(c.storedViews); c.checkKindDeclared(kind) && at > 0 && c.storedViews[at-1].view >= c.committed.View; {
			r := c.storedViews[at-1]
			for _, m := range r.tallies[kind].certificates {
				if !yield(m.Ref) {
					return
				}
			}
			at, _ = c.findViewIndex(r.view)
		}
	}
}

// Require reports whether the replica holds a certificate of the given kind for ref. If not, the certificate is fetched
// for as long as a rule keeps calling Require. For the committed view and earlier views, the result is true only for
// [Chain.Committed] with kind 0.
func (c *Chain) Require(kind Kind, ref Ref) bool {
	if ref.View <= c.committed.View {
		return kind == 0 && ref == c.committed
	}
	if c.tally(kind, ref.View).certificateSize(ref.ID) > 0 {
		return true
	}
	if f := &c.certificateFetcher; f.wantedItem == (fetchItem{}) {
		f.wantedItem = fetchItem{kind, ref}
	}
	return false
}

func (c *Chain) onVote(from protocols.NodeID, m *Vote) {
	r := c.admitMessage(from, m.Ref.View)
	if r == nil || !c.isRelevant(m.kind, m.Ref) || r.tallies[m.kind].votes.Has(from) {
		return
	}
	if _, limit := c.thresholds(m.kind); c.Count(m.kind, m.Ref) < limit && c.signedBy(from, m) {
		c.countVote(from, m)
	}
}

func (c *Chain) signedBy(voter protocols.NodeID, m *Vote) bool {
	return c.replica.Verify(m.Tag(), voter, m.Ref.signedDigest(c.auth()), m.Signature)
}

// countVote adds a verified vote to the message store of the vote's view, which must exist. It builds a certificate
// whenever the votes reach a threshold.
func (c *Chain) countVote(voter protocols.NodeID, m *Vote) {
	t, id := c.tally(m.kind, m.Ref.View), m.Ref.ID
	if t.votes.Has(voter) {
		return
	}
	t.votes.Add(voter, id, m.Signature)
	t.ballots = append(t.ballots, ballot{voter, id})
	if votes := t.votes.Count(id); c.reachesNewThreshold(m.kind, m.Ref, votes) {
		c.addCertificate(&certificate{uint8(m.kind), m.Ref, t.votes.Certificate(id, votes)})
	}
}

// reachesNewThreshold reports whether the given number of votes reaches VoteSpec.Threshold or VoteSpec.Max, while the
// stored certificate for ref is still below that value.
func (c *Chain) reachesNewThreshold(kind Kind, ref Ref, votes int) bool {
	threshold, limit := c.thresholds(kind)
	held := c.tally(kind, ref.View).certificateSize(ref.ID)
	return held < threshold && votes >= threshold || held < limit && votes >= limit
}

func (c *Chain) onCertificate(from protocols.NodeID, m *certificate) {
	kind := Kind(m.Kind)
	if c.isRelevant(kind, m.Ref) && c.reachesNewThreshold(kind, m.Ref, m.signerCount()) &&
		c.replica.VerifyCertificate(kind.Tag(), m.Ref.signedDigest(c.auth()), &m.Votes, m.signerCount()) {
		c.certificateFetcher.source, c.blockFetcher.source = from, from
		c.addCertificate(m)
	}
}

// addCertificate stores and logs a valid certificate. The certificate becomes durable before this replica's next vote
// is sent.
func (c *Chain) addCertificate(m *certificate) {
	c.storeCertificate(m)
	c.logCertificate(m)
}

func (c *Chain) storeCertificate(m *certificate) {
	r := c.openViewMessages(m.Ref.View)
	if r == nil {
		return
	}
	t := &r.tallies[m.Kind]
	if at := slices.IndexFunc(t.certificates, func(old *certificate) bool { return old.Ref == m.Ref }); at >= 0 {
		t.certificates[at] = m
	} else {
		t.certificates = append(t.certificates, m)
	}
}
