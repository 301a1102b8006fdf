// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"bytes"
	"encoding/csv"
	"slices"
	"strings"
	"testing"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/experiments/suite"
	"github.com/stretchr/testify/require"
)

// syntheticData returns the data of a suite without running it. Each client adds 10 requests per second, a tenth of
// them rejected; the median latency is the seed in milliseconds. edit, if not nil, changes each result.
func syntheticData(t *testing.T, text string, edit func(g *stats.Group, r *result.Result)) *Data {
	t.Helper()
	s, err := suite.Parse("s.yaml", []byte(text), "")
	require.NoError(t, err)
	cells, err := s.Expand(run.Catalog())
	require.NoError(t, err)
	var records []*store.Record
	for _, c := range cells {
		r := result.New(c.Scenario)
		r.Committed, r.Rejected = int64(10*r.Clients), int64(r.Clients)
		r.ThroughputTPS, r.GoodputTPS = result.FixedRatio(r.Committed, 1), result.FixedRatio(r.Committed-r.Rejected, 1)
		r.OfferedTPS, r.Steady.Steady = r.ThroughputTPS, true
		ms := result.Millis(r.Seed * 1e6)
		r.LatencyMS = result.Latency{Mean: ms, P50: ms, P99: 900 * ms, Count: 1000}
		m := store.NewManifest(c.Scenario, "s", c.Axes, &store.Environment{})
		m.Run, m.State = c.Run, string(result.OK)
		records = append(records, &store.Record{Manifest: m, Result: r})
	}
	d := dataOf(t, text, records)
	d.Catalog = run.Catalog()
	for _, g := range d.Groups {
		for _, r := range g.Records {
			if edit != nil {
				edit(g, r.Result)
			}
		}
	}
	return d
}

// marketSuite returns the text of a marketplace suite with four variants and the given additional axes.
func marketSuite(axes string) string {
	return `{suite: m, base: {topology: t1-site, costs: pi4, seed: 1, workload: {app: savs, kind: closed}}, matrix: {variant: {
		quorum-2-cores: {protocol: quorum, cores: 2}, quorum: {compose: [quorum, backup]}, rbft: {protocol: rbft},
		xpaxos: {protocol: xpaxos}}, ` + axes + `}}`
}

func renderFigure(t *testing.T, d *Data, f suite.Figure) *Rendered {
	t.Helper()
	f.By = orElse(f.By, suite.Variant)
	fig, err := Build(d, f)
	require.NoError(t, err)
	r, err := Render(fig, styles[0], d.Palette(seriesAxis(f)), "svg")
	require.NoError(t, err)
	return r
}

// csvRows returns the rows of a figure's CSV by column.
func csvRows(t *testing.T, r *Rendered) (rows []map[string]string) {
	t.Helper()
	data, err := r.CSV()
	require.NoError(t, err)
	lines, err := csv.NewReader(bytes.NewReader(data)).ReadAll()
	require.NoError(t, err)
	for _, line := range lines[1:] {
		row := map[string]string{}
		for i, name := range lines[0] {
			row[name] = line[i]
		}
		rows = append(rows, row)
	}
	return rows
}

func TestMarketplacesAreDrawnWithGoodput(t *testing.T) {
	d := syntheticData(t, marketSuite("workload.app: [savs, micro], clients: [10]"), nil)
	for _, x := range []struct{ kind, y, app, label, column, want string }{
		{"tput-latency", "", "savs", "Goodput", "x", "90"},
		{"tput-latency", "", "micro", "Throughput", "x", "100"},
		{"peak-n", "", "savs", "Peak goodput", "y", "90"},
		{"peak-n", "throughput", "savs", "Peak throughput", "y", "100"},
		{"robustness", "", "savs", "Goodput", "y", "90"},
		{"metric-clients", "", "savs", "Goodput", "y", "90"},
		{"metric-clients", "throughput", "savs", "Throughput", "y", "100"},
		{"bars", "", "savs", "Goodput", "label", "90.00 ops/s"},
	} {
		r := renderFigure(t, d, suite.Figure{Kind: x.kind, Y: x.y, Where: suite.Match{"workload.app": x.app}})
		row := csvRows(t, r)[0]
		require.Equal(t, x.want, row[x.column], x)
		require.Contains(t, string(r.Files["svg"]), ">"+x.label, x)
		require.Equal(t, x.app == "savs", row["rejected_share"] == "0.1", x)
		require.Equal(t, x.app == "savs", strings.Contains(r.Caption(), "The ledger rejected 10 % of the requests."), x)
	}
}

