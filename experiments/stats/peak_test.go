// SPDX-License-Identifier: Apache-2.0

package stats

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/suite"
)

func TestSearchedPeakIsLowerBoundIfOneSeedMissedPlateau(t *testing.T) {
	const text = "{suite: s, base: {protocol: alpha, workload: {kind: closed}}, matrix: {clients: [8, 16, 32], seed: [1, 2]}}"
	for _, truncated := range []bool{false, true} {
		groups := invented(t, text, func(c *suite.Cell, r *result.Result) {
			r.GoodputTPS = result.Fixed(min(r.Clients, 16)) * 1e6
			r.Steady.Undecided = truncated && c.Scenario.Seed == 2 && r.Clients == 32
		})
		for _, g := range groups {
			g.Axes = []scenario.Axis{{Path: "clients", Value: "auto:" + g.Value("clients")}}
		}
		require.Equal(t, truncated, peakOf(groups).lowerBound)
	}
}
