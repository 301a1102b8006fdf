// SPDX-License-Identifier: Apache-2.0

package report

import (
	"bytes"
	_ "embed"
	"fmt"
	"html/template"
	"slices"
	"sort"
	"strings"

	"github.com/edgebft/edgebft/experiments/figure"
	"github.com/edgebft/edgebft/experiments/internal/summary"
	"github.com/edgebft/edgebft/experiments/internal/tune"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/experiments/suite"
)

//go:embed report.html.tmpl
var pageTemplate string

//go:embed report.css
var css string

//go:embed report.js
var js string

// Input is the content of a report.
type Input struct {
	Suite *suite.Suite
	// Cells lists the suite's cells, and Statuses their statuses in the same order.
	Cells    []*suite.Cell
	Statuses []store.CellStatus
	// Records are the recorded cells.
	Records  []*store.Record
	Groups   []*stats.Group
	Claims   []stats.ClaimVerdict
	Breaches []stats.Breach
	// The field Compared holds the comparisons of published numbers with the suite's results.
	Compared []stats.Beside
	// FaultNote explains how the protocols' fault models differ, or is empty if they do not.
	FaultNote string
	// Catalog provides the protocols' fault models for the scorecards. It may be nil.
	Catalog *scenario.Catalog
	// The field Simulated holds the simulated counterparts of the Groups that ran on real processes.
	Simulated []*stats.Group
	Figures   []*figure.Rendered
	// Commands lists the command lines that reproduce the results.
	Commands []string
	// Dir is the results directory, and Sweep the command that runs the suite. The page uses them in the commands that
	// redraw a figure or rerun failed cells.
	Dir, Sweep string
	NoJS       bool
}

type figureView struct {
	Name, Title, Caption string
	SVG                  template.HTML
	Block                template.JS
	CSV, Command         string
}

type table struct {
	Title, Note string
	Header      []string
	Rows        [][]string
	Closed      bool
}

// conclusion is a scorecard, together with the conclusions that are drawn from it, as sentences.
type conclusion struct {
	stats.Section
	Sentences []string
}

type fact struct{ Name, Value string }

type pageView struct {
	Title, Doc, Question, Profile string
	CSS                           template.CSS
	JS                            template.JS
	Verdicts                      []statusBadge
	Overview                      conclusion
	// Alerts holds the failed claims and the warnings. MainFigure is the first figure with data; Figures omits it.
	Alerts     []string
	MainFigure *figureView
	// Omitted is a note on how many runs are left out of the figures and conclusions.
	Omitted     string
	Conclusions []conclusion
	// CardNote and SideBySideNote explain the tables of Conclusions and SideBySide.
	CardNote, SideBySideNote string
	// Unusable counts the cells that the conclusions omit.
	Unusable   int
	SideBySide []stats.Section
	Problems   []problem
	Claims     []stats.ClaimVerdict
	Breaches   []stats.Breach
	Figures    []figureView
	Common     string // remarks that all captions have in common
	TableNotes []string
	Tables     []table
	Facts      []fact
	Commands   []string
	NoJS       bool
	Tuned      bool
}

// maxInlineCSVBytes limits the size of a figure's CSV in the page. A larger CSV would be useless there, and would slow
// the page down.
const maxInlineCSVBytes = 256 << 10

