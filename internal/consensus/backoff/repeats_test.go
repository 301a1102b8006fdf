// SPDX-License-Identifier: Apache-2.0

package backoff

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestRepeatsResetOnlyOnProgressOrSilence(t *testing.T) {
	var r Repeats[int]
	burst := func(now time.Duration, progress uint64) (allowed int) {
		for ok := true; ok; allowed++ {
			ok, _ = r.Allow(now, 0, progress)
		}
		return allowed - 1
	}
	require.Equal(t, FreeRepeats, burst(0, 5))
	require.Zero(t, burst(0, 4)+burst(0, 5))
	require.Equal(t, 1, burst(time.Second, 5))
	require.Zero(t, burst(2*time.Second, 5))
	require.Equal(t, FreeRepeats, burst(2*time.Second, 6))
	require.Equal(t, FreeRepeats, burst(time.Hour, 0))
	for peer := range 2 * maxPeers {
		r.Allow(time.Hour, 1+peer, 0)
	}
	require.LessOrEqual(t, len(r.peers), maxPeers)
	require.Zero(t, burst(time.Hour, 0), "other peers do not evict a paused one")
}
