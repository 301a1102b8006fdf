// SPDX-License-Identifier: Apache-2.0

package stats

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/suite"
)

// In scalingSuite the first run compares nothing, and only the latency of beta was measured at the largest size.
const scalingSuite = `
suite: s
base: {protocol: alpha, clients: 8, workload: {kind: closed}, window: {warmup: 1s, measure: 5s}}
matrix: {f: [1]}
runs:
  - {name: heavy, set: {topology: metro}, matrix: {protocol: [alpha, beta], f: [1, 2, 3, 4], clients: [8, 16]}}
  - name: light
    set: {topology: metro, clients: 1, window.precision: 5%, window.metric: latency_p50}
    matrix: {protocol: [alpha, beta], f: [1, 2, 3, 4]}
exclude: [{run: heavy, protocol: beta, f: 4}]
figures: [{kind: peak-n, where: {run: heavy}}]
`

func TestOverviewOfSizesTakesNoGoodputFromLatencyRuns(t *testing.T) {
	s, err := suite.Parse("s.yaml", []byte(scalingSuite), "")
	require.NoError(t, err)
	groups := syntheticGroups(t, scalingSuite, func(c *suite.Cell, r *result.Result) {
		r.GoodputTPS, r.LatencyMS.P50 = 1200e6/result.Fixed(c.Scenario.F), 50e6
		if c.Run == "light" {
			r.GoodputTPS, r.LatencyMS.P50 = 1e6, 5e6
		}
	})
	table, _ := Overview(nil, s, groups)
	var values []string
	for _, row := range table.Rows {
		values = append(values, row[0]+" "+row[2]+": "+row[3])
	}
	require.Equal(t, []string{
		"alpha 1: 1,200 / 5.00", "alpha 3: 400 / 5.00", "alpha 4: 300 / 5.00",
		"beta 1: 1,200 / 5.00", "beta 3: 400 / 5.00", "beta 4: - / 5.00",
	}, values)
	for _, score := range Scorecards(nil, "", groups)[0].Scores {
		require.InDelta(t, 1.0/3, score.Scalability, 0.001, score.Of)
	}
}
