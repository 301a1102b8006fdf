// SPDX-License-Identifier: Apache-2.0

package report

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/figure"
	"github.com/edgebft/edgebft/experiments/internal/testrun"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/experiments/suite"
	"github.com/edgebft/edgebft/experiments/sweep"
	"github.com/edgebft/edgebft/internal/harness/browser"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

var reportPath = flag.String("keep", "", "file to write the report of the test to")

const suiteText = `
suite: demo
doc: "two protocols <with> three sizes & loads"
base: {clients: 8, workload: {kind: open, rate: 1k/s, timeout: 1s}, window: {warmup: 50ms, measure: 200ms}}
matrix:
  protocol: [alpha, beta]
  f: [1, 2]
  workload.rate: [500/s, 1k/s, 2k/s, 5k/s]
  seed: {count: 6}
runs:
  - {name: crash, set: {protocol: alpha, workload.rate: 500/s, window: {warmup: 1s, measure: 11s, cooldown: 100ms}, faults: [{kind: crash, at: 4s, for: 2s, nodes: [0]}]}, matrix: {seed: {count: 3}}}
figures:
  - {kind: tput-latency, by: protocol, y: latency_p50, band: latency_p99, where: {run: "", f: 1}, title: "Throughput and latency"}
  - {kind: peak-n, by: protocol, cap: 50ms, where: {run: ""}, title: Peak}
  - {kind: latency-n, by: protocol, where: {run: "", workload.rate: 500/s}, title: Latency}
  - {kind: messages-n, by: protocol, where: {run: "", workload.rate: 500/s}, title: Messages}
  - {kind: latency-cdf, by: protocol, where: {run: "", f: 1, workload.rate: 1k/s}, title: Distribution}
  - {kind: fault-timeline, where: {run: crash}, title: "A crash"}
claims:
  - {id: C1, text: beta keeps up, check: {ratio: peak_tput, of: {protocol: beta, f: 1}, to: {protocol: alpha, f: 1}, min: 0.9}}
  - {id: C2, text: alpha is ten times faster, check: {ratio: peak_tput, of: {protocol: alpha, f: 1}, to: {protocol: beta, f: 1}, min: 10}}
thresholds: [{metric: latency_p50, max: 1, where: {protocol: beta, f: 1, workload.rate: 500/s}}]
`

// sampleInput is a suite of 99 cells, of which some are invalid, in violation, failed
// or missing.
func sampleInput(t *testing.T) Input {
	t.Helper()
	s, err := suite.Parse("demo.yaml", []byte(suiteText), "")
	require.NoError(t, err)
	cells, err := s.Expand(testrun.Catalog())
	require.NoError(t, err)
	require.Len(t, cells, 99)
	st, err := store.Open(filepath.Join(t.TempDir(), "demo"))
	require.NoError(t, err)
	env := store.Discover("")
	rep, err := sweep.Sweep(context.Background(), sweep.Config{Suite: s, Cells: cells[1:], Store: st, Env: env, Run: func(ctx context.Context, c *suite.Cell) (*result.Outcome, error) {
		out, err := testrun.Run(ctx, c.Scenario)
		if err == nil && c.ID == cells[5].ID {
			out.Result.Validity.Valid, out.Result.Validity.Reasons = false, []string{"throttled </script><script>alert(1)</script>"}
		}
		if err == nil && c.ID == cells[9].ID {
			out.Result.Safety.Agreement = result.Fail
		}
		return out, err
	}})
	require.NoError(t, err)
	statuses, err := sweep.Statuses(cells, st, env)
	require.NoError(t, err)
	style, err := figure.FindStyle("")
	require.NoError(t, err)
	figures, err := figure.RenderAll(figure.NewData(s, rep.Groups), style, "svg")
	require.NoError(t, err)
	claims, breaches, err := stats.Evaluate(s, rep.Groups)
	require.NoError(t, err)
	return Input{Suite: s, Cells: cells, Statuses: statuses, Records: rep.Records, Groups: rep.Groups, Claims: claims, Breaches: breaches, Figures: figures, Commands: []string{"edgebft sweep demo.yaml", "edgebft report results/demo -o report.html"}, Dir: "results/demo", Sweep: "edgebft sweep demo.yaml"}
}

