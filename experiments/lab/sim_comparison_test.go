// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

const pairedSuite = `suite: paired
base: {protocol: pbft, clients: 2, topology: lan-1ms, window: {warmup: 50ms, measure: 500ms, cooldown: 50ms}}
matrix: {f: [1, 2]}
modes: {local: {matrix.f: [1], base.fsync: never}}
figures: [{kind: tput-latency}]
`

func TestLocalSweepShowsSimulatedAndRealSideBySide(t *testing.T) {
	testenv.Campaign(t)
	useTestBinaryAsDaemon(t)
	_, o := tempSuite(t, "paired.yaml", pairedSuite)
	// recordedBy returns the suite that ran each cell of a directory.
	recordedBy := func(name string) map[string]string {
		records, err := store.At(filepath.Join(o.Results, name)).Records()
		require.NoError(t, err)
		at := map[string]string{}
		for _, r := range records {
			at[r.Manifest.Cell] = r.Manifest.Suite
		}
		return at
	}
	w, out := newCapturingIO()
	local := o
	local.Mode = scenario.Local
	require.NoError(t, Sweep(context.Background(), w, local))
	require.Regexp(t, `simulated throughput ops/s +real throughput ops/s +real/sim`, out.String())
	require.Len(t, recordedBy("paired-local"), 1, "only the smallest size runs")
	require.Len(t, recordedBy("paired-local-sim"), 1)
	latest, err := os.Readlink(filepath.Join(o.Results, "latest"))
	require.NoError(t, err)
	require.Equal(t, "paired-local", latest)

	page := filepath.Join(o.Results, "again.html")
	require.NoError(t, Report(w, filepath.Join(o.Results, "latest"), page, true))
	for _, path := range []string{page, filepath.Join(o.Results, "paired-local", "report.html")} {
		text, err := os.ReadFile(path)
		require.NoError(t, err)
		require.Contains(t, string(text), "<h2>Simulated and real</h2>")
		require.Contains(t, string(text), "all replicas and clients share the")
	}

	// A cell that the suite has recorded in the simulator is copied with its manifest, and not run again.
	require.NoError(t, os.RemoveAll(filepath.Join(o.Results, "paired-local-sim")))
	o.NoFigures, local.NoFigures = true, true
	require.NoError(t, Sweep(context.Background(), w, o))
	require.NoError(t, Sweep(context.Background(), w, local))
	require.Len(t, recordedBy("paired-local-sim"), 1)
	require.Subset(t, recordedBy("paired"), recordedBy("paired-local-sim"))
}
