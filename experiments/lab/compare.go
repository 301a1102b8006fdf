// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sort"
	"strings"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/experiments/sweep"
	"github.com/edgebft/edgebft/internal/base/strict"
)

// CompareOptions are the flags of edgebft compare.
type CompareOptions struct {
	// A and B are directories of results, cells, or manifests.
	A, B string
	// Metrics names the metrics to compare. It defaults to DefaultCompared.
	Metrics []string
	// Manifest makes the command compare the scenarios, the program and the host, instead of the metrics.
	Manifest bool
	// Fail makes the command return an error if a metric is worse in B by more than Tolerance, a share such as 2%.
	Fail      bool
	Tolerance string
}

// DefaultCompared are the metrics that are compared if none are named.
func DefaultCompared() []string {
	return []string{"throughput", "latency_p50", "latency_p99", "msgs_per_req", "bytes_per_req", "cpu_ms_per_req"}
}

// comparedSide is one of the two sets of results that edgebft compare reads.
type comparedSide struct {
	path      string
	records   []*store.Record
	groups    []*stats.Group
	suiteName string // name of the suite, if the side is a whole results directory
	claims    []stats.ClaimVerdict
}

// readComparedSide reads the results of a suite, or one cell.
func readComparedSide(w IO, path string) (*comparedSide, error) {
	s := &comparedSide{path: path}
	var err error
	if filepath.Base(path) == store.ManifestFile {
		path = filepath.Dir(path)
	}
	if _, e := os.Stat(filepath.Join(path, store.ManifestFile)); e == nil {
		r, err := store.ReadCell(path)
		if err != nil {
			return nil, exit.Wrap(exit.Usage, err)
		}
		s.records = []*store.Record{r}
		s.groups, err = stats.Groups(s.records)
		return s, err
	}
	st, err := store.OpenExisting(path)
	if err != nil {
		return nil, exit.Wrap(exit.Usage, err)
	}
	if suite, err := st.ReadSuite(); err != nil {
		return nil, err
	} else if suite == nil { // edgebft load records cells without a suite
		if s.records, err = st.Records(); err == nil {
			warnOfOtherModelVersions(w, st)
			s.records, _ = st.SplitByModel(s.records)
			s.groups, err = stats.Groups(s.records)
		}
		return s, err
	}
	x, err := openResultsDir(w, path)
	if err != nil {
		return nil, err
	}
	if s.records, s.groups, err = x.readGroups(); err != nil {
		return nil, err
	}
	s.suiteName = x.suite.Name
	s.claims, _, err = stats.Evaluate(x.suite, s.groups)
	stats.ReopenClaims(s.claims, stats.Absences(x.cells, s.records, s.groups))
	s.groups = stats.Distinct(s.groups)
	return s, err
}

// comparedSideSummary describes a side in the output of edgebft compare --json.
type comparedSideSummary struct {
	Path      string         `json:"path"`
	Cells     int            `json:"cells"`
	States    map[string]int `json:"states"`
	Revisions []string       `json:"revisions"`
	// ModelVersion is 0 if no result depends on the model.
	ModelVersion int `json:"model_version,omitempty"`
}

func (s *comparedSide) summary() comparedSideSummary {
	out := comparedSideSummary{
		Path: s.path, Cells: len(s.records), States: map[string]int{},
		Revisions: distinctRevisions(s.records),
	}
	out.ModelVersion = newestModelVersion(s.records)
	for _, r := range s.records {
		out.States[r.Manifest.State]++
	}
	return out
}

func (s comparedSideSummary) String() string {
	text := fmt.Sprintf("%s: %d cells", s.Path, s.Cells)
	var states []string
	for name := range s.States {
		if name != string(result.OK) {
			states = append(states, name)
		}
	}
	sort.Strings(states)
	for _, name := range states {
		text += fmt.Sprintf(", %d %s", s.States[name], name)
	}
	return text + ", revision " + strings.Join(s.Revisions, ", ")
}

// keyDifference is a key whose values differ between the two sides.
type keyDifference struct {
	Key string   `json:"key"`
	A   []string `json:"a"`
	B   []string `json:"b"`
}

func keyDifferences(list []stats.Difference) []keyDifference {
	out := make([]keyDifference, len(list))
	for i, d := range list {
		out[i] = keyDifference(d)
	}
	return out
}

