// SPDX-License-Identifier: Apache-2.0

package merkle

import "slices"

// staleHash is an outdated hash and its subtree.
type staleHash struct {
	at  *Hash
	ref uint32
}

// partDepth is the depth at which the tree is split into parts. One part's changes stay in the CPU cache between
// marking and hashing.
const partDepth = 5

// rehashParts recomputes a subtree's hashes that are marked or on the paths. It reorders paths.
func (t *Tree) rehashParts(s staleHash, depth int, paths []Hash) {
	if depth == partDepth || s.ref == 0 || isLeaf(s.ref) {
		t.markBelow(s.ref, depth, paths)
		t.rehashMarked(s)
		return
	}
	left := 0
	for i := range paths {
		if bit(&paths[i], depth) == 0 {
			paths[i], paths[left] = paths[left], paths[i]
			left++
		}
	}
	n, h := t.inner.at(s.ref>>1), t.hashes.at(s.ref>>1)
	for side, paths := range [2][]Hash{paths[:left], paths[left:]} {
		if n.stale&(1<<side) != 0 || len(paths) > 0 {
			t.rehashParts(staleHash{&h[side], n.child[side]}, depth+1, paths)
		}
	}
	n.stale = 0
	t.rehash(s)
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