// HTML returns the page.
func HTML(in Input) ([]byte, error) {
	t, err := template.New("report").Parse(pageTemplate)
	if err != nil {
		return nil, err
	}
	v := pageView{
		Title: in.Suite.Name, Doc: in.Suite.Doc, Question: in.Suite.Question, Profile: in.Suite.Profile(),
		CSS: template.CSS(css), Verdicts: statusBadges(in), Problems: groupProblems(in), Claims: in.Claims, Breaches: in.Breaches, Commands: in.Commands, NoJS: in.NoJS,
	}
	if !in.NoJS {
		v.JS = template.JS(js)
	}
	common := commonRemarks(in.Figures)
	v.Common = strings.Join(common, " ")
	for _, f := range in.Figures {
		fv := figureView{Name: f.Figure.Name, Title: strings.TrimSuffix(f.Figure.Title, "."), Caption: caption(f, common)}
		if in.Dir != "" {
			fv.Command = "edgebft plot " + in.Dir + " --figure " + f.Figure.Name
		}
		if f.Figure.Empty() {
			v.Figures = append(v.Figures, fv)
			continue
		}
		fv.SVG = template.HTML(f.Inline())
		block, err := f.Block()
		if err != nil {
			return nil, err
		}
		data, err := f.CSV()
		if err != nil {
			return nil, err
		}
		if len(data) <= maxInlineCSVBytes {
			fv.CSV = string(data)
			if !in.NoJS {
				// json.Marshal escapes <, > and &, so the JSON cannot close the enclosing <script> element.
				fv.Block = template.JS(block)
			}
		}
		v.Figures = append(v.Figures, fv)
	}
	if i := slices.IndexFunc(v.Figures, func(f figureView) bool { return f.SVG != "" }); i >= 0 {
		first := v.Figures[i]
		v.MainFigure = &first
		v.Figures = slices.Delete(v.Figures, i, i+1)
	}
	v.Overview.Section, v.Overview.Sentences = summary.Overview(in.Catalog, in.Suite, in.Groups)
	v.Alerts = summary.Alerts(in.Groups, in.Claims, in.Breaches)
	v.Omitted = stats.Omitted(in.Records, in.Groups)
	cards := stats.SuiteScorecards(in.Catalog, in.Suite, in.Groups)
	if slices.ContainsFunc(cards, stats.Card.Compares) {
		sentences := summary.Conclusions(cards)
		for i, s := range stats.ScoreSections(cards) {
			v.Conclusions = append(v.Conclusions, conclusion{s, sentences[i]})
		}
		v.CardNote = strings.TrimSpace(stats.ScoreNote(cards) + " " + in.FaultNote)
		in.FaultNote = "" // the page states it once
		for _, s := range in.Statuses {
			if slices.Contains([]store.Status{store.Status(result.Invalid), store.Status(result.Failed), store.Missing, store.Corrupt}, s.Status) {
				v.Unusable++
			}
		}
		cards = nil
	}
	v.SideBySide, v.SideBySideNote = stats.SideBySide(in.Groups, in.Simulated)
	v.TableNotes = append([]string{strings.TrimSpace(resultsNote + " " + in.FaultNote)}, stats.Footnotes(in.Groups)...)
	v.Tables, v.Tuned = appendixTables(in, cards), in.Suite.Tune != nil
	v.Facts = manifestFacts(in.Records)
	var buf bytes.Buffer
	if err := t.Execute(&buf, v); err != nil {
		return nil, err
	}
	return buf.Bytes(), nil
}

const resultsNote = "Medians over the runs of a configuration, with their range where there are five runs and an exact 95 % confidence " +
	"interval where there are more. Latency counts from the intended time of a request, so that waiting before sending is part of it."

// appendixTables returns the tables at the end of the page, including the scorecards that are not shown at the top.
func appendixTables(in Input, cards []stats.Card) []table {
	var out []table
	if in.Suite.Tune != nil {
		out = append(out, tuningTable(in.Suite.Tune))
	}
	if len(in.Compared) > 0 {
		header, rows := stats.ComparedTable(in.Compared)
		out = append(out, table{Title: "Published numbers", Note: "Published numbers compared with those of this suite.", Header: header, Rows: rows})
	}
	sections := stats.Sections(in.Groups, in.Suite.Columns...)
	for _, s := range sections {
		out = append(out, table{Title: strings.TrimSuffix("Results: "+s.Title, ": "), Header: s.Header, Rows: s.Rows, Closed: len(sections) > 1})
	}
	for i, s := range stats.ScoreSections(cards) {
		out = append(out, table{Title: "Scorecard: " + s.Title, Note: stats.ScoreNote(cards[i : i+1]), Header: s.Header, Rows: s.Rows})
	}
	distinct := stats.Distinct(in.Groups)
	checks := safetyTable(distinct)
	checks.Closed = len(sections) > 1
	out = slices.Concat(out, []table{costTable(distinct)}, layerTables(distinct))
	return append(out, checks, cellTable(in.Records))
}

func tuningTable(tuning *suite.Tuning) table {
	t := table{
		Title: "Tuned options", Header: []string{"protocol", "setting", "search"},
		Note: "Default and tuned values are simulated means over seeds that the search did not use, with the 95 % " +
			"confidence interval of their difference. Defaults are in brackets.",
	}
	for _, s := range tuning.Settings {
		t.Rows = append(t.Rows, []string{tune.Name(s.Where), tune.Options(s.Options), s.Note})
	}
	return t
}

func costTable(groups []*stats.Group) table {
	names := []string{"msgs_per_req", "bytes_per_req", "mac_ops_per_req", "sign_per_req", "verify_per_req", "cpu_ms_per_req", "energy_j_per_req", "cpct_usd"}
	t := table{Title: "Cost of a request", Note: "A dash is unknown: no CPU profile, energy model or prices, or no request was answered. Energy omits radios and devices.", Closed: true, Header: []string{"configuration"}}
	var ms []stats.Metric
	for _, n := range names {
		m, err := stats.FindMetric(n)
		if err != nil {
			panic(err)
		}
		ms = append(ms, m)
		t.Header = append(t.Header, m.Axis())
	}
	for _, g := range groups {
		row := []string{g.Label()}
		for _, m := range ms {
			row = append(row, g.Cell(m))
		}
		t.Rows = append(t.Rows, row)
	}
	return t
}

