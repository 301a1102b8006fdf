// SPDX-License-Identifier: Apache-2.0

package stats

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/suite"
)

func TestServedLoadIsNotRanked(t *testing.T) {
	const text = "{suite: s, base: {f: 1, workload: {kind: open, rate: 100/s}}, matrix: {protocol: [alpha, beta]}}"
	s, err := suite.Parse("s.yaml", []byte(text), "")
	require.NoError(t, err)
	for betaRate, served := range map[result.Fixed]bool{99e6: true, 60e6: false} {
		groups := syntheticGroups(t, text, func(_ *suite.Cell, r *result.Result) {
			r.OfferedTPS, r.ThroughputTPS = 100e6, 100e6
			r.Validity.Bottleneck, r.Validity.BottleneckPermille = "disk", 70
			if r.Protocol == "beta" {
				r.ThroughputTPS, r.GoodputTPS = betaRate, betaRate
			}
		})
		table, sentences := Overview(nil, s, groups)
		conclusions := Scorecards(nil, "", groups)[0].Conclusions()
		for _, got := range []string{fmt.Sprint(table, sentences), fmt.Sprint(conclusions)} {
			require.Equal(t, served, strings.Contains(got, "every series served the offered load (100/s)"), got)
			require.Equal(t, !served, strings.Contains(strings.ToLower(got), "peak"), got)
		}
	}
}

func TestConclusionsNameTheCommonLoadBelowPeaks(t *testing.T) {
	const text = `
suite: s
base: {n: 4, gateways: {count: 1}}
matrix: {protocol: [alpha, beta], clients: [8, 16]}
runs: [{name: heavier, matrix: {protocol: [beta], clients: [32]}}]`
	groups := syntheticGroups(t, text, func(_ *suite.Cell, r *result.Result) {
		r.GoodputTPS = result.Fixed(r.Clients*len(r.Protocol)) * 1e6
	})
	got := Scorecards(nil, "", groups)[0].Conclusions()
	require.Contains(t, got[0],
		"Throughput with 16 devices (4 replicas): alpha (80.00 ops/s) leads, ahead of beta (64.00 ops/s).")
	require.NotContains(t, fmt.Sprint(got), "peak")
}

func TestUnreachedPeaksAreExplainedOnce(t *testing.T) {
	sentences := []string{"A leads.", "B: " + noRanking + unreachedPeaksReason, "C: " + noRanking + unreachedPeaksReason}
	explainUnreachedPeaksOnce(sentences)
	require.Equal(t, []string{"A leads.", "B: no ranking, as not all peaks were reached", "C: no ranking"}, sentences)
}
