// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"fmt"
	"image/color"
	"strings"
	"testing"

	"github.com/edgebft/edgebft/experiments/internal/display"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/suite"
	"github.com/stretchr/testify/require"
	"gonum.org/v1/plot/vg"
)

func TestPanelsByAnAxis(t *testing.T) {
	d := syntheticData(t, marketSuite("workload.app: [savs, auctions], topology: [t1-site, lan], clients: [16, 8]"), nil)
	site := suite.Match{"topology": "t1-site"}
	for _, x := range []struct {
		f      suite.Figure
		titles string
		series int
	}{
		{suite.Figure{Where: site}, "savs|auctions", 4},
		{suite.Figure{Where: site, PanelBy: "workload.app", Names: map[string]string{"savs": "SAVS"}}, "SAVS|auctions", 4},
		{suite.Figure{Where: site, PanelBy: suite.OnePanel}, "", 8},
		{suite.Figure{Where: suite.Match{"workload.app": "savs"}}, "t1-site|lan", 4},
		{suite.Figure{}, "savs, t1-site|auctions, t1-site|savs, lan|auctions, lan", 4},
		{suite.Figure{Where: suite.Match{"topology": "lan", "workload.app": "savs"}, PanelBy: "clients"}, "clients = 16|clients = 8", 4},
		{suite.Figure{Where: suite.Match{"topology": "lan", "variant": "rbft"}, By: "workload.app"}, "", 2},
	} {
		for _, x.f.Kind = range []string{"tput-latency", "peak-n", "robustness"} {
			r := renderFigure(t, d, x.f)
			var titles []string
			for _, p := range r.Figure.Panels {
				titles = append(titles, p.Title)
				require.Len(t, p.Series, x.series, x.f)
				if p.Title != "" {
					require.Contains(t, string(r.Files["svg"]), ">"+display.Title(p.Title)+"<")
					require.Contains(t, string(r.Stub()), "set_title("+pyString(display.Title(p.Title)))
				}
			}
			require.Equal(t, x.titles, strings.Join(titles, "|"), x.f)
			require.Equal(t, titles[0], csvRows(t, r)[0]["panel_title"])
			require.Len(t, r.seriesStyles, x.series, "one legend fits all panels")
			require.Empty(t, r.Figure.Notes)
		}
	}
}

// If one panel needs a coordinate to distinguish its series, the series names of all panels include it.
func TestSeriesHaveOneNameInAllPanels(t *testing.T) {
	text := strings.TrimSuffix(marketSuite("workload.app: [savs, auctions], clients: [8, 16]"), "}") + ", exclude: [{workload.app: savs, clients: 16}]}"
	panels := renderFigure(t, syntheticData(t, text, nil), suite.Figure{Kind: "latency-n"}).Figure.Panels
	require.Equal(t, "quorum-2-cores clients = 8", panels[0].Series[0].Name)
	require.Equal(t, "quorum-2-cores clients = 8", panels[1].Series[0].Name)
}

func TestTimelinesAreStacksInAGrid(t *testing.T) {
	const text = `{suite: x, base: {workload: {kind: open, rate: 100/s}, window: {warmup: 1s, measure: 2s}}, matrix: {protocol: [alpha, beta], topology: [lan, metro]}}`
	records, err := recordSuite("stacks", text)
	require.NoError(t, err)
	r := renderFigure(t, dataOf(t, text, records), suite.Figure{Kind: "fault-timeline", By: "protocol", Panels: []string{"throughput", "view"}})
	require.Equal(t, []stackRange{{0, 1}, {2, 3}}, r.Figure.stacks())
	require.Equal(t, r.Areas[0].X0, r.Areas[1].X0)
	require.Equal(t, r.Areas[0].Y0, r.Areas[2].Y0)
	require.Equal(t, 1, strings.Count(r.Caption(), "Bins of one second"))
}

func TestShippedFiguresArePanelledOnlyOnRequest(t *testing.T) {
	for _, name := range suite.Names() {
		s, err := suite.Load(name, "")
		require.NoError(t, err)
		if len(s.ProfileNames()) > 0 && s.ProfileNames()[0] == "quick" {
			s, err = suite.Load(name, "quick")
			require.NoError(t, err)
		}
		cells, err := s.Expand(run.Catalog())
		require.NoError(t, err)
		var groups []*stats.Group
		for _, c := range cells {
			groups = append(groups, &stats.Group{Run: c.Run, Axes: c.Axes, Scenario: c.Scenario})
		}
		for _, f := range s.Figures {
			if f.By = orElse(f.By, "protocol"); f.PanelBy == "" && f.Kind != "scorecard" && f.Kind != "grid" {
				require.Empty(t, facetAxes(f, stats.Select(groups, f.Where)), "%s of %s", f.Name, name)
			}
		}
	}
}