// comparedRow is one metric of one configuration.
type comparedRow struct {
	Configuration string             `json:"configuration"`
	Metric        string             `json:"metric"`
	Unit          string             `json:"unit"`
	A             medianWithInterval `json:"a"`
	B             medianWithInterval `json:"b"`
	// Change is "~" if the difference is not statistically significant.
	Change string  `json:"change"`
	P      float64 `json:"p"`
	// Verdict is "better", "worse", "different", "no difference shown" or "too few runs".
	Verdict string `json:"verdict"`
	// exceedsTolerance is set if B is worse by more than the tolerance.
	exceedsTolerance bool
}

// medianWithInterval is a median with its confidence interval. The interval is nil for fewer than six runs.
type medianWithInterval struct {
	Runs   int      `json:"runs"`
	Median float64  `json:"median"`
	Lo     *float64 `json:"lo"`
	Hi     *float64 `json:"hi"`
}

func newMedianWithInterval(s stats.Summary) medianWithInterval {
	r := medianWithInterval{Runs: s.N, Median: s.Median}
	if s.HasCI {
		r.Lo, r.Hi = &s.Lo, &s.Hi
	}
	return r
}

// Verdicts for one row of the comparison.
const (
	verdictBetter, verdictWorse, verdictDifferent = "better", "worse", "different"
	verdictNoDifference, verdictTooFewRuns        = "no difference shown", "too few runs"
)

// comparison is the output of edgebft compare --json.
type comparison struct {
	A         comparedSideSummary `json:"a"`
	B         comparedSideSummary `json:"b"`
	Differ    []keyDifference     `json:"differ"`
	OnlyA     []string            `json:"only_a"`
	OnlyB     []string            `json:"only_b"`
	Rows      []comparedRow       `json:"rows"`
	Identical int                 `json:"identical"`
	Matched   int                 `json:"matched"`
	// LeftOut lists the metrics that could not be compared, and the configurations that lack a value for them.
	LeftOut  []string `json:"left_out"`
	Verdicts []string `json:"verdicts"`
	// Regressions describe the metrics that are worse in B.
	Regressions []string `json:"regressions"`

	// FaultNote warns that the protocols do not tolerate the same faults.
	FaultNote string `json:"fault_note,omitempty"`
	// ModelNote warns that the sides have different model versions.
	ModelNote string `json:"model_note,omitempty"`

	tables []comparedTable
}

// comparedTable holds the human-readable table of one metric.
type comparedTable struct {
	metric stats.Metric
	rows   [][]string
}

// Compare prints two sets of results side by side.
func Compare(w IO, o CompareOptions) error {
	var tolerance strict.PPM
	if o.Tolerance != "" {
		if err := tolerance.ParseScalar(o.Tolerance); err != nil {
			return exit.Errorf(exit.Usage, "--tolerance: %w", err)
		}
	}
	if o.Manifest {
		return compareManifests(w, o)
	}
	var metrics []stats.Metric
	names := o.Metrics
	if len(names) == 0 {
		names = DefaultCompared()
	}
	for _, name := range names {
		m, err := stats.FindMetric(name)
		if err != nil {
			return exit.Errorf(exit.Usage, "--metric: %w", err)
		}
		metrics = append(metrics, m)
	}
	a, err := readComparedSide(w, o.A)
	if err != nil {
		return err
	}
	b, err := readComparedSide(w, o.B)
	if err != nil {
		return err
	}
	match := stats.Match(a.groups, b.groups)
	if len(match.Pairs) == 0 {
		return exit.Errorf(exit.Usage, "nothing to compare: no configuration of %s (%d) matches a scenario in %s (%d); edgebft compare --manifest lists the differences", o.A, len(a.groups), o.B, len(b.groups))
	}
	c := compare(a, b, match, metrics, float64(tolerance)/1e6)
	var both []*stats.Group
	for _, p := range match.Pairs {
		both = append(both, p.A, p.B)
	}
	c.FaultNote = stats.FaultNote(w.catalog(), both, nil)
	if a, b := c.A.ModelVersion, c.B.ModelVersion; a != 0 && b != 0 && a != b {
		c.ModelNote = fmt.Sprintf("A has model version %d and B has model version %d: differences may come from the "+
			"network and hardware model.", a, b)
	}
	if w.JSON {
		err = w.printJSON(c)
	} else {
		err = c.write(w)
	}
	switch {
	case err != nil || !o.Fail:
		return err
	case len(c.Regressions) > 0:
		return exit.Errorf(exit.Liveness, "%s", strings.Join(c.Regressions, "\n"))
	case len(c.OnlyA) > 0:
		return exit.Errorf(exit.Incomplete, "%s has no results for %s, so a regression there would not be seen", o.B, strings.Join(c.OnlyA, "; "))
	}
	return nil
}

