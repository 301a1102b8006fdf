// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLatencyComparisonIgnoresBackupWithFewSamples(t *testing.T) {
	for count, want := range map[int64]bool{29: false, 30: true} {
		instances := []latencySum{{sum: 400, count: 40}, {sum: 100, count: count}}
		_, _, ok := meanLatencies(20, func(i int) latencySum { return instances[i] }, len(instances))
		require.Equal(t, want, ok, "%d requests", count)
	}
}

func TestLatencyIsMonitoredForABoundedNumberOfClients(t *testing.T) {
	x := startLane(t, newMonitor).node
	for _, id := range distinctIdents(maxMonitoredClients + 1) {
		x.recordLatency(id.Client, 1, ms, 0)
	}
	require.Equal(t, maxMonitoredClients, len(x.clientLatency))
}
