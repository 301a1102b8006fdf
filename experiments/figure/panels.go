// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"cmp"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/internal/display"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/suite"
)

const workloadAxis = "workload.app"

// Two derived axes, which are not keys of a scenario. The axis accessAxis distinguishes whether devices connect
// directly, through portals or through device gateways. radioUseAxis distinguishes whether each device has its own
// radio or shares the radio of a concentrator with other devices.
const accessAxis, radioUseAxis = "access", "radio use"

// connectionKeysByAxis lists the related scenario keys for each axis that describes how devices connect. If Figure.By
// or Figure.X is one of those keys, the figure is meant to compare the axis's values, so it is not split into panels
// along that axis.
var connectionKeysByAxis = map[string][]string{
	accessAxis: {"portals"}, radioUseAxis: {"radios", "client_hosts"}, "portals": {"portals", "gateways.count"},
}

// facetValue returns a group's value on a suite axis that divides a figure into facets.
func facetValue(g *stats.Group, axis string) string {
	switch {
	case axis == radioUseAxis:
		return g.RadioUse()
	case axis != accessAxis:
		return g.Value(axis)
	case g.Scenario.Gateways.Options().Portals:
		return "through portals"
	}
	return g.Entry()
}

// facet holds the result groups that are drawn in one cell of a figure's grid. A figure that is not divided has one
// facet without a title.
type facet struct {
	title  string
	groups []*stats.Group
	notes  []string
}

// facetAxes returns the axes that split a figure into panels, with the fastest-changing axis last:
//   - the axis in the figure's key "panel_by";
//   - each of the axes for workload, topology, radios and portals, if a series would otherwise mix several values of
//     that axis;
//   - accessAxis, if devices reach the replicas in more than one way.
//
// Figures of the kinds "bars" and "claims" are not split by the axes in connectionKeysByAxis, because these figures
// show values relative to a baseline.
func facetAxes(f suite.Figure, groups []*stats.Group) []string {
	var axes []string
	switch {
	case f.PanelBy == suite.OnePanel || f.Kind == "disclosure":
		return nil
	case f.PanelBy != "":
		axes = []string{f.PanelBy}
	}
	for _, axis := range []string{workloadAxis, "topology", accessAxis, radioUseAxis, "portals"} {
		keys := connectionKeysByAxis[axis]
		if keys != nil && (f.Kind == "bars" || f.Kind == "claims") || slices.Contains(keys, f.By) || slices.Contains(keys, f.X) {
			continue
		}
		first := map[string]string{}
		if slices.ContainsFunc(groups, func(g *stats.Group) bool {
			key := ""
			if axis != accessAxis {
				key = seriesValue(g, f.By)
			}
			for _, a := range axes {
				key += "\x00" + facetValue(g, a)
			}
			if _, seen := first[key]; !seen {
				first[key] = facetValue(g, axis)
			}
			return first[key] != facetValue(g, axis)
		}) {
			axes = slices.Insert(axes, 0, axis)
		}
	}
	return axes
}

// splitIntoFacets distributes the groups over facets, in the order of the suite file. If the facets form a complete
// table with several rows and one column per value of the last axis, it returns the number of columns. Otherwise it
// returns 0.
func (b *builder) splitIntoFacets() (columns int) {
	axes := facetAxes(b.spec, b.groups)
	if len(axes) == 0 || len(b.groups) == 0 {
		b.facets = []*facet{{groups: b.groups}}
		return 0
	}
	sorted := slices.Clone(b.groups)
	compare := func(x, y *stats.Group) int {
		for _, axis := range axes {
			u, v := facetValue(x, axis), facetValue(y, axis)
			if c := cmp.Or(b.data.axisValueIndex(axis, u)-b.data.axisValueIndex(axis, v), cmp.Compare(trailingNumber(u), trailingNumber(v)), cmp.Compare(u, v)); c != 0 {
				return c
			}
		}
		return 0
	}
	slices.SortStableFunc(sorted, compare)
	across, down := newOrderedSet(), newOrderedSet()
	for i, g := range sorted {
		if i == 0 || compare(sorted[i-1], g) != 0 {
			var parts []string
			for _, axis := range slices.Backward(axes) {
				parts = append(parts, b.facetTitle(axis, facetValue(g, axis)))
			}
			across.add(parts[0])
			down.add(strings.Join(parts[1:], ", "))
			b.facets = append(b.facets, &facet{title: strings.Join(parts, ", ")})
		}
		last := b.facets[len(b.facets)-1]
		last.groups = append(last.groups, g)
	}
	if len(down.list) > 1 && len(across.list)*len(down.list) == len(b.facets) {
		return len(across.list)
	}
	return 0
}

// facetTitle returns the panel title for one axis value. The figure's "names" key can override it.
func (b *builder) facetTitle(axis, value string) string {
	b.facetValues = append(b.facetValues, value)
	switch name, renamed := b.spec.Names[value]; {
	case renamed:
		return name
	case value == "" && axis == "run":
		return "matrix"
	case value == "":
		return "no " + axis
	case axis == workloadAxis || axis == accessAxis || axis == radioUseAxis:
		return value
	case axis == "radios" && value == suite.OwnRadios:
		return "own radios"
	}
	return suite.ValueName(axis, value)
}

// facetNotes returns each note once. A note that does not apply to all facets is prefixed with its facets' titles.
func (b *builder) facetNotes() []string {
	all, titles := newOrderedSet(), map[string][]string{}
	for _, f := range b.facets {
		for _, note := range f.notes {
			if all.add(note); !slices.Contains(titles[note], display.Title(f.title)) {
				titles[note] = append(titles[note], display.Title(f.title))
			}
		}
	}
	for i, note := range all.list {
		if len(titles[note]) < len(b.facets) {
			all.list[i] = "[" + strings.Join(titles[note], "; ") + "] " + note
		}
	}
	return all.list
}