func compare(a, b *comparedSide, match stats.Matching, metrics []stats.Metric, tolerance float64) *comparison {
	c := &comparison{A: a.summary(), B: b.summary(), Differ: keyDifferences(match.Apart), OnlyA: groupLabels(match.OnlyA), OnlyB: groupLabels(match.OnlyB), Rows: []comparedRow{}, Matched: len(match.Pairs), LeftOut: []string{}, Regressions: []string{}}
	for _, p := range match.Pairs {
		if p.SameTraces() {
			c.Identical++
		}
		c.Regressions = append(c.Regressions, listNewlyFailingRuns(p, p.Label(match.Apart))...)
	}
	missing := map[string][]string{} // metric names, keyed by the configurations that lack a value
	var gaps []string                // the keys of the map "missing", in metric order
	for _, m := range metrics {
		table := comparedTable{metric: m}
		counts := map[string]int{}
		var without []string // configurations that have no value on some side
		for _, p := range match.Pairs {
			va, vb := p.A.Values(m), p.B.Values(m)
			if len(va) == 0 || len(vb) == 0 {
				without = append(without, p.Label(match.Apart)+describeMissingSide(va, vb))
				continue
			}
			row := newComparedRow(m, stats.Compare(va, vb), tolerance)
			row.Configuration = p.Label(match.Apart)
			counts[row.Verdict]++
			if row.exceedsTolerance {
				c.Regressions = append(c.Regressions, fmt.Sprintf("%s of %s is worse: %s %s, was %s (%s)", m.Name, row.Configuration, stats.Number(row.B.Median), m.Unit, stats.Number(row.A.Median), row.Change))
			}
			c.Rows = append(c.Rows, row)
			table.rows = append(table.rows, row.formatCells(stats.Summarise(va), stats.Summarise(vb)))
		}
		if len(without) > 0 {
			where := abbreviateList(without)
			if missing[where] == nil {
				gaps = append(gaps, where)
			}
			missing[where] = append(missing[where], m.Name)
		}
		if len(table.rows) == 0 {
			continue
		}
		c.tables = append(c.tables, table)
		var parts []string
		for _, verdict := range []string{verdictWorse, verdictBetter, verdictDifferent, verdictNoDifference, verdictTooFewRuns} {
			if n := counts[verdict]; n > 0 {
				parts = append(parts, fmt.Sprintf("%s in %d", verdict, n))
			}
		}
		c.Verdicts = append(c.Verdicts, fmt.Sprintf("%s: %s of %d configurations", m.Name, strings.Join(parts, ", "), len(table.rows)))
	}
	for _, where := range gaps {
		c.LeftOut = append(c.LeftOut, fmt.Sprintf("omitted because no request was answered or the metric was not measured: %s of %s", strings.Join(missing[where], ", "), where))
	}
	verdicts, failed := compareClaims(a.claims, b.claims, a.suiteName == b.suiteName)
	c.Verdicts, c.Regressions = append(c.Verdicts, verdicts...), append(c.Regressions, failed...)
	return c
}

// describeMissingSide returns " (in A)" or " (in B)" for the side of the comparison that has no values, or "" if
// neither side has any.
func describeMissingSide(a, b []float64) string {
	switch {
	case len(a) > 0:
		return " (in B)"
	case len(b) > 0:
		return " (in A)"
	}
	return ""
}

func groupLabels(groups []*stats.Group) []string {
	out := make([]string, len(groups))
	for i, g := range groups {
		out[i] = g.Label()
	}
	return out
}

