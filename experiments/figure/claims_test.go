// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/suite"
)

func TestClaimsAreBarsOverProtocols(t *testing.T) {
	const text = `{suite: x, base: {workload: {kind: open, rate: 100/s}, window: {warmup: 100ms, measure: 1s}},
matrix: {protocol: [beta, alpha], workload.rate: [100/s, 200/s, 400/s]},
claims: [{id: c, text: t, check: {ratio: throughput, to: {workload.rate: 400/s}, for_each: [protocol], except: [{workload.rate: 400/s}], min: 0.4}}]}`
	records, err := recordSuite("claims", text)
	require.NoError(t, err)
	p := renderFigure(t, dataOf(t, text, records), suite.Figure{Kind: "claims", Claims: []string{"c"}, By: "workload.rate"}).Figure.Panels[0]
	require.Equal(t, []string{"beta", "alpha"}, p.Categories)
	require.Equal(t, 0.4, *p.Reference)
	require.Len(t, p.Series, 2)
	for i, want := range []float64{0.25, 0.5} {
		require.Len(t, p.Series[i].Points, 2)
		require.InDelta(t, want, p.Series[i].Points[0].Y, 0.02)
	}

	_, err = suite.Parse("x.yaml", []byte(text[:len(text)-1]+", figures: [{kind: claims, claims: [d]}]}"), "")
	require.ErrorContains(t, err, `no claim "d" with for_each`)
}
