// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/suite"
)

func TestImpreciseRunHasErrorBarAndNote(t *testing.T) {
	const text = "{suite: s, base: {protocol: alpha, workload: {kind: open, rate: 1000/s}}, matrix: {n: [4, 7]}}"
	records, err := recordSuite("imprecise", text)
	require.NoError(t, err)
	for _, r := range records {
		if r.Result.N == 7 {
			r.Manifest.State = string(result.UndecidedState)
			r.Result.Steady = result.Steady{
				Undecided: true, Imprecise: true, Interval: 100_000, LatencyInterval: 100_000,
			}
		}
	}
	for _, kind := range []string{"latency-n", "peak-n"} {
		f, err := Build(dataOf(t, text, records), suite.Figure{Kind: kind, By: "protocol"})
		require.NoError(t, err)
		points := f.Panels[0].Series[0].Points
		require.Len(t, points, 2, kind)
		require.Equal(t, points[0].Y, points[0].YHi, kind)
		require.InEpsilon(t, 1.1*points[1].Y, points[1].YHi, 1e-9, kind)
		require.Contains(t, f.Caption, "Less precise than requested", kind)
	}
}
