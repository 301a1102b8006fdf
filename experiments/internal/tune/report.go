// SPDX-License-Identifier: Apache-2.0

package tune

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"path/filepath"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/internal/cycles"
	"github.com/edgebft/edgebft/experiments/internal/display"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/suite"
	"github.com/edgebft/edgebft/internal/consensus/edge"
	"github.com/edgebft/edgebft/workloads"
)

// Report is the output of edgebft tune --json. It depends only on the suite and on the results of the simulations.
type Report struct {
	Schema    int    `json:"schema"`
	Objective string `json:"objective"`
	Unit      string `json:"unit"`
	// Budget is the maximum number of runs of each search.
	Budget      int      `json:"budget_runs"`
	SearchSeeds []int64  `json:"search_seeds"`
	FreshSeeds  []int64  `json:"fresh_seeds"`
	Results     []Result `json:"results"`
	// Pending are the unfinished searches, which need up to PendingRuns more runs.
	Pending     []Search `json:"pending"`
	PendingRuns int      `json:"pending_runs"`
}

// Search describes the search for one setting.
type Search struct {
	Name     string      `json:"name"`
	Where    suite.Match `json:"where"`
	Scenario string      `json:"scenario"`
	Space    []Option    `json:"space"`
}

// Option is one dimension of a search space.
type Option struct {
	Name    string   `json:"name"`
	Default string   `json:"default"`
	Values  []string `json:"values"`
}

// Result is a finished search. Its numbers are means over the fresh seeds, which were not used to select the winner.
// They are nil if there is no valid measurement.
type Result struct {
	Search
	Runs int `json:"runs"`
	// Options holds the tuned option values that differ from the defaults. If it is empty, Tuned equals Default.
	Options map[string]string `json:"options"`
	Default *float64          `json:"default"`
	Tuned   *float64          `json:"tuned"`
	// Margin is the half-width of the 95 % confidence interval of Tuned minus Default.
	Margin   *float64 `json:"margin"`
	Warnings []string `json:"warnings"`
}

func (p *Plan) newReport() *Report {
	return &Report{
		Schema: 1, Objective: p.objective.String(), Unit: p.objective.metric.Unit, Budget: p.runBudget,
		SearchSeeds: p.seeds[:searchSeedCount], FreshSeeds: p.seeds[searchSeedCount:], Results: []Result{}, Pending: []Search{},
	}
}

func (sub *subject) describe() Search {
	name := display.WithEdge(Name(sub.where), len(sub.loads) > 0 && sub.loads[0].Edge())
	d := Search{Name: name, Where: sub.where, Space: []Option{}}
	for _, o := range sub.space {
		option := Option{Name: o.Name, Default: formatOptionValue(o, o.Default)}
		for _, v := range o.Tune {
			option.Values = append(option.Values, formatOptionValue(o, v))
		}
		d.Space = append(d.Space, option)
	}
	for i, s := range sub.loads {
		if i == 0 {
			d.Scenario = fmt.Sprintf("%s on %s, n=%d", s.Workload.App, filepath.Base(s.Topology), s.N)
		}
		if s.Workload.Kind == workloads.Closed {
			d.Scenario += fmt.Sprintf(", clients=%d", s.Clients)
		} else {
			d.Scenario += ", " + s.Workload.Rate.String()
		}
	}
	return d
}

func untunableResult(sub *subject) Result {
	warning := "not tuned: it has no tunable option that the scenario leaves open, or does not run in the simulator"
	return Result{Search: sub.describe(), Options: map[string]string{}, Warnings: []string{warning}}
}

// A window that is shorter than minWindowLatencies times the median latency gets a warning. In such a window, a setting
// can win just because one more batch happens to end inside it.
const minWindowLatencies = 5

// The report warns if tuned options were rejected although their confidence interval allows for a relative gain of more
// than maxHiddenGain.
const maxHiddenGain = 0.05

