// SPDX-License-Identifier: Apache-2.0

package gateway

import (
	"encoding/binary"

	"github.com/edgebft/edgebft/protocols"
)

// hashLeaf returns the hash of a reading together with its device and number.
func hashLeaf(h protocols.Hasher, device uint32, number uint64, reading []byte) protocols.Digest {
	b := make([]byte, 0, 13+len(reading))
	b = binary.BigEndian.AppendUint32(append(b, 0), device)
	return h.Digest(append(binary.BigEndian.AppendUint64(b, number), reading...))
}

func hashInnerNode(h protocols.Hasher, left, right protocols.Digest) protocols.Digest {
	var b [1 + 2*protocols.DigestSize]byte
	b[0] = 1
	copy(b[1:], left[:])
	copy(b[1+protocols.DigestSize:], right[:])
	return h.Digest(b[:])
}

// tree holds the levels of a Merkle tree, from the leaves to the root. If a level has an odd number of nodes, its last
// node moves up to the next level unchanged.
type tree [][]protocols.Digest

func newTree(h protocols.Hasher, leaves []protocols.Digest) tree {
	t := tree{leaves}
	for level := leaves; len(level) > 1; {
		up := make([]protocols.Digest, 0, (len(level)+1)/2)
		for i := 0; i+1 < len(level); i += 2 {
			up = append(up, hashInnerNode(h, level[i], level[i+1]))
		}
		if len(level)%2 == 1 {
			up = append(up, level[len(level)-1])
		}
		t, level = append(t, up), up
	}
	return t
}

func (t tree) root() protocols.Digest { return t[len(t)-1][0] }

// path returns the sibling hashes from leaf i to the root.
func (t tree) path(i int) []byte {
	var out []byte
	for _, level := range t[:len(t)-1] {
		if sibling := i ^ 1; sibling < len(level) {
			out = append(out, level[sibling][:]...)
		}
		i /= 2
	}
	return out
}

// rootFromPath computes the root from the digest and path of leaf i in a tree of count leaves. It returns false if i or
// the length of the path does not fit such a tree.
func rootFromPath(h protocols.Hasher, d protocols.Digest, i, count uint32, path []byte) (protocols.Digest, bool) {
	if i >= count {
		return d, false
	}
	for ; count > 1; i, count = i/2, (count+1)/2 {
		if i^1 >= count {
			continue
		}
		if len(path) < protocols.DigestSize {
			return d, false
		}
		sibling := protocols.Digest(path[:protocols.DigestSize])
		path = path[protocols.DigestSize:]
		if i%2 == 0 {
			d = hashInnerNode(h, d, sibling)
		} else {
			d = hashInnerNode(h, sibling, d)
		}
	}
	return d, len(path) == 0
}
