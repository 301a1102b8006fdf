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
	"github.com/edgebft/edgebft/internal/format/strict"
	"gonum.org/v1/plot/vg"
)

// protocolOf returns the protocol of a run, or the first instance of its composition.
func protocolOf(s *scenario.Scenario) string {
	if len(s.Compose) > 0 {
		return s.Compose[0].Kind
	}
	return s.Protocol
}

// common returns the protocol of all groups, "" if they have several.
func common(groups []*stats.Group) string {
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

// protocolOf returns the protocol that all runs of a series have in common, "" if there is none.
func (b *builder) protocolOf(series string) string {
	if p, known := b.protocols[series]; known {
		return p
	}
	return common(slices.DeleteFunc(slices.Clone(b.groups), func(g *stats.Group) bool {
		return b.seriesName(g, seriesAxis(b.f)) != series
	}))
}

// presentStack applies the presentation of the suite file to the panels of one facet: their choice and their axes.
func (b *builder) presentStack(panels []Panel, title string) []Panel {
	f := &b.f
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
		// The panels share the horizontal axis; keys of the vertical one are about the highest panel.
		restyle(&panels[i].X, f.XLabel, f.XScale, f.XMin, f.XMax)
		if i == 0 {
			restyle(&panels[i].Y, f.YLabel, f.YScale, f.YMin, f.YMax)
		}
	}
	return panels
}

// present applies the presentation of the suite file to the whole figure: heading, size and series.
func (b *builder) present(out *Figure) {
	out.Heading = b.f.Heading
	out.Width, out.Height = onPaper(b.f.Width), onPaper(b.f.Height)
	b.arrange(out)
}

// onPaper converts a length to points.
func onPaper(l strict.Length) vg.Length { return vg.Length(l) / 1000 * vg.Millimeter }

func restyle(a *Axis, label, scale string, least, most *suite.Limit) {
	a.Label = orElse(label, a.Label)
	if scale != "" && Scale(scale) != orElse(a.Scale, Linear) {
		// Where the scale was logarithmic, a linear one begins at 0.
		a.FromZero = a.FromZero || scale == string(Linear)
		a.Scale = Scale(scale)
	}
	if a.Scale != "" && a.Scale != Linear {
		a.FromZero, a.Tight, a.Whole = false, false, false
	}
	for _, l := range []struct {
		from *suite.Limit
		to   **float64
	}{{least, &a.Min}, {most, &a.Max}} {
		if l.from != nil {
			v := float64(*l.from)
			*l.to = &v
		}
	}
}

// same reports whether a key of the suite stands for a series or category.
func (b *builder) same(key, name string) bool {
	return name == key || unmarked(name) == key ||
		name == suite.ValueName(seriesAxis(b.f), key) || name == suite.ValueName(b.f.By, key)
}

// rename returns the name that the suite gives to a series.
func (b *builder) rename(name string) string {
	if given, ok := b.f.Names[name]; ok {
		return given
	}
	for _, key := range sortedKeys(b.f.Names) {
		if b.same(key, name) {
			return display.WithEdge(b.f.Names[key], name != unmarked(name))
		}
	}
	return name
}

// label returns the text that the legend has for a series.
func (b *builder) label(name string) string {
	return (&Series{Name: b.rename(name), first: name}).label()
}

// arrange applies the order, names and colours of the suite to the series. A series can be given by its name,
// or by the value that it stands for.
func (b *builder) arrange(out *Figure) {
	known := newSet()
	find := func(key string) bool {
		return slices.ContainsFunc(known.list, func(name string) bool { return b.same(key, name) })
	}
	for _, p := range out.Panels {
		for _, s := range p.Series {
			known.add(s.Name)
		}
		for _, c := range p.Categories {
			known.add(c)
		}
	}
	var strange []string
	for _, key := range slices.Concat(b.f.Order, sortedKeys(b.f.Names), sortedKeys(b.f.Colours)) {
		if !find(key) && !slices.Contains(b.facetValues, key) && !slices.Contains(strange, key) {
			strange = append(strange, key)
		}
	}
	if len(strange) > 0 && len(known.list) > 0 {
		out.Notes = append(out.Notes, fmt.Sprintf("No series is called %s; there are: %s.", strings.Join(strange, ", "), strings.Join(known.list, ", ")))
	}
	place := func(s Series) int {
		if i := slices.IndexFunc(b.f.Order, func(key string) bool { return b.same(key, s.origin()) }); i >= 0 {
			return i
		}
		return len(b.f.Order)
	}
	out.colours = map[string]color.RGBA{}
	for i := range out.Panels {
		p := &out.Panels[i]
		for j := range p.Series {
			s := &p.Series[j]
			s.first, s.Name = s.Name, b.rename(s.Name)
			for _, key := range sortedKeys(b.f.Colours) {
				if b.same(key, s.first) {
					out.colours[s.Name] = colourOf(b.f.Colours[key])
				}
			}
		}
		for j := range p.Categories {
			p.Categories[j] = b.rename(p.Categories[j])
		}
		if len(b.f.Order) > 0 && !p.Stacked { // a stack is in the order of what it adds up
			slices.SortStableFunc(p.Series, func(x, y Series) int { return cmp.Compare(place(x), place(y)) })
		}
	}
}

// colourOf returns a colour that was checked when it was read.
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
