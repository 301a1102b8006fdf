// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/stats"
)

func TestBreakdownStacksTheMedianRun(t *testing.T) {
	d := syntheticData(t, `
suite: s
base: {explain: latency}
matrix: {protocol: [pbft, chain, rbft, xpaxos], clients: [1, 2], f: [1, 2], seed: [2, 4, 8]}
figures: [{kind: latency-breakdown, panel_by: clients, where: {f: 1}, names: {pbft: A, chain: B, rbft: C}}]
`, func(_ *stats.Group, r *result.Result) {
		if r.Protocol == "rbft" {
			r.LatencyMS.Censored = 1
		}
		if r.Protocol != "xpaxos" {
			r.LatencyBreakdownMS = &result.LatencyBreakdown{Network: 1e6, Disk: r.LatencyMS.Mean - 1e6}
		}
	})
	f, err := Build(d, d.Suite.Figures[0])
	require.NoError(t, err)
	require.Len(t, f.Panels, 2)
	p := f.Panels[1]
	require.Equal(t, []string{"A", "B"}, p.Categories)
	network, disk := p.Series[0].Points[1], p.Series[4].Points[1]
	require.Equal(t, []float64{0, 1, 1, 4}, []float64{network.YLo, network.Y, disk.YLo, disk.Y})
	require.Contains(t, f.Caption, "Left out because requests were not answered: C.")
}
