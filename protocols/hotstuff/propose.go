// SPDX-License-Identifier: Apache-2.0

package hotstuff

import (
	"cmp"
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/internal/slots"
)

// storedProposal is the first valid proposal of a leader in a view.
type storedProposal struct {
	*node
	m          *Propose
	from       protocols.NodeID
	receivedAt protocols.Time
	// justified is set if the proposal's QC is from the previous view, or is at least as high as every QC that the
	// previous view's TC reports.
	justified bool
	refused   bool
}

// propose lets a leader propose its next block, and reports whether it did. An empty block is proposed only to commit
// earlier blocks, and only if no block is in flight.
func (o *Orderer) propose() bool {
	view := max(o.view, o.lastVoted.View+1)
	if o.layout.root != o.Self || o.kit.Recovering() || view >= o.view+o.pipelineDepth || view > o.lastViewOfTurn(o.view) ||
		view <= o.timedOutView || !o.kit.HasWork() && !o.hasUncommittedRequests && !o.mustAnnounceQC {
		return false
	}
	parent := o.qc.Block
	if view > o.view {
		parent = o.lastVoted
	}
	path, whole, _ := o.uncommittedPath(parent.ID)
	if !whole {
		return false
	}
	var underWay map[protocols.RequestKey]bool
	if o.kit.Backlog() > 0 {
		underWay = make(map[protocols.RequestKey]bool, min(o.kit.Backlog(), len(path)*o.BatchMax))
		for _, n := range path {
			for i := range n.Requests {
				underWay[n.Requests[i].Key()] = true
			}
		}
	}
	b := &Block{View: view, Height: o.root.Height + uint64(len(path)) + 1, Parent: parent.ID, Justify: o.qc.Block}
	b.Requests = o.kit.NextBatch(func(k protocols.RequestKey) bool { return underWay[k] })
	if len(b.Requests) == 0 && (view > o.view ||
		!o.hasUncommittedRequests && !o.mustAnnounceQC && !o.kit.PeerWaiting()) {
		return false
	}
	auth := o.Env.Auth()
	m, signed := &Propose{Block: *b, Votes: o.qc.Votes, Leader: o.Self}, b.id(auth, slots.KnownDigest(auth, b.Requests))
	x := &storedProposal{node: o.nodeOfProposal(auth, m, signed), m: m, from: o.Self, receivedAt: o.Env.Now(), justified: true}
	x.authenticated = true
	if path = append([]*node{x.node}, path...); !o.isSafeToVote(x, path) {
		return false
	}
	m.Signature = o.kit.Sign(TagPropose, signed)
	if o.tc.View > o.qc.Block.View {
		x.m.TC = o.tc
	}
	x.node = o.addBlock(x.node)
	x.authenticated, path[0], o.mustAnnounceQC = true, x.node, false
	o.storeProposal(x)
	o.lockAndLogVote(x, path)
	o.Env.Multicast(o.layout.children, x.m)
	o.sendVote(x.ref(), o.Self)
	return true
}

// onPropose handles PROPOSE. The host has already verified its signatures on receipt.
func (o *Orderer) onPropose(from protocols.NodeID, m *Propose) {
	b := &m.Block
	if b.View <= b.Justify.View || !o.mayLead(m) || !o.acceptsProposalFrom(from, m) || !o.kit.WellFormed(b.Requests) || !o.validQC(&QC{b.Justify, m.Votes}, true) {
		return
	}
	o.likelySource = from
	o.onQC(QC{b.Justify, m.Votes})
	tc := o.onTC(&m.TC)
	if b.View >= o.view+o.pipelineDepth || b.View+o.pipelineDepth+viewSlack < o.view || o.hasProposalFromLeader(m) {
		return
	}
	admitted := o.kind == kauriTree && o.Admitted(b.Requests)
	// Drop a relayed proposal with invalid requests. The relay may have corrupted it, and an intact copy may follow.
	if !admitted && from != m.Leader {
		return
	}
	auth := o.Env.Auth()
	n := o.addBlock(o.nodeOfProposal(auth, m, b.id(auth, slots.KnownDigest(auth, b.Requests))))
	if n == nil {
		return
	}
	n.authenticated = n.authenticated || admitted
	x := &storedProposal{node: n, m: m, from: from, receivedAt: o.Env.Now(), justified: b.Justify.View+1 == b.View}
	if o.kind == twoChain && !x.justified && m.TC.View+1 == b.View && b.Justify.View >= m.TC.Timeouts.Highest() {
		x.justified = tc || o.tc.View == m.TC.View && b.Justify.View >= o.tc.Timeouts.Highest() || o.validTC(&m.TC)
	}
	o.storeProposal(x)
	o.forward(x)
}

