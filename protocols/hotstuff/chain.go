// SPDX-License-Identifier: Apache-2.0

package hotstuff

import (
	"encoding/binary"
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/kit"
)

// chain holds the blocks above the last committed block.
type chain struct {
	root         *node // the last committed block; it has no requests after a state transfer
	blocks       map[protocols.Digest]*node
	arrivalOrder []*node // the same nodes as in the map blocks

	changed                bool             // the blocks or the highest QC have changed since commit last ran
	hasUncommittedRequests bool             // a certified block with requests is not committed
	mustAnnounceQC         bool             // a QC has committed requests, and no other replica has that QC yet
	missingForCommit       protocols.Digest // the first missing ancestor of the highest QC's block
}

type node struct {
	*Block
	id protocols.Digest
	// The next two fields are used only with leader reputation. The election state is computed on first use.
	credit   Credit
	election *electionState
	// These flags are set once the block's requests have been verified, and once the block is in a logged [Promise].
	authenticated, logged bool
}

func (n *node) ref() Ref { return Ref{n.View, n.id} }

const checkpointHeaderBytes = 8 + protocols.DigestSize

func (n *node) encodeCheckpoint() []byte {
	return n.election.appendTo(append(binary.BigEndian.AppendUint64(nil, n.View), n.id[:]...))
}

// nodeOf wraps a block that was fetched or read from the log in a chain node, and computes the block's ID.
func (o *Orderer) nodeOf(b *Block, c Credit) *node {
	h := o.Env.Auth()
	return &node{Block: b, credit: c, id: o.blockIDWithCredit(h, b.id(h, kit.BatchDigest(h, b.Requests)), c)}
}

// toRecord returns the log record of a committed block.
func (o *Orderer) toRecord(n *node) protocols.WireMessage {
	if o.reputationEnabled {
		return &CreditedBlock{*n.Block, n.credit}
	}
	return n.Block
}

// fromRecord is the inverse of toRecord. The block is nil for records of other types.
func fromRecord(record protocols.WireMessage) (*Block, Credit) {
	if m, ok := record.(*CreditedBlock); ok {
		return &m.Block, m.Credit
	}
	b, _ := record.(*Block)
	return b, Credit{}
}

// creditAt returns credits[i], or the zero value if the list is too short. The list is empty under round-robin, and may
// be incomplete in a faulty message.
func creditAt(credits []Credit, i int) Credit {
	if i < len(credits) {
		return credits[i]
	}
	return Credit{}
}

// addBlock stores a block and returns its stored node, or nil if the block can no longer be committed.
func (o *Orderer) addBlock(n *node) *node {
	if n.View <= o.root.View || n.Height <= o.root.Height {
		return nil
	}
	if known := o.blocks[n.id]; known != nil {
		return known
	}
	o.blocks[n.id], o.arrivalOrder, o.changed = n, append(o.arrivalOrder, n), true
	return n
}

// uncommittedPath returns a block and its uncommitted ancestors, highest first. The second result reports whether they
// connect to the last committed block. The third result is the ID of the first missing block, if any.
func (o *Orderer) uncommittedPath(id protocols.Digest) (path []*node, whole bool, lacks protocols.Digest) {
	for id != o.root.id {
		n := o.blocks[id]
		if n == nil {
			return path, false, id
		}
		if path, id = append(path, n), n.Parent; n.Height == o.root.Height+1 {
			return path, id == o.root.id, lacks
		}
	}
	return path, true, lacks
}

// commit applies the commit rule to the chain of the highest QC. A block is committed if it is the first of three
// consecutive certified blocks, or of two under Jolteon. Its ancestors are committed before it.
func (o *Orderer) commit() {
	o.changed, o.hasUncommittedRequests, o.missingForCommit = false, false, protocols.Digest{}
	if o.qc.Block.View <= o.root.View {
		return
	}
	path, whole, lacks := o.uncommittedPath(o.qc.Block.ID)
	if o.missingForCommit = lacks; !whole {
		return
	}
	upTo := uint64(0) // the highest view to commit
	for n := path[0]; n != nil && upTo == 0; n = o.blocks[n.Justify.ID] {
		switch before := o.blocks[n.Justify.ID]; {
		case before == nil || !o.areConsecutive(before.View, n.View):
		case o.kind == twoChain:
			upTo = before.View
		case o.areConsecutive(before.Justify.View, before.View):
			upTo = before.Justify.View
		}
	}
	for _, n := range slices.Backward(path) {
		full := len(n.Requests) > 0
		if n.View > upTo {
			o.hasUncommittedRequests = o.hasUncommittedRequests || full
			continue
		}
		o.mustAnnounceQC = o.mustAnnounceQC || full && o.layout.root == o.Self
		o.decide(n)
	}
	if upTo > 0 {
		o.prune(o.root.Height, o.root.View)
	}
}

func (o *Orderer) decide(n *node) {
	if o.reputationEnabled && n.election == nil {
		n.election = o.elect(o.root, n)
	}
	o.root = n
	o.kit.Decide(n.View, n.id, n.Requests, o.toRecord(n))
}

// prune drops every block whose height or view is at most the given height or view.
func (o *Orderer) prune(height, view uint64) {
	o.arrivalOrder = slices.DeleteFunc(o.arrivalOrder, func(n *node) bool {
		gone := n.Height <= height || n.View <= view
		if gone {
			delete(o.blocks, n.id)
		}
		return gone
	})
}

// restoreCheckpoint resumes from the last committed block of a checkpoint. The argument is the protocol's data in that
// checkpoint.
func (o *Orderer) restoreCheckpoint(note []byte) {
	s := decodeElectionState(note[min(checkpointHeaderBytes, len(note)):])
	if len(note) < checkpointHeaderBytes || o.reputationEnabled != (s != nil) {
		return
	}
	o.root = &node{Block: &Block{View: binary.BigEndian.Uint64(note), Height: o.kit.Decided()}, id: protocols.Digest(note[8:]), election: s}
	o.prune(o.root.Height, o.root.View)
	o.changed = true
}
