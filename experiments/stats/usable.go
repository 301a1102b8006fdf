// SPDX-License-Identifier: Apache-2.0

package stats

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/internal/display"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/experiments/suite"
)

// isUnusable reports whether a run's measurement is missing, invalid, or undecided without a usable value.
func isUnusable(r *store.Record) bool {
	x := r.Result
	return x == nil || !x.Validity.Valid && len(x.Validity.Reasons) > 0 || x.Steady.Undecided && !isImprecise(r)
}

// isImprecise reports whether a run missed its precision, but is shown with its interval. A probe of a search is never
// shown, because the search has ignored it, and its noise could pass for the peak.
func isImprecise(r *store.Record) bool {
	return r.Result != nil && r.Result.Steady.Imprecise && !slices.ContainsFunc(r.Manifest.Axes, isProbe)
}

// WithRunInterval adds an interval to s, the summary of a metric of the group, if some run missed its precision and the
// runs are too few for an interval of their own. The interval is the widest 95 % confidence interval of those runs.
// Only rates of requests and the median latency have such an interval.
func (g *Group) WithRunInterval(m Metric, s Summary) Summary {
	var width float64
	for _, r := range g.Records {
		if !isImprecise(r) {
			continue
		}
		switch m.Name {
		case "goodput", "throughput":
			width = max(width, r.Result.Steady.Interval.Float())
		case "latency_p50":
			width = max(width, r.Result.Steady.LatencyInterval.Float())
		}
	}
	if s.N > 0 && !s.HasCI && width > 0 && width < 1 { // a width of 1 means that the run gives no interval
		s.Lo, s.Hi, s.HasCI = s.Median*(1-width), s.Median*(1+width), true
	}
	return s
}

// valueIfUsable is like Metric.Of, but returns false for an unusable run. The metric "audit" is exempt, because it is a
// verdict that does not depend on the measurement.
func (m Metric) valueIfUsable(r *store.Record) (float64, bool) {
	if isUnusable(r) && m.Name != "audit" {
		return 0, false
	}
	return m.Of(r.Result)
}

// Usable returns the groups without their unusable runs. [Groups] keeps an unusable run only if it violated safety.
func Usable(groups []*Group) []*Group {
	var out []*Group
	for _, g := range groups {
		if g.anyRun(isUnusable) {
			g = new(*g)
			g.Records = slices.DeleteFunc(slices.Clone(g.Records), isUnusable)
		}
		if len(g.Records) > 0 {
			out = append(out, g)
		}
	}
	return out
}

// labelWithout returns the display name of a group, omitting the coordinates under paths.
func (g *Group) labelWithout(paths ...string) string {
	c := *g
	c.Axes = slices.DeleteFunc(slices.Clone(g.Axes), func(a scenario.Axis) bool { return isUnderPath(a.Path, paths...) })
	return display.Series(c.Label())
}

// Omitted returns a note that counts the records excluded from the statistics, and names the series that have no usable
// run left. It returns "" if all records are used.
func Omitted(records []*store.Record, groups []*Group) string {
	series := func(r *store.Record) string {
		g := Group{Run: r.Manifest.Run, Axes: r.Manifest.Axes, Scenario: &scenario.Scenario{Protocol: "the matrix"}}
		return g.labelWithout("seed", "clients", "workload.rate")
	}
	used, named, counts := map[string]bool{}, map[string]bool{}, map[result.State]int{}
	for _, g := range Usable(groups) {
		for _, r := range g.Records {
			used[r.Manifest.Cell], named[series(r)] = true, true
		}
	}
	var parts, lost []string
	total := 0
	for _, r := range withoutRepeatedProbes(records) {
		if used[r.Manifest.Cell] {
			continue
		}
		total++
		counts[r.State()]++
		if name := series(r); !named[name] {
			named[name], lost = true, append(lost, name)
		}
	}
	if total == 0 {
		return shortWindowNote(groups)
	}
	for _, reason := range slices.Sorted(maps.Keys(counts)) {
		parts = append(parts, fmt.Sprintf("%d %s", counts[reason], reason))
	}
	text := fmt.Sprintf("Figures and conclusions leave out %d of %s: %s.",
		total, countWithNoun(len(records), "run"), joinWithAnd(parts))
	if len(lost) > 0 {
		text += " No usable run remains of " + joinWithAnd(lost) + "."
	}
	return strings.TrimSpace(text + " " + shortWindowNote(groups))
}

// Absence describes a gap in a suite's results: a configuration that has no usable run. If the suite searches for a
// load automatically, all loads of that search count as one configuration.
type Absence struct {
	// Group has the coordinates, and no records.
	Group *Group
	// Reason is the state of one of the configuration's runs, or "missing" if no run is recorded.
	Reason string

	hitCPULimit bool // a run exceeded the CPU limit
}

// Absences returns the configurations that occur in a suite's cells but are missing from the groups. It compares
// coordinates, because the identifiers of cells change with the model version.
func Absences(cells []*suite.Cell, records []*store.Record, groups []*Group) []Absence {
	key := func(run string, axes []scenario.Axis) string {
		values := map[string]string{}
		for _, a := range axes {
			if values[a.Path] = a.Value; isProbe(a) {
				values[a.Path] = "auto"
			}
		}
		delete(values, "seed")
		return fmt.Sprint(run, values)
	}
	seen, stopped, states := map[string]bool{}, map[string]bool{}, map[string]string{}
	for _, g := range Usable(groups) {
		seen[key(g.Run, g.Axes)] = true
	}
	for _, r := range records {
		if isUnusable(r) {
			k := key(r.Manifest.Run, r.Manifest.Axes)
			states[k], stopped[k] = r.Manifest.State, stopped[k] || r.Stopped()
		}
	}
	var out []Absence
	for _, c := range cells {
		own := key(c.Run, c.Axes)
		reason := cmp.Or(states[own], string(store.Missing))
		for _, p := range c.Positions() {
			if k := key(p.Run, p.Axes); !seen[k] {
				g := &Group{Run: p.Run, Axes: p.Axes, Scenario: c.Scenario}
				seen[k], out = true, append(out, Absence{Group: g, Reason: reason, hitCPULimit: stopped[own]})
			}
		}
	}
	return out
}
