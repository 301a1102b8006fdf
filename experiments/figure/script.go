// SPDX-License-Identifier: Apache-2.0

package figure

import (
	_ "embed"
	"fmt"
	"image/color"
	"math"
	"slices"
	"strconv"
	"strings"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/text"
	"gonum.org/v1/plot/vg"
)

// pythonHelpers holds the Python drawing functions for the generated matplotlib scripts. The method Stub replaces the
// text between the two "# settings" lines.
//
//go:embed script.py
var pythonHelpers string

// Stub returns a matplotlib script that redraws the figure from its CSV, for authors who want to restyle it. The script
// runs from any directory.
func (r *Rendered) Stub() []byte {
	f, l := r.Figure, r.layout
	s := script{r: r}
	s.writeLine("# Draws %s.csv again, as the figure looks; change what you like. With a name of a file, it draws that:", f.Name)
	s.writeLine("#   python3 %s.py figure.pdf", f.Name)
	parts := strings.Split(pythonHelpers, "# settings")
	s.b.WriteString(parts[0])
	s.writeLine("NAME = %s", pyString(f.Name))
	s.writeLine("WIDTH, HEIGHT = %.3f, %.3f  # inches", r.Width.Points()/72, r.Height.Points()/72)
	s.writeLine("FONT, LINE, MARKER = %g, %g, %g  # points", l.style.Font.Points(), l.style.Line.Points(), 2*l.style.Marker.Points())
	s.writeLine("LOOKS = {")
	for _, name := range r.seriesNames() {
		k, drawn := r.seriesStyles[name]
		if !drawn {
			continue
		}
		s.writeLine("    %s: {\"color\": %s, \"marker\": %s, \"dashes\": %s, \"hatch\": %s},", pyString(name), hexColour(k.colour), pyMarker(k.marker), pyDashes(k.dash), pyString(pyHatches[k.marker%len(pyHatches)]))
	}
	s.writeLine("}")
	s.b.WriteString("\n" + strings.TrimSpace(parts[2]) + "\n\n")
	width, height := float64(r.Width), float64(r.Height)
	places := make([]string, len(r.Areas))
	for i, a := range r.Areas {
		places[i] = fmt.Sprintf("(%.3f, %.3f, %.3f, %.3f)", a.X0/width, 1-a.Y1/height, (a.X1-a.X0)/width, (a.Y1-a.Y0)/height)
	}
	s.writeLine("\nfig, axes = panels(%s)", strings.Join(places, ", "))
	for i := range f.Panels {
		s.writePanel(i)
	}
	s.writeLine("")
	top := 1 - float64(l.style.Font)*0.3/height
	for _, line := range l.heading {
		s.writeLine("fig.text(0.5, %.3f, %s, size=%g * FONT, ha=\"center\", va=\"top\")", top, pyString(line), headingTextScale)
		top -= float64(l.style.Font) * lineHeight / height
	}
	for row := range l.legendRowCount {
		var names, marks []string
		for _, e := range l.legend {
			if e.row == row && e.caveat != nil {
				marks = append(marks, pyString(e.name)+": "+pyString(e.caveat.column))
			} else if e.row == row {
				names = append(names, pyString(e.name)+": "+pyString(e.label))
			}
		}
		s.writeLine("legend(fig, axes, {%s}, {%s}, top=%.3f, size=%.2f)", strings.Join(names, ", "), strings.Join(marks, ", "), top, l.legendTextScale)
		top -= float64(l.legendFontSize()) * lineHeight / height
	}
	s.writeLine("\nsave(fig)")
	return []byte(s.b.String())
}

// seriesNames returns the names of all series, in order of appearance.
func (r *Rendered) seriesNames() []string {
	all := newOrderedSet()
	for _, p := range r.Figure.Panels {
		for _, s := range p.Series {
			all.add(s.Name)
		}
	}
	return all.list
}

type script struct {
	r *Rendered
	b strings.Builder
}

func (s *script) writeLine(format string, args ...any) { fmt.Fprintf(&s.b, format+"\n", args...) }

