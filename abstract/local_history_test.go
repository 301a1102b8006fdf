// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTruncateKeepsUnstableCheckpointsUnstable(t *testing.T) {
	r := startStubbed(t, stubSetup{}).run(7).confirm(2, 0)
	require.Len(t, r.history.truncate(5), 2)
	require.EqualValues(t, 2, r.Stable())
}

func TestCommonPrefixSkipsPrunedPositions(t *testing.T) {
	r := startStubbed(t, stubSetup{}).run(3).confirm(2, 0).confirm(2, 2)
	for length, want := range map[int]uint64{1: 0, 2: 2, 5: 3} {
		shared, ok := r.history.commonPrefix(r.env.Auth(), &hereAfter(t, 2, length).Init[0].History)
		require.Equal(t, want, shared)
		require.Equal(t, want > 0, ok)
	}
}

func TestHistoryHoldsAtLeastTwoCheckpointIntervals(t *testing.T) {
	r := startStubbed(t, stubSetup{options: map[string]int64{"checkpoint": 4, "history_max": 2}})
	require.False(t, r.run(7).Full())
	require.True(t, r.run(1).Full())
}

func TestHistoryFillsIfPeersPreventPruning(t *testing.T) {
	r := startStubbed(t, stubSetup{options: map[string]int64{"checkpoint": 2, "history_max": 4}})
	require.False(t, r.run(15).confirm(14, 0).Full())
	require.True(t, r.run(1).Full())
	require.False(t, r.confirm(14, 2).Full())
}
