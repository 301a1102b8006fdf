// SPDX-License-Identifier: Apache-2.0

package merkle

import (
	"crypto/sha256"
	"encoding/binary"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// rootOf computes the root of a set of leaves directly from the definition.
func rootOf(leaves map[Hash]Hash) Hash {
	var tree func(depth int, in map[Hash]Hash) Hash
	tree = func(depth int, in map[Hash]Hash) Hash {
		if len(in) == 0 {
			return Hash{}
		}
		sides := [2]map[Hash]Hash{{}, {}}
		for path, value := range in {
			if len(in) == 1 {
				return sha256.Sum256(append(append([]byte{0}, path[:]...), value[:]...))
			}
			sides[pathBit(&path, depth)][path] = value
		}
		l, r := tree(depth+1, sides[0]), tree(depth+1, sides[1])
		return sha256.Sum256(append(append([]byte{1}, l[:]...), r[:]...))
	}
	h := tree(0, leaves)
	return sha256.Sum256(append(binary.BigEndian.AppendUint64([]byte{2}, uint64(len(leaves))), h[:]...))
}

// After any sequence of insertions, updates, removals and calls of Root, the root equals the reference root of the same
// leaves. Prove distinguishes present from absent keys.
func TestTreeMatchesReferenceRoot(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		tree, set := new(Tree), make(map[Hash]Hash)
		// The paths differ in only a few bits, near the root or deeper, so that all tree shapes occur.
		at := rapid.SampledFrom([]int{0, 0, 1, 9}).Draw(rt, "byte")
		path := func() (p Hash) {
			p[at] = rapid.Byte().Draw(rt, "path")
			p[31] = p[at] & 1
			return p
		}
		for range rapid.IntRange(1, 300).Draw(rt, "changes") {
			p := path()
			switch rapid.IntRange(0, 5).Draw(rt, "change") {
			case 0, 1:
				tree.remove(p)
				delete(set, p)
			case 2:
				require.Equal(rt, rootOf(set), tree.Root())
			default:
				value := Hash{rapid.Byte().Draw(rt, "value")}
				tree.put(p, value)
				if value[0]&1 == 0 {
					tree.rehashBelow(&p, 8*at+int(value[0]%9))
				}
				set[p] = value
			}
		}
		root := rootOf(set)
		require.Equal(rt, root, tree.Root())
		require.Equal(rt, uint64(len(set)), tree.Len())
		p := path()
		_, present := tree.Prove(p)
		_, want := set[p]
		require.Equal(rt, want, present)
	})
}
