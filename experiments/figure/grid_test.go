// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"slices"
	"strings"
	"testing"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/experiments/suite"
	"github.com/stretchr/testify/require"
)

const shapesSuite = `
suite: s
base: {topology: site-2.4ghz, radios: 64, portals: 1, seed: 1, workload: {app: savs, kind: closed}}
matrix: {protocol: [chain, xpaxos], devices: [1, 64, 512, 1024]}
runs:
  - {name: own, set: {radios: 4096}, matrix: {protocol: [chain, xpaxos], devices: [1, 64, 512, 1024]}}
  - {name: light, matrix: {protocol: [chain, xpaxos], n: [7, 10], devices: [1]}}
  - {name: direct, set: {radios: 100, portals: 0, devices: 200}, matrix: {protocol: [chain, xpaxos]}}
figures:
  - {kind: grid, name: overview, of: [shared, own, latency-n, none], names: {own: Own radios}, width: 7in}
  - {kind: tput-latency, name: shared, heading: Concentrators, where: {run: ""}}
  - {kind: tput-latency, name: own, where: {run: own}}
  - {kind: latency-n, where: {run: light}}
  - {kind: tput-latency, name: none, by: devices, where: {portals: 2}}
`

// shapeData has results without a Shape, as earlier releases stored them. Chain leads with concentrators only.
func shapeData(t *testing.T) (*Data, []*store.Record) {
	d := syntheticData(t, shapesSuite, func(g *stats.Group, r *result.Result) {
		r.Channels = []result.Channel{{DeviceRadios: g.Scenario.ClientHosts}}
		r.GoodputTPS = result.Fixed(min(r.Clients, 500)) * 1e6
		if (r.Protocol == "chain") == (g.Scenario.ClientHosts <= 64) {
			r.GoodputTPS *= 2
		}
		r.Outcomes = []result.WorkloadOutcome{{Name: "verdicts", Count: 1, PerS: r.GoodputTPS / 10}}
	})
	cells, err := d.Suite.Expand(d.Catalog)
	require.NoError(t, err)
	var records []*store.Record
	positions := map[string][]scenario.Position{}
	for _, c := range cells {
		positions[c.ID] = c.Positions()
	}
	for _, g := range stats.Distinct(d.Groups) {
		records = append(records, g.Records...)
	}
	d.Groups, err = stats.GroupsAt(records, positions)
	require.NoError(t, err)
	return d, records
}

// pointsByPanel counts the points of each panel's first series.
func pointsByPanel(f *Figure) map[string]int {
	out := map[string]int{}
	for _, p := range f.Panels {
		out[p.Title] = len(p.Series[0].Points)
	}
	return out
}

func TestGridComposesFigures(t *testing.T) {
	d, _ := shapeData(t)
	r, err := RenderOne(d, "overview", styles[0], "svg")
	require.NoError(t, err)
	require.Equal(t, map[string]int{"(a) Concentrators": 4, "(b) Own radios": 4, "(c) latency-n": 2}, pointsByPanel(r.Figure))
	require.Equal(t, seriesStyles{"chain": protocolStyles["chain"].style(), "xpaxos": protocolStyles["xpaxos"].style()}, r.seriesStyles)
	require.Less(t, r.layout.plots[2].X.Max, 20.0, "replicas and goodput share no axis")
	for _, text := range []string{
		"[a; b] f = 1, n = 3 to 4.",
		"[a] 1 to 1,024 devices on up to 64 radios, through 1 portal.",
		"[b] 1 to 1,024 devices with their own radios, through 1 portal.",
		"not validated above 128 radios.", "Left out for lack of data: none.",
	} {
		require.Contains(t, r.Caption(), text)
	}
	for _, row := range csvRows(t, r) {
		require.Equal(t, row["panel_title"] == "(b) Own radios" && trailingNumber(row["x"]) > 128, row["unvalidated"] == "true", row)
	}

	f := d.Suite.Figures[0]
	f.Where = suite.Match{"protocol": "pbft"}
	require.True(t, renderFigure(t, d, f).Figure.Empty())

	renamed, name, err := d.Suite.Restyle("own", nil, []string{"name=other"})
	require.NoError(t, err)
	require.Equal(t, "other", name)
	require.NotContains(t, renamed.Figures[0].Of, "own")
	for _, of := range []string{"[overview]", "[own, own]", "[unknown]", "[]"} {
		_, _, err = d.Suite.Restyle("overview", nil, []string{"of=" + of})
		require.Error(t, err, of)
	}

	needs, err := d.Suite.Needed([]string{"overview"})
	require.NoError(t, err)
	cells, err := d.Suite.Expand(d.Catalog)
	require.NoError(t, err)
	require.False(t, slices.ContainsFunc(cells, func(c *suite.Cell) bool { return needs(c) == (c.Run == "direct") }))
}

