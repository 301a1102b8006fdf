// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/suite"
)

// A run with different faults or attacks forms its own series. A run that differs only in load joins the existing
// curve.
func TestARunWithAFaultIsACurveOfItsOwn(t *testing.T) {
	const faultFree = `
suite: apart
base: {clients: 8, workload: {kind: open, timeout: 1s}, window: {warmup: 100ms, measure: 300ms}}
matrix: {protocol: [alpha, beta], workload.rate: [200/s, 400/s]}
runs:
  - {name: more, set: {protocol: alpha, workload.rate: 800/s}}
`
	const faulty = faultFree + `
  - {name: crash, set: {protocol: alpha, workload.rate: 300/s, faults: [{kind: crash, at: 150ms, for: 50ms, nodes: [0]}]}}
  - {name: silence, set: {protocol: beta, workload.rate: 300/s, adversaries: [{nodes: [1], attack: silent}]}}
`
	names := func(name, text string, f suite.Figure) map[string]int {
		records, err := recordSuite(name, text)
		require.NoError(t, err)
		fig, err := Build(dataOf(t, text, records), f)
		require.NoError(t, err)
		out := map[string]int{}
		for _, s := range fig.Panels[0].Series {
			out[s.Name] = len(s.Points)
		}
		return out
	}
	require.Equal(t, map[string]int{"alpha": 3, "beta": 2}, names("joined", faultFree, suite.Figure{Kind: "tput-latency"}))
	for _, kind := range []string{"tput-latency", "robustness"} {
		require.Equal(t, map[string]int{"alpha": 3, "alpha crash": 1, "beta": 2, "beta silence": 1}, names("apart-"+kind, faulty, suite.Figure{Kind: kind}), kind)
	}
}

// A point without a value is omitted rather than drawn at zero, and the caption names its series.
func TestMissingValuesAreOmitted(t *testing.T) {
	f := &Figure{Name: "x", Panels: []Panel{{Y: Axis{Label: "Median latency (ms)"}, Series: []Series{{Name: "a", Points: []Point{At(1, 2), At(2, math.NaN())}}, {Name: "b", Points: []Point{At(1, 3)}}}}}}
	c := f.drawableCopy()
	require.Len(t, c.Panels[0].Series[0].Points, 1)
	require.Equal(t, []string{"Points without a value are left out, because no request was answered or the metric was not measured: a."}, c.Notes)
}