// acceptsProposalFrom reports whether this replica accepts a proposal from the given sender. The sender must be the
// leader or, if this replica is a leaf, an inner node of the tree. Senders are restricted because a sender can corrupt
// the TC and the clients' signatures, which the leader's signature does not cover.
func (o *Orderer) acceptsProposalFrom(from protocols.NodeID, m *Propose) bool {
	_, first := o.groupOf(o.turnOf(m.Block.View))
	inGroup := func(id protocols.NodeID) bool {
		return first != protocols.Nobody && id >= first && int(id-first) <= o.fanout
	}
	return from == m.Leader || inGroup(from) && !inGroup(o.Self)
}

// hasProposalFromLeader reports whether a proposal with the same leader and view as m is already stored.
func (o *Orderer) hasProposalFromLeader(m *Propose) bool {
	return slices.ContainsFunc(o.proposals, func(x *storedProposal) bool {
		return x.View == m.Block.View && x.m.Leader == m.Leader
	})
}

func compareProposalView(x *storedProposal, view uint64) int { return cmp.Compare(x.View, view) }

func (o *Orderer) storeProposal(x *storedProposal) {
	at, _ := slices.BinarySearchFunc(o.proposals, x.View, compareProposalView)
	o.proposals = slices.Insert(o.proposals, at, x)
}

// mayVote reports whether this replica may vote in a view. The view must be current or later in the same turn, and
// higher than every view in which this replica has voted or timed out.
func (o *Orderer) mayVote(view uint64) bool {
	return view >= o.view && view <= o.lastViewOfTurn(o.view) && view > o.lastVoted.View && view > o.timedOutView &&
		!o.kit.Recovering()
}

// tryVote votes for the first eligible proposal, and reports whether it voted.
func (o *Orderer) tryVote() bool {
	o.missingForVote = protocols.Digest{}
	for _, x := range o.proposals {
		if x.refused || !o.mayVote(x.View) || !o.kit.InWindow(len(x.Requests) > 0) {
			continue
		}
		path, whole, lacks := o.uncommittedPath(x.id)
		switch {
		case !o.extendsCertifiedBlock(x, path) || whole && !o.isSafeToVote(x, path) || !whole && lacks.IsZero():
			x.refused = true
		case whole:
			o.lockAndLogVote(x, path)
			o.sendVote(x.ref(), x.from)
			return true
		case o.missingForVote.IsZero():
			o.missingForVote = lacks
		}
	}
	return false
}

// extendsCertifiedBlock checks the locally available blocks between a proposal and its QC. These blocks are
// uncertified, so they must belong to the proposal's turn, have consecutive views, and lead to the certified block.
func (o *Orderer) extendsCertifiedBlock(x *storedProposal, path []*node) bool {
	if x.View > max(x.Justify.View, o.firstViewOfTurn(x.View)-1)+o.pipelineDepth {
		return false
	}
	view := x.View
	for _, n := range path {
		if n.View != view {
			return false
		}
		if view == o.firstViewOfTurn(view) || view == x.Justify.View+1 {
			return n.Parent == x.Justify.ID
		}
		view--
	}
	return true
}

// isSafeToVote applies the voting rule to proposal x. The given path must hold x's block and all its ancestors above
// the last committed block.
func (o *Orderer) isSafeToVote(x *storedProposal, path []*node) bool {
	if len(path) == 0 || x.Height != o.root.Height+uint64(len(path)) || x.Justify.View < o.root.View || !o.kit.InWindow(len(x.Requests) > 0) {
		return false
	}
	if o.kind == twoChain && !x.justified || o.kind != twoChain && x.Justify.View < o.lockedView {
		return false
	}
	if o.pipelineDepth > 1 && o.lastVoted.View > o.root.View && o.lastVoted.View >= o.firstViewOfTurn(x.View) && !slices.ContainsFunc(path, func(n *node) bool { return n.id == o.lastVoted.ID }) {
		return false
	}
	for i, n := range path {
		if n.View <= x.Justify.View {
			return n.id == x.Justify.ID
		}
		if n.authenticated = n.authenticated ||
			o.kit.WellFormed(n.Requests) && o.kit.Authentic(n.Requests); !n.authenticated || n.Height != x.Height-uint64(i) {
			return false
		}
	}
	return x.Justify.ID == o.root.id
}

// lockAndLogVote updates the lock and logs the vote for proposal x. The lock rises to the block two QCs back: x carries
// the QC of some block, and that block carries the QC of the block to lock.
func (o *Orderer) lockAndLogVote(x *storedProposal, path []*node) {
	if certified := o.blocks[x.Justify.ID]; certified != nil {
		o.lockedView = max(o.lockedView, certified.Justify.View)
	}
	o.lastVoted = x.ref()
	o.persist(path)
	o.kit.Preverify(x.id, x.Requests)
}
