// SPDX-License-Identifier: Apache-2.0

package hotstuff

import (
	"encoding/binary"
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/internal/slots"
)

// electionState is the state of the leader election after a block. It is a function of that block and its ancestors.
type electionState struct {
	// streak is the number of blocks in consecutive views that end with this block. It is capped at commitStreakLength.
	streak uint8
	// gapCount counts how often the chain has skipped views since it last committed a block. It is capped at 2.
	gapCount uint8
	// nextLeader is the leader of the next view, provided that the block's QC, rather than a TC, starts that view.
	nextLeader protocols.NodeID
	// recentAuthors are the last f distinct authors, the latest first.
	recentAuthors protocols.Group
}

// commitStreakLength returns how many blocks must be proposed in consecutive views to commit the first of them.
func (r *rules) commitStreakLength() uint8 {
	if r.kind == twoChain {
		return 3
	}
	return 4
}

// usesReputation reports whether the next leader is chosen by reputation rather than round-robin. There are two
// conditions. The block's QC must be from the previous view, which shows that its signers are alive. And the chain must
// have skipped views at most once since its last commit.
func (s *electionState) usesReputation() bool { return s.streak > 1 && s.gapCount < 2 }

// elect returns the state of the leader election after block n. With reputation, the candidates are tried in ID order,
// starting after the block's author. The first candidate that signed the block's QC and is not a recent author leads
// the next turn. Such a candidate exists, because a quorum has more than f signers.
func (r *rules) elect(parent, n *node) *electionState {
	old := parent.election
	s := &electionState{streak: min(old.streak+1, r.commitStreakLength()), gapCount: old.gapCount, nextLeader: r.leaderOfView(n.View + 1), recentAuthors: old.recentAuthors}
	if parent.View+1 != n.View {
		s.streak, s.gapCount = 1, min(old.gapCount+1, 2)
	} else if s.streak == r.commitStreakLength() {
		s.gapCount = 0
	}
	author := n.credit.Author
	if len(s.recentAuthors) == 0 || s.recentAuthors[0] != author {
		s.recentAuthors = append(protocols.Group{author}, s.recentAuthors.Without(author)...)
		s.recentAuthors = s.recentAuthors[:min(len(s.recentAuthors), r.f)]
	}
	switch {
	case n.View != r.lastViewOfTurn(n.View):
		s.nextLeader = author
	case s.usesReputation():
		for i := 1; i <= r.n; i++ {
			if id := protocols.NodeID((int(author) + i) % r.n); slots.Set(n.credit.Signers).Has(id) && !slices.Contains(s.recentAuthors, id) {
				s.nextLeader = id
				break
			}
		}
	}
	return s
}

// electionStateAfter returns the state of the leader election after a block. It returns nil if leaders rotate
// round-robin, or if the block or an ancestor is missing.
func (o *Orderer) electionStateAfter(id protocols.Digest) *electionState {
	if !o.reputationEnabled {
		return nil
	}
	if n := o.blocks[id]; n != nil && n.election != nil {
		return n.election
	}
	path, whole, _ := o.uncommittedPath(id)
	if !whole {
		return nil
	}
	parent := o.root
	for _, n := range slices.Backward(path) {
		if n.election == nil {
			n.election = o.elect(parent, n)
		}
		parent = n
	}
	return parent.election
}

// leaderAfter returns the leader of a view, assuming that the view's proposal carries the QC of the given block. If the
// election depends on missing blocks, it returns the round-robin leader and false.
func (o *Orderer) leaderAfter(certified Ref, view uint64) (leader protocols.NodeID, known bool) {
	if !o.reputationEnabled || certified.View+1 != view {
		return o.leaderOfView(view), true
	}
	if s := o.electionStateAfter(certified.ID); s != nil {
		return s.nextLeader, true
	}
	return o.leaderOfView(view), false
}

// mayLead reports whether the author of a proposal is the leader of its view, or may turn out to be the leader once the
// missing blocks arrive.
func (o *Orderer) mayLead(m *Propose) bool {
	leader, known := o.leaderAfter(m.Block.Justify, m.Block.View)
	return m.Leader == leader || !known
}

// updateLeader sets the leader of the current view after the highest certificate or the known blocks have changed, and
// drops the proposals whose senders turn out not to lead.
func (o *Orderer) updateLeader() {
	if !o.reputationEnabled {
		return
	}
	if leader, _ := o.leaderAfter(o.qc.Block, o.view); leader != o.layout.root {
		o.layout = starLayout(o.layout.turn, leader, o.Self, o.Replicas)
	}
	o.proposals = slices.DeleteFunc(o.proposals, func(x *storedProposal) bool { return !o.mayLead(x.m) })
}

// collectors returns the replicas to which votes for a block are sent. Normally that is only the next leader. After a
// timeout, leaders temporarily rotate round-robin, so the next leader may have crashed. The votes then go to all
// replicas, so that they are not lost and the crash costs one timeout instead of two.
func (o *Orderer) collectors(block Ref) protocols.Group {
	s := o.electionStateAfter(block.ID)
	if s != nil && s.gapCount > 0 && !s.usesReputation() && block.View == o.lastViewOfTurn(block.View) {
		return o.Replicas
	}
	next, _ := o.leaderAfter(block, block.View+1)
	return o.Replicas[next:][:1]
}

// nodeOfProposal returns the block of a proposal, given the digest that its author signs.
func (r *rules) nodeOfProposal(h protocols.Hasher, m *Propose, signed protocols.Digest) *node {
	n := &node{Block: &m.Block}
	if r.reputationEnabled {
		n.credit = Credit{Author: m.Leader, Signers: m.Votes.Signers}
	}
	n.id = r.blockIDWithCredit(h, signed, n.credit)
	return n
}

// blockIDWithCredit returns the block ID that replicas vote for. Under round-robin this is the digest that the author
// signs. With leader reputation the ID also covers c.
func (r *rules) blockIDWithCredit(h protocols.Hasher, signed protocols.Digest, c Credit) protocols.Digest {
	if !r.reputationEnabled {
		return signed
	}
	return h.Digest(slices.Concat(signed[:], binary.BigEndian.AppendUint32(nil, uint32(c.Author)), c.Signers))
}

// electionStateSize returns the size in bytes of an encoded electionState with the given number of authors.
func electionStateSize(authors int) int { return 2 + 4*(1+authors) }

// appendTo appends the encoded state to checkpoint data. It appends nothing if s is nil, as it is under round-robin.
func (s *electionState) appendTo(note []byte) []byte {
	if s == nil {
		return note
	}
	note = binary.BigEndian.AppendUint32(append(note, s.streak, s.gapCount), uint32(s.nextLeader))
	for _, id := range s.recentAuthors {
		note = binary.BigEndian.AppendUint32(note, uint32(id))
	}
	return note
}

// decodeElectionState is the inverse of appendTo. The input is trusted, because f+1 replicas have sent the same
// checkpoint.
func decodeElectionState(b []byte) *electionState {
	if len(b) < electionStateSize(0) {
		return nil
	}
	s := &electionState{streak: b[0], gapCount: b[1], nextLeader: protocols.NodeID(binary.BigEndian.Uint32(b[2:]))}
	for b = b[electionStateSize(0):]; len(b) >= 4; b = b[4:] {
		s.recentAuthors = append(s.recentAuthors, protocols.NodeID(binary.BigEndian.Uint32(b)))
	}
	return s
}
