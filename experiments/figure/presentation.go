// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"cmp"
	"fmt"
	"image/color"
	"slices"
	"strconv"
	"strings"

	"github.com/edgebft/edgebft/experiments/internal/display"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/suite"
	"github.com/edgebft/edgebft/internal/base/strict"
	"gonum.org/v1/plot/vg"
)

// protocolOf returns the protocol of a run, or the first instance of its composition.
func protocolOf(s *scenario.Scenario) string {
	if len(s.Compose) > 0 {
		return s.Compose[0].Kind
	}
	return s.Protocol
}

// commonProtocol returns the protocol that all groups share, or "" if their protocols differ.
func commonProtocol(groups []*stats.Group) string {
	first := ""
	for i, g := range groups {
		if p := protocolOf(g.Scenario); i == 0 {
			first = p
		} else if p != first {
			return ""
		}
	}
	return first
}

// protocolOf returns the protocol that all runs of a series share, or "" if they share none.
func (b *builder) protocolOf(series string) string {
	if p, known := b.protocolBySeries[series]; known {
		return p
	}
	return commonProtocol(slices.DeleteFunc(slices.Clone(b.groups), func(g *stats.Group) bool {
		return b.seriesName(g, seriesAxis(b.spec)) != series
	}))
}

// applyPanelSettings applies the suite file's panel selection and axis settings to the panels of one facet.
func (b *builder) applyPanelSettings(panels []Panel, title string) []Panel {
	f := &b.spec
	names := suite.PanelNames(f.Kind)
	for i := range panels {
		p := &panels[i]
		if len(names) == len(panels) {
			p.Name = names[i]
		}
		p.Title = orElse(p.Title, title)
		for j := range p.Series {
			p.Series[j].Protocol = b.protocolOf(p.Series[j].Name)
		}
	}
	if len(f.Panels) > 0 {
		panels = slices.DeleteFunc(panels, func(p Panel) bool { return !slices.Contains(f.Panels, p.Name) })
	}
	for i := range panels {
		// The panels share the horizontal axis. Settings for the vertical axis apply only to the top panel.
		applyAxisSettings(&panels[i].X, f.XLabel, f.XScale, f.XMin, f.XMax)
		if i == 0 {
			applyAxisSettings(&panels[i].Y, f.YLabel, f.YScale, f.YMin, f.YMax)
		}
	}
	return panels
}

// applyFigureSettings applies the suite file's settings for the figure as a whole: heading, size and series.
func (b *builder) applyFigureSettings(out *Figure) {
	out.Heading = b.spec.Heading
	out.Width, out.Height = toTypographicPoints(b.spec.Width), toTypographicPoints(b.spec.Height)
	b.arrangeSeries(out)
}

// toTypographicPoints converts a length to typographic points.
func toTypographicPoints(l strict.Length) vg.Length { return vg.Length(l) / 1000 * vg.Millimeter }

func applyAxisSettings(a *Axis, label, scale string, lower, upper *suite.Limit) {
	a.Label = orElse(label, a.Label)
	if scale != "" && Scale(scale) != orElse(a.Scale, Linear) {
		// An axis that changes from logarithmic to linear begins at 0.
		a.FromZero = a.FromZero || scale == string(Linear)
		a.Scale = Scale(scale)
	}
	if a.Scale != "" && a.Scale != Linear {
		a.FromZero, a.Tight, a.Whole = false, false, false
	}
	for _, l := range []struct {
		from *suite.Limit
		to   **float64
	}{{lower, &a.Min}, {upper, &a.Max}} {
		if l.from != nil {
			v := float64(*l.from)
			*l.to = &v
		}
	}
}

// keyMatches reports whether a key in the suite file refers to the named series or category.
func (b *builder) keyMatches(key, name string) bool {
	return name == key || withoutEdgeSuffix(name) == key ||
		name == suite.ValueName(seriesAxis(b.spec), key) || name == suite.ValueName(b.spec.By, key)
}

// customName returns the name that the suite gives to a series.
func (b *builder) customName(name string) string {
	if given, ok := b.spec.Names[name]; ok {
		return given
	}
	for _, key := range sortedKeys(b.spec.Names) {
		if b.keyMatches(key, name) {
			return display.WithEdge(b.spec.Names[key], name != withoutEdgeSuffix(name))
		}
	}
	return name
}

// label returns the text that the legend has for a series.
func (b *builder) label(name string) string {
	return (&Series{Name: b.customName(name), originalName: name}).label()
}

// arrangeSeries applies the suite's order, names and colours to the series. The suite can refer to a series by its name
// or by its axis value.
func (b *builder) arrangeSeries(out *Figure) {
	known := newOrderedSet()
	find := func(key string) bool {
		return slices.ContainsFunc(known.list, func(name string) bool { return b.keyMatches(key, name) })
	}
	for _, p := range out.Panels {
		for _, s := range p.Series {
			known.add(s.Name)
		}
		for _, c := range p.Categories {
			known.add(c)
		}
	}
	var unknown []string
	for _, key := range slices.Concat(b.spec.Order, sortedKeys(b.spec.Names), sortedKeys(b.spec.Colours)) {
		if !find(key) && !slices.Contains(b.facetValues, key) && !slices.Contains(unknown, key) {
			unknown = append(unknown, key)
		}
	}
	if len(unknown) > 0 && len(known.list) > 0 {
		out.Notes = append(out.Notes, fmt.Sprintf("No series is called %s; there are: %s.", strings.Join(unknown, ", "), strings.Join(known.list, ", ")))
	}
	place := func(s Series) int {
		if i := slices.IndexFunc(b.spec.Order, func(key string) bool { return b.keyMatches(key, s.nameBeforeRename()) }); i >= 0 {
			return i
		}
		return len(b.spec.Order)
	}
	out.colours = map[string]color.RGBA{}
	for i := range out.Panels {
		p := &out.Panels[i]
		for j := range p.Series {
			s := &p.Series[j]
			s.originalName, s.Name = s.Name, b.customName(s.Name)
			for _, key := range sortedKeys(b.spec.Colours) {
				if b.keyMatches(key, s.originalName) {
					out.colours[s.Name] = colourOf(b.spec.Colours[key])
				}
			}
		}
		for j := range p.Categories {
			p.Categories[j] = b.customName(p.Categories[j])
		}
		if len(b.spec.Order) > 0 && !p.Stacked { // stacked series must stay in stacking order
			slices.SortStableFunc(p.Series, func(x, y Series) int { return cmp.Compare(place(x), place(y)) })
		}
	}
}

// colourOf converts a colour that the suite parser has already validated.
func colourOf(c suite.Colour) color.RGBA {
	if i := slices.Index(suite.ColourNames(), string(c)); i >= 0 {
		return colours[i]
	}
	v, err := strconv.ParseUint(strings.TrimPrefix(string(c), "#"), 16, 32)
	if err != nil {
		return colours[black]
	}
	return color.RGBA{uint8(v >> 16), uint8(v >> 8), uint8(v), 0xFF}
}
