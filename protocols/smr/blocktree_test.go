// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"math/bits"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
)

// A Merkle path verifies only for the original requests at their original position.
func TestBlockPath(t *testing.T) {
	h := auth.New(auth.NewReal(7, []byte("secret")).Keys(0), "", nil)
	rapid.Check(t, func(t *rapid.T) {
		n := rapid.IntRange(1, 70).Draw(t, "requests")
		leaves := make([]protocols.Digest, n)
		for i := range leaves {
			leaves[i] = protocols.Digest{byte(i), 1}
		}
		tree := NewBlockTree(h, leaves)
		want := merkleRoot(h, leaves)
		require.Equal(t, want, tree.Root())
		from := rapid.IntRange(0, n-1).Draw(t, "from")
		count := rapid.IntRange(1, n-from).Draw(t, "count")
		path := tree.Path(from, count)
		require.LessOrEqual(t, len(path), 2*bits.Len(uint(n)))
		some := leaves[from : from+count]
		got, err := BlockRoot(h, n, from, some, path)
		require.NoError(t, err)
		require.Equal(t, want, got)

		wrong := func(n, from int, some, path []protocols.Digest) {
			got, err := BlockRoot(h, n, from, some, path)
			require.True(t, err != nil || got != want)
		}
		at := rapid.IntRange(0, count-1).Draw(t, "changed")
		other := slices.Clone(some)
		other[at][5] ^= 1
		wrong(n, from, other, path)
		if count < n {
			wrong(n, from+1, some, path)
			wrong(n, from-1, some, path)
			at = rapid.IntRange(0, len(path)-1).Draw(t, "changed in the path")
			changed := slices.Clone(path)
			changed[at][5] ^= 1
			wrong(n, from, some, changed)
			wrong(n, from, some, path[1:])
		}
		wrong(n, from, some, append(slices.Clone(path), protocols.Digest{}))
		wrong(n, from, nil, path)
		wrong(-1, from, some, path)
	})
	_, err := BlockRoot(h, 1<<31-1, 5, make([]protocols.Digest, 1), make([]protocols.Digest, MaxBlockPath+1))
	require.ErrorContains(t, err, "at most 64")
}
