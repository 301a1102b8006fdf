// SPDX-License-Identifier: Apache-2.0

package run

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/contract/usage"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/internal/measure/lifetime"
)

func TestStorageGivesTheGrowthOfTheStateAndTheWrites(t *testing.T) {
	testenv.Slow(t)
	shared, _ := simulateSite(t, "protocol=chain", "topology=lan")
	state := shared.Storage.State
	require.Positive(t, state.HistoryBytesPerReq)
	require.Greater(t, state.BytesPerReq, state.HistoryBytesPerReq)
	require.InEpsilon(t, int64(4096*100*86400), *shared.Storage.LogBytesPerDay, 0.3, "about one page per transaction")

	full, _ := simulateSite(t, "protocol=chain", "topology=lan", "execution=full")
	require.Equal(t, shared.Storage, full.Storage)
}

func TestLogBytesExcludeSnapshots(t *testing.T) {
	testenv.Slow(t)
	for _, protocol := range portalProtocols {
		set := []string{"protocol=" + protocol, "options={bundle_interval: 350ms, checkpoint: 4}"}
		without, _ := simulateSite(t, set...)
		with, replica := simulateSite(t, append(set, "options.snapshot_every=150")...)
		require.Greater(t, 2*replica.SnapshotBytes, replica.LogBytes, protocol)
		added := *with.Storage.LogBytesPerDay - *without.Storage.LogBytesPerDay // records that are rewritten with a snapshot
		require.Less(t, 2*added, lifetime.PerDay(replica.SnapshotBytes, 12*time.Second), protocol)
	}
}

// The calculations of package lifetime repeat rules of the replicas and of the marketplace.
func TestLifetimeAgreesWithALargeSimulatedState(t *testing.T) {
	testenv.Slow(t)
	const devices, window = 50_000, 90 * time.Second
	set := []string{
		"protocol=chain", "options={bundle_interval: 350ms, snapshot_every: 256, checkpoint: 4}",
		"window={warmup: 2s, measure: 90s}", "workload.options.start=steady", "checks.linearizability=false",
	}
	small, _ := simulateSite(t, set...)
	large, replica := simulateSite(t, append(set, "workload.options.idle_devices=50000")...)
	require.InEpsilon(t, lifetime.PerDay(replica.SnapshotBytes, window), *large.Storage.SnapshotBytesPerDay, 0.25)

	fit := func(bytes int64, missing int) lifetime.History {
		return lifetime.State{Usage: usage.Report{Used: uint64(bytes)}, MissingDevices: missing, HistoryBytesPerS: 1e4}.Fit()
	}
	require.Equal(t, fit(large.Storage.State.Bytes, 0), fit(small.Storage.State.Bytes, devices))
}