func newComparedRow(m stats.Metric, s stats.Comparison, tolerance float64) comparedRow {
	row := comparedRow{Metric: m.Name, Unit: m.Unit, A: newMedianWithInterval(s.A), B: newMedianWithInterval(s.B), Change: s.Delta, P: s.P, Verdict: verdictNoDifference}
	up := s.B.Median > s.A.Median
	switch {
	case s.TooFew:
		row.Verdict = verdictTooFewRuns
	case !s.Differs:
	case s.B.Median == s.A.Median:
		row.Verdict = verdictDifferent
	case up == m.Lower:
		row.Verdict = verdictWorse
		change := s.B.Median - s.A.Median
		row.exceedsTolerance = max(change, -change) > tolerance*s.A.Median
	default:
		row.Verdict = verdictBetter
	}
	return row
}

// formatCells formats the row for the human-readable table.
func (r comparedRow) formatCells(a, b stats.Summary) []string {
	p, runs, verdict := fmt.Sprintf("%.3f", r.P), fmt.Sprint(a.N), r.Verdict
	switch verdict {
	case verdictTooFewRuns:
		p = "-"
	case verdictNoDifference:
		verdict = "" // the change column already shows "~"
	}
	if a.N != b.N {
		runs = fmt.Sprintf("%d, %d", a.N, b.N)
	}
	return []string{r.Configuration, stats.Cell(a), stats.Cell(b), r.Change, p, runs, verdict}
}

// listNewlyFailingRuns lists the runs that passed on side A of the comparison, but not on side B.
func listNewlyFailingRuns(p stats.Pair, label string) (out []string) {
	passed := map[int64]bool{}
	for _, r := range p.A.Records {
		passed[r.Manifest.Seed] = r.State() == result.OK
	}
	for _, r := range p.B.Records {
		if passed[r.Manifest.Seed] && r.State() != result.OK {
			out = append(out, fmt.Sprintf("%s (seed %d) passed and now does not: %s: %s", label, r.Manifest.Seed, r.State(), r.Manifest.Reason))
		}
	}
	return out
}

// compareClaims returns one sentence for each claim, and the sentences of the claims that no longer hold. Within one
// suite, the id and metric identify a claim, so the claim's text can be reworded. Different suites may reuse an id, so
// across suites the texts of the claims must match too.
func compareClaims(a, b []stats.ClaimVerdict, sameSuite bool) (sentences, failed []string) {
	find := func(list []stats.ClaimVerdict, wanted stats.ClaimVerdict) *stats.ClaimVerdict {
		for i := range list {
			x, y := &list[i].Claim, &wanted.Claim
			sameMetric := x.Check.Ratio == y.Check.Ratio && x.Check.Value == y.Check.Value
			if x.ID == y.ID && (x.Text == y.Text || sameSuite && sameMetric) {
				return &list[i]
			}
		}
		return nil
	}
	for _, va := range a {
		vb := find(b, va)
		if vb == nil {
			sentences = append(sentences, fmt.Sprintf("claim %s (%s) %s in A and is not made in B: %s", va.Claim.ID, va.Claim.Text, verdictPhrase(va.Verdict), va.Sentence))
			continue
		}
		if va.Verdict == vb.Verdict {
			sentences = append(sentences, fmt.Sprintf("claim %s (%s) %s in both: %s; in B %s", vb.Claim.ID, vb.Claim.Text, verdictPhrase(va.Verdict), va.Sentence, vb.Sentence))
			continue
		}
		line := fmt.Sprintf("claim %s (%s) %s in A and %s in B: %s; in B %s", vb.Claim.ID, vb.Claim.Text, verdictPhrase(va.Verdict), verdictPhrase(vb.Verdict), va.Sentence, vb.Sentence)
		sentences = append(sentences, line)
		if vb.Verdict == stats.Fails || vb.Verdict == stats.FailsAsKnown && va.Verdict != stats.Fails {
			failed = append(failed, line)
		}
	}
	for _, vb := range b {
		if find(a, vb) == nil {
			sentences = append(sentences, fmt.Sprintf("claim %s (%s) %s in B and is not made in A: %s", vb.Claim.ID, vb.Claim.Text, verdictPhrase(vb.Verdict), vb.Sentence))
		}
	}
	return sentences, failed
}

// verdictPhrase returns a verdict as the predicate of a sentence.
func verdictPhrase(v stats.Verdict) string {
	if v == stats.Open {
		return "is " + string(v)
	}
	return string(v)
}

