// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"encoding/binary"

	"github.com/edgebft/edgebft/protocols"
)

// For t = 1, the follower's COMMIT authenticates all replies of a batch with the root of a Merkle tree. Each leaf binds
// a client, timestamp, request and reply. A client receives the Merkle path from its leaf to the root.

// maxMerklePath is the length of a Merkle path in a batch of MaxBatch requests.
const maxMerklePath = 12

// merkleLeaf binds a reply to the request that it answers.
func merkleLeaf(h protocols.Hasher, r *protocols.Request, request protocols.Digest, reply []byte) protocols.Digest {
	var b [13 + 2*protocols.DigestSize]byte
	b[0] = 'L'
	binary.BigEndian.PutUint32(b[1:], uint32(r.Client))
	binary.BigEndian.PutUint64(b[5:], r.Timestamp)
	copy(b[13:], request[:])
	d := h.Digest(reply)
	copy(b[13+protocols.DigestSize:], d[:])
	return h.Digest(b[:])
}

func merkleParent(h protocols.Hasher, left, right protocols.Digest) protocols.Digest {
	var b [1 + 2*protocols.DigestSize]byte
	b[0] = 'N'
	copy(b[1:], left[:])
	copy(b[1+protocols.DigestSize:], right[:])
	return h.Digest(b[:])
}

// merkleTree returns all levels of the tree from the leaves to the root, or nil if there are no leaves. A node without
// a sibling moves up unchanged.
func merkleTree(h protocols.Hasher, leaves []protocols.Digest) [][]protocols.Digest {
	if len(leaves) == 0 {
		return nil
	}
	levels := [][]protocols.Digest{leaves}
	for len(leaves) > 1 {
		up := make([]protocols.Digest, 0, (len(leaves)+1)/2)
		for i := 0; i+1 < len(leaves); i += 2 {
			up = append(up, merkleParent(h, leaves[i], leaves[i+1]))
		}
		if len(leaves)%2 == 1 {
			up = append(up, leaves[len(leaves)-1])
		}
		levels, leaves = append(levels, up), up
	}
	return levels
}

// merklePath returns the siblings on the path from a leaf to the root.
func merklePath(levels [][]protocols.Digest, at int) []protocols.Digest {
	var path []protocols.Digest
	for _, l := range levels[:len(levels)-1] {
		if p := at ^ 1; p < len(l) {
			path = append(path, l[p])
		}
		at /= 2
	}
	return path
}

// merkleRoot computes the root from leaf d, its index among count leaves and its Merkle path. ok is false if the index
// is out of range or the path has the wrong length.
func merkleRoot(
	h protocols.Hasher, d protocols.Digest, at, count int, path []protocols.Digest,
) (root protocols.Digest, ok bool) {
	if at < 0 || at >= count {
		return d, false
	}
	for ; count > 1; at, count = at/2, (count+1)/2 {
		if at^1 >= count {
			continue
		}
		if len(path) == 0 {
			return d, false
		}
		if at%2 == 0 {
			d = merkleParent(h, d, path[0])
		} else {
			d = merkleParent(h, path[0], d)
		}
		path = path[1:]
	}
	return d, len(path) == 0
}