func TestGridFollowsTheSize(t *testing.T) {
	for _, x := range []struct {
		panels        int
		width, height vg.Length
		columns       int
	}{{4, 0, 0, 2}, {4, 7, 0, 4}, {4, 7, 4.4, 2}, {4, 7, 2, 4}, {3, 0, 0, 2}, {5, 7, 0, 3}, {2, 2, 0, 1}, {12, 2, 1.5, 1}} {
		f := &Figure{Name: "x", Width: x.width * vg.Inch, Height: x.height * vg.Inch}
		for i := range x.panels {
			p := gridSample().Panels[i%4]
			p.Title = fmt.Sprint(i)
			f.Panels = append(f.Panels, p)
		}
		r, err := Render(f, styles[0], nil, "svg")
		require.NoError(t, err)
		require.Equal(t, x.columns, r.layout.columnCount, x)
		for i, a := range r.Areas {
			require.True(t, a.X0 > 0 && a.X0+30 < a.X1 && a.X1 < float64(r.Width) && a.Y0 > float64(r.layout.headerHeight()) && a.Y0+30 < a.Y1 && a.Y1 < float64(r.Height), "%v: %v", x, a)
			for _, b := range r.Areas[:i] {
				require.True(t, b.X1 < a.X0 || b.Y1 < a.Y0, "%v: panels overlap", x)
			}
		}
	}
}

func TestSlantedNamesLeaveRoomForBarsInAGrid(t *testing.T) {
	f := &Figure{Name: "x"}
	for i := range 4 {
		p := sampleFigures()[2].Panels[0]
		p.Title, p.Categories[0] = fmt.Sprint(i), "security (not measured)"
		f.Panels = append(f.Panels, p)
	}
	r, err := Render(f, styles[0], nil, "svg")
	require.NoError(t, err)
	require.Greater(t, r.Areas[3].Y1-r.Areas[3].Y0, 70.0)
}

func TestEverySeriesHasItsOwnColourAndMarker(t *testing.T) {
	distinct := func(all seriesStyles) {
		t.Helper()
		colours, shapes := map[color.RGBA]bool{}, map[int]bool{}
		for _, k := range all {
			colours[k.colour], shapes[k.marker] = true, true
		}
		require.Len(t, colours, len(all))
		require.Len(t, shapes, min(len(all), len(markers)))
	}
	var protocols, others []Series
	for _, name := range sortedKeys(protocolStyles) {
		protocols = append(protocols, Series{Name: name, Protocol: name})
	}
	all := stylesFor(NewPalette(nil), protocols...)
	distinct(all)
	for name, k := range all {
		require.Equal(t, protocolStyles[name].style(), k, name)
	}
	for i := range 40 {
		others = append(others, Series{Name: fmt.Sprint(i), Protocol: fmt.Sprint("mine", i/3)})
		distinct(stylesFor(NewPalette(nil), others...))
		distinct(stylesFor(NewPalette(nil), append(others[:i:i], protocols[:5]...)...))
	}

	d := syntheticData(t, marketSuite("clients: [8]"), nil)
	together := renderFigure(t, d, suite.Figure{Kind: "latency-n"}).seriesStyles
	distinct(together)
	require.Equal(t, protocolStyles["quorum"].style(), together["quorum"], "although quorum-2-cores comes first")
	for name, k := range together {
		require.Equal(t, k, renderFigure(t, d, suite.Figure{Kind: "latency-n", Where: suite.Match{"variant": name}}).seriesStyles[name], name)
	}
	distinct(renderFigure(t, d, suite.Figure{Kind: "latency-n", Colours: map[string]suite.Colour{"xpaxos": "vermilion"}}).seriesStyles)
}

func TestLegendsNeitherOverlapNorCrowdOutThePlot(t *testing.T) {
	for _, x := range []struct {
		series int
		name   string
	}{{6, "quorum-2-cores"}, {16, "chain app = registrations"}, {2, strings.Repeat("a long name ", 7)}} {
		f := gridSample()
		f.Panels = f.Panels[1:2]
		for i := range x.series {
			f.Panels[0].Series = append(f.Panels[0].Series, Series{Name: fmt.Sprint(x.name, i), Line: true, Points: []Point{At(4, 1)}})
		}
		r, err := Render(f, styles[0], nil, "svg")
		require.NoError(t, err)
		l := r.layout
		require.LessOrEqual(t, float64(l.legendHeight()/r.Height), 0.2501)
		for i, e := range l.legend {
			require.LessOrEqual(t, e.x+e.width, r.Width)
			if i > 0 && l.legend[i-1].row == e.row {
				require.Greater(t, e.x, l.legend[i-1].x+l.legend[i-1].width)
			}
		}
		require.Equal(t, strings.Count(r.Inline(), "<text "), strings.Count(r.Inline(), " textLength="), "widths hold in any font")
	}
}

func TestGatewaysAndDirectDevicesShareNoPanel(t *testing.T) {
	text := strings.Replace(marketSuite("clients: [8]"), "rbft: {", "rbft-gateway: {gateways: {count: 1}, ", 1)
	r := renderFigure(t, syntheticData(t, text, nil), suite.Figure{Kind: "tput-latency", PanelBy: workloadAxis})
	for _, row := range csvRows(t, r) {
		require.Equal(t, row["series"] == "rbft-gateway", row["panel_title"] == "savs, through device gateways", row)
	}
	for _, label := range []string{"XPaxos", "RBFT (gateway)", "SAVS verdicts, direct"} {
		require.Contains(t, string(r.Files["svg"]), ">"+label+"<")
		require.Contains(t, string(r.Stub()), pyString(label))
	}
}
