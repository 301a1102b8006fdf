// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/suite"
)

func TestFiguresOfCalibratedMachinesShowTheSimulation(t *testing.T) {
	d := syntheticData(t, marketSuite("n: [4], clients: [8, 16]"), func(g *stats.Group, _ *result.Result) {
		g.Scenario.Mode = scenario.Cluster
	})
	d.Simulated = syntheticData(t, marketSuite("n: [4, 7], clients: [8, 16]"), func(_ *stats.Group, r *result.Result) {
		r.GoodputTPS, r.LatencyMS.P50 = r.GoodputTPS*3/2, r.LatencyMS.P50*3/4
	}).Groups
	for kind, want := range map[string][]string{
		"peak-n":       {"main 4 144", "thin 4 216", "thin 7 216"},
		"tput-latency": {"main 72 1", "main 144 1", "thin 108 0.75", "thin 216 0.75"},
	} {
		r := renderFigure(t, d, suite.Figure{Kind: kind, Band: "latency_p99"})
		var got []string
		for _, row := range csvRows(t, r) {
			if row["series"] == "rbft" {
				got = append(got, row["line"]+" "+row["x"]+" "+row["y"])
			}
		}
		require.Equal(t, want, got, kind)
		require.Contains(t, r.Figure.Caption, "goodput +50 % to +50 % (median magnitude 50 %), median latency -25 %")
		require.Contains(t, string(r.Files["svg"]), ">simulated<")
	}
	tables, _ := stats.SideBySide(d.Groups, d.Simulated)
	require.Contains(t, tables[len(tables)-1].Rows, []string{"rbft n=4", "216.0", "144.0", "+50 %", "0.7500", "1.00", "-25 %"})

	for _, g := range d.Groups { // the simulation does not model processes that share one machine
		g.Scenario.Mode = scenario.Local
	}
	require.NotContains(t, renderFigure(t, d, suite.Figure{Kind: "peak-n"}).Figure.Caption, "Simulator error")
}
