// SPDX-License-Identifier: Apache-2.0

package hotstuff

import (
	"encoding/binary"
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/internal/slots"
)

// standing is the state of the leader election after a block. It is a function of that block and its ancestors.
type standing struct {
	// streak counts the blocks in successive views that end with this one, up to rules.streak.
	streak uint8
	// gaps counts the breaks in the views since the last full streak, up to 2.
	gaps uint8
	// next leads the view after the block, if that view is entered by the block's QC.
	next protocols.NodeID
	// authors are the last f distinct authors, the latest first.
	authors protocols.Group
}

// streak returns the length of a run of blocks in successive views in which the last proposal commits the first block.
func (r *rules) streak() uint8 {
	if r.kind == twoChain {
		return 3
	}
	return 4
}

// elects reports whether reputation assigns the next turn. That requires a QC from the previous view, which shows that
// its signers are alive, and at most one gap in the chain since its last commit.
func (s *standing) elects() bool { return s.streak > 1 && s.gaps < 2 }

// elect returns the election state after a block. Reputation gives the next turn to the first replica after the author
// that signed the block's QC and is not a recent author. Such a replica exists, because a quorum has more than f
// signers.
func (r *rules) elect(parent, n *node) *standing {
	old := parent.standing
	s := &standing{streak: min(old.streak+1, r.streak()), gaps: old.gaps, next: r.leader(n.View + 1), authors: old.authors}
	if parent.View+1 != n.View {
		s.streak, s.gaps = 1, min(old.gaps+1, 2)
	} else if s.streak == r.streak() {
		s.gaps = 0
	}
	author := n.credit.Author
	if len(s.authors) == 0 || s.authors[0] != author {
		s.authors = append(protocols.Group{author}, s.authors.Without(author)...)
		s.authors = s.authors[:min(len(s.authors), r.f)]
	}
	switch {
	case n.View != r.last(n.View):
		s.next = author
	case s.elects():
		for i := 1; i <= r.n; i++ {
			if id := protocols.NodeID((int(author) + i) % r.n); slots.Set(n.credit.Signers).Has(id) && !slices.Contains(s.authors, id) {
				s.next = id
				break
			}
		}
	}
	return s
}

// standingOf returns the standing after a block; nil under round-robin, or if the block or an ancestor is missing.
func (o *Orderer) standingOf(id protocols.Digest) *standing {
	if !o.reputation {
		return nil
	}
	if n := o.blocks[id]; n != nil && n.standing != nil {
		return n.standing
	}
	path, whole, _ := o.path(id)
	if !whole {
		return nil
	}
	parent := o.root
	for _, n := range slices.Backward(path) {
		if n.standing == nil {
			n.standing = o.elect(parent, n)
		}
		parent = n
	}
	return parent.standing
}

// leaderAfter returns the replica that may propose in a view with the QC of a block. If that depends on blocks that
// are missing, it returns the leader by round-robin and false.
func (o *Orderer) leaderAfter(certified Ref, view uint64) (leader protocols.NodeID, known bool) {
	if !o.reputation || certified.View+1 != view {
		return o.leader(view), true
	}
	if s := o.standingOf(certified.ID); s != nil {
		return s.next, true
	}
	return o.leader(view), false
}

// mayLead reports whether the sender of a proposal is the leader, or may yet turn out to be.
func (o *Orderer) mayLead(m *Propose) bool {
	leader, known := o.leaderAfter(m.Block.Justify, m.Block.View)
	return m.Leader == leader || !known
}

// updateLeader sets the leader of the current view after the highest certificate or the known blocks have changed, and
// drops the proposals whose senders turn out not to lead.
func (o *Orderer) updateLeader() {
	if !o.reputation {
		return
	}
	if leader, _ := o.leaderAfter(o.qc.Block, o.view); leader != o.layout.root {
		o.layout = star(o.layout.turn, leader, o.Self, o.Replicas)
	}
	o.offers = slices.DeleteFunc(o.offers, func(x *offer) bool { return !o.mayLead(x.m) })
}

// collectors returns the replicas that get the votes for a block: the next leader. From a timeout until reputation
// applies again that leader may be dead, so all replicas get them, and a dead leader costs one timeout instead of two.
func (o *Orderer) collectors(block Ref) protocols.Group {
	s := o.standingOf(block.ID)
	if s != nil && s.gaps > 0 && !s.elects() && block.View == o.last(block.View) {
		return o.Replicas
	}
	next, _ := o.leaderAfter(block, block.View+1)
	return o.Replicas[next:][:1]
}

// proposed returns the block of a proposal, given the digest that its author signs.
func (r *rules) proposed(h protocols.Hasher, m *Propose, signed protocols.Digest) *node {
	n := &node{Block: &m.Block}
	if r.reputation {
		n.credit = Credit{Author: m.Leader, Signers: m.Votes.Signers}
	}
	n.id = r.credited(h, signed, n.credit)
	return n
}

// credited returns the id by which replicas vote for a block, given the digest that its author signs.
func (r *rules) credited(h protocols.Hasher, signed protocols.Digest, c Credit) protocols.Digest {
	if !r.reputation {
		return signed
	}
	return h.Digest(slices.Concat(signed[:], binary.BigEndian.AppendUint32(nil, uint32(c.Author)), c.Signers))
}

// standingSize returns the encoded size of a standing with the given number of authors.
func standingSize(authors int) int { return 2 + 4*(1+authors) }

// appendTo appends the standing to a note. A nil standing, as under round-robin, appends nothing.
func (s *standing) appendTo(note []byte) []byte {
	if s == nil {
		return note
	}
	note = binary.BigEndian.AppendUint32(append(note, s.streak, s.gaps), uint32(s.next))
	for _, id := range s.authors {
		note = binary.BigEndian.AppendUint32(note, uint32(id))
	}
	return note
}

// readStanding is the inverse of appendTo. Its input comes from a note that f+1 replicas vouch for.
func readStanding(b []byte) *standing {
	if len(b) < standingSize(0) {
		return nil
	}
	s := &standing{streak: b[0], gaps: b[1], next: protocols.NodeID(binary.BigEndian.Uint32(b[2:]))}
	for b = b[standingSize(0):]; len(b) >= 4; b = b[4:] {
		s.authors = append(s.authors, protocols.NodeID(binary.BigEndian.Uint32(b)))
	}
	return s
}
