// SPDX-License-Identifier: Apache-2.0

package merkle

import "slices"

// staleHash points to an outdated hash, and to the subtree from which the hash must be recomputed.
type staleHash struct {
	hash *Hash
	ref  uint32
}

// subtreeDepth is the depth at which the tree is split into subtrees that are rehashed separately. Each subtree is
// small enough that its stale nodes stay in the CPU cache until they are hashed.
const subtreeDepth = 5

// rehashSubtrees recomputes the stale hashes below s, finishing each subtree whose root is at subtreeDepth before it
// starts the next.
func (t *Tree) rehashSubtrees(s staleHash, depth int) {
	if depth == subtreeDepth || s.ref == 0 || isLeaf(s.ref) {
		t.rehashStaleNodes(s)
		return
	}
	n, h := t.innerNodes.at(s.ref>>1), t.childHashes.at(s.ref>>1)
	for side := range h {
		if n.staleChildMask&(1<<side) != 0 {
			t.rehashSubtrees(staleHash{&h[side], n.child[side]}, depth+1)
		}
	}
	n.staleChildMask = 0
	t.rehash(s)
}

// rehashBelow follows path down to the given depth, and recomputes the stale hashes of the subtree there. The nodes
// above that subtree remain stale.
func (t *Tree) rehashBelow(path *Hash, depth int) {
	for ref, d := t.root, 0; d < depth && ref != 0 && !isLeaf(ref); d++ {
		n, side := t.innerNodes.at(ref>>1), pathBit(path, d)
		if d == depth-1 && n.staleChildMask&(1<<side) != 0 {
			t.rehashStaleNodes(staleHash{&t.childHashes.at(ref >> 1)[side], n.child[side]})
			n.staleChildMask &^= 1 << side
		}
		ref = n.child[side]
	}
}

// rehashStaleNodes recomputes a subtree's stale hashes. It works level by level, so that the CPU can serve several
// cache misses at once.
func (t *Tree) rehashStaleNodes(top staleHash) {
	all := append(t.rehashQueue[:0], top)
	for i := 0; i < len(all); i++ {
		switch ref := all[i].ref; {
		case ref == 0:
		case isLeaf(ref):
			t.prefetchSink ^= t.leaves.at(ref >> 1).Path[0]
		default:
			n, h := t.innerNodes.at(ref>>1), t.childHashes.at(ref>>1)
			t.prefetchSink ^= h[0][0]
			for side := range h {
				if n.staleChildMask&(1<<side) != 0 {
					all = append(all, staleHash{&h[side], n.child[side]})
				}
			}
			n.staleChildMask = 0
		}
	}
	for _, s := range slices.Backward(all) {
		t.rehash(s)
	}
	t.rehashQueue = all
}

// rehash recomputes the hash of a single node. The hashes of the node's children must be up to date.
func (t *Tree) rehash(s staleHash) {
	switch {
	case s.ref == 0:
		*s.hash = Hash{}
	case isLeaf(s.ref):
		l := t.leaves.at(s.ref >> 1)
		*s.hash = pairHash(tagLeaf, &l.Path, &l.Value)
	default:
		h := t.childHashes.at(s.ref >> 1)
		*s.hash = pairHash(tagNode, &h[0], &h[1])
	}
}
