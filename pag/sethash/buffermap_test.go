// SPDX-License-Identifier: Apache-2.0

package sethash

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestBuffermapFindsCommonUpdates(t *testing.T) {
	forEachScheme(t, fastSchemes, func(t *testing.T, s Scheme) {
		var all []Update
		for i := range 6 {
			all = append(all, Update{updateDigest(i), s.Element(updateDigest(i))})
		}
		keys := s.Draw(rand.NewPCG(3, 0), 2)
		for _, name := range BufferNames() {
			b, err := NewBuffermap(name, s)
			require.NoError(t, err)
			require.Equal(t, name, b.Name())
			theirs, err := b.Append(nil, keys.Shares[0].Secret, all[1], all[4], all[3])
			require.NoError(t, err)
			require.Len(t, theirs, 3*b.EntrySize())

			own, err := b.Append(nil, keys.Shares[0].Secret, all...)
			require.NoError(t, err)
			found, err := Match(b, theirs, own)
			require.NoError(t, err)
			require.Equal(t, []int{-1, 0, -1, 2, 1, -1}, found)

			other, err := b.Append(nil, keys.Shares[1].Secret, all...)
			require.NoError(t, err)
			found, err = Match(b, theirs, other)
			require.NoError(t, err)
			require.Equal(t, []int{-1, -1, -1, -1, -1, -1}, found, "entries under another secret must not match")

			_, err = Match(b, theirs[1:], own)
			require.ErrorContains(t, err, "must be a multiple")
		}
	})
	_, err := NewBuffermap("bloom", nil)
	require.ErrorContains(t, err, "bloom")
}
