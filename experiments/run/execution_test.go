// SPDX-License-Identifier: Apache-2.0

package run

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/workloads/market"
)

func TestExecutionIsSharedUnlessRealStatesAreNeeded(t *testing.T) {
	for keys, full := range map[string]bool{"seed: 1": false, "execution: full": true, "crypto: real": true, "wire: true": true} {
		s, err := scenario.Parse("test.yaml", []byte("{protocol: pbft, workload: {app: registrations, keys: 16}, "+keys+"}"))
		require.NoError(t, err)
		require.NoError(t, s.Resolve(Catalog()))
		x := newRun(s, Options{})
		require.NoError(t, x.build(Catalog()))
		_, own := x.workload.NewApplication().(*market.State)
		require.Equal(t, full, own, keys)
	}
}

// TestSharedExecutionMatchesFull compares whole results, including trace hashes, costs and safety verdicts.
func TestSharedExecutionMatchesFull(t *testing.T) {
	const base = "clients: 12, seed: 3, costs: pi4, window: {warmup: 0s, measure: 1500ms, cooldown: 0s}, " +
		"options: {checkpoint: 8, snapshot_every: 32}, workload: {app: market, keys: 200, think: 20ms}"
	type testCase struct{ name, keys string }
	var cases []testCase
	for _, protocol := range []string{"quorum", "chain", "rbft", "xpaxos", "pbft"} {
		for _, c := range []testCase{
			{"restart", "faults: [{kind: crash, nodes: [1], at: 400ms, for: 500ms}]"},
			{"healthy", "faults: []"},
			{"disk loss", "faults: [{kind: crash, nodes: [2], at: 400ms, for: 300ms, disk: wipe}]"},
			{"twins", "adversaries: [{attack: twins, nodes: [0]}]"},
			{"mutation", "adversaries: [{attack: mutate, nodes: [1]}]"},
			{"gateway", "gateways: {count: 1}, faults: [{kind: crash, nodes: [1], at: 400ms, for: 500ms}]"},
		} {
			cases = append(cases, testCase{protocol + "/" + c.name, "protocol: " + protocol + ", " + c.keys})
		}
	}
	for _, c := range testenv.Sample(cases, 2) {
		t.Run(c.name, func(t *testing.T) {
			measure := func(execution string) *result.Outcome {
				out := simulate(t, fmt.Sprintf("{%s, %s, execution: %s}", base, c.keys, execution), Options{})
				out.Result.Sim.WallS, out.Result.Sim.EventsPerS = 0, 0
				out.Result.Cell, out.Result.ConfigHash = "", ""
				return out
			}
			full, shared := measure("full"), measure("shared")
			require.Positive(t, full.Result.Committed)
			require.Equal(t, full.Result, shared.Result)
			require.Equal(t, full.Timeline, shared.Timeline)
		})
	}
}
