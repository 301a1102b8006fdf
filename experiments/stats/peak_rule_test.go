// SPDX-License-Identifier: Apache-2.0

package stats

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/experiments/suite"
)

const unevenSeedsSuite = `
suite: s
base: {workload: {kind: closed}}
matrix: {protocol: [alpha, beta], clients: [1], seed: {count: 3}}
runs: [{name: peak, matrix: {protocol: [alpha, beta], clients: [400, 800]}}]
claims: [{id: outage, text: short, check: {value: "outage[1]", where: {protocol: alpha, clients: 1}, max: 2s}}]
thresholds: [{metric: "outage[1]", max: 2s, where: {protocol: alpha, clients: 800}}]
`

func unevenGroups(t *testing.T) (*suite.Suite, []*Group) {
	s, err := suite.Parse("s.yaml", []byte(unevenSeedsSuite), "")
	require.NoError(t, err)
	return s, syntheticGroups(t, unevenSeedsSuite, func(_ *suite.Cell, r *result.Result) {
		r.GoodputTPS = map[int]result.Fixed{1: 850e6, 400: 611_840e6, 800: 600_000e6}[r.Clients]
		r.LongestOutageMS, r.Outages = 3483e6, []result.Outage{{FromS: 116e8, ToS: 135e8}}
	})
}

func TestPeakIgnoresSeedsThatRanOnlyAtLightLoad(t *testing.T) {
	s, groups := unevenGroups(t)
	table, _ := Overview(nil, s, groups)
	require.Equal(t, "611,840", table.Rows[0][3])
}

func TestIncompleteOutageListMeetsNoBound(t *testing.T) {
	claims, breaches, err := Evaluate(unevenGroups(t))
	require.NoError(t, err)
	require.Equal(t, Open, claims[0].Verdict)
	require.Contains(t, claims[0].Sentence, "incomplete list")
	require.Len(t, breaches, 1)
}

func TestUnusableRunKeepsItsSafetyViolation(t *testing.T) {
	_, groups := unevenGroups(t)
	var records []*store.Record
	for _, g := range groups {
		if r := g.Records[0]; r.Result.Clients == 400 {
			r.Manifest.State, r.Result.Steady.Undecided = string(result.Violated), true
		}
		records = append(records, g.Records...)
	}
	groups, err := Groups(records)
	require.NoError(t, err)
	scores, _ := Scorecard("", groups)
	require.Equal(t, violatedText, scores[0].safety)
	require.Equal(t, 600_000.0, scores[0].Throughput)
}
