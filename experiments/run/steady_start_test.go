// SPDX-License-Identifier: Apache-2.0

package run

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// requireSteadyAuctions requires that a run without a warm-up settles one auction per 13 transactions.
func requireSteadyAuctions(t *testing.T, text string) *result.Outcome {
	t.Helper()
	out := simulate(t, text, Options{})
	state, reason := out.Result.Judge()
	require.Equal(t, result.OK, state, reason)
	require.Zero(t, out.Result.Rejected)
	require.InEpsilon(t, float64(out.Result.Committed)/13, out.Result.Outcomes[0].Count, 0.05)
	return out
}

// Auctions must settle at the steady rate despite a crash. The first clock tick precedes the first request, and the run
// outlasts the workload's time horizon, so ledger time has to keep advancing.
func TestSteadyStartInAnOpenLoopWithACrash(t *testing.T) {
	for _, protocol := range testenv.Size([]string{"xpaxos"}, []string{"xpaxos", "quorum", "chain", "rbft", "pbft"}) {
		requireSteadyAuctions(t, "{protocol: "+protocol+", client_hosts: 8, window: {warmup: 0s, measure: 60s}, "+
			"workload: {app: auctions, kind: open, rate: 40/s, options: {start: steady, tick: 1s}}, "+
			"faults: [{kind: crash, nodes: [0], at: 10s}]}")
	}
}

// The cluster has no quorum for a minute, during which thousands of arrivals queue behind the waiting clients.
// Afterwards, no transaction may be rejected or expire.
func TestSteadyStartOutlastsAnOutage(t *testing.T) {
	testenv.Slow(t)
	r := simulate(t, "{protocol: pbft, costs: pi4, clients: 800, window: {warmup: 0s, measure: 70s}, "+
		"workload: {app: auctions, kind: open, rate: 100/s, timeout: 1h, options: {start: steady}}, "+
		"checks: {linearizability: false}, faults: [{kind: crash, nodes: [0, 1], at: 1s, for: 60s}]}", Options{}).Result
	state, reason := r.Judge()
	require.Equal(t, result.OK, state, reason)
	require.InEpsilon(t, 7000, r.Committed, 0.05)
	require.Zero(t, r.Rejected)
	require.Zero(t, r.Counters["held"]+r.Counters["expired"]+r.Counters["given_up"])
}

func TestTimestampsDriveTheMarketplace(t *testing.T) {
	const arrivals = 520
	var log strings.Builder
	for i := range int64(arrivals) {
		fmt.Fprintln(&log, 1740837909250+2*i+i/300*5000) // Unix milliseconds, with a pause
	}
	trace := filepath.Join(t.TempDir(), "arrivals.txt")
	require.NoError(t, os.WriteFile(trace, []byte(log.String()), 0o600))
	out := requireSteadyAuctions(t, "{protocol: pbft, workload: {app: auctions, kind: open, trace: "+trace+"}}")
	require.EqualValues(t, arrivals, out.Result.Committed)
}

func TestSteadyStartRefusesKeysThatDoNotApply(t *testing.T) {
	for text, want := range map[string]string{
		"{protocol: pbft, workload: {app: savs, options: {start: steady, epochs: 9}}}": "sets epochs itself",
	} {
		s, err := scenario.Parse("test.yaml", []byte(text))
		require.NoError(t, err)
		require.ErrorContains(t, s.Resolve(Catalog()), want)
	}
}
