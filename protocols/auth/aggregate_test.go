// SPDX-License-Identifier: Apache-2.0

package auth_test

import (
	"slices"
	"testing"

	"github.com/edgebft/edgebft/internal/base/bls"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/stretchr/testify/require"
)

func TestAggregateSignatures(t *testing.T) {
	for name, ringOf := range map[string]func(cluster uint64) *auth.Ring{
		"modelled": func(cluster uint64) *auth.Ring { return auth.NewModelled(cluster, 1) },
		"real":     func(cluster uint64) *auth.Ring { return auth.NewReal(cluster, nil).WithSums(new(bls.Scheme)) },
	} {
		t.Run(name, func(t *testing.T) {
			const tag = 7
			ring, d := ringOf(1), protocols.Digest{1}
			share := func(id protocols.NodeID) []byte { return auth.New(ring.Keys(id), "p", nil).Share(tag, d) }
			a, all := auth.New(ring.Keys(3), "p", nil), protocols.Group{0, 1, 2}
			require.True(t, a.Aggregates())
			s0, s1, s2 := share(0), share(1), share(2)
			sum := a.Sum([][]byte{s0, s1, s2})
			require.Len(t, s0, protocols.AggregateSize)
			require.Len(t, sum, protocols.AggregateSize)
			require.Equal(t, sum, a.Sum([][]byte{s2, a.Sum([][]byte{s1, s0})}), "aggregates can be combined in any order")
			require.True(t, a.VerifySum(tag, all, d, sum))
			require.True(t, a.VerifySum(tag, protocols.Group{2, 0, 1}, d, sum))
			require.True(t, a.VerifySum(tag, protocols.Group{1}, d, s1))

			for _, signers := range []protocols.Group{nil, {0, 1}, {0, 1, 3}, {0, 1, 2, 3}, {0, 1, 2, protocols.Nobody}} {
				require.False(t, a.VerifySum(tag, signers, d, sum), "signers %v", signers)
			}
			require.False(t, a.VerifySum(tag, protocols.Group{0, 1, 0}, d, a.Sum([][]byte{s0, s1, s0})), "duplicate signer")
			require.False(t, a.VerifySum(tag, protocols.Group{protocols.FirstClient}, d, share(protocols.FirstClient)), "a client")
			require.False(t, a.VerifySum(tag+1, all, d, sum), "another type")
			require.False(t, a.VerifySum(tag, all, protocols.Digest{2}, sum), "another digest")
			require.False(t, auth.New(ring.Keys(3), "q", nil).VerifySum(tag, all, d, sum), "another path")
			require.False(t, auth.New(ringOf(2).Keys(3), "p", nil).VerifySum(tag, all, d, sum), "another cluster")

			spoilt := slices.Clone(s1)
			spoilt[9] ^= 1
			for _, bad := range [][]byte{nil, s1[1:], append(slices.Clone(s1), 0), make([]byte, protocols.AggregateSize), spoilt} {
				require.Nil(t, a.Sum([][]byte{s0, bad}))
				require.False(t, a.VerifySum(tag, protocols.Group{1}, d, bad))
			}
			require.Nil(t, a.Sum(nil))
		})
	}
}

func TestAggregatesCountOnceAndCostMore(t *testing.T) {
	var count, percent [protocols.NumOps]int
	a := auth.New(auth.NewModelled(1, 1).Keys(0), "", func(op protocols.Op, _ int) { count[op]++ }).
		Surcharging(func(op protocols.Op, more int) { percent[op] += more })
	a.VerifySum(7, protocols.Group{0, 1, 2}, protocols.Digest{}, a.Sum([][]byte{a.Share(7, protocols.Digest{})}))
	require.Equal(t, [protocols.NumOps]int{protocols.OpSign: 1, protocols.OpVerify: 1}, count)
	require.Equal(t, [protocols.NumOps]int{protocols.OpSign: 1100, protocols.OpVerify: 1106}, percent)
}

func TestAggregationNeedsAScheme(t *testing.T) {
	a := auth.New(auth.NewReal(1, nil).Keys(0), "", nil)
	require.False(t, a.Aggregates())
	require.Nil(t, a.Share(7, protocols.Digest{}))
	require.False(t, a.VerifySum(7, protocols.Group{0}, protocols.Digest{}, nil))
}
