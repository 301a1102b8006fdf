// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/suite"
)

func TestFiguresMarkAttacksAndTheBackup(t *testing.T) {
	const text = `{suite: x, base: {protocol: alpha, workload: {kind: open, rate: 50/s}, window: {warmup: 1s, measure: 5s},
		adversaries: [{nodes: [1], attack: silent}]}}`
	records, err := recordSuite("marks", text)
	require.NoError(t, err)
	d, r := dataOf(t, text, records), records[0].Result
	d.Groups[0].Scenario.Adversaries[0].Options.Set = map[string]string{"after": "2s", "until": "4s"}
	r.Instances = []result.Instance{{Kind: "quorum", Committed: 1}, {Kind: result.BackupKind, Committed: 2}}
	r.Switches, r.InstanceChanges = []result.Switch{{From: "quorum", To: result.BackupKind, AtS: 2e9}}, 1
	r.Ratios = []result.Ratio{{AtS: 1e9, Master: 1, Backup: 1}}
	r.LatencyBreakdownMS = &result.LatencyBreakdown{Network: 1e6, CPU: 1e6}
	of := func(kind string) *Rendered { return renderFigure(t, d, suite.Figure{Kind: kind, By: "protocol"}) }
	for _, kind := range []string{"fault-timeline", "instances", "load-classes", "ratio"} {
		require.Equal(t, []Shade{{From: 2, To: 4, Label: "attack silent"}}, of(kind).Figure.Panels[0].Shades, kind)
	}
	for _, kind := range []string{"fault-timeline", "instances", "latency-breakdown", "latency-cdf", "latency-tail"} {
		require.Contains(t, string(of(kind).Files["svg"]), ">mostly served by the Backup<", kind)
	}
	for _, pt := range of("fault-timeline").Figure.Panels[0].Series[0].Points {
		require.Equal(t, pt.X > 2, pt.MostlyBackup, pt.X)
	}
}

func TestChannelLimitLeavesRoomForTheDataAndItsLabel(t *testing.T) {
	d := syntheticData(t, marketSuite("n: [4, 7, 16], clients: [16]"), nil) // the goodput is 144
	for _, limit := range []int64{150, 190, 210, 300, 500} {
		for _, g := range d.Groups {
			g.Records[0].Result.Channels = []result.Channel{{LimitTPS: result.FixedRatio(4*limit, int64(g.Scenario.N))}}
		}
		l := renderFigure(t, d, suite.Figure{Kind: "tput-latency", Where: suite.Match{"n": "4"}}).layout
		require.Less(t, l.plots[0].X.Max, 1.5*144, limit)
		l = renderFigure(t, d, suite.Figure{Kind: "peak-n"}).layout
		require.Less(t, l.plots[0].Y.Max, 1.5*144, limit)

		label, size := l.painters[0].texts[0], l.frames[0].dataArea.Size()
		anchor := vg.Point{X: vg.Length(label.x) * size.X, Y: vg.Length(label.y) * size.Y}
		box := draw.Canvas{Rectangle: label.style.Rectangle(label.text).Add(anchor)}
		var line []vg.Point
		for _, p := range l.f.Panels[0].Guides[0].Points {
			x, y := l.plots[0].X.Norm(p[0]), l.plots[0].Y.Norm(p[1])
			line = append(line, vg.Point{X: vg.Length(x) * size.X, Y: vg.Length(y) * size.Y})
		}
		require.Empty(t, box.ClipLinesXY(line), limit)
	}
}

func TestLargestSizeKeepsItsLabel(t *testing.T) {
	d := syntheticData(t, marketSuite("workload.app: [savs, micro], n: [4, 31, 64, 100]"), nil)
	d.Groups = slices.DeleteFunc(d.Groups, func(g *stats.Group) bool {
		return g.Scenario.N == 100 && g.Scenario.Protocol == "rbft"
	})
	for _, plt := range renderFigure(t, d, suite.Figure{Kind: "latency-n"}).layout.plots {
		ticks := visibleTicks(&plt.X)
		require.Equal(t, []string{"4", "100"}, []string{ticks[0].Label, ticks[len(ticks)-1].Label})
	}
}