func (s *script) writePanel(i int) {
	p, plt := &s.r.Figure.Panels[i], s.r.layout.plots[i]
	s.writeLine("\nax = axes[%d]", i)
	for _, x := range p.Shades {
		s.writeLine("shade(ax, %s, %s%s%s)", pyNumber(x.From), pyNumber(x.To), pyKeywordArg("name", x.Name != "", pyString(x.Name)), pyKeywordArg("hatched", x.Hatched, "True"))
	}
	if p.Reference != nil {
		s.writeLine("ax.axhline(%s, color=\"#808080\", linewidth=0.6 * LINE, zorder=1)", pyNumber(*p.Reference))
	}
	for _, m := range p.Marks {
		s.writeLine("ax.axvline(%s, color=\"#808080\", linewidth=0.6 * LINE, linestyle=(0, (3, 3)), zorder=1)",
			pyNumber(m.X))
	}
	for _, g := range p.Guides {
		var xs, ys []string
		for _, pt := range g.Points {
			xs, ys = append(xs, pyNumber(pt[0])), append(ys, pyNumber(pt[1]))
		}
		s.writeLine(`ax.plot([%s], [%s], color="#808080", linewidth=0.6 * LINE, linestyle=(0, (2, 2)), scalex=False, `+
			"scaley=False, zorder=1)", strings.Join(xs, ", "), strings.Join(ys, ", "))
	}
	names := make([]string, len(p.Series))
	for j := range p.Series {
		names[j] = pyString(p.Series[j].Name)
	}
	switch {
	case len(p.Categories) > 0:
		categories := make([]string, len(p.Categories))
		for j, c := range p.Categories {
			categories[j] = pyString(c)
		}
		s.writeLine("bars(ax, %d, [%s], [%s]%s)", i+1, strings.Join(names, ", "), strings.Join(categories, ", "), pyKeywordArg("stacked", p.Stacked, "True"))
	case len(p.Rows) > 0:
		for j := range p.Series {
			s.writeLine("spans(ax, %d, %s, color=%s)", i+1, names[j],
				hexColour(protocolStyle(p.Series[j].nameBeforeRename()).style().colour))
		}
	default:
		for j := range p.Series {
			x := &p.Series[j]
			s.writeLine("curve(ax, %d, %s%s%s%s%s%s%s%s)", i+1, names[j], pyKeywordArg("line", x.Thin, `"thin"`), pyKeywordArg("markers", !x.Markers, "False"), pyKeywordArg("joined", !x.Line && !x.Steps, "False"),
				pyKeywordArg("steps", x.Steps, "True"), pyKeywordArg("band", x.Band, "True"), pyKeywordArg("gap", x.Gap > 0, pyNumber(x.Gap)), pyKeywordArg("silent", x.Silent, "True"))
		}
	}
	for _, t := range s.r.layout.painters[i].texts {
		s.writeLine("ax.text(%.3f, %.3f, %s, size=%g * FONT, color=%s, ha=%s, va=%s, transform=ax.transAxes)", t.x, t.y, pyString(t.text), t.size, hexColour(t.style.Color), pyString(pyXAlign[t.style.XAlign]), pyString(pyYAlign[t.style.YAlign]))
	}
	fr := &s.r.layout.frames[i]
	if fr.title != "" {
		s.writeLine("ax.set_title(%s, size=FONT, pad=0.5 * FONT)", pyString(fr.title))
	}
	for _, a := range []struct {
		name, label string
		scale       Scale
		axis        *plot.Axis
		labelled    bool
	}{{"x", fr.xLabel, p.X.Scale, &plt.X, fr.hasXTickLabels}, {"y", fr.yLabel, p.Y.Scale, &plt.Y, fr.hasYTickLabels}} {
		if a.scale == Log || a.scale == Log2 {
			s.writeLine("ax.set_%sscale(\"log\")", a.name)
		}
		var ticks []string
		for _, t := range visibleTicks(a.axis) {
			if t.Label == "" {
				continue
			}
			if !a.labelled {
				t.Label = ""
			}
			ticks = append(ticks, pyNumber(t.Value)+": "+pyString(t.Label))
		}
		names := a.axis.Tick.Label
		minor := a.scale == Log && slices.ContainsFunc(a.axis.Tick.Marker.Ticks(a.axis.Min, a.axis.Max), func(t plot.Tick) bool { return t.Label == "" })
		s.writeLine("axis(ax, \"%s\", %s, (%s, %s), {%s}%s%s%s)", a.name, pyString(a.label), pyNumber(a.axis.Min), pyNumber(a.axis.Max), strings.Join(ticks, ", "), pyKeywordArg("minor", minor, "True"), pyKeywordArg("rotation", names.Rotation != 0, pyNumber(math.Round(names.Rotation*180/math.Pi))),
			pyKeywordArg("size", names.Font.Size < s.r.layout.style.Font*0.9, pyNumber(float64(names.Font.Size/s.r.layout.style.Font))))
	}
}

// pyKeywordArg formats a Python keyword argument, or returns "" if it is not needed.
func pyKeywordArg(name string, needed bool, value string) string {
	if !needed {
		return ""
	}
	return ", " + name + "=" + value
}

var (
	pyHatches = [len(hatchDirections)]string{"", "////", "----", `\\\\`, "||||", "xxxx", "++++", "//--", `\\||`, "//||", `\\--`, "xx--"}

	pyXAlign = map[text.XAlignment]string{text.XLeft: "left", text.XCenter: "center", text.XRight: "right"}
	pyYAlign = map[text.YAlignment]string{text.YBottom: "bottom", text.YCenter: "center", text.YTop: "top"}
)

// pyMarker returns matplotlib's name for a marker. If the marker has no such name, pyMarker returns the marker's corner
// points.
func pyMarker(kind int) string {
	m := markers[kind]
	if m.matplotlibName != "" {
		return pyString(m.matplotlibName)
	}
	var parts []string
	for _, p := range append(slices.Clone(m.outline), m.outline[0]) {
		parts = append(parts, "("+pyNumber(float64(p.X))+", "+pyNumber(float64(p.Y))+")")
	}
	return "(" + strings.Join(parts, ", ") + ")"
}

// pyDashes formats a dash pattern as a Python tuple. Both matplotlib and this package measure dashes in line widths.
func pyDashes(d []vg.Length) string {
	if len(d) == 0 {
		return "()"
	}
	parts := make([]string, len(d))
	for i := range d {
		parts[i] = pyNumber(float64(d[i]))
	}
	return "(" + strings.Join(parts, ", ") + ")"
}

func pyNumber(v float64) string { return strconv.FormatFloat(v, 'g', 6, 64) }

func hexColour(c color.Color) string {
	r, g, b, _ := c.RGBA()
	return fmt.Sprintf(`"#%02X%02X%02X"`, r>>8, g>>8, b>>8)
}

// pyString returns a Python string literal. For printable text, Go's syntax is the same.
func pyString(s string) string { return strconv.Quote(s) }