func TestReport(t *testing.T) {
	in := sampleInput(t)
	b, err := HTML(in)
	require.NoError(t, err)
	if *reportPath != "" {
		require.NoError(t, os.WriteFile(*reportPath, b, 0o644))
	}
	again, err := HTML(in)
	require.NoError(t, err)
	require.Equal(t, string(b), string(again))
	page := string(b)
	require.Less(t, len(page), 2<<20, "100 cells fit into 2 MB")
	t.Logf("%d bytes", len(page))

	// The page loads no external resources.
	require.Empty(t, regexp.MustCompile(`(?i)(src|href)\s*=\s*"(https?:|//)`).FindAllString(page, -1))
	require.NotContains(t, page, "@import")
	require.NotContains(t, page, "url(")
	for _, u := range regexp.MustCompile(`https?://[^"' )<]*`).FindAllString(page, -1) {
		require.True(t, strings.HasPrefix(u, "http://www.w3.org/"), "%s is not an XML namespace", u)
	}
	require.Contains(t, page, "default-src 'none'")

	// The sections are in order of importance.
	at := -1
	for _, id := range []string{"summary", "figures", "conclusions", "problems", "claims", "tables", "provenance", "commands"} {
		i := strings.Index(page, `<section id="`+id+`">`)
		require.Greater(t, i, at, id)
		at = i
	}
	opening, _, _ := strings.Cut(page, `<section id="figures">`)
	require.Contains(t, opening, `<figure id="fig-tput-latency">`)
	require.Contains(t, opening, "Failed claims: C2.")
	require.Equal(t, 6, strings.Count(page, `<svg class="figure"`))
	require.Contains(t, page, "safety violated: agreement")
	require.Contains(t, page, "invalid, failed or missing (2) are not part of these conclusions")
	require.Contains(t, page, `<a class="tag violation" href="#problems">99 runs: 1 violation, 1 invalid, 1 missing, 96 ok</a>`)
	require.Contains(t, page, `<a class="tag fails" href="#claims">1 of 2 claims fail</a>`)
	require.Contains(t, page, "edgebft trace results/demo/cells/"+in.Cells[9].ID+" --around violation --out violation.html")
	require.NotContains(t, page, "--rerun invalid")
	require.Contains(t, page, "edgebft plot results/demo --figure latency-n")
	require.Less(t, strings.Index(page, "safety violated"), strings.Index(page, "throttled"), "violations come first")
	require.NotContains(t, page, "<script>alert(1)", "text from results is escaped")
	require.Contains(t, page, `<span class="tag holds">holds</span>`)
	require.Contains(t, page, `<span class="tag fails">fails</span>`)
	require.Contains(t, page, "at most 1 is allowed")
	require.Contains(t, page, "edgebft sweep demo.yaml")
	require.NotContains(t, page, "ZgotmplZ")
}

// In a browser, columns can be sorted and figures show tooltips.
func TestReportInBrowser(t *testing.T) {
	testenv.Needs(t, "Chromium")
	b, err := HTML(sampleInput(t))
	require.NoError(t, err)
	got := browser.Look(t, b, `
		var table = document.querySelector("#tables table.sortable"), th = table.tHead.rows[0].cells;
		for (var i = 0; i < th.length && th[i].textContent.indexOf("ops/s") < 0; i++);
		function column() { return Array.prototype.map.call(table.tBodies[0].rows, function (r) { return parseFloat(r.cells[i].textContent); }); }
		th[i].click();
		var up = column();
		th[i].click();
		var down = column();
		var svg = document.querySelector("svg.figure"), r = svg.getBoundingClientRect(), data = JSON.parse(svg.closest("figure").querySelector("script.block").textContent), p = data.points[0];
		svg.dispatchEvent(new PointerEvent("pointermove", {clientX: r.left + p.x / data.width * r.width, clientY: r.top + p.y / data.height * r.height}));
		return [up.length > 3, up.every(function (v, k) { return k === 0 || up[k - 1] <= v; }), up.slice().reverse().join() === down.join(), document.querySelector(".tip").textContent.length > 5].join();`)
	require.Equal(t, "true,true,true,true", got)

	// The page works without a mouse and on a phone: figures have accessible names, the arrow keys step through their
	// points, and nothing is wider than the screen.
	got = browser.Look(t, b, `
		var wrong = [];
		document.querySelectorAll("svg.figure").forEach(function (s) { if (s.getAttribute("role") !== "img" || !s.getAttribute("aria-label")) wrong.push("no name: " + s.closest("figure").id); });
		var last = 0;
		document.querySelectorAll("h1, h2, h3").forEach(function (h) { var n = +h.tagName[1]; if (n > last + 1) wrong.push("heading skips a level: " + h.textContent); last = n; });
		var svg = document.querySelector("svg.figure"), tip = svg.closest(".plot").querySelector(".tip");
		function key(k) { svg.dispatchEvent(new KeyboardEvent("keydown", {key: k})); return tip.hidden ? "" : tip.textContent; }
		var one = key("ArrowRight"), two = key("ArrowRight");
		if (!one || !two || one === two) wrong.push("arrows: " + one + "/" + two);
		var whole = svg.getAttribute("viewBox");
		key("+");
		if (svg.getAttribute("viewBox") === whole) wrong.push("+ does not zoom");
		key("Escape");
		if (svg.getAttribute("viewBox") !== whole) wrong.push("Escape does not zoom out");
		document.body.style.width = "390px";
		if (document.body.scrollWidth > 390) wrong.push("wider than a telephone: " + document.body.scrollWidth);
		return wrong.join("; ");`)
	require.Empty(t, got)
}

