// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/internal/display"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/stats"
)

// differIn is part of each sentence about unequal conditions.
const differIn = " differ in "

// condition is a property of runs that a reader assumes to be equal throughout a figure.
type condition struct {
	name string
	// axes lists the suite axes whose values state the condition. Series or panels along them need no remark.
	axes []string
	// describe returns the condition of some groups, or "" if it does not apply to them.
	describe func([]*stats.Group) string
}

func (b *builder) conditions() []condition {
	if b.spec.Kind == "claims" { // each claim selects its own conditions
		return nil
	}
	return []condition{
		{"load", []string{"clients", "devices", "interval", "workload.rate", "workload.outstanding"}, describeLoads},
		{"topology", []string{"topology", "sites", "replica_sites", "placement", "uplink"}, describeEach(b.topologyName)},
		{"CPU profile", []string{"costs"}, describeEach(describeProfiles)},
	}
}

// noteUnequalSeries adds a note to each facet for each condition in which its series differ.
func (b *builder) noteUnequalSeries() {
	for _, f := range b.facets {
		names, series := newOrderedSet(), map[string][]*stats.Group{}
		for _, g := range f.groups {
			name := b.label(b.seriesName(g, b.spec.By))
			names.add(name)
			series[name] = append(series[name], g)
		}
		f.notes = append(f.notes, b.differences("The series", names.list, series, []string{b.spec.By})...)
	}
}

// unequalPanelNotes returns a sentence for each condition in which the facets differ. The facets lie along the given
// suite axes.
func (b *builder) unequalPanelNotes(axes []string) []string {
	titles, panels := newOrderedSet(), map[string][]*stats.Group{}
	for _, f := range b.facets {
		title := display.Title(f.title)
		titles.add(title)
		panels[title] = append(panels[title], f.groups...)
	}
	return b.differences("The panels", titles.list, panels, axes)
}

// differences returns a sentence for each condition in which the named parts of a figure differ. The sentence assigns
// each value of the condition to its parts.
func (b *builder) differences(subject string, names []string, parts map[string][]*stats.Group, axes []string) []string {
	var notes []string
	for _, c := range b.conditions() {
		if slices.ContainsFunc(axes, c.isStatedBy) {
			continue
		}
		values, namesByValue := newOrderedSet(), map[string][]string{}
		for _, name := range names {
			if value := c.describe(parts[name]); value != "" {
				values.add(value)
				namesByValue[value] = append(namesByValue[value], name)
			}
		}
		if len(values.list) < 2 {
			continue
		}
		var clauses []string
		for _, value := range values.list {
			clauses = append(clauses, value+" ("+strings.Join(namesByValue[value], ", ")+")")
		}
		notes = append(notes, subject+differIn+c.name+": "+strings.Join(clauses, "; ")+".")
	}
	return notes
}

func (c condition) isStatedBy(axis string) bool {
	return slices.ContainsFunc(c.axes, func(key string) bool { return axis == key || strings.HasPrefix(axis, key+".") })
}

// describeEach returns a function that lists the distinct descriptions of its groups.
func describeEach(describe func(*stats.Group) string) func([]*stats.Group) string {
	return func(groups []*stats.Group) string {
		var values []string
		for _, g := range groups {
			values = append(values, describe(g))
		}
		slices.Sort(values)
		return strings.Join(slices.Compact(values), " and ")
	}
}

// describeLoads gives the range of the clients of closed loops, and of the rates of open loops. It ignores searches for
// a peak, which adapt the load to each series by design.
func describeLoads(groups []*stats.Group) string {
	byUnit := map[string][]float64{}
	for _, g := range groups {
		if slices.ContainsFunc(g.Axes, func(a scenario.Axis) bool { return strings.HasPrefix(a.Value, "auto:") }) {
			continue
		}
		if amount, unit := loadOf(g); amount > 0 {
			byUnit[unit] = append(byUnit[unit], amount)
		}
	}
	var parts []string
	for _, unit := range sortedKeys(byUnit) {
		low, high := slices.Min(byUnit[unit]), slices.Max(byUnit[unit])
		if high == 1 {
			unit = strings.NewReplacer("clients", "client", "requests", "request").Replace(unit)
		}
		parts = append(parts, formatRange(low, high, formatLoad)+" "+unit)
	}
	return strings.Join(parts, " and ")
}

// loadOf returns the load of a group. The amount is 0 for a trace or a varying rate.
func loadOf(g *stats.Group) (amount float64, unit string) {
	w := &g.Scenario.Workload
	if w.Kind == "open" {
		return float64(w.Rate) / 1e6, "requests/s"
	}
	unit = "clients"
	if w.Outstanding > 1 {
		unit += " with " + countWithNoun(w.Outstanding, "request") + " in flight"
	}
	if w.Think > 0 {
		unit += " with a think time of " + w.Think.String()
	}
	return float64(g.Scenario.Clients), unit
}

func formatLoad(v float64) string {
	if v == float64(int64(v)) {
		return display.Decimals(v, 0)
	}
	return display.Number(v)
}

func (b *builder) topologyName(g *stats.Group) string {
	return filepath.Base(g.Records[0].Result.Topology) + b.siteNote(g.Scenario)
}

// profileNames returns the CPU profiles of a run's replicas, and the profiles that only its client hosts use.
func profileNames(r *result.Result) (replicas, clients []string) {
	if r.Sim == nil || len(r.Sim.Profiles) == 0 {
		return []string{filepath.Base(r.Costs)}, nil
	}
	for _, p := range r.Sim.Profiles {
		if p.ClientsOnly {
			clients = append(clients, p.Name)
		} else {
			replicas = append(replicas, p.Name)
		}
	}
	return replicas, clients
}

func describeProfiles(g *stats.Group) string {
	replicas, clients := profileNames(g.Records[0].Result)
	text := strings.Join(replicas, ", ")
	if len(clients) > 0 {
		text += " with clients on " + strings.Join(clients, ", ")
	}
	return text
}
