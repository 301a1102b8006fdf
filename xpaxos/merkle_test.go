// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

type sha256Hasher struct{}

func (sha256Hasher) Digest(b []byte) protocols.Digest { return sha256.Sum256(b) }

func distinctLeaves(n int) []protocols.Digest {
	out := make([]protocols.Digest, n)
	for i := range out {
		out[i] = sha256Hasher{}.Digest(binary.BigEndian.AppendUint64(nil, uint64(i)))
	}
	return out
}

// Every leaf yields the root with its own index and path, and with no altered leaf, index or path.
func TestMerklePathProvesOnlyItsLeaf(t *testing.T) {
	sizes := []int{MaxBatch - 1, MaxBatch}
	for n := range 70 {
		sizes = append(sizes, n+1)
	}
	for _, n := range sizes {
		leaves := distinctLeaves(n)
		levels := merkleTree(sha256Hasher{}, slices.Clone(leaves))
		root := levels[len(levels)-1][0]
		for i, d := range leaves {
			if n > 70 && i%97 != 0 && i != n-1 {
				continue
			}
			path := merklePath(levels, i)
			require.LessOrEqual(t, len(path), maxMerklePath)
			got, ok := merkleRoot(sha256Hasher{}, d, i, n, path)
			require.True(t, ok)
			require.Equal(t, root, got, "leaf %d of %d", i, n)

			wrong := func(d protocols.Digest, at, count int, path []protocols.Digest, why string) {
				got, ok := merkleRoot(sha256Hasher{}, d, at, count, path)
				require.False(t, ok && got == root, "leaf %d of %d: %s", i, n, why)
			}
			d[i%len(d)] ^= 1 << (i % 8)
			wrong(d, i, n, path, "another leaf")
			d = leaves[i]
			for j := range path {
				p := slices.Clone(path)
				p[j][(i+j)%len(d)] ^= 1 << (j % 8)
				wrong(d, i, n, p, "altered path")
			}
			wrong(d, i, n, append(slices.Clone(path), d), "path too long")
			if len(path) > 0 {
				wrong(d, i, n, path[1:], "path too short")
			}
			wrong(d, -1, n, path, "negative index")
			wrong(d, n, n, path, "index too large")
			if i > 0 {
				wrong(d, i-1, n, path, "wrong index")
			}
		}
	}
	require.Empty(t, merkleTree(sha256Hasher{}, nil))
}

// A leaf binds the client, timestamp, request and reply.
func TestMerkleLeafBindsRequestAndReply(t *testing.T) {
	r, d, reply := protocols.Request{Client: c0, Timestamp: 3}, protocols.Digest{1}, []byte("yes")
	base := merkleLeaf(sha256Hasher{}, &r, d, reply)
	require.NotEqual(t, base, merkleLeaf(sha256Hasher{}, &protocols.Request{Client: c0 + 1, Timestamp: 3}, d, reply))
	require.NotEqual(t, base, merkleLeaf(sha256Hasher{}, &protocols.Request{Client: c0, Timestamp: 4}, d, reply))
	require.NotEqual(t, base, merkleLeaf(sha256Hasher{}, &r, protocols.Digest{2}, reply))
	require.NotEqual(t, base, merkleLeaf(sha256Hasher{}, &r, d, []byte("no")))
	require.NotEqual(t, base, merkleParent(sha256Hasher{}, base, base))
}
