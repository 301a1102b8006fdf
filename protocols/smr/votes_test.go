// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

func TestBitsetIsASet(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var b Bitset
		model := map[int]bool{}
		for _, i := range rapid.SliceOf(rapid.IntRange(0, 300)).Draw(t, "members") {
			require.Equal(t, !model[i], b.Add(i))
			model[i] = true
			require.True(t, b.Has(i))
		}
		require.Equal(t, len(model), b.Len())
		members := b.AppendMembers(nil)
		require.Len(t, members, len(model))
		for i, m := range members {
			require.True(t, model[m])
			require.True(t, i == 0 || members[i-1] < m)
		}
		b.Clear()
		require.Zero(t, b.Len())
		require.False(t, b.Has(100))
	})
}

func TestVotesCountEachVoterOnce(t *testing.T) {
	var v Votes
	require.Equal(t, 1, v.Add(0, digest(1)))
	require.Equal(t, 0, v.Add(0, digest(2)), "a second vote of one voter counts for nothing")
	require.Equal(t, 1, v.Add(1, digest(2)))
	require.Equal(t, 2, v.Add(70, digest(1)))
	d, n := v.Leader()
	require.Equal(t, digest(1), d)
	require.Equal(t, 2, n)
	require.Equal(t, []int{0, 70}, v.Voters(digest(1)))
	require.Equal(t, 3, v.Len())
	v.Clear()
	require.Zero(t, v.Count(digest(1)))
	require.Equal(t, 1, v.Add(0, digest(3)))
}

func TestVotesLeaderPrefersTheEarliestOfTiedDigests(t *testing.T) {
	var v Votes
	for voter, step := range []struct{ vote, leader byte }{{1, 1}, {2, 1}, {2, 2}, {1, 1}} {
		v.Add(voter, digest(step.vote))
		leader, _ := v.Leader()
		require.Equal(t, digest(step.leader), leader, "voter %d", voter)
	}
}
