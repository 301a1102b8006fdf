// SPDX-License-Identifier: Apache-2.0

package bench

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/experiments/sweep"
)

// Report holds the results of benchmarks. Its JSON form is the output of edgebft bench --json.
type Report struct {
	Date     string         `json:"date"`
	Revision store.Revision `json:"revision"`
	Build    store.Build    `json:"build"`
	Host     store.Host     `json:"host"`
	Pairs    int            `json:"pairs"`
	WindowS  float64        `json:"window_s"`
	Contests []Row          `json:"contests"`
	// Baseline is the version that Bench.Baseline reports.
	Baseline string `json:"baseline,omitempty"`
}

// Encode returns the report as JSON.
func (r *Report) Encode() ([]byte, error) {
	b, err := json.MarshalIndent(r, "", "  ")
	return append(b, '\n'), err
}

func newReport(b *Bench) *Report {
	return &Report{
		Date: time.Now().UTC().Format(time.DateOnly), Revision: b.env.Revision, Build: b.env.Build, Host: b.env.Host,
		Pairs: b.Pairs, WindowS: b.Duration.Seconds(), Contests: []Row{},
	}
}

// Row is the result of one benchmark.
type Row struct {
	Name string `json:"name"`
	Doc  string `json:"doc"`
	Unit string `json:"unit"`
	A    *Half  `json:"a,omitempty"`
	B    *Half  `json:"b,omitempty"`
	// Ratio is the median of the pairs' ratios A / B, or the median of A if B is nil.
	Ratio *Middle `json:"ratio,omitempty"`
	// PortalCPU is the CPU time of A's portal divided by the busiest replica's CPU time. If it is set, Aim applies to
	// it instead of Ratio.
	PortalCPU *Middle `json:"portal_cpu_ratio,omitempty"`
	Aim       Aim     `json:"aim"`
	Verdict   Verdict `json:"verdict,omitempty"`
	// WindowS is the duration of one measurement, in seconds. It exceeds Report.WindowS if the benchmark needs a longer
	// run.
	WindowS float64 `json:"window_s,omitempty"`
	// Others is the largest share of the machine that unrelated processes used during a measurement, in thousandths.
	Others int `json:"others_cpu_permille"`
	// Invalid is the reason why a run is not valid.
	Invalid string `json:"invalid,omitempty"`
	// Error is set if the benchmark failed.
	Error string `json:"error,omitempty"`

	exitCode int // the command's exit code if Error is set
}

// Half is the result of one of the two configurations that a benchmark compares.
type Half struct {
	Name string `json:"name"`
	Middle
	// CPU is the median CPU time of an operation in ms, nil if it is unknown.
	CPU     *float64 `json:"cpu_ms_per_op"`
	Profile []Hot    `json:"profile,omitempty"`
	// Pauses is set in the benchmarks of large states.
	Pauses *Pauses `json:"pauses,omitempty"`
}

// Middle is a median with its 95 % confidence interval. Lo and Hi are nil if Values has too few elements.
type Middle struct {
	Median float64   `json:"median"`
	Lo     *float64  `json:"lo"`
	Hi     *float64  `json:"hi"`
	Values []float64 `json:"values"`
}

func medianWithInterval(values []float64) (Middle, stats.Summary) {
	s := stats.Summarise(values)
	m := Middle{Median: s.Median, Values: values}
	if s.HasCI {
		m.Lo, m.Hi = &s.Lo, &s.Hi
	}
	return m, s
}

// text formats the median with its confidence interval.
func (m *Middle) text() string {
	s := stats.Summary{N: len(m.Values), Median: m.Median}
	if m.Lo != nil {
		s.Lo, s.Hi, s.HasCI = *m.Lo, *m.Hi, true
	}
	return stats.Cell(s)
}

// newRow computes a benchmark's result from the measurements of A and, if present, B.
func newRow(c *Contest, m []measurements) *Row {
	row := &Row{Name: c.Name, Doc: c.Doc, Unit: c.Unit, Aim: c.Aim}
	for i, side := range []*Side{&c.A, &c.B}[:len(m)] {
		h := &Half{Name: side.Name}
		h.Middle, _ = medianWithInterval(m[i].values)
		if cpu := stats.Summarise(m[i].cpuMSPerOp); cpu.N > 0 {
			h.CPU = &cpu.Median
		}
		row.Others = max(row.Others, m[i].otherCPUPermille)
		if m[i].invalidReason != "" {
			row.Invalid = side.Name + ": " + m[i].invalidReason
		}
		if c.reportsPauses {
			row.addPauseStats(h, m[i].results)
		}
		if i == 0 {
			row.A = h
		} else {
			row.B = h
		}
	}
	ratios := m[0].values
	if len(m) > 1 {
		ratios = make([]float64, len(m[0].values))
		for i := range ratios {
			ratios[i] = m[0].values[i] / m[1].values[i]
		}
	}
	ratio, s := medianWithInterval(ratios)
	if c.judgesPortalCPU {
		row.PortalCPU, s = portalCPU(m[0].results)
	}
	row.Ratio, row.Verdict = &ratio, c.Aim.verdict(s)
	return row
}