func TestCaptionNamesCompositionOverCrashProtocol(t *testing.T) {
	const overRaft = "[quorum, {backup: {over: etcd-raft}}]"
	text := strings.Replace(marketSuite("clients: [10, 20]"), "[quorum, backup]", overRaft, 1)
	r := renderFigure(t, syntheticData(t, text, nil), suite.Figure{Kind: "tput-latency"})
	require.Regexp(t, `crash faults only for [^;]*etcd-raft`, r.Caption())
}

func TestCaptionsNameTheSettingAndTheInstances(t *testing.T) {
	d := syntheticData(t, marketSuite("workload.app: [savs, auctions], clients: [10, 20]"), func(g *stats.Group, r *result.Result) {
		r.Labels = []string{"other processes used " + formatFloat(float64(r.Clients)) + " % of the machine"}
		switch g.Value(suite.Variant) {
		case "quorum": // as released versions recorded it
			r.Instances = []result.Instance{{Kind: "quorum", Committed: int64(r.Clients)}, {Kind: "backup", Committed: int64(100 - r.Clients)}}
		case "quorum-2-cores":
			all := result.FixedRatio(1, 1)
			r.Instances = []result.Instance{{Kind: "quorum", Share: &all}, {Kind: "backup", Committed: 5, Share: new(result.Fixed)}}
			r.Labels = append(r.Labels, "dual-core hosts")
		}
	})
	r := renderFigure(t, d, suite.Figure{Kind: "tput-latency"})
	require.Contains(t, r.Caption(), "Median latency against goodput. Workloads savs, auctions; topology t1-site; CPU profile pi4; f = 1. "+
		"One run per point. Other processes used 10 to 20 % of the machine. Dual-core hosts (quorum-2-cores). "+
		"Requests served in quorum-2-cores: 100 % by Quorum; in Quorum: 10 to 20 % by Quorum, 80 to 90 % by Backup. "+
		"The ledger rejected 10 % of the requests. Fault models differ: cross fault tolerance (XFT) for XPaxos; Byzantine for the others. Mode")
	rows := csvRows(t, r)
	for i, want := range map[int][]string{0: {"quorum-2-cores", "1", "0", "false"}, 3: {"quorum", "0.2", "0.8", "true"}, 4: {"rbft", "", "", "false"}} {
		require.Equal(t, want, []string{rows[i]["series"], rows[i]["quorum_share"], rows[i]["backup_share"], rows[i]["mostly_backup"]})
	}
	require.Equal(t, 1, strings.Count(string(r.Files["svg"]), ">mostly served by the Backup<"))
	require.NotContains(t, string(r.Files["svg"]), "generator", "the legend explains only the marks that the figure has")
}

func TestPeaksAreMarked(t *testing.T) {
	for name, x := range map[string]struct {
		goodput             map[int]int64
		limited, saturated  int
		lower, generator, y string
	}{
		"rising":         {goodput: map[int]int64{8: 80, 16: 160, 128: 400}, lower: "true", generator: "false", y: "400"},
		"flat":           {goodput: map[int]int64{8: 80, 16: 160, 128: 163}, lower: "false", generator: "false", y: "163"},
		"falling":        {goodput: map[int]int64{8: 80, 16: 160, 128: 20}, lower: "false", generator: "false", y: "160"},
		"saturated":      {goodput: map[int]int64{8: 80, 16: 160, 128: 400}, saturated: 128, lower: "false", generator: "false", y: "400"},
		"generator knee": {goodput: map[int]int64{8: 80, 16: 160, 128: 150}, limited: 128, lower: "false", generator: "true", y: "160"},
	} {
		d := syntheticData(t, marketSuite("clients: [128, 8, 16]"), func(_ *stats.Group, r *result.Result) {
			r.GoodputTPS = result.FixedRatio(x.goodput[r.Clients], 1)
			r.Validity.GeneratorLimited, r.Steady.Saturated = r.Clients == x.limited, r.Clients == x.saturated
		})
		r := renderFigure(t, d, suite.Figure{Kind: "peak-n"})
		row := csvRows(t, r)[0]
		require.Equal(t, []string{x.y, x.lower, x.generator}, []string{row["y"], row["lower_bound"], row["generator_limited"]}, name)
		require.Equal(t, x.lower == "true", strings.Contains(string(r.Files["svg"]), ">lower bound"), name)
		require.Equal(t, x.generator == "true", strings.Contains(string(r.Files["svg"]), ">limited by the load generator<"), name)
	}
}

