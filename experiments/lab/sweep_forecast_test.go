// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/internal/forecast"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/suite"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

func TestSweepEstimatesPendingCellsAndStopsThemAtTheLimit(t *testing.T) {
	testenv.Slow(t)
	_, o := tempSuite(t, "long.yaml", `suite: long
cell_limit: 10ms
base: {protocol: pbft, clients: 4, window: {warmup: 0s, measure: 1h}}
figures: [{kind: tput-latency}]
claims: [{id: fast, text: t, check: {value: throughput, where: {protocol: pbft}, min: 1}}]`)
	sweep := func() (stdout, stderr string) {
		var out, log strings.Builder
		require.NoError(t, Sweep(t.Context(), IO{Out: &out, Err: &log}, o))
		return out.String(), log.String()
	}
	const reason = "stopped at the limit of 10ms of CPU time"
	out, log := sweep()
	require.Regexp(t, "^estimated CPU time: roughly 1 s for 1 cell\n.*may reach the limit", log)
	require.Contains(t, out, reason)
	report, err := os.ReadFile(filepath.Join(o.Results, "long", "report.html"))
	require.NoError(t, err)
	require.Contains(t, string(report), reason)

	o.DryRun = true
	out, log = sweep()
	require.Contains(t, out, "nothing to run")
	require.Empty(t, log)

	o.CellLimit = new(time.Duration)
	out, log = sweep()
	require.Contains(t, out, "undecided")
	require.Contains(t, log, "for 1 cell\n")
}

func TestForecastWarnsOfATrialWithoutResponses(t *testing.T) {
	for _, unanswered := range []bool{false, true} {
		var log strings.Builder
		printForecast(&log, time.Minute, []forecast.Cell{{Cell: &suite.Cell{Scenario: new(scenario.Scenario)}, Unanswered: unanswered}}, 0)
		require.Equal(t, unanswered, strings.Contains(log.String(), "can take many times longer"), log.String())
	}
}
