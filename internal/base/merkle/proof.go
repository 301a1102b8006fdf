// SPDX-License-Identifier: Apache-2.0

package merkle

import (
	"crypto/sha256"
	"fmt"
)

// Proof shows that a key has a value under a root, or that the key is absent.
type Proof struct {
	Count    uint64 // number of leaves in the tree
	Siblings []Hash // from the root down
	// Other is set if the key is absent and its path ends at another key's leaf. The next fields then hold that leaf's
	// path and value hash.
	Other      bool
	OtherPath  Hash
	OtherValue Hash
}

// Prove returns the proof for a path, and reports whether the tree has a leaf with that path.
func (t *Tree) Prove(path Hash) (p Proof, present bool) {
	t.Root()
	p.Count = t.leafCount
	ref, depth := t.root, 0
	for ref != 0 && !isLeaf(ref) {
		side := pathBit(&path, depth)
		p.Siblings = append(p.Siblings, t.childHashes.at(ref >> 1)[1-side])
		ref = t.innerNodes.at(ref >> 1).child[side]
		depth++
	}
	if ref == 0 {
		return p, false
	}
	l := t.leaves.at(ref >> 1)
	if l.Path == path {
		return p, true
	}
	p.Other, p.OtherPath, p.OtherValue = true, l.Path, l.Value
	return p, false
}

// Verify checks that a table's key has this value under a root. A nil value checks that the key is absent.
func (p *Proof) Verify(root Hash, table byte, key, value []byte) error {
	path := Path(table, key)
	if len(p.Siblings) > 256 {
		return fmt.Errorf("proof with %d siblings, at most 256 are possible", len(p.Siblings))
	}
	var h Hash
	switch {
	case value != nil:
		vh := Hash(sha256.Sum256(value))
		h = pairHash(tagLeaf, &path, &vh)
	case p.Other:
		if p.OtherPath == path {
			return fmt.Errorf("proof of absence ends at the key's own leaf")
		}
		for d := range p.Siblings {
			if pathBit(&path, d) != pathBit(&p.OtherPath, d) {
				return fmt.Errorf("proof of absence: the other leaf diverges from the path at depth %d of %d", d, len(p.Siblings))
			}
		}
		h = pairHash(tagLeaf, &p.OtherPath, &p.OtherValue)
	}
	for d := len(p.Siblings) - 1; d >= 0; d-- {
		if pathBit(&path, d) == 0 {
			h = pairHash(tagNode, &h, &p.Siblings[d])
		} else {
			h = pairHash(tagNode, &p.Siblings[d], &h)
		}
	}
	if got := rootHash(p.Count, &h); got != root {
		return fmt.Errorf("proof leads to root %x, want %x", got[:8], root[:8])
	}
	return nil
}