// Runs with the same problem share one line, regardless of their number.
func TestProblemsAreGroupedByReason(t *testing.T) {
	in := Input{Sweep: "edgebft sweep x"}
	for i := range 50 {
		s := store.CellStatus{ID: fmt.Sprint(i), Status: store.Missing}
		if i%2 == 0 {
			s.Status, s.Reason = store.Stale, "other code"
		}
		in.Statuses = append(in.Statuses, s)
	}
	got := groupProblems(in)
	require.Len(t, got, 2)
	require.Equal(t, []int{25, 25}, []int{got[0].Count(), got[1].Count()})
	require.Equal(t, "not run yet", got[0].Reason)
	require.Equal(t, []string{"edgebft sweep x", "edgebft sweep x --rerun stale"}, []string{got[0].Fix, got[1].Fix})
	require.Len(t, got[0].Some, maxShownRuns)
}

func TestWithoutJavaScript(t *testing.T) {
	in := sampleInput(t)
	in.NoJS = true
	b, err := HTML(in)
	require.NoError(t, err)
	require.NotContains(t, string(b), "<script")
	require.NotContains(t, string(b), "<button")
	require.Contains(t, string(b), "<svg")
}

// For a figure with too many points, the page refers to the CSV file instead of embedding it.
func TestManyPoints(t *testing.T) {
	in := sampleInput(t)
	series := &in.Figures[0].Figure.Panels[0].Series[0]
	for range 20_000 {
		series.Points = append(series.Points, series.Points[0])
	}
	b, err := HTML(in)
	require.NoError(t, err)
	require.Less(t, len(b), 2<<20)
	require.Contains(t, string(b), "<code>figures/"+in.Figures[0].Figure.Name+".csv</code>")
	require.Equal(t, len(in.Figures)-1, strings.Count(string(b), `class="block"`))
	require.Equal(t, len(in.Figures)-1, strings.Count(string(b), `class="copy"`))
}

func TestEmptySuite(t *testing.T) {
	s, err := suite.Parse("x.yaml", []byte("{suite: x, base: {protocol: alpha}}"), "")
	require.NoError(t, err)
	cells, err := s.Expand(testrun.Catalog())
	require.NoError(t, err)
	style, err := figure.FindStyle("")
	require.NoError(t, err)
	figures, err := figure.RenderAll(figure.NewData(s, nil), style, "svg")
	require.NoError(t, err)
	b, err := HTML(Input{Suite: s, Cells: cells, Statuses: []store.CellStatus{{ID: cells[0].ID, Status: store.Missing}}, Figures: figures})
	require.NoError(t, err)
	require.Contains(t, string(b), "no data")
	require.Contains(t, string(b), "1 missing")
}

func TestRerunIsAdvisedOnlyWhereItCanChangeTheResult(t *testing.T) {
	for _, c := range []struct {
		mode    string
		state   result.State
		stale   bool
		advised bool
	}{
		{"sim", result.NoProgress, false, false},
		{"sim", result.Invalid, false, false},
		{"sim", result.NoProgress, true, true},
		{"sim", result.UndecidedState, false, true},
		{"sim", result.Failed, false, true},
		{"local", result.NoProgress, false, true},
	} {
		found := groupProblems(Input{
			Sweep: "edgebft sweep s", Cells: []*suite.Cell{{Scenario: &scenario.Scenario{Mode: c.mode}}},
			Statuses: []store.CellStatus{{Status: store.Status(c.state), Stale: c.stale}},
		})
		require.Equal(t, c.advised, strings.Contains(found[0].Fix, "--rerun"), "%+v", c)
	}
}