func TestShapesAreNeverMerged(t *testing.T) {
	d, records := shapeData(t)
	curves := func(panelBy string, where suite.Match) map[string]int {
		where["f"], where["portals"] = "1", "1"
		return pointsByPanel(renderFigure(t, d, suite.Figure{Kind: "tput-latency", By: "protocol", PanelBy: panelBy, Where: where}).Figure)
	}
	require.Equal(t, map[string]int{"own radios": 4, "up to 64 concentrators": 4}, curves("", suite.Match{}))
	require.Equal(t, map[string]int{"own radios": 4, "radios = 64": 4}, curves("radios", suite.Match{}))
	require.Equal(t, map[string]int{"": 4}, curves(suite.OnePanel, suite.Match{}))
	require.Equal(t, map[string]int{"": 4}, curves("", suite.Match{"radios": "own"}))
	require.Equal(t, map[string]int{"": 4}, curves("", suite.Match{"radios": "64"}))
	direct := renderFigure(t, d, suite.Figure{Kind: "peak-n", Where: suite.Match{"portals": "0"}})
	require.Equal(t, "true", csvRows(t, direct)[0]["undeployable"])

	summary, sentences := stats.Overview(d.Catalog, d.Suite, d.Groups)
	require.Contains(t, summary.Title, "up to 64 concentrators, through 1 portal")
	require.Equal(t, [][]string{{"Chain", "4", "1", "1,000 (100)", "1.00"}, {"XPaxos", "3", "1", "500 (50.0)", "1.00"}}, summary.Rows)
	require.Contains(t, sentences, "In brackets: verdicts per second.")
	require.Contains(t, sentences, "Own radios: XPaxos 1,000, Chain 500; XPaxos leads. The ranking differs from the table's. "+
		"The channel model is not validated above 128 radios.")

	index, err := store.IndexCSV(records)
	require.NoError(t, err)
	require.NotContains(t, string(index), "shape_", "an index of an earlier release keeps its checksum")
	records[0].Result.Shape = &result.Shape{}
	index, err = store.IndexCSV(records)
	require.NoError(t, err)
	require.Contains(t, string(index), ",1024,1024,portal,1,false,true\n")
	require.Contains(t, string(index), ",200,100,direct,0,true,false\n")
}

func TestSummaryRanksAtCommonDevicesBelowPeaks(t *testing.T) {
	d, records := shapeData(t)
	for _, r := range records {
		if r.Result.Clients == 1024 { // make the goodput keep rising at this load, despite a high latency
			r.Result.GoodputTPS *= 2
			r.Result.LatencyMS.P50 *= 10
		}
	}
	summary, sentences := stats.Overview(d.Catalog, d.Suite, d.Groups)
	require.NotContains(t, strings.ToLower(summary.Title), "peak")
	require.Contains(t, sentences, "Goodput with 1024 devices: Chain leads.")
	require.Contains(t, strings.Join(sentences, " "),
		"Own radios, with 1024 devices: XPaxos 2,000, Chain 1,000; XPaxos leads. The ranking differs")
}
