// SPDX-License-Identifier: Apache-2.0

package market

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// TestHashMemoKeepsRootsApart lets trees with one memo make equal and different changes. Each must reach the root of
// a tree without a memo.
func TestHashMemoKeepsRootsApart(t *testing.T) {
	roots := func(memo *hashMemo, odd int) (list []Hash) {
		tree := &Tree{hasher: hasher{memo: memo}}
		for i := range 200 {
			key, value := []byte{byte(i % 70)}, []byte{byte(i)}
			if i == odd {
				value = []byte("diverges")
			}
			if tree.Set(1, key, value); i%20 == 19 {
				list = append(list, tree.Root())
			}
		}
		return list
	}
	memo := newHashMemo()
	agreed := roots(memo, -1)
	calls := memo.calls
	require.Positive(t, calls)
	require.Equal(t, roots(nil, -1), agreed)
	require.Equal(t, agreed, roots(memo, -1))
	require.Equal(t, calls, memo.calls, "an equal tree records nothing")
	for _, odd := range []int{0, 19, 90, 199} {
		require.Equal(t, roots(nil, odd), roots(memo, odd))
		require.NotEqual(t, agreed, roots(memo, odd))
	}
}

func TestHashMemoIsBounded(t *testing.T) {
	memo, calls := newHashMemo(), make([]hashCall, memoMaxCalls/4)
	for i := range byte(6) {
		memo.put(Hash{i}, calls)
	}
	require.Equal(t, memoMaxCalls, memo.calls)
	require.Nil(t, memo.updates[Hash{1}])
	require.NotNil(t, memo.updates[Hash{2}])
}
