// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Eight clients send requests together. Without idle_delay each request gets its own batch; with it, the replicas log
// one batch instead of eight.
func TestIdleDelayFillsABatch(t *testing.T) {
	for _, tc := range []struct {
		options map[string]int64
		slots   uint64
		latency time.Duration // latency of the first request
	}{
		{nil, 8, 5 * hopDelay},
		{map[string]int64{"idle_delay": int64(20 * hopDelay)}, 1, 25 * hopDelay},
		{map[string]int64{"idle_delay": int64(20 * hopDelay), "batch_max": 8}, 1, 5 * hopDelay}, // a full batch does not wait
		{map[string]int64{"idle_delay": int64(time.Minute), "view_change_timeout": int64(100 * hopDelay), "client_timeout": int64(time.Second)}, 1, 55 * hopDelay},
	} {
		w := newSimCluster(t, clusterSetup{n: 4, f: 1, clients: 8, opsPerClient: 1, options: tc.options})
		w.finish(t, time.Second)
		require.Equal(t, tc.slots, w.orderers[0].deliveredSlot)
		first := w.Samples[0]
		require.Equal(t, tc.latency, first.Finished.Sub(first.Sent))
	}
}

// A request that arrives while a batch is in flight may wait for the long batch_delay. Once that batch is delivered,
// the shorter idle_delay applies.
func TestIdleDelayReplacesBatchDelayWhenPipelineDrains(t *testing.T) {
	w := newSimCluster(t, clusterSetup{n: 4, f: 1, clients: 3, opsPerClient: 10, options: map[string]int64{"batch_max": 2, "batch_delay": int64(time.Minute), "idle_delay": int64(5 * hopDelay)}})
	w.finish(t, 400*time.Millisecond) // before any client retransmits
}
