// SPDX-License-Identifier: Apache-2.0

package merkle

import "slices"

// staleHash is an outdated hash and its subtree.
type staleHash struct {
	at  *Hash
	ref uint32
}

// partDepth is the depth at which the tree is split into parts. One part's stale nodes stay in the CPU cache between
// collecting and hashing them.
const partDepth = 5

// rehashParts recomputes a subtree's marked hashes.
func (t *Tree) rehashParts(s staleHash, depth int) {
	if depth == partDepth || s.ref == 0 || isLeaf(s.ref) {
		t.rehashMarked(s)
		return
	}
	n, h := t.inner.at(s.ref>>1), t.hashes.at(s.ref>>1)
	for side := range h {
		if n.stale&(1<<side) != 0 {
			t.rehashParts(staleHash{&h[side], n.child[side]}, depth+1)
		}
	}
	n.stale = 0
	t.rehash(s)
}

// rehashBelow recomputes the marked hashes of the subtree at a depth of a path. The nodes above it remain marked.
func (t *Tree) rehashBelow(path *Hash, depth int) {
	for ref, d := t.root, 0; d < depth && ref != 0 && !isLeaf(ref); d++ {
		n, side := t.inner.at(ref>>1), bit(path, d)
		if d == depth-1 && n.stale&(1<<side) != 0 {
			t.rehashMarked(staleHash{&t.hashes.at(ref >> 1)[side], n.child[side]})
			n.stale &^= 1 << side
		}
		ref = n.child[side]
	}
}

// rehashMarked recomputes a subtree's marked hashes level by level, so that cache misses overlap as in mark.
func (t *Tree) rehashMarked(top staleHash) {
	all := append(t.queue[:0], top)
	for i := 0; i < len(all); i++ {
		switch ref := all[i].ref; {
		case ref == 0:
		case isLeaf(ref):
			t.prefetch ^= t.leaves.at(ref >> 1).Path[0]
		default:
			n, h := t.inner.at(ref>>1), t.hashes.at(ref>>1)
			t.prefetch ^= h[0][0]
			for side := range h {
				if n.stale&(1<<side) != 0 {
					all = append(all, staleHash{&h[side], n.child[side]})
				}
			}
			n.stale = 0
		}
	}
	for _, s := range slices.Backward(all) {
		t.rehash(s)
	}
	t.queue = all
}

// rehash computes the hash of a subtree from its top node.
func (t *Tree) rehash(s staleHash) {
	switch {
	case s.ref == 0:
		*s.at = Hash{}
	case isLeaf(s.ref):
		l := t.leaves.at(s.ref >> 1)
		*s.at = pairHash(tagLeaf, &l.Path, &l.Value)
	default:
		h := t.hashes.at(s.ref >> 1)
		*s.at = pairHash(tagNode, &h[0], &h[1])
	}
}
