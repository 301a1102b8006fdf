// SPDX-License-Identifier: Apache-2.0

package market

import "slices"

// staleHash is a hash that is out of date, and the subtree that it is of.
type staleHash struct {
	at  *Hash
	ref uint32
}

// partDepth is where the tree is cut into parts. What changed in one part stays in the processor's cache between marking and hashing.
const partDepth = 5

// renewParts makes the hashes anew that changed in a subtree at some depth: those that are marked, and those on the ways, which it reorders.
func (t *Tree) renewParts(s staleHash, depth int, ways []Hash) {
	if depth == partDepth || s.ref == 0 || isLeaf(s.ref) {
		t.markBelow(s.ref, depth, ways)
		t.renew(s)
		return
	}
	left := 0
	for i := range ways {
		if bit(&ways[i], depth) == 0 {
			ways[i], ways[left] = ways[left], ways[i]
			left++
		}
	}
	n, h := t.inner.at(s.ref>>1), t.hashes.at(s.ref>>1)
	for side, ways := range [2][]Hash{ways[:left], ways[left:]} {
		if n.stale&(1<<side) != 0 || len(ways) > 0 {
			t.renewParts(staleHash{&h[side], n.child[side]}, depth+1, ways)
		}
	}
	n.stale = 0
	t.rehash(s)
}

// renew makes the marked hashes of a subtree anew, level by level. As in mark, the processor then waits for many far nodes at once.
func (t *Tree) renew(top staleHash) {
	all := append(t.renewing[:0], top)
	for i := 0; i < len(all); i++ {
		switch ref := all[i].ref; {
		case ref == 0:
		case isLeaf(ref):
			t.ahead ^= t.leaves.at(ref >> 1).path[0]
		default:
			n, h := t.inner.at(ref>>1), t.hashes.at(ref>>1)
			t.ahead ^= h[0][0]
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
	t.renewing = all
}

// rehash makes the hash of a subtree from what its top node holds.
func (t *Tree) rehash(s staleHash) {
	switch {
	case s.ref == 0:
		*s.at = Hash{}
	case isLeaf(s.ref):
		l := t.leaves.at(s.ref >> 1)
		*s.at = pairHash(tagLeaf, &l.path, &l.value)
	default:
		h := t.hashes.at(s.ref >> 1)
		*s.at = pairHash(tagNode, &h[0], &h[1])
	}
}
