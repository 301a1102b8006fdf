// SPDX-License-Identifier: Apache-2.0

package blockchain

import (
	"github.com/edgebft/edgebft/protocols"
)

// Propose proposes a block of pending requests that extends the given parent, which must be from an earlier view. The
// proposal counts as the leader's vote of kind 0. Rules may call Propose unconditionally, because it has an effect only
// if this replica:
//   - leads the current view and has cast no vote in it,
//   - holds the parent and all its ancestors,
//   - has a reason to propose, and
//   - is not waiting for a certified block later than the parent, which the rules might prefer.
func (c *Chain) Propose(parent Ref) {
	if parent.View >= c.view {
		c.stopOnMisuse("Propose in view %d got a parent of view %d; an earlier rule must call Enter(block.View + 1) "+
			"for each certified block", c.view, parent.View)
		return
	}
	tip, r := c.linkedNode(parent), c.replica
	if !c.isLeader() || tip == nil || !c.maySign(0, c.view) || c.viewMessages(c.view).hasOwnVote() || !r.InWindow(false) ||
		!c.shouldAdvanceViews() {
		return
	}
	if c.awaitsBlockAbove(parent.View) {
		return
	}
	b := &Block{View: c.view, Parent: parent}
	if c.stallLevel(c.view) == 0 && r.Backlog() > 0 {
		b.Requests = r.NextBatch(c.inFlightFilter(parent))
	}
	if len(b.Requests) == 0 && !c.emptyBlockDue(tip) {
		return
	}
	n, round := c.addBlock(b.Ref(c.auth()), b), c.viewMessages(c.view)
	round.proposal, round.verified = n, true
	m := &Proposal{Block: *b, Signature: c.castVote(0, n.ref).Signature}
	r.Env().Multicast(c.successors, m) // on a slow uplink, the next leader gets its copy first
	r.Preverify(n.ref.ID, n.Requests)
}

// awaitsBlockAbove reports whether a certified block of a later view than the given view, or one of its ancestors, has
// yet to arrive. This is common, because votes often overtake their block. [Chain.Height] returns 0 for such a block.
func (c *Chain) awaitsBlockAbove(view uint64) bool {
	for ref := range c.Certificates(0) {
		if ref.View > view && c.highestMissingBlock(ref) != (Ref{}) {
			return true
		}
	}
	return false
}

// inFlightFilter returns a predicate that is true for the requests in the given block and in its undecided ancestors.
func (c *Chain) inFlightFilter(tip Ref) func(protocols.RequestKey) bool {
	keys := make(map[protocols.RequestKey]bool)
	for _, n := range c.undecidedPath(tip) {
		for i := range n.Requests {
			keys[n.Requests[i].Key()] = true
		}
	}
	return func(k protocols.RequestKey) bool { return keys[k] }
}

// Proposal returns the leader's first block in the current view, once it is ready for a vote: its requests are
// authentic, its parent has a certificate of kind 0, and it extends [Chain.Committed] through blocks that are present.
// The protocol's rules must still check that the block may extend that parent.
func (c *Chain) Proposal() (block Ref, ok bool) {
	r := c.viewMessages(c.view)
	if r == nil || r.proposal == nil || r.invalid {
		return Ref{}, false
	}
	n := r.proposal
	if !c.Require(0, n.Parent) || c.linkedNode(n.ref) == nil || !c.replica.InWindow(len(n.Requests) > 0) {
		return Ref{}, false
	}
	if !r.verified {
		if !c.replica.Authentic(n.Requests) {
			r.invalid, c.ruleHadEffect = true, true
			return Ref{}, false
		}
		r.verified = true
		c.replica.Preverify(n.ref.ID, n.Requests)
	}
	return n.ref, true
}

func (c *Chain) onProposal(from protocols.NodeID, m *Proposal) {
	b := &m.Block
	r := c.admitMessage(from, b.View)
	if r == nil || from != c.leader(b.View) || b.View <= c.root.View || r.proposal != nil || r.invalid {
		return
	}
	// After many views without a commit, correct leaders propose only empty blocks. A block with requests therefore
	// suggests that this replica has missed a commit.
	if len(b.Requests) > 0 && c.stallLevel(b.View) > 1 {
		c.replica.CatchUp(from)
		return
	}
	if r.invalid = b.Parent.View >= b.View || !c.replica.WellFormed(b.Requests); r.invalid {
		return
	}
	vote := &Vote{Ref: b.Ref(c.auth()), Signature: m.Signature}
	if r.invalid = !c.signedBy(from, vote); r.invalid {
		return
	}
	r.proposal, c.certificateFetcher.source = c.addBlock(vote.Ref, b), from
	c.countVote(from, vote)
}
