// SPDX-License-Identifier: Apache-2.0

package backup

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestQuotaGrowsUpToItsCap(t *testing.T) {
	for streak, want := range []uint64{2, 6, 10, 10} {
		require.Equal(t, want, Quota{First: 2, Growth: 3, Cap: 10}.forStreak(uint32(streak)))
	}
}

func TestQuotaCheckEnforcesRanges(t *testing.T) {
	require.NoError(t, Quota{First: 1, Growth: 1, Cap: 1}.Check())
	require.NoError(t, Quota{First: 2048, Growth: 1024, Cap: 2048}.Check())
	for want, q := range map[string]Quota{
		"k is 0":         {0, 1, 1},
		"k is 2":         {2, 1, 1},
		"growth is 0":    {1, 0, 1},
		"growth is 1025": {1, 1025, 1},
		"cap is 2049":    {1, 1, 2049},
	} {
		require.ErrorContains(t, q.Check(), want)
	}
}
