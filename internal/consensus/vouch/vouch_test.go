// SPDX-License-Identifier: Apache-2.0

package vouch

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/binding/fields"
	"github.com/edgebft/edgebft/protocols"
)

func TestStatementBindsItsInputs(t *testing.T) { require.Empty(t, fields.Unbound(Statement)) }

func TestQueueLimitsEachReader(t *testing.T) {
	var q Queue
	for i := range 2 * maxBurstChallenges {
		require.Equal(t, i < maxBurstChallenges, q.Admit(0, 1))
		q.Add(1, protocols.Digest{byte(i)}, func() bool { return i == 0 || i == 2*maxBurstChallenges-1 })
	}
	require.True(t, q.Admit(0, 2))
	require.True(t, q.Admit(protocols.Time(MinInterval), 1))
	require.False(t, q.Admit(protocols.Time(MinInterval), 1))
	require.Equal(t, maxBurstChallenges, q.Len())
	var answered []byte
	q.Release(func(_ protocols.NodeID, nonce protocols.Digest) { answered = append(answered, nonce[0]) })
	require.Equal(t, []byte{0, 2*maxBurstChallenges - 1}, answered, "the oldest and the newest are kept")
	require.Equal(t, maxBurstChallenges-2, q.Len())
}
