// SPDX-License-Identifier: Apache-2.0

package run

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/pag/blocks" //lint:ignore SA1019 roster: ledger is still supported
)

// Edge nodes follow the committee's ledger despite one faulty validator. Every honest node receives each block by the
// deadline and reaches the same state, and free riders are excluded through consensus.
func TestGossipOfBlocks(t *testing.T) {
	testenv.Slow(t)
	const base = `{protocol: pbft, f: 1, duration: 4s, workload: {app: market, kind: open, rate: 100/s}, options: {block: 25},
		gossip: {content: blocks, nodes: 30, free_riders: 20%}`
	for _, x := range []struct {
		name, text string
	}{
		{"no other fault", `}`},
		{"a validator that is silent", `, adversaries: [{nodes: [2], attack: silent}]}`},
		{"a validator that is down", `, faults: [{kind: crash, at: 1s, nodes: [2]}]}`},
	} {
		t.Run(x.name, func(t *testing.T) {
			if x.name != "a validator that is down" {
				testenv.Campaign(t)
			}
			r := simulate(t, base+x.text, Options{}).Result
			state, why := r.Judge()
			require.Equal(t, result.OK, state, why)
			require.Contains(t, r.Warnings,
				"gossip.roster: ledger is deprecated and not deployable; set gossip.roster to signed")
			g := r.Gossip
			require.Equal(t, 24, g.Counted)
			require.Greater(t, g.Updates, int64(10))
			require.Equal(t, result.Delivery{Mean: 1e6, Least: 1e6}, g.Delivery, "by the deadline")
			require.Zero(t, g.Blocks.Late)
			require.True(t, g.Blocks.Roots)
			require.Equal(t, []int64{6, 0, 6}, []int64{g.Verdicts.Right, g.Verdicts.Wrong, g.Verdicts.Evicted})
			require.LessOrEqual(t, g.Exclusion.Max, int64(8), "rounds from the proof")
			require.Positive(t, g.SourceKbps)
		})
	}
}

// Every founding replica is replaced and shut down, and the cluster grows. Edge nodes verify the chain of epochs and
// continue, even if they were offline throughout. A member that cheats later is excluded by the new validators.
func TestGossipFollowsReconfigurations(t *testing.T) {
	testenv.Campaign(t)
	const reconfigurations = `{protocol: pbft, f: 1, duration: 16s, workload: {app: market, kind: open, rate: 30/s}, options: {block: 25}, gossip: {content: blocks, nodes: 16, deadline: 20},
		membership: {changes: [{at: 1s, join: [4], leave: [0]}, {at: 3s, join: [5], leave: [1]}, {at: 5s, join: [6], leave: [2]},
			{at: 7s, join: [7], leave: [3]}, {at: 9s, join: [8, 9, 10], f: 2}]},
		faults: [{kind: crash, at: 2s, nodes: [0]}, {kind: crash, at: 4s, nodes: [1]}, {kind: crash, at: 6s, nodes: [2]}, {kind: crash, at: 8s, nodes: [3]},
			{kind: pause, at: 500ms, for: 10s, nodes: [m5]}, {kind: crash, at: 1s, for: 10s, nodes: [m6]}],
		adversaries: [{nodes: [m3], attack: refuse, options: {after: 12s}}]}`
	s, err := scenario.Parse("test.yaml", []byte(reconfigurations))
	require.NoError(t, err)
	require.NoError(t, s.Resolve(Catalog()))
	x := newRun(s, Options{})
	require.NoError(t, x.build(Catalog()))
	out, err := x.runToEnd(t.Context())
	require.NoError(t, err)
	state, why := out.Result.Judge()
	require.Equal(t, result.OK, state, why)
	g := out.Result.Gossip
	require.Greater(t, g.Updates, int64(15))
	require.Equal(t, result.Delivery{Mean: 1e6, Least: 1e6}, g.Delivery, "by the deadline")
	require.True(t, g.Blocks.Roots)
	require.Zero(t, g.Verdicts.Wrong)
	for _, m := range []int{0, 5, 6} {
		_, at := x.Gossip.Members[m].(*blocks.Edge).State()
		require.EqualValues(t, 5, at.Epoch, "member %d", m)
	}
	epochs := x.Gossip.Sources[10].(*blocks.Validator).Epochs()
	last := epochs[len(epochs)-1]
	require.EqualValues(t, scenario.Validators(11)[4:], last.Sources)
	require.Len(t, last.Members, 15, "the offline members have rejoined")
	require.NotContains(t, last.Members, scenario.FirstMember+3)
}
