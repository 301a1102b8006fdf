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
