// SPDX-License-Identifier: Apache-2.0

package follow

import (
	"bytes"
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

const nonceDomain = "edgebft/nonces/v1"

// nonceTree is a Merkle tree of nonces, stored by level from the leaves up. A path only has to prove that the root was
// computed after a nonce was drawn, so the nonce's index does not matter. Siblings are therefore hashed in sorted
// order, and the paths of nested trees can simply be concatenated.
type nonceTree [][]protocols.Digest

func newNonceTree(h protocols.Hasher, level []protocols.Digest) nonceTree {
	t := nonceTree{level}
	for len(level) > 1 {
		var parents []protocols.Digest
		for pair := range slices.Chunk(level, 2) {
			parents = append(parents, nonceRoot(h, pair[0], pair[1:]))
		}
		t, level = append(t, parents), parents
	}
	return t
}

func (t nonceTree) root() protocols.Digest { return t[len(t)-1][0] }

func (t nonceTree) path(leaf int) (path []protocols.Digest) {
	for height, level := range t {
		if sibling := leaf>>height ^ 1; sibling < len(level) {
			path = append(path, level[sibling])
		}
	}
	return path
}

// nonceRoot returns the Merkle root that results from hashing a tree node with the siblings in path.
func nonceRoot(h protocols.Hasher, node protocols.Digest, path []protocols.Digest) protocols.Digest {
	for _, sibling := range path {
		if bytes.Compare(node[:], sibling[:]) > 0 {
			node, sibling = sibling, node
		}
		node = h.Digest(slices.Concat([]byte(nonceDomain), node[:], sibling[:]))
	}
	return node
}
