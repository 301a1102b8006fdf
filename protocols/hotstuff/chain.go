// SPDX-License-Identifier: Apache-2.0

package hotstuff

import (
	"encoding/binary"
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/internal/slots"
)

// chain has the blocks above the last committed one.
type chain struct {
	root   *node // that one; it has no requests if a state came in its place
	blocks map[protocols.Digest]*node
	order  []*node // the same, as they came

	changed bool             // they, or the highest QC, since commit looked
	open    bool             // a certified block with requests is not committed
	owed    bool             // only this replica knows the QC that has committed requests
	lacks   protocols.Digest // the first ancestor of the highest QC that is not here
}

type node struct {
	*Block
	id protocols.Digest
	// checked says that its clients asked for its requests, logged that a promise holds it.
	checked, logged bool
}

func (n *node) ref() Ref { return Ref{n.View, n.id} }

const noteSize = 8 + protocols.DigestSize

func (n *node) note() []byte { return append(binary.BigEndian.AppendUint64(nil, n.View), n.id[:]...) }

func (o *Orderer) hash(b *Block) protocols.Digest {
	return b.id(o.Env.Auth(), slots.BatchDigest(o.Env.Auth(), b.Requests))
}

// add keeps a block, unless it cannot be committed any more.
func (o *Orderer) add(b *Block, id protocols.Digest) *node {
	if b.View <= o.root.View || b.Height <= o.root.Height {
		return nil
	}
	n := o.blocks[id]
	if n == nil {
		n = &node{Block: b, id: id}
		o.blocks[id], o.order, o.changed = n, append(o.order, n), true
	}
	return n
}

// path returns a block and its ancestors above the root, the highest first. It reports whether they reach the root; if a block is
// missing for that, lacks is its id.
func (o *Orderer) path(id protocols.Digest) (path []*node, whole bool, lacks protocols.Digest) {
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

// commit applies the rule for commits to the chain of the highest QC: two certified blocks in a row under Jolteon, else three. All ancestors of
// the first one go before it.
func (o *Orderer) commit() {
	o.changed, o.open, o.lacks = false, false, protocols.Digest{}
	if o.qc.Block.View <= o.root.View {
		return
	}
	path, whole, lacks := o.path(o.qc.Block.ID)
	if o.lacks = lacks; !whole {
		return
	}
	upTo := uint64(0) // a view
	for n := path[0]; n != nil && upTo == 0; n = o.blocks[n.Justify.ID] {
		switch before := o.blocks[n.Justify.ID]; {
		case before == nil || !o.inRow(before.View, n.View):
		case o.kind == twoChain:
			upTo = before.View
		case o.inRow(before.Justify.View, before.View):
			upTo = before.Justify.View
		}
	}
	for _, n := range slices.Backward(path) {
		full := len(n.Requests) > 0
		if n.View > upTo {
			o.open = o.open || full
			continue
		}
		o.owed = o.owed || full && o.at.root == o.Self
		o.decide(n)
	}
	if upTo > 0 {
		o.prune(o.root.Height, o.root.View)
	}
}

func (o *Orderer) decide(n *node) {
	o.root = n
	o.Decide(n.View, n.id, n.Requests, n.Block)
}

// prune drops the blocks up to a height or a view.
func (o *Orderer) prune(height, view uint64) {
	o.order = slices.DeleteFunc(o.order, func(n *node) bool {
		gone := n.Height <= height || n.View <= view
		if gone {
			delete(o.blocks, n.id)
		}
		return gone
	})
}

// skip goes on from a committed block that it knows by its note.
func (o *Orderer) skip(note []byte) {
	if len(note) != noteSize {
		return
	}
	o.root = &node{Block: &Block{View: binary.BigEndian.Uint64(note), Height: o.Decided()}, id: protocols.Digest(note[8:])}
	o.prune(o.root.Height, o.root.View)
	o.changed = true
}
