// SPDX-License-Identifier: Apache-2.0

package epoch

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
)

func TestAggregatesNameSignersByRank(t *testing.T) {
	ring, d := auth.NewModelled(1, 1), protocols.Digest{1}
	epoch := newEpochScope(protocols.Group{0, 2, 5, 6}, nil)
	of := func(id protocols.NodeID) *rankAuth { return &rankAuth{auth.New(ring.Keys(id), "", nil), epoch} }
	a := of(0)
	require.True(t, a.Aggregates())
	sum := a.Sum([][]byte{of(2).Share(7, d), of(5).Share(7, d)})
	require.True(t, a.VerifySum(7, protocols.Group{1, 2}, d, sum))
	require.False(t, a.VerifySum(7, protocols.Group{2, 5}, d, sum))
	require.False(t, a.VerifySum(7, protocols.Group{4}, d, of(4).Share(7, d)), "not a member")

	plain := &rankAuth{struct{ protocols.Auth }{a}, epoch}
	require.False(t, plain.Aggregates())
	require.False(t, plain.VerifySum(7, protocols.Group{1, 2}, d, sum))
}

func TestCacheOfTranslatedGroupsIsBounded(t *testing.T) {
	x := newEpochScope(protocols.Group{0, 2, 5, 6}, nil)
	for range 2 * maxCachedGroups {
		require.Equal(t, protocols.Group{2, 6}, x.memberIDs(protocols.Group{1, 3}))
	}
	require.Len(t, x.groupCache, maxCachedGroups)
}

func TestEnvelopeOfANonMemberIsRejected(t *testing.T) {
	p := &rankEnv{scope: newEpochScope(protocols.Replicas(4), nil)}
	for from := range protocols.NodeID(6) {
		_, ok := p.translateEnvelope(&protocols.Envelope{From: from})
		require.Equal(t, from < 4, ok, "from %d", from)
	}
}
