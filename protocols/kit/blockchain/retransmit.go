// SPDX-License-Identifier: Apache-2.0

package blockchain

import (
	"encoding/binary"
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/kit"
)

// Position returns the current view, the committed view, and a bitmap of received proposals. Bit 0 stands for the
// current view, bit 1 for the next view, and so on.
func (e engine) Position() (uint64, [2]uint64) {
	var proposals uint64
	for _, r := range e.lastStoredViews(e.view, e.view+viewWindow-1) {
		if r.proposal != nil {
			proposals |= 1 << (r.view - e.view)
		}
	}
	return e.view, [2]uint64{e.committed.View, proposals}
}

// Retransmit sends a replica the certificates that lead to the current view, the proof of the last commit, and this
// replica's recent votes and proposal.
func (e engine) Retransmit(to protocols.NodeID, s kit.Status) {
	view, committed, proposals := s.Position, s.Detail[0], s.Detail[1]
	e.peerViews[to] = max(e.peerViews[to], view)
	e.resendCertificates(to, max(view, e.committed.View+1), e.view)
	e.resendCommit(to, committed)
	for _, r := range e.lastStoredViews(max(committed, e.committed.View)+1, e.view) {
		for kind := range r.tallies {
			own := r.tallies[kind].ownVote
			switch {
			case own == nil || r.view < view && e.spec.Votes[kind].Timeout:
			case kind == 0 && r.view == e.view && e.isLeader() && view <= r.view && proposals>>(r.view-view)&1 == 0 &&
				e.blocks[own.Ref] != nil:
				e.replica.Resend(to, &Proposal{Block: *e.blocks[own.Ref].Block, Signature: own.Signature}, r.view, 0)
			default:
				e.replica.Resend(to, own, r.view, 0)
			}
		}
	}
}

// lastStoredViews returns the stored messages of each view in the range [first, last]. If more than viewWindow of these
// views are stored, it returns only the highest viewWindow views.
func (c *Chain) lastStoredViews(first, last uint64) []*viewMessages {
	from, _ := c.findViewIndex(first)
	end, found := c.findViewIndex(last)
	if found {
		end++
	}
	return c.storedViews[min(max(from, end-viewWindow), end):end]
}

// resendCertificates sends a peer the certificates of a range of views. It starts with the highest view, so that the
// peer does not enter views that have already ended.
func (c *Chain) resendCertificates(to protocols.NodeID, first, last uint64) {
	for _, r := range slices.Backward(c.lastStoredViews(first, last)) {
		for _, m := range r.certificates() {
			c.replica.Resend(to, m, r.view, binary.BigEndian.Uint64(m.Ref.ID[:])^uint64(m.signerCount()*maxKinds+int(m.Kind)))
		}
	}
}

// resendCommit sends the certificates that committed the last block, if the receiver's committed view is lower.
func (c *Chain) resendCommit(to protocols.NodeID, committed uint64) {
	first, last := c.committed.View, c.committed.View
	if c.spec.Chained {
		last += viewWindow - 1
	}
	if committed < first {
		c.resendCertificates(to, first, last)
	}
}

// informNextLeader sends the recent certificates to the next leader when a view of a chained protocol times out. This
// replica may have withheld its vote because of a longer chain or a lock that no other replica has seen.
func (c *Chain) informNextLeader() {
	if next := c.leader(c.view + 1); c.spec.Chained && c.viewMessages(c.view).proposal != nil && next != c.replica.Self {
		c.resendCertificates(next, c.committed.View, c.view)
	}
}
