// SPDX-License-Identifier: Apache-2.0

package blockchain

import (
	"slices"
	"sort"
)

// node is a block in the tree above the last decided block.
type node struct {
	*Block
	ref    Ref
	logged bool

	// linked is set if all ancestors down to the last decided block are present. The remaining fields are valid only
	// then.
	linked           bool
	height           uint64
	lastNonEmptyView uint64 // the highest view with requests among the block and its ancestors
}

func (c *Chain) node(ref Ref) *node {
	if ref == c.root.ref {
		return c.root
	}
	return c.blocks[ref]
}

// firstIndexAbove returns the index of the first stored block whose view is higher than the given view.
func (c *Chain) firstIndexAbove(view uint64) int {
	return sort.Search(len(c.nodes), func(i int) bool { return c.nodes[i].View > view })
}

// addBlock stores a block unless it is already present. The block's view must be above the root's view.
func (c *Chain) addBlock(ref Ref, b *Block) *node {
	n := c.blocks[ref]
	if n == nil {
		at := c.firstIndexAbove(b.View)
		n = &node{Block: b, ref: ref}
		c.blocks[ref], c.nodes = n, slices.Insert(c.nodes, at, n)
		c.linkToParents(c.nodes[at:])
	}
	return n
}

func (c *Chain) linkToParents(nodes []*node) {
	for _, n := range nodes {
		parent := c.node(n.Parent)
		if n.linked = parent != nil && parent.linked; n.linked {
			n.height, n.lastNonEmptyView = parent.height+1, parent.lastNonEmptyView
			if len(n.Requests) > 0 {
				n.lastNonEmptyView = n.View
			}
		}
	}
}

// undecidedPath returns a block and its undecided ancestors, the highest first, as far as they are present.
func (c *Chain) undecidedPath(ref Ref) (path []*node) {
	for n := c.blocks[ref]; n != nil; n = c.blocks[n.Parent] {
		path = append(path, n)
	}
	return path
}

// Parent returns the parent of an uncommitted block. It returns the zero Ref if the block is committed or has not
// arrived.
func (c *Chain) Parent(block Ref) Ref {
	if n := c.blocks[block]; n != nil && block.View > c.committed.View {
		return n.Parent
	}
	return Ref{}
}

// Height returns the length of the chain from genesis to a block. It returns 0 unless the block is [Chain.Committed] or
// extends it, and has arrived with all its ancestors. Certified blocks and their ancestors are fetched automatically.
func (c *Chain) Height(block Ref) uint64 {
	if n := c.linkedNode(block); n != nil {
		return n.height
	}
	return 0
}

// linkedNode returns the tree node of a block if that block is the committed block, or descends from it through blocks
// that are all present. Otherwise it returns nil.
func (c *Chain) linkedNode(block Ref) *node {
	if n := c.node(block); n != nil && n.linked && c.root.ref == c.committed {
		return n
	}
	return nil
}

// Committed returns the highest committed block, initially genesis. Earlier views and blocks are pruned.
func (c *Chain) Committed() Ref { return c.committed }

// Commit commits a block and its ancestors, and leaves the block's view. Missing blocks are fetched, and all are
// executed in order. Commit has no effect if a block of that view or of a later view is already committed. The block or
// one of its descendants must have a certificate.
func (c *Chain) Commit(block Ref) {
	if block.View <= c.committed.View {
		return
	}
	if block.ID.IsZero() || !c.coveredByCertificate(block) {
		c.stopOnMisuse("Commit needs a certified block or an ancestor of one, but got %s of view %d", block.ID, block.View)
		return
	}
	c.setCommitted(block)
	c.decide()
}

// coveredByCertificate reports whether a certificate covers a block or one of its descendants.
func (c *Chain) coveredByCertificate(block Ref) bool {
	at, _ := c.findViewIndex(block.View)
	for _, r := range c.storedViews[at:] {
		for _, m := range r.certificates() {
			if m.Ref == block || slices.ContainsFunc(c.undecidedPath(m.Ref), func(n *node) bool { return n.Parent == block }) {
				return true
			}
		}
	}
	return false
}

func (c *Chain) setCommitted(block Ref) {
	if block.View > c.committed.View {
		c.committed, c.timeoutsSinceCommit, c.ruleHadEffect = block, 0, true
	}
	if c.view <= block.View {
		c.view = block.View + 1
		c.resetTimers()
	}
	c.pruneViews()
}

func (c *Chain) pruneViews() {
	at, _ := c.findViewIndex(c.lowestStoredView())
	c.storedViews = slices.Delete(c.storedViews, 0, at)
}

// decide hands the committed blocks to the kit once all of them are present.
func (c *Chain) decide() {
	if n := c.blocks[c.committed]; n == nil || !n.linked {
		return
	}
	for _, n := range slices.Backward(c.undecidedPath(c.committed)) {
		c.root = n
		c.replica.Decide(n.View, n.ref.ID, n.Requests, n.Block)
	}
	c.prune()
}

// prune drops the per-view messages and the blocks that the last decided block has made obsolete.
func (c *Chain) prune() {
	c.pruneViews()
	c.dropBlocks(func(n *node) bool { return n.View <= c.root.View })
}

// evictBlocks drops old blocks while the replica is so far behind that a state transfer will replace them.
func (c *Chain) evictBlocks() {
	if c.replica.NeedsState() {
		kept := uint64(2*c.replica.Options.Int("checkpoint") + viewWindow)
		c.dropBlocks(func(n *node) bool { return n.View+kept < c.view && (!n.logged || n.View < c.committed.View) })
	}
}

func (c *Chain) dropBlocks(obsolete func(*node) bool) {
	c.nodes = slices.DeleteFunc(c.nodes, func(n *node) bool {
		if !obsolete(n) {
			return false
		}
		delete(c.blocks, n.ref)
		if r := c.viewMessages(n.View); r != nil && r.proposal == n {
			r.proposal = nil
		}
		return true
	})
	c.linkToParents(c.nodes)
}
