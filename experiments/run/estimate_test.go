// SPDX-License-Identifier: Apache-2.0

package run

import (
	"testing"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/stretchr/testify/require"
)

// Sweeps order their runs by the estimate, so it must at least distinguish small runs from large runs.
func TestEstimateGrowsWithTheRun(t *testing.T) {
	estimate := func(text string) (float64, int64) {
		s, err := scenario.Parse("test.yaml", []byte(text))
		require.NoError(t, err)
		require.NoError(t, s.Resolve(Catalog()))
		return Estimate(s)
	}
	work, memory := estimate("{protocol: pbft, f: 1, workload: {app: micro}}")
	require.Positive(t, work)
	require.GreaterOrEqual(t, memory, int64(baseBytes))
	for _, larger := range []string{
		"{protocol: pbft, f: 3, workload: {app: micro}}",
		"{protocol: pbft, f: 1, workload: {app: market}}",
		"{protocol: pbft, f: 1, clients: 4096, workload: {app: micro, kind: open, rate: 90k/s}}",
	} {
		w, m := estimate(larger)
		require.Greater(t, w, work, larger)
		require.Greater(t, m, memory, larger)
	}
	w, m := estimate("{protocol: pbft, f: 1, workload: {app: micro, think: 1s}}")
	require.Less(t, w, work)
	require.Equal(t, memory, m)
}

// On an edge topology, the estimated work must grow with the number of closed-loop clients. The estimated memory must
// be low enough for two runs to share 1.5 GB.
func TestEstimateFollowsTheTopology(t *testing.T) {
	var lighter float64
	for _, clients := range []string{"16", "128", "1024", "4096"} {
		s, err := scenario.Parse("test.yaml", []byte("{protocol: pbft, topology: t1-site, duration: 2s, workload: {app: channels}, clients: "+clients+"}"))
		require.NoError(t, err)
		require.NoError(t, s.Resolve(Catalog()))
		work, memory := Estimate(s)
		require.Greater(t, work, lighter, clients)
		require.Less(t, memory, int64(750<<20), clients)
		lighter = work
	}
}
