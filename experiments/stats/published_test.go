// SPDX-License-Identifier: Apache-2.0

package stats

import (
	"math"
	"testing"

	"github.com/edgebft/edgebft/experiments/suite"
	"github.com/stretchr/testify/require"
)

// Each published number is paired with the median of the runs, in the metric's unit, with a verdict and a reason for
// any difference.
func TestPublishedNumbers(t *testing.T) {
	s, g := suiteAndGroups(t, `
suite: s
base: {workload: {kind: open, rate: 500/s, timeout: 1s}, window: {warmup: 100ms, measure: 1s}}
matrix: {protocol: [alpha, beta], workload.rate: [500/s, 1k/s], seed: {count: 6}}
published:
  - id: peaks
    text: peaks
    metric: peak_tput
    by: protocol
    reason: another machine
    values: {alpha: 2k/s, gamma: 3k/s, beta: {value: 4k/s, not_comparable: another protocol}}
  - {text: one run, calibrated: the rate is fitted, by: metric, where: {protocol: alpha, workload.rate: 500/s}, values: {latency_p50: 1s, throughput: 500}}
  - {text: least, bound: min, metric: throughput, by: protocol, where: {workload.rate: 500/s}, values: {alpha: 300/s, beta: 700/s}}
  - {text: most, bound: max, metric: throughput, by: protocol, where: {workload.rate: 500/s}, values: {alpha: 300/s, beta: 700/s}}
  - {text: ratio, metric: throughput, by: protocol, where: {workload.rate: 1k/s}, to: {protocol: alpha, workload.rate: 500/s}, values: {beta: {value: 3, reason: its own}}}
`)
	list, err := Compared(s, g)
	require.NoError(t, err)
	require.Len(t, list, 10)
	alpha, gamma, beta := list[0], list[1], list[2]
	p99, err := FindMetric("latency_p99")
	require.NoError(t, err)
	peaks := PeakBySeed(Select(g, suite.Match{"protocol": "alpha"}), p99, 500)
	sum := Summarise(valuesAtSeeds(peaks, seedsWithFiniteValues(peaks)))
	require.Equal(t, []float64{sum.Median, sum.Lo, sum.Hi, 2000}, []float64{alpha.Here, alpha.Lo, alpha.Hi, alpha.Published})
	require.True(t, alpha.HasCI)
	require.Equal(t, []any{"peaks", Differs, "another machine"}, []any{alpha.ID, alpha.Agreement, alpha.Reason})
	require.True(t, math.IsNaN(gamma.Here), "gamma was not run")
	require.Equal(t, NotMeasured, gamma.Agreement)
	require.Equal(t, []any{NotComparable, "another protocol"}, []any{beta.Agreement, beta.Reason})
	require.Equal(t, []any{"latency_p50", "ms", 1000.0, Differs}, []any{list[3].Of, list[3].Unit, list[3].Published, list[3].Agreement})
	require.Equal(t, []any{"ops/s", 500.0, Agrees}, []any{list[4].Unit, list[4].Published, list[4].Agreement})
	require.Equal(t, []Agreement{Agrees, Differs, Differs, Agrees}, []Agreement{list[5].Agreement, list[6].Agreement, list[7].Agreement, list[8].Agreement})
	require.InDelta(t, 2, list[9].Here, 0.2, "a ratio to other cells")
	require.Equal(t, []any{"", 3.0, "its own"}, []any{list[9].Unit, list[9].Published, list[9].Reason})

	header, rows := ComparedTable(list)
	require.Len(t, rows, 10)
	require.Len(t, rows[0], len(header))
	require.Equal(t, []string{"", "gamma", "3000", "-", "-", "", "-", "not measured", ""}, rows[1], "the text is printed once")
	require.Equal(t, []string{"agrees (calibrated)", "the rate is fitted"}, rows[4][7:])
}

// A difference exactly at the tolerance still agrees.
func TestToleranceOfPublishedNumbers(t *testing.T) {
	for here, want := range map[float64]Agreement{110: Agrees, 90: Agrees, 110.1: Differs, 89.9: Differs, math.NaN(): NotMeasured} {
		b := Beside{Here: here, Published: 100}
		b.Judge(100_000, "")
		require.Equal(t, want, b.Agreement, "%v", here)
	}
}

func TestPublishedNumbersAreCheckedBeforeTheRun(t *testing.T) {
	for text, want := range map[string]string{
		"metric: latency_p50, by: protocol, values: {alpha: 5ms}": "",
		"metric: latency_p5, by: protocol, values: {alpha: 5ms}":  `published[0]: unknown metric "latency_p5"`,
		"metric: latency_p50, by: protocol, values: {alpha: 5/s}": "published[0].values: alpha: latency_p50 is measured in ms",
		"by: metric, values: {speed: 5}":                          `unknown metric "speed"`,
	} {
		s, err := suite.Parse("s.yaml", []byte("{suite: x, base: {protocol: alpha}, published: [{text: t, "+text+"}]}"), "")
		require.NoError(t, err, text)
		if err = CheckMetrics(s); want == "" {
			require.NoError(t, err, text)
		} else {
			require.ErrorContains(t, err, want, text)
		}
	}
}
