// SPDX-License-Identifier: Apache-2.0

package forecast

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/internal/simwatch"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/suite"
)

func TestFillScalesPilotsWithinItsBudget(t *testing.T) {
	const text = "suite: s\nbase: {f: 1}\nmatrix: {protocol: [pbft, chain, rbft], seed: {count: 2}}"
	s, err := suite.Parse("s.yaml", []byte(text), "")
	require.NoError(t, err)
	expanded, err := s.Expand(run.Catalog())
	require.NoError(t, err)
	costs := map[string]time.Duration{"chain": time.Second, "rbft": 9 * time.Second} // pbft fails
	for name, c := range map[string]struct {
		spent, limit, total time.Duration
		pilots              int
	}{
		"one pilot for all seeds": {0, 0, 20 * time.Second, 4},
		"limit":                   {0, 2 * time.Second, 6 * time.Second, 4},
		"every protocol":          {time.Second, 0, 20 * time.Second, 4},
		"budget exhausted":        {maxTotalPilotCPU / 5 * 2, 0, 4 * time.Second, 3},
	} {
		var cells []Cell
		for _, cell := range expanded {
			cells = append(cells, Cell{Cell: cell, Limit: c.limit})
		}
		pilots := 0
		total := fill(t.Context(), run.Catalog(), cells, func(s *scenario.Scenario) pilot {
			pilots++
			return pilot{eventsCPU: costs[s.Protocol], spentCPU: c.spent, failed: costs[s.Protocol] == 0}
		})
		require.InEpsilon(t, c.total, total, 0.001, name)
		require.Equal(t, c.pilots, pilots, name)
	}
}

func TestExtrapolateIgnoresTheInitialBurst(t *testing.T) {
	const s = time.Second
	require.Equal(t, 150*s, extrapolate([]sample{{0, 0}, {51 * s, s}, {55 * s, 5 * s}, {60 * s, 10 * s}}, 100*s))
}

func TestPilotOutlastsTheStartOfLargeSite(t *testing.T) {
	starting, large := &simwatch.Run{Now: 100 * time.Millisecond, Total: time.Minute}, &pilot{setupCPU: time.Second}
	require.False(t, new(pilot).shouldContinue(starting, maxPilotCPU))
	require.True(t, large.shouldContinue(starting, maxPilotCPU))
	require.False(t, large.shouldContinue(starting, large.setupCPU))
}

func TestPilotOutlastsAnExpensiveStart(t *testing.T) {
	for name, c := range map[string]struct {
		simulated, window, cpu time.Duration
		want                   bool
	}{
		"all nodes are starting": {time.Millisecond, time.Minute, 2 * time.Second, true},
		"the start is over":      {80 * time.Millisecond, time.Minute, 2 * time.Second, false},
		"a long window":          {time.Second, time.Hour, 2 * time.Second, false},
		"the start does not end": {time.Millisecond, time.Minute, maxStartCPU, false},
	} {
		r := &simwatch.Run{Now: c.simulated, Total: c.window}
		require.Equal(t, c.want, new(pilot).shouldContinue(r, c.cpu), name)
	}
}

func TestCellsInheritThatTheirPilotGotNoResponse(t *testing.T) {
	s, err := suite.Parse("s.yaml", []byte("suite: s\nbase: {f: 1}\nmatrix: {protocol: [pbft, chain], seed: {count: 2}}"), "")
	require.NoError(t, err)
	expanded, err := s.Expand(run.Catalog())
	require.NoError(t, err)
	var cells []Cell
	for _, cell := range expanded {
		cells = append(cells, Cell{Cell: cell})
	}
	fill(t.Context(), run.Catalog(), cells, func(s *scenario.Scenario) pilot {
		return pilot{eventsCPU: time.Second, answered: s.Protocol == "pbft"}
	})
	for _, c := range cells {
		require.Equal(t, c.Scenario.Protocol == "chain", c.Unanswered, c.Label())
	}
}
