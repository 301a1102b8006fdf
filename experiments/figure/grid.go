// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/suite"
)

// gridKind is the kind of figure whose panels are other figures of the suite.
const gridKind = "grid"

// buildGrid composes a figure from other figures, and omits those figures that are empty.
func buildGrid(d *Data, f suite.Figure) (*Figure, error) {
	if d.Suite == nil || len(d.Suite.PartsOf(&f)) == 0 {
		return nil, fmt.Errorf("figure %s: the suite has none of the figures %v", f.Name, f.Of)
	}
	f.By = d.paletteAxis(f)
	whole, out := &builder{data: d, spec: f}, &Figure{Name: f.Name, Kind: f.Kind}
	whole.applyFigureSettings(out)
	var drawn, empty []string
	for _, spec := range d.Suite.PartsOf(&f) {
		spec.Names, spec.Order, spec.Colours = f.Names, f.Order, f.Colours // the subfigures share one legend
		part, b, err := build(d.filter(f.Where), spec)
		if err != nil {
			return nil, err
		}
		if part.Empty() {
			empty = append(empty, part.Name)
			continue
		}
		letter := string(rune('a' + len(drawn)%26))
		title := "(" + letter + ") " + cmp.Or(f.Names[part.Name], part.Heading, part.Name)
		for _, p := range part.Panels {
			p.Title = strings.TrimSuffix(title+", "+p.Title, ", ")
			applyAxisSettings(&p.X, f.XLabel, f.XScale, f.XMin, f.XMax)
			applyAxisSettings(&p.Y, f.YLabel, f.YScale, f.YMin, f.YMax)
			out.Panels = append(out.Panels, p)
		}
		maps.Copy(out.colours, part.colours)
		out.thinLineLabel, drawn = cmp.Or(out.thinLineLabel, part.thinLineLabel), append(drawn, part.Name)
		whole.groups = append(whole.groups, b.groups...)
		whole.facets = append(whole.facets, &facet{title: letter, groups: b.groups, notes: b.gridNotes(part)})
	}
	if f.Height == 0 {
		out.Columns = min(len(out.stacks()), 2)
	}
	whole.setGridCaption(out, drawn, empty)
	return out, nil
}

// filter returns a copy of d with only the configurations that match m.
func (d *Data) filter(m suite.Match) *Data {
	out := *d
	out.Groups, out.Simulated = stats.Select(d.Groups, m), stats.Select(d.Simulated, m)
	out.Absent = slices.DeleteFunc(slices.Clone(d.Absent), func(a stats.Absence) bool {
		return !m.Matches(a.Group.Run, a.Group.Axes, a.Group.Scenario)
	})
	return &out
}

// paletteAxis returns the seriesAxis of a figure. For a figure of the kind "grid", it returns the seriesAxis of the
// first subfigure.
func (d *Data) paletteAxis(f suite.Figure) string { return seriesAxis(d.Suite.PartsOf(&f)[0]) }

// gridNotes returns the caption notes for one subfigure of a grid. They cover cluster sizes, how devices connect, the
// meaning of thin lines, and missing or unsteady points.
func (b *builder) gridNotes(part *Figure) []string {
	thin := slices.DeleteFunc(slices.Clone(part.Remarks), func(s string) bool { return !strings.Contains(s, "Thin lines: ") })
	unequal := slices.DeleteFunc(slices.Clone(part.Remarks), func(s string) bool { return !strings.Contains(s, differIn) })
	notes := slices.Concat([]string{b.sizeNote(), b.shapeNote(), b.toleratedFaultsNote()}, unequal, thin,
		b.omittedPointNotes(part),
		b.leftOutNotes(), []string{b.unsteadyNote()})
	return slices.DeleteFunc(notes, func(s string) bool { return s == "" })
}

// sizeNote gives the size of the clusters, if they all tolerate the same number of faults.
func (b *builder) sizeNote() string {
	if len(b.groups) == 0 {
		return ""
	}
	var sizes []float64
	f := b.groups[0].Scenario.F
	for _, g := range b.groups {
		if sizes = append(sizes, float64(g.Scenario.N)); g.Scenario.F != f {
			return ""
		}
	}
	return fmt.Sprintf("f = %d, n = %s.", f, formatRange(slices.Min(sizes), slices.Max(sizes), formatFloat))
}

// setGridCaption sets a short caption that refers to the captions of the subfigures.
func (b *builder) setGridCaption(out *Figure, drawn, empty []string) {
	var parts []string
	if len(b.groups) > 0 {
		parts = slices.Concat([]string{b.settingNote(), b.runsNote()}, b.unequalPanelNotes(nil), b.facetNotes(),
			b.caveatNotes(), []string{b.faultModelNote()},
			b.provenanceNotes(), []string{"Details are in the captions of " + strings.Join(drawn, ", ") + "."})
	}
	if len(empty) > 0 {
		parts = append(parts, "Left out for lack of data: "+strings.Join(empty, ", ")+".")
	}
	b.setCaption(out, parts)
}

// showDifferentQuantities reports whether two stacks of a grid show different quantities, so that they share no axis.
func (l *layout) showDifferentQuantities(a, b stackRange) bool {
	p, q := &l.f.Panels[a.first], &l.f.Panels[b.first]
	return l.f.Kind == gridKind && (p.X != q.X || p.Y != q.Y)
}
