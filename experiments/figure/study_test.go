// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"testing"

	"github.com/stretchr/testify/require"
	"gonum.org/v1/plot/vg"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/suite"
)

func TestFigureOfAStudyAcrossSites(t *testing.T) {
	d := syntheticData(t, `{suite: s, base: {topology: wan, uplink: {up: 1Mbit/s, down: 2Mbit/s, rtt: {median: 45ms}}},
		matrix: {protocol: [pbft, chain, quorum, rbft, xpaxos], n: [4, 16]}}`, func(g *stats.Group, r *result.Result) {
		g.Scenario.Uplink.Up, g.Records[0].Manifest.Revision.DiffHash = "lte.up", "08455bff"
		r.Uplinks = []result.Uplink{{Up: result.UplinkTraffic{CapacityMbit: 6.37e6}}}
		r.LatencyMS.P50 = map[int]result.Millis{4: 310e6, 16: 29800e6}[r.N]
		switch {
		case r.Protocol == "chain":
			r.Instances = []result.Instance{{Kind: "chain", Committed: 1}}
		case r.Protocol == "quorum":
			r.Instances = []result.Instance{{Kind: result.BackupKind, Committed: 1}}
		case r.Protocol == "rbft" && r.N == 16:
			r.Warnings = []string{"the window is too short for one request of each client"}
		case r.Protocol == "xpaxos" && r.N == 16:
			r.Steady.Steady, r.Labels = false, []string{"anarchy is not detected with more than 64 replicas"}
		}
	})
	r := renderFigure(t, d, suite.Figure{Kind: "latency-n", By: "protocol", Names: map[string]string{"chain": "Chain-P"}})
	for _, want := range []string{
		"up following a trace with a mean of 6.37 Mbit/s, down 2Mbit/s, RTT 45 ms",
		"too short for the latency: RBFT (1 configuration, n = 16).",
		"may give other values: XPaxos (1 configuration, n = 16).",
		"100 % by Chain-P", "f = 7 for XPaxos", "binary with SHA-256 prefix 08455b",
	} {
		require.Contains(t, r.Figure.Caption, want)
	}
	require.NotContains(t, r.Figure.Caption, "Anarchy")
	require.Len(t, csvRows(t, r), 9)
	require.Equal(t, 2, r.layout.legendRowCount)
	for _, want := range []string{">Median latency (s)<", ">0.3<", ">30<"} {
		require.Contains(t, string(r.Files["svg"]), want)
	}

	c, places := panelPainter{panel: &r.Figure.Panels[0], style: styles[0]}, map[vg.Length]bool{}
	at := func(x, y float64) vg.Point { return vg.Point{X: vg.Length(10 * x), Y: vg.Length(y)} }
	for p, shift := range c.overlapShifts(at) {
		places[at(p.X, p.Y).X+shift] = true
	}
	require.Len(t, places, 9, "tied markers are side by side")
}