// sides returns the result of side A and, if the benchmark has one, of side B.
func (r *Row) sides() []*Half {
	if r.B == nil {
		return []*Half{r.A}
	}
	return []*Half{r.A, r.B}
}

// maxOtherCPUPermille is the CPU share of unrelated processes, in thousandths, above which the report warns.
const maxOtherCPUPermille = 50

// Write prints the results as a table, followed by notes and warnings.
func (r *Report) Write(w io.Writer) error {
	var rows [][]string
	var notes []string
	note := func(format string, args ...any) { notes = append(notes, fmt.Sprintf(format, args...)) }
	others := 0
	for i := range r.Contests {
		c := &r.Contests[i]
		if c.Error != "" {
			rows = append(rows, []string{c.Name, "failed", "", "", c.Aim.String(), "", ""})
			note("%s: %s", c.Name, c.Error)
			continue
		}
		var cells, cpu []string
		for _, h := range c.sides() {
			cells = append(cells, fmt.Sprintf("%s %s %s", h.Name, stats.Number(h.Median), c.Unit))
			if h.CPU != nil {
				cpu = append(cpu, stats.Number(*h.CPU*1000))
			} else {
				cpu = append(cpu, "-")
			}
		}
		ratio, aim := c.Ratio.text(), c.Aim.String()
		if c.B == nil { // the target and the interval apply to A's value
			cells = []string{fmt.Sprintf("%s %s %s", c.A.Name, ratio, c.Unit), ""}
			ratio, aim = "", aim+" "+c.Unit
		}
		if c.PortalCPU != nil {
			aim = "portal's CPU " + aim
			note("%s: the portal used %s times the CPU time of the busiest replica", c.Name, c.PortalCPU.text())
		}
		rows = append(rows, []string{c.Name, cells[0], cells[1], ratio, aim, string(c.Verdict), strings.Join(cpu, ", ")})
		if others = max(others, c.Others); c.Invalid != "" {
			note("%s: a run is not valid: %s", c.Name, c.Invalid)
		}
	}
	if err := sweep.WriteTable(w, []string{"benchmark", "A", "B", "A / B", "target", "verdict", "CPU us/op"}, rows); err != nil {
		return err
	}
	if err := r.writePauses(w); err != nil {
		return err
	}
	if r.Baseline != "" {
		note("baseline: %s", r.Baseline)
	}
	if others > maxOtherCPUPermille {
		note("other processes used up to %d %% of the machine: measure again when it is idle", others/10)
	}
	note("%d pairs of %s; medians, with 95 %% intervals from %d pairs on; %s, %d cores, %s, revision %s, %s",
		r.Pairs, r.formatWindowDurations(), stats.MinRuns, r.Host.CPU, r.Host.Cores, r.Build.Go, r.Revision, r.Date)
	if _, err := fmt.Fprintf(w, "\n%s\n", strings.Join(notes, "\n")); err != nil {
		return err
	}
	return r.writeProfiles(w)
}

// formatWindowDurations formats the duration of one measurement. It returns a range if the benchmarks used different
// durations.
func (r *Report) formatWindowDurations() string {
	var seconds []float64
	for i := range r.Contests {
		if s := r.Contests[i].WindowS; s > 0 {
			seconds = append(seconds, s)
		}
	}
	if len(seconds) == 0 {
		seconds = append(seconds, r.WindowS)
	}
	if lo, hi := slices.Min(seconds), slices.Max(seconds); lo < hi {
		return fmt.Sprintf("%g to %g s", lo, hi)
	}
	return fmt.Sprintf("%g s", seconds[0])
}

// severity ranks safety violations highest, then liveness violations, then all other failures.
func severity(code int) int { return slices.Index([]int{exit.Liveness, exit.Safety}, code) }

// Failure returns the first of the most severe errors: safety, then liveness, then any other. It returns nil if no
// benchmark failed.
func (r *Report) Failure() error {
	var first *Row
	for i := range r.Contests {
		if c := &r.Contests[i]; c.Error != "" && (first == nil || severity(c.exitCode) > severity(first.exitCode)) {
			first = c
		}
	}
	if first == nil {
		return nil
	}
	return exit.Errorf(first.exitCode, "%s: %s", first.Name, first.Error)
}