func TestPeakHasNoCapUnlessOneIsGiven(t *testing.T) {
	d := syntheticData(t, marketSuite("workload.app: [savs, auctions], f: [1, 2]"), func(g *stats.Group, r *result.Result) {
		if v := g.Value(suite.Variant); v != "quorum" && (v != "rbft" || r.F == 1) {
			r.LatencyMS.P99 = 1e6
		}
	})
	require.Len(t, csvRows(t, renderFigure(t, d, suite.Figure{Kind: "peak-n"})), 16)
	r := renderFigure(t, d, suite.Figure{Kind: "peak-n", Cap: 500e6})
	require.Len(t, csvRows(t, r), 10)
	require.Contains(t, r.Caption(), "Left out because no load stays within the cap: Quorum (all points), RBFT (2 points).")
	require.Equal(t, 1, strings.Count(r.Caption(), "no load"))
}

func TestTimeoutsAreNotDrawnAsLatencies(t *testing.T) {
	d := syntheticData(t, marketSuite("clients: [10]"), func(g *stats.Group, r *result.Result) {
		r.LatencyMS.Censored = map[string]int64{"quorum": 501, "rbft": 11, "xpaxos": 10}[g.Value(suite.Variant)]
	})
	for y, want := range map[string]int{"latency_p50": 3, "latency_p99": 2, "latency_mean": 1} {
		for _, f := range []suite.Figure{{Kind: "tput-latency"}, {Kind: "latency-n"}, {Kind: "metric-clients"}, {Kind: "metric-axis", X: "clients"}, {Kind: "bars", By: "clients"}} {
			f.Y = y
			r := renderFigure(t, d, f)
			require.Len(t, csvRows(t, r), want, "%s of %s", f.Kind, y)
			require.Equal(t, 1, strings.Count(r.Caption(), "Left out because the latency is the timeout"), f.Kind)
		}
	}
	r := renderFigure(t, d, suite.Figure{Kind: "latency-n", Band: "latency_p99", Where: suite.Match{"variant": "rbft"}})
	require.Contains(t, r.Caption(), "RBFT (all points of the thin line)")
	require.Len(t, csvRows(t, renderFigure(t, d, suite.Figure{Kind: "peak-n", Cap: 60e9})), 2, "a timeout below the cap is not within it")
}

func TestTimeoutsAreNotDrawnInDistributionsOrTimelines(t *testing.T) {
	const text = `{suite: x, base: {protocol: alpha, workload: {kind: open, rate: 200/s, timeout: 500ms}, window: {warmup: 1s, measure: 5s},
		faults: [{kind: crash, at: 2s, for: 2s, nodes: [0]}]}}`
	records, err := recordSuite("timeouts", text)
	require.NoError(t, err)
	d := dataOf(t, text, records)
	for _, kind := range []string{"latency-cdf", "latency-tail", "fault-timeline", "instances"} {
		r := renderFigure(t, d, suite.Figure{Kind: kind, By: "protocol"})
		require.Contains(t, strings.ToLower(r.Caption()), "left out", kind)
		panels := r.Figure.Panels
		points := panels[min(1, len(panels)-1)].Series[0].Points
		require.NotEmpty(t, points, kind)
		for _, p := range points {
			require.Less(t, max(p.X, p.Y), 500.0, kind)
		}
	}
}