func (p *Plan) result(sub *subject, out *outcome, runs int) Result {
	r := Result{Search: sub.describe(), Runs: runs, Warnings: []string{}}
	warn := func(format string, args ...any) { r.Warnings = append(r.Warnings, fmt.Sprintf(format, args...)) }
	defaults := meanScore(out.freshScores.defaults)
	gain, margin := out.gain()
	if !out.beatsDefault() {
		if gain <= margin && gain+margin > maxHiddenGain*math.Abs(defaults.utility) {
			warn("%s changed %s by %+.4g ± %.4g, within the noise of a window of this length",
				Options(sub.space.options(out.best)), p.objective.metric.Name, p.objective.negateIfMinimising(gain), margin)
		}
		out.best, out.freshScores.tuned, margin = setting{}, out.freshScores.defaults, 0
	}
	tuned := meanScore(out.freshScores.tuned)
	r.Options, r.Margin = sub.space.options(out.best), nilIfNaN(margin)
	r.Default, r.Tuned = nilIfNaN(p.objective.negateIfMinimising(defaults.utility)), nilIfNaN(p.objective.negateIfMinimising(tuned.utility))
	for i, o := range sub.space {
		if sub.space.isAtListEnd(out.best, i) {
			warn("%s=%s is at the end of its list, so a value beyond it may be better", o.Name, r.Options[o.Name])
		}
	}
	if r.Options[edge.Name] != "" {
		warn("edge=true departs from the published protocol; set options.edge=false to tune without it")
	}
	switch {
	case r.Tuned == nil:
		warn("no valid measurement: runs failed, answered no request in the window, or lack a metric of the objective")
		return r
	case tuned.constraintExcess > 0:
		warn("the setting violates a constraint or cannot keep up with the load")
	case defaults.constraintExcess > 0:
		warn("the defaults violate a constraint or cannot keep up with the load")
	}
	run := out.freshScores.tuned[0].run
	r.Warnings = append(r.Warnings, cycles.WarningsOf(run)...)
	if p50 := run.LatencyMS.P50.Float(); run.DurationS.Float()*1000 < minWindowLatencies*p50 {
		warn("the window is shorter than %d median latencies of %s ms; raise window.measure", minWindowLatencies,
			stats.Number(p50))
	}
	if share := run.Share(result.BackupKind).Float(); share > 0.5 {
		warn("its Backup served %.0f %% of the requests", 100*share)
	}
	return r
}

// nilIfNaN returns a pointer to v, or nil for NaN, which JSON cannot represent.
func nilIfNaN(v float64) *float64 {
	if math.IsNaN(v) {
		return nil
	}
	return &v
}

func formatNumber(v *float64) string {
	if v == nil {
		return "-"
	}
	return stats.Number(*v)
}

// formatChange formats the relative difference between the tuned and the default value, with its confidence interval.
func (r *Result) formatChange() string {
	if len(r.Options) == 0 || r.Margin == nil || *r.Default == 0 {
		return "-"
	}
	percent := math.Abs(*r.Default) / 100
	return fmt.Sprintf("%+.1f ± %.1f %%", (*r.Tuned-*r.Default)/percent, *r.Margin/percent)
}

// formatSpace formats each option of the search space, with its default in brackets.
func (s *Search) formatSpace() []string {
	var parts []string
	for _, o := range s.Space {
		values := slices.Clone(o.Values)
		values[slices.Index(values, o.Default)] = "[" + o.Default + "]"
		parts = append(parts, o.Name+" "+strings.Join(values, " "))
	}
	return parts
}

// SpaceTable returns a table with the scenario of each search, and the option values that the search may try.
func (r *Report) SpaceTable() (header []string, rows [][]string) {
	var all []Search
	for _, x := range r.Results {
		all = append(all, x.Search)
	}
	for _, s := range append(all, r.Pending...) {
		for _, option := range s.formatSpace() {
			rows = append(rows, []string{s.Name, s.Scenario, option})
			s.Name, s.Scenario = "", ""
		}
	}
	return []string{"protocol", "scenario", "search space [default]"}, rows
}

// ResultTable lists the default and the tuned values side by side.
func (r *Report) ResultTable() (header []string, rows [][]string) {
	for _, x := range r.Results {
		row := []string{x.Name, formatNumber(x.Default), formatNumber(x.Tuned), x.formatChange(), fmt.Sprint(x.Runs), Options(x.Options)}
		rows = append(rows, row)
	}
	return []string{"protocol", "default " + r.Unit, "tuned " + r.Unit, "change", "runs", "setting"}, rows
}

// Settings returns the results in the form that a suite applies and records.
func (r *Report) Settings() (settings []suite.Setting) {
	for _, x := range r.Results {
		notes := x.Warnings
		if x.Runs > 0 {
			values := strings.TrimSpace(fmt.Sprintf("default %s, tuned %s %s", formatNumber(x.Default), formatNumber(x.Tuned), r.Unit))
			notes = append([]string{
				fmt.Sprintf("%s for %s: %s", r.Objective, x.Scenario, strings.TrimSuffix(values+", "+x.formatChange(), ", -")),
				fmt.Sprintf("%d of %d runs", x.Runs, r.Budget), "searched " + strings.Join(x.formatSpace(), ", "),
			}, notes...)
		}
		settings = append(settings, suite.Setting{Where: x.Where, Options: x.Options, Note: strings.Join(notes, "; ")})
	}
	return settings
}

// Name returns a label for the cells that share a setting, for example "chain topology=t2-metro".
func Name(where suite.Match) string {
	parts := []string{where["protocol"], where[suite.Variant]}
	if strings.HasPrefix(parts[1], parts[0]) {
		parts[0] = ""
	}
	for _, key := range slices.Sorted(maps.Keys(where)) {
		if key != "protocol" && key != suite.Variant {
			parts = append(parts, key+"="+where[key])
		}
	}
	return cmp.Or(strings.Join(slices.DeleteFunc(parts, func(s string) bool { return s == "" }), " "), "all cells")
}

// Options formats the options of a setting.
func Options(options map[string]string) string {
	return cmp.Or(scenario.Options{Set: options}.String(), "defaults")
}
