// SPDX-License-Identifier: Apache-2.0

package market

import "github.com/edgebft/edgebft/internal/base/merkle"

// Tree is the sparse Merkle tree over the state, with each leaf at its shallowest unique depth:
//
//	path = SHA-256(table ‖ key), most significant bit first, 0 is left
//	leaf = H(00 ‖ path ‖ H(value))
//	node = H(01 ‖ left ‖ right), an empty side being 32 zero bytes
//	root = H(02 ‖ u64 leaf count ‖ tree)
type Tree struct{ tree merkle.Tree }

// NewTree returns the empty tree.
func NewTree() *Tree { return new(Tree) }

// Len is the number of leaves.
func (t *Tree) Len() uint64 { return t.tree.Len() }

// Set stores the value of a key of a table.
func (t *Tree) Set(table byte, key, value []byte) { t.tree.Set(table, key, value) }

// Remove deletes a key, if it is present.
func (t *Tree) Remove(table byte, key []byte) { t.tree.Remove(table, key) }

// Root is the digest of the set of leaves. It hashes only the nodes that changed since the last call.
func (t *Tree) Root() Hash { return t.tree.Root() }

// Path returns the position of a table's key in the tree.
func Path(table byte, key []byte) Hash { return merkle.Path(table, key) }

// Proof shows that a key has a value under a root, or that it has none.
type Proof struct {
	Count    uint64 // leaves of the tree
	Siblings []Hash // from the root down
	// Other is true if the path ends at the leaf of a different key, which proves that the queried key is absent. The
	// next two fields then hold that leaf's path and value hash.
	Other      bool
	OtherPath  Hash
	OtherValue Hash
}

func newProof(tree *merkle.Tree, path Hash) Proof {
	p, _ := tree.Prove(path)
	return Proof{p.Count, convertHashes[Hash](p.Siblings), p.Other, p.OtherPath, p.OtherValue}
}

// Verify checks that a table's key has this canonical record under a root. A nil value checks that the key is absent.
func (p *Proof) Verify(root Hash, table byte, key, value []byte) error {
	proof := merkle.Proof{
		Count: p.Count, Siblings: convertHashes[merkle.Hash](p.Siblings),
		Other: p.Other, OtherPath: p.OtherPath, OtherValue: p.OtherValue,
	}
	return proof.Verify(root, table, key, value)
}

func convertHashes[To, From ~[32]byte](from []From) []To {
	to := make([]To, len(from))
	for i, h := range from {
		to[i] = To(h)
	}
	return to
}

func (p *Proof) encodeOrDecode(c *codec) {
	c.u64(&p.Count)
	list(c, &p.Siblings, 256, 32, func(c *codec, h *Hash) { c.hash(h) })
	c.flag(&p.Other)
	if p.Other {
		c.hash(&p.OtherPath)
		c.hash(&p.OtherValue)
	}
}