func TestErrorBarsFollowTheNumberOfRuns(t *testing.T) {
	for _, x := range []struct {
		seeds, lo, hi, caption string
	}{
		{"3", "2", "2", "3 runs per point; medians, too few for confidence intervals."},
		{"5", "1", "5", "5 runs per point; medians with error bars from the minimum to the maximum (a 93.75 % confidence interval of the median)."},
		{"6", "1", "6", "6 runs per point; medians with exact 95 % confidence intervals."},
	} {
		d := syntheticData(t, marketSuite("seed: {count: "+x.seeds+"}"), func(g *stats.Group, r *result.Result) {
			r.GoodputTPS = result.FixedRatio(r.Seed, 1)
			if g.Value(suite.Variant) == "rbft" && r.Seed == 5 {
				r.LatencyMS.Censored = 1000
			}
		})
		for _, kind := range []string{"latency-n", "peak-n"} {
			r := renderFigure(t, d, suite.Figure{Kind: kind})
			row := csvRows(t, r)[0]
			require.Equal(t, []string{x.lo, x.hi}, []string{row["y_lo"], row["y_hi"]}, kind)
			require.Contains(t, r.Caption(), x.caption)
			require.Equal(t, kind == "latency-n" && x.seeds != "3", strings.Contains(r.Caption(), "RBFT (all points)"), "a bar would end at the timeout")
		}
	}
}

func TestFiguresShowTheChannelLimit(t *testing.T) {
	limited := func(total int64) *Data {
		return syntheticData(t, marketSuite("n: [4, 8], clients: [8, 16]"), func(_ *stats.Group, r *result.Result) {
			r.Channels = []result.Channel{{LimitTPS: result.FixedRatio(total, int64(r.N))}}
		})
	}
	load := suite.Figure{Kind: "tput-latency", Where: suite.Match{"n": "4"}}
	r := renderFigure(t, limited(720), load)
	require.Equal(t, []Mark{{X: 180, Label: channelLimitLabel}}, r.Figure.Panels[0].Marks)
	require.Contains(t, string(r.Files["svg"]), channelLimitLabel)
	require.Contains(t, r.Figure.Caption, "RBFT 80 %")
	r = renderFigure(t, limited(720), suite.Figure{Kind: "peak-n"})
	require.Equal(t, [][2]float64{{4, 180}, {8, 90}}, r.Figure.Panels[0].Guides[0].Points)
	for _, kind := range []string{"metric-clients", "metric-axis", "robustness"} {
		f := suite.Figure{Kind: kind, X: "clients", Where: load.Where}
		guides := renderFigure(t, limited(720), f).Figure.Panels[0].Guides
		require.Equal(t, 180.0, guides[len(guides)-1].Points[1][1], kind)
		require.Contains(t, renderFigure(t, limited(12000), f).Figure.Caption, "channel limit is 3000 ops/s", kind)
	}
	r = renderFigure(t, limited(12000), load)
	require.Empty(t, r.Figure.Panels[0].Marks)
	require.Contains(t, r.Figure.Caption, "channel limit of 3000 ops/s")
}

func TestEdgeRunsHaveTheirOwnNameAndTheColourOfTheirProtocol(t *testing.T) {
	d := syntheticData(t, marketSuite("options.edge: [false, true], clients: [8, 16]"), nil)
	for _, where := range []suite.Match{nil, {"options.edge": "true"}} {
		r := renderFigure(t, d, suite.Figure{Kind: "tput-latency", Where: where})
		require.Contains(t, string(r.Files["svg"]), "RBFT (edge)")
		got, published := d.Palette(suite.Variant).chooseStyles(r.Figure)["rbft (edge)"], protocolStyles["rbft"].style()
		require.Equal(t, published.colour, got.colour)
		require.NotEqual(t, published.dash, got.dash)
		require.NotEqual(t, published.marker, got.marker)
	}
	bars := renderFigure(t, d, suite.Figure{Kind: "bars", By: "options.edge", Where: suite.Match{"clients": "8"}})
	require.Len(t, bars.Figure.Panels[0].Series[0].Points, 2)
	summary, _ := stats.Overview(d.Catalog, d.Suite, d.Groups)
	require.Subset(t, slices.Concat(summary.Rows...), []string{"RBFT", "RBFT (edge)"})
}
