// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"fmt"
	"math/bits"

	"github.com/edgebft/edgebft/protocols"
)

// The digest of a block is the root of a Merkle tree over the digests of its requests, in order. A range of requests
// can thus be proven without the rest of the block. In a tree with n leaves, the left subtree has the largest power of
// two below n.

const (
	blockHashPrefix = "edgebft/block/v2"
	// hashPrefixAsClientID is the first four bytes of blockHashPrefix, read as a client id. A request's encoding
	// begins with its client id, so only a request with this id could hash like an inner node. No real client has this
	// id.
	hashPrefixAsClientID protocols.NodeID = 'e'<<24 | 'd'<<16 | 'g'<<8 | 'e'
)

func hashInnerNode(h protocols.Hasher, left, right *protocols.Digest) protocols.Digest {
	var stack [len(blockHashPrefix) + 2*protocols.DigestSize]byte
	b := append(stack[:0], blockHashPrefix...)
	return h.Digest(append(append(b, left[:]...), right[:]...))
}

// merklePeak is the root of a perfect subtree of the open block. The peaks form a list from the smallest, rightmost
// subtree to the largest. They are immutable, so a rollback only has to restore a pointer.
type merklePeak struct {
	digest protocols.Digest
	size   uint64
	left   *merklePeak
}

// appendLeaf returns the peaks after one more leaf.
func (p *merklePeak) appendLeaf(h protocols.Hasher, leaf protocols.Digest) *merklePeak {
	top := merklePeak{leaf, 1, p}
	for top.left != nil && top.left.size == top.size {
		top = merklePeak{hashInnerNode(h, &top.left.digest, &top.digest), 2 * top.size, top.left.left}
	}
	return &top
}

// root is the digest of the block so far, zero if it is empty.
func (p *merklePeak) root(h protocols.Hasher) (d protocols.Digest) {
	if p == nil {
		return d
	}
	d = p.digest
	for q := p.left; q != nil; q = q.left {
		d = hashInnerNode(h, &q.digest, &d)
	}
	return d
}

// appendPeaks appends the digests of the peaks, the largest first. Their sizes follow from
// the number of leaves.
func (p *merklePeak) appendPeaks(dst []byte) []byte {
	if p == nil {
		return dst
	}
	return append(p.left.appendPeaks(dst), p.digest[:]...)
}

// readPeaks is the inverse of appendPeaks. b holds one digest for each set bit of leaves.
func readPeaks(leaves uint64, b []byte) (p *merklePeak) {
	for leaves > 0 {
		size := uint64(1) << (bits.Len64(leaves) - 1)
		p = &merklePeak{protocols.Digest(b), size, p}
		b, leaves = b[protocols.DigestSize:], leaves-size
	}
	return p
}

// BlockTree is a Merkle tree that proves that requests belong to a block. It takes about 64 bytes for each of them.
type BlockTree struct {
	hasher protocols.Hasher
	levels [][]protocols.Digest // levels[k] holds the roots of the subtrees with 2^k leaves
}

// NewBlockTree returns the tree over the digests of all requests of a block, at least one.
func NewBlockTree(h protocols.Hasher, requests []protocols.Digest) *BlockTree {
	t := &BlockTree{h, [][]protocols.Digest{requests}}
	for last := requests; len(last) > 1; {
		next := make([]protocols.Digest, len(last)/2)
		for i := range next {
			next[i] = hashInnerNode(h, &last[2*i], &last[2*i+1])
		}
		t.levels = append(t.levels, next)
		last = next
	}
	return t
}

// leftSubtreeSize returns the number of leaves in the left subtree of a tree with n > 1 leaves.
func leftSubtreeSize(n int) int { return 1 << (bits.Len(uint(n-1)) - 1) }

func (t *BlockTree) subtreeRoot(from, n int) protocols.Digest {
	if n&(n-1) == 0 { // a perfect subtree, so from is a multiple of n
		k := bits.Len(uint(n)) - 1
		return t.levels[k][from>>k]
	}
	left := leftSubtreeSize(n)
	a, b := t.subtreeRoot(from, left), t.subtreeRoot(from+left, n-left)
	return hashInnerNode(t.hasher, &a, &b)
}

// Root is the digest of the block.
func (t *BlockTree) Root() protocols.Digest { return t.subtreeRoot(0, len(t.levels[0])) }

// Path returns the Merkle proof for a range of count requests: the digests of the subtrees that contain none of these
// requests, from left to right. There are fewer than twice the logarithm of the number of requests.
func (t *BlockTree) Path(from, count int) []protocols.Digest {
	var path []protocols.Digest
	var walk func(at, n int)
	walk = func(at, n int) {
		switch {
		case at+n <= from || at >= from+count:
			path = append(path, t.subtreeRoot(at, n))
		case at < from || at+n > from+count:
			left := leftSubtreeSize(n)
			walk(at, left)
			walk(at+left, n-left)
		}
	}
	walk(0, len(t.levels[0]))
	return path
}

// MaxBlockPath is the maximum length of a Merkle path. A block has fewer than 2^31 requests.
const MaxBlockPath = 64

// BlockRoot computes the digest of a block of n requests from a range of them, starting at index from, and the range's
// Merkle path. It takes time linear in its input.
func BlockRoot(h protocols.Hasher, n, from int, requests, path []protocols.Digest) (protocols.Digest, error) {
	if count := len(requests); n < 1 || count < 1 || from < 0 || count > n || from > n-count {
		return protocols.Digest{}, fmt.Errorf("block: invalid range: requests %d to %d of %d", from, from+count-1, n)
	}
	if len(path) > MaxBlockPath {
		return protocols.Digest{}, fmt.Errorf("block: a path of %d digests; at most %d", len(path), MaxBlockPath)
	}
	short := false
	var walk func(at, n int) protocols.Digest
	walk = func(at, n int) protocols.Digest {
		if at+n <= from || at >= from+len(requests) {
			if len(path) == 0 {
				short = true
				return protocols.Digest{}
			}
			d := path[0]
			path = path[1:]
			return d
		}
		if n == 1 {
			return requests[at-from]
		}
		left := leftSubtreeSize(n)
		a := walk(at, left)
		b := walk(at+left, n-left)
		return hashInnerNode(h, &a, &b)
	}
	root := walk(0, n)
	if short || len(path) > 0 {
		return protocols.Digest{}, fmt.Errorf("block: the Merkle path does not fit requests %d to %d of %d", from, from+len(requests)-1, n)
	}
	return root, nil
}