func (c *comparison) write(w IO) error {
	fmt.Fprintf(w.Out, "A  %s\nB  %s\n", c.A, c.B)
	if c.ModelNote != "" {
		fmt.Fprintln(w.Out, "WARNING:", c.ModelNote)
	}
	for _, d := range c.Differ {
		fmt.Fprintf(w.Out, "   %s: %s, %s in B\n", d.Key, abbreviateList(d.A), abbreviateList(d.B))
	}
	for _, t := range c.tables {
		good := "more"
		if t.metric.Lower {
			good = "less"
		}
		fmt.Fprintf(w.Out, "\n%s, %s is better\n", t.metric.Axis(), good)
		if err := sweep.WriteTable(w.Out, []string{"configuration", "A", "B", "change", "p", "runs", "B is"}, t.rows); err != nil {
			return err
		}
	}
	fmt.Fprintln(w.Out)
	if c.FaultNote != "" {
		fmt.Fprintln(w.Out, c.FaultNote)
	}
	for _, v := range append(slices.Clone(c.Verdicts), c.LeftOut...) {
		fmt.Fprintln(w.Out, v)
	}
	if c.Identical > 0 {
		fmt.Fprintf(w.Out, "%d of %d configurations ran the same traces, message by message\n", c.Identical, c.Matched)
	}
	for _, l := range []struct {
		side string
		only []string
	}{{"A", c.OnlyA}, {"B", c.OnlyB}} {
		if len(l.only) > 0 {
			fmt.Fprintf(w.Out, "only in %s: %s\n", l.side, abbreviateList(l.only))
		}
	}
	_, err := fmt.Fprintln(w.Out, "Medians, with 95 % confidence intervals for 6 or more runs; ~ and p are from Mann-Whitney tests, with a false positive rate of 1 in 20.")
	return err
}

// abbreviateList lists the first few values and counts the rest.
func abbreviateList(values []string) string {
	const maxShown = 4
	shown := make([]string, 0, maxShown)
	for _, v := range values[:min(len(values), maxShown)] {
		if v == "" {
			v = "not set"
		}
		shown = append(shown, v)
	}
	text := strings.Join(shown, " | ")
	if len(values) > maxShown {
		text += fmt.Sprintf(" | and %d more", len(values)-maxShown)
	}
	return text
}

// perRunKeys are the manifest keys that differ between any two runs.
var perRunKeys = []string{"start_utc", "end_utc", "wall_ns", "pid"}

// perCellKeys are the manifest keys that distinguish the cells of one suite.
var perCellKeys = []string{"cell", "config_hash", "trace_hash", "axes", "repetition", "reason"}

// compareManifests prints the keys of manifests that differ.
func compareManifests(w IO, o CompareOptions) error {
	var sides [2][]map[string]string
	several, real := false, false
	for i, path := range []string{o.A, o.B} {
		var manifests []*store.Manifest
		if info, err := os.Stat(path); err == nil && !info.IsDir() {
			m, err := store.ReadManifest(path)
			if err != nil {
				return err
			}
			manifests = append(manifests, m)
		} else {
			s, err := readComparedSide(w, path)
			if err != nil {
				return err
			}
			for _, r := range s.records {
				manifests = append(manifests, r.Manifest)
			}
		}
		several = several || len(manifests) > 1
		for _, m := range manifests {
			real = real || m.Mode != scenario.Sim
			sides[i] = append(sides[i], m.Flat())
		}
	}
	differ := slices.DeleteFunc(stats.Differences(sides[0], sides[1]), func(d stats.Difference) bool {
		// The load of the machine does not affect a simulation.
		return slices.Contains(perRunKeys, d.Key) || several && slices.Contains(perCellKeys, d.Key) || !real && d.Key == "host.load_average"
	})
	if w.JSON {
		return w.printJSON(keyDifferences(differ))
	}
	if len(differ) == 0 {
		_, err := fmt.Fprintln(w.Out, "no difference except in times")
		return err
	}
	rows := make([][]string, len(differ))
	for i, d := range differ {
		rows[i] = []string{d.Key, abbreviateList(d.A), abbreviateList(d.B)}
	}
	return sweep.WriteTable(w.Out, []string{"key", "A", "B"}, rows)
}
