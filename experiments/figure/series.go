// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"fmt"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/suite"
)

// splitIntoSeries splits the groups into series along seriesAxis. If two groups of a series would have the same
// horizontal position, the axis values in which they differ are added to the series' name, so that no point hides
// another. Groups with different faults or attacks are split too, so that a faulty run never joins a fault-free curve.
// The names are in the order of the suite file.
func (b *builder) splitIntoSeries(place func(*stats.Group) string, along ...string) (names []string, series map[string][]*stats.Group) {
	by := seriesAxis(b.spec)
	skip := map[string]bool{by: true, "seed": true}
	for _, a := range along {
		skip[a] = true
	}
	// Names are chosen for all facets together, so that one legend fits them all.
	var all []*stats.Group
	facetOf := map[*stats.Group]string{}
	for _, f := range b.facets {
		for _, g := range f.groups {
			all, facetOf[g] = append(all, g), f.title+"\x00"
		}
	}
	axes := append([]string{"run"}, axesOf(all)...)
	// Pick a reference group for each series, fault-free if possible. A group whose conditions differ from the reference
	// forms a separate series, whose name ends with the name of the group's entry in the suite's "runs" list.
	conditions, reference := map[*stats.Group]string{}, map[string]*stats.Group{}
	faultFree := func(g *stats.Group) bool { return len(g.Scenario.Faults)+len(g.Scenario.Adversaries) == 0 }
	for _, g := range all {
		conditions[g] = conditionsOf(g.Scenario) + g.Entry() + g.RadioUse()
		name := facetOf[g] + b.seriesName(g, by)
		if u := reference[name]; u == nil || faultFree(g) && !faultFree(u) {
			reference[name] = g
		}
	}
	deviates := func(g *stats.Group) bool {
		u := reference[facetOf[g]+b.seriesName(g, by)]
		return g.Run != u.Run && conditions[g] != conditions[u]
	}
	// distinguishingAxis returns an axis on which two groups differ and that is not yet part of the names.
	distinguishingAxis := func(x, y *stats.Group, choose func(path string) bool) string {
		for _, path := range axes {
			if !skip[path] && choose(path) && x.Value(path) != y.Value(path) {
				return path
			}
		}
		return ""
	}
	var extra []string
	for {
		nameOf, named := map[*stats.Group]string{}, map[string][]*stats.Group{}
		taken, first := map[string]*stats.Group{}, map[string]*stats.Group{}
		nextAxis := ""
		for _, g := range all {
			name := b.seriesName(g, by)
			if b.spec.Kind == "bars" && b.spec.By == by { // a bar must be in the same series as its baseline
				name = "all protocols"
			}
			if g.Run != "" && (skip["run"] || deviates(g)) && by != "run" { // g.Run is empty for the suite's main matrix
				name += " " + g.Run
			}
			for _, path := range extra {
				name += " " + seriesValue(g, path)
			}
			line := facetOf[g] + name
			key := line + "\x00" + place(g)
			if o := taken[key]; o != nil && o.Same(g) { // draw a cell once, even if it belongs to two runs of the suite
				continue
			}
			nameOf[g], named[name] = name, append(named[name], g)
			if o := taken[key]; o != nil && nextAxis == "" {
				nextAxis = distinguishingAxis(o, g, func(string) bool { return true })
			}
			taken[key] = g
			if o := first[line]; o == nil {
				first[line] = g
			} else if nextAxis == "" && conditions[o] != conditions[g] {
				nextAxis = distinguishingAxis(o, g, affectsConditions)
			}
		}
		if nextAxis == "" {
			b.protocolBySeries, series = map[string]string{}, map[string][]*stats.Group{}
			for _, g := range b.groups {
				name, drawn := nameOf[g]
				if !drawn {
					continue
				}
				if series[name] == nil {
					names, b.protocolBySeries[name] = append(names, name), commonProtocol(named[name])
				}
				series[name] = append(series[name], g)
			}
			slices.SortStableFunc(names, func(x, y string) int {
				return b.data.axisValueIndex(by, series[x][0].Value(by)) - b.data.axisValueIndex(by, series[y][0].Value(by))
			})
			return names, series
		}
		if skip[nextAxis] = true; nextAxis != "run" {
			extra = append(extra, nextAxis)
		}
	}
}

// conditionsOf describes a run's faults, attacks and settings, excluding protocol, size and load. It lists the kinds of
// faults and attacks but not their number, which grows with the cluster size.
func conditionsOf(s *scenario.Scenario) string {
	w := &s.Workload
	seen := newOrderedSet()
	for i := range s.Faults {
		seen.add("fault " + s.Faults[i].Kind)
	}
	for i := range s.Adversaries {
		seen.add("attack " + s.Adversaries[i].Attack)
	}
	slices.Sort(seen.list)
	return fmt.Sprint(seen.list, s.Loss, s.Duplicate, s.Reorder, w.App, w.Kind, w.Trace)
}

// affectsConditions reports whether an axis can cause groups to run under different conditions.
func affectsConditions(path string) bool {
	key, _, _ := strings.Cut(path, "[")
	return slices.Contains([]string{
		"run", suite.Variant, "faults", "adversaries", "gateways", "portals", "radios", "client_hosts",
		"loss", "duplicate", "reorder", "workload.app", "workload.kind", "workload.trace",
	}, key)
}

func axesOf(groups []*stats.Group) []string {
	s := newOrderedSet()
	for _, g := range groups {
		for _, a := range g.Axes {
			s.add(a.Path)
		}
	}
	return s.list
}
