// SPDX-License-Identifier: Apache-2.0

package merkle

import (
	"crypto/sha256"
	"encoding/binary"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

// A tree that works in the background has the roots and proofs of a tree that applies each change immediately.
func TestBackgroundGivesTheSameRoots(t *testing.T) {
	tree, plain, r := new(Tree), new(Tree), rand.New(rand.NewPCG(1, 2))
	change := func(keys uint64) {
		key := binary.BigEndian.AppendUint64(nil, r.Uint64N(keys))
		if r.IntN(5) == 0 {
			tree.Remove(1, key)
			plain.remove(Path(1, key))
			return
		}
		value := make([]byte, r.IntN(100))
		tree.Set(1, key, value)
		plain.put(Path(1, key), sha256.Sum256(value))
	}
	tree.Load(func() {
		for range 3 * largeTreeLeaves {
			change(2 * largeTreeLeaves)
		}
	})
	for round := range 30 {
		require.True(t, tree.Large())
		for range 1 << (round % 15) {
			change(2 * largeTreeLeaves >> (8 * r.IntN(2))) // half of the changes hit few keys, so their order matters
			tree.Advance()
			require.LessOrEqual(t, len(tree.jobs), maxJobs+1)
		}
		want, _ := plain.Prove(Hash{byte(round)})
		got, _ := tree.Prove(Hash{byte(round)})
		require.Equal(t, want, got)
		require.Equal(t, plain.Root(), tree.Root())
	}
}
