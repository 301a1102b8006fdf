// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

func openBenchmark(t *testing.T, where ...string) (*openedSuite, error) {
	w, _ := newCapturingIO()
	return openSuite(w, SweepOptions{Suite: "marketplace", Where: append(where, "run="), Results: t.TempDir()})
}

func TestBenchmarkAcceptsTheLoadsOfEarlierReleases(t *testing.T) {
	testenv.Campaign(t)
	for load, searched := range map[string]bool{"auto": true, "32": true, "64": false} {
		x, err := openBenchmark(t, "clients="+load)
		require.NoError(t, err)
		require.Equal(t, searched, x.cells[slices.IndexFunc(x.cells, x.cellFilter)].SearchesClients(), load)
	}
	_, err := openBenchmark(t, "clients=atuo")
	require.ErrorContains(t, err, `no cell has clients "atuo"`)
}

func TestBenchmarkCurvesAreNotServedByTheBackup(t *testing.T) {
	testenv.Campaign(t)
	for _, protocol := range []string{"quorum", "chain"} {
		x, err := openBenchmark(t, "protocol="+protocol, "workload.app=savs", "devices=64")
		require.NoError(t, err)
		out, err := run.Sim(t.Context(), x.catalog, x.cells[slices.IndexFunc(x.cells, x.cellFilter)].Scenario, run.Options{})
		require.NoError(t, err)
		require.Positive(t, out.Result.Committed)
		require.Empty(t, out.Result.Switches, protocol)
	}
}
