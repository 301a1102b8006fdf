// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"slices"
	"strings"

	"gonum.org/v1/plot/text"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"
)

type legendEntry struct {
	plain  bool // an area, which has no hatching
	name   string
	series Series
	shade  *Shade // instead of a series
	width  vg.Length
	row    int
	x      vg.Length
}

// lineHeight is that of the heading and of the rows of the legend, in sizes of the font.
const lineHeight = 1.45

// above is the height of heading and legend, above the axes.
func (l *layout) above() vg.Length {
	return vg.Length(l.rows+len(l.heading)) * l.style.Font * lineHeight
}

// arrangeHeading breaks the heading into lines.
func (l *layout) arrangeHeading() {
	sty := l.style.text(headingSize)
	for _, word := range strings.Fields(l.f.Heading) {
		last := len(l.heading) - 1
		if last >= 0 && sty.Width(l.heading[last]+" "+word) <= l.style.Width-2*l.style.Font {
			l.heading[last] += " " + word
			continue
		}
		l.heading = append(l.heading, word)
	}
}

// headingSize is the size of the heading, relative to other text.
const headingSize = 1.1

func (l *layout) drawHeading(c draw.Canvas) {
	sty := l.style.text(headingSize)
	sty.XAlign, sty.YAlign = text.XCenter, text.YCenter
	for i, line := range l.heading {
		y := c.Max.Y - l.style.Font*(0.3+lineHeight*(vg.Length(i)+0.5))
		c.FillText(sty, vg.Point{X: (c.Min.X + c.Max.X) / 2, Y: y}, line)
	}
}

// arrangeLegend puts the names above the axes, in as many rows as they need. A
// single series needs no legend, a shade with a name does.
func (l *layout) arrangeLegend() {
	sty := l.style.text(1)
	seen := map[string]int{}
	for _, p := range l.f.Panels {
		for _, s := range p.Series {
			if s.Silent || s.Thin || s.Name == "" || len(s.Points) == 0 {
				continue
			}
			if i, ok := seen[s.Name]; ok {
				l.legend[i].series.Markers = l.legend[i].series.Markers || s.Markers
				continue
			}
			seen[s.Name] = len(l.legend)
			s.Band = s.Band || len(p.Categories) > 0
			l.legend = append(l.legend, legendEntry{name: s.Name, series: s, plain: len(p.Categories) == 0, width: sty.Width(s.Name) + l.style.Font*3.4})
		}
	}
	if len(l.legend) < 2 {
		l.legend = nil
	}
	for _, p := range l.f.Panels {
		for i := range p.Shades {
			s := &p.Shades[i]
			if s.Name != "" && !slices.ContainsFunc(l.legend, func(e legendEntry) bool { return e.shade != nil && e.name == s.Name }) {
				l.legend = append(l.legend, legendEntry{name: s.Name, shade: s, width: sty.Width(s.Name) + l.style.Font*3.4})
			}
		}
	}
	if len(l.legend) == 0 {
		return
	}
	var x vg.Length
	for i := range l.legend {
		e := &l.legend[i]
		if x > 0 && x+e.width > l.style.Width-l.style.Font {
			l.rows++
			x = 0
		}
		e.row, e.x = l.rows, x
		x += e.width
	}
	l.rows++
}

func (l *layout) drawLegend(c draw.Canvas) {
	sty := l.style.text(1)
	sty.YAlign = text.YCenter
	line := l.style.Font * lineHeight
	// Rows are centred, each for itself.
	widths := make([]vg.Length, l.rows)
	for _, e := range l.legend {
		widths[e.row] = max(widths[e.row], e.x+e.width)
	}
	for _, e := range l.legend {
		x := c.Min.X + (c.Max.X-c.Min.X-widths[e.row])/2 + e.x + l.style.Font*0.5
		y := c.Max.Y - l.style.Font*0.3 - line*(vg.Length(len(l.heading)+e.row)+0.5)
		k := l.looks[e.name]
		end := x + l.style.Font*2
		switch {
		case e.shade != nil:
			h := l.style.Font * 0.45
			(&contents{style: l.style}).shade(&c, e.shade.Hatched, x, end, y-h, y+h)
		case e.series.Line || e.series.Steps:
			c.StrokeLine2(draw.LineStyle{Color: k.colour, Width: l.style.Line, Dashes: scaled(k.dash, l.style.Line)}, x, y, end, y)
		case e.series.Band:
			h := l.style.Font * 0.35
			box := []vg.Point{{X: x, Y: y - h}, {X: end, Y: y - h}, {X: end, Y: y + h}, {X: x, Y: y + h}}
			c.FillPolygon(lighter(k.colour, 0.75), box)
			if !e.plain {
				(&contents{style: l.style}).hatch(&c, k.marker, x, end, y-h, y+h)
			}
			c.StrokeLines(draw.LineStyle{Color: k.colour, Width: l.style.Line * 0.7}, append(box, box[0]))
		}
		if e.series.Markers {
			drawMarker(&c, k.marker, vg.Point{X: (x + end) / 2, Y: y}, l.style.Marker, k.colour, l.style.Line*0.8, false)
		}
		c.FillText(sty, vg.Point{X: end + l.style.Font*0.4, Y: y}, e.name)
	}
}