// safetyTable counts the verdicts of every check.
func safetyTable(groups []*stats.Group) table {
	t := table{Title: "Checks", Note: "Runs with the verdict ok / violated / undecided.", Header: []string{"configuration", "agreement", "integrity", "validity", "linearizable", "root", "liveness"}}
	for _, g := range groups {
		row := []string{g.Label()}
		for _, f := range []func(s *result.Safety) result.Verdict{
			func(s *result.Safety) result.Verdict { return s.Agreement },
			func(s *result.Safety) result.Verdict { return s.Integrity },
			func(s *result.Safety) result.Verdict { return s.Validity },
			func(s *result.Safety) result.Verdict { return s.Linearizable },
			func(s *result.Safety) result.Verdict { return s.Root },
			func(s *result.Safety) result.Verdict { return s.Liveness },
		} {
			var n [3]int
			for _, r := range g.Records {
				n[f(&r.Result.Safety)]++
			}
			row = append(row, fmt.Sprintf("%d / %d / %d", n[result.Pass], n[result.Fail], n[result.Undecided]))
		}
		t.Rows = append(t.Rows, row)
	}
	return t
}

func cellTable(records []*store.Record) table {
	t := table{Title: "Cells", Closed: true, Header: []string{"cell", "state", "configuration", "seed", "goodput ops/s", "p50 ms", "p99 ms", "lost", "revision", "trace hash"}}
	for _, r := range records {
		c := suite.Cell{Run: r.Manifest.Run, Axes: r.Manifest.Axes}
		label := ""
		if len(c.Axes) > 0 || c.Run != "" {
			label = c.Label()
		}
		row := []string{r.Manifest.Cell, r.Manifest.State, label, fmt.Sprint(r.Manifest.Seed), "-", "-", "-", "-", r.Manifest.Revision.String(), r.Manifest.TraceHash}
		if x := r.Result; x != nil {
			row[4], row[5], row[6] = stats.Number(x.GoodputTPS.Float()), stats.Number(x.LatencyMS.P50.Float()), stats.Number(x.LatencyMS.P99.Float())
			row[7] = fmt.Sprint(x.Failed + x.TimedOut)
		}
		if len(row[9]) > 16 {
			row[9] = row[9][:16]
		}
		t.Rows = append(t.Rows, row)
	}
	return t
}

// manifestFacts summarises the manifests. If they differ in a field, each value is shown with its number of cells.
func manifestFacts(records []*store.Record) []fact {
	list := []struct {
		name string
		get  func(m *store.Manifest) string
	}{
		{"Mode", func(m *store.Manifest) string { return m.Mode }},
		{"Revision", func(m *store.Manifest) string { return m.Revision.String() + " (" + m.Revision.Source + ")" }},
		{"Model version", func(m *store.Manifest) string {
			if m.ModelVersion == 0 {
				return "none"
			}
			return fmt.Sprint(m.ModelVersion)
		}},
		{"Version", func(m *store.Manifest) string { return m.Build.Version }},
		{"Go", func(m *store.Manifest) string { return m.Build.Go + " " + m.Build.GOOS + "/" + m.Build.GOARCH }},
		{"GOMAXPROCS", func(m *store.Manifest) string { return fmt.Sprint(m.Build.GOMAXPROCS) }},
		{"Modules (SHA-256)", func(m *store.Manifest) string { return fmt.Sprintf("%.16s", m.Build.Modules) }},
		{"Processor", func(m *store.Manifest) string { return fmt.Sprintf("%s, %d cores", m.Host.CPU, m.Host.Cores) }},
		{"Memory", func(m *store.Manifest) string { return fmt.Sprintf("%.1f GiB", float64(m.Host.MemoryBytes)/(1<<30)) }},
		{"Kernel", func(m *store.Manifest) string { return m.Host.Kernel }},
		{"Link emulation", func(m *store.Manifest) string { return m.Emulation }},
	}
	var out []fact
	for _, f := range list {
		counts := map[string]int{}
		for _, r := range records {
			counts[f.get(r.Manifest)]++
		}
		var values []string
		for v := range counts {
			values = append(values, v)
		}
		sort.Strings(values)
		if len(values) > 1 {
			for i, v := range values {
				values[i] = fmt.Sprintf("%s (%d cells)", v, counts[v])
			}
		}
		if text := strings.Join(values, "; "); strings.Trim(text, " ") != "" {
			out = append(out, fact{f.name, text})
		}
	}
	return out
}
