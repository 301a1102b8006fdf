// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"slices"
	"strings"

	"gonum.org/v1/plot/text"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"

	"github.com/edgebft/edgebft/experiments/internal/display"
)

type legendEntry struct {
	isSolidArea bool // an area, which has no hatching
	name        string
	label       string // the name as it is displayed
	series      Series
	shade       *Shade  // set if the entry explains a shade instead of a series
	caveat      *caveat // set if the entry explains a caveat instead of a series
	width       vg.Length
	row         int
	x           vg.Length
}

// label returns the name that the suite file assigns to a series, or else the series' standard display name.
func (s *Series) label() string {
	if s.Name != s.nameBeforeRename() {
		return s.Name
	}
	return display.Series(s.Name)
}

// lineHeight is the height of a line of the heading or the legend, in multiples of the font size.
const lineHeight = 1.45

// headerHeight is the height of heading and legend, above the axes.
func (l *layout) headerHeight() vg.Length {
	return vg.Length(len(l.heading))*l.style.Font*lineHeight + l.legendHeight()
}

func (l *layout) legendFontSize() vg.Length { return l.style.Font * vg.Length(l.legendTextScale) }

func (l *layout) legendHeight() vg.Length {
	return vg.Length(l.legendRowCount) * l.legendFontSize() * lineHeight
}

// caveatStyle is the style of a caveat's mark in the legend and above a bar.
var caveatStyle = seriesStyle{colour: rgb(0x555555), marker: circle}

// arrangeHeading breaks the heading into lines.
func (l *layout) arrangeHeading() {
	sty := l.style.textStyle(headingTextScale)
	for _, word := range strings.Fields(l.f.Heading) {
		last := len(l.heading) - 1
		if last >= 0 && sty.Width(l.heading[last]+" "+word) <= l.style.Width-2*l.style.Font {
			l.heading[last] += " " + word
			continue
		}
		l.heading = append(l.heading, word)
	}
}

// headingTextScale is the size of the heading, relative to other text.
const headingTextScale = 1.1

func (l *layout) drawHeading(c draw.Canvas) {
	sty := l.style.textStyle(headingTextScale)
	sty.XAlign, sty.YAlign = text.XCenter, text.YCenter
	for i, line := range l.heading {
		y := c.Max.Y - l.style.Font*(0.3+lineHeight*(vg.Length(i)+0.5))
		c.FillText(sty, vg.Point{X: (c.Min.X + c.Max.X) / 2, Y: y}, line)
	}
}

// collectLegendEntries collects the entries of the legend: series, shades with a name, and the caveats that points
// have. A single series needs no entry.
func (l *layout) collectLegendEntries() {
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
			l.legend = append(l.legend, legendEntry{name: s.Name, label: s.label(), series: s, isSolidArea: len(p.Categories) == 0})
		}
	}
	if len(l.legend) < 2 && !l.f.hasEmptySeries() {
		l.legend = nil
	}
	if name := l.f.thinLineLabel; name != "" {
		l.legend = append(l.legend, legendEntry{name: name, label: name, series: Series{Thin: true}})
	}
	for _, p := range l.f.Panels {
		for i := range p.Shades {
			s := &p.Shades[i]
			if s.Name != "" && !slices.ContainsFunc(l.legend, func(e legendEntry) bool { return e.shade != nil && e.name == s.Name }) {
				l.legend = append(l.legend, legendEntry{name: s.Name, label: s.Name, shade: s})
			}
		}
	}
	for i := range caveats {
		if slices.ContainsFunc(l.f.Panels, func(p Panel) bool { return p.hasCaveat(&caveats[i]) }) {
			l.legend = append(l.legend, legendEntry{name: caveats[i].text, label: caveats[i].text, caveat: &caveats[i]})
		}
	}
}

// hasEmptySeries reports whether some series has no points to draw. The legend must then identify the series that
// remain.
func (f *Figure) hasEmptySeries() bool {
	return slices.ContainsFunc(f.Panels, func(p Panel) bool {
		return slices.ContainsFunc(p.Series, func(s Series) bool { return !s.Thin && !s.Silent && len(s.Points) == 0 })
	})
}

// hasCaveat reports whether a panel draws a point with a caveat.
func (p *Panel) hasCaveat(c *caveat) bool {
	return slices.ContainsFunc(p.Series, func(s Series) bool {
		return slices.ContainsFunc(s.Points, func(pt Point) bool { return *c.flag(&pt) })
	})
}

// symbolWidth returns the width of the symbol before an entry's text, in multiples of the legend's font size.
func (e *legendEntry) symbolWidth() vg.Length {
	if e.caveat != nil {
		return 1.1
	}
	return 2.2
}

// legendGap is the space between the entries of a row, in multiples of the legend's font size.
const legendGap = 1.1

// fitLegend chooses the largest text size, down to minSize, at which the legend fits into the given number of rows. The
// first result is true if there is also room to start the caveat entries on a new row.
func (l *layout) fitLegend(room vg.Length, rows int, minSize float64) (apart, fits bool) {
	for size := 1.0; size > minSize-0.01; size -= 0.05 {
		l.legendTextScale = size
		sty, widest := l.style.textStyle(size), vg.Length(0)
		for i := range l.legend {
			e := &l.legend[i]
			e.width = sty.Width(e.label) + (e.symbolWidth()+0.4)*l.legendFontSize()
			widest = max(widest, e.width)
		}
		for _, apart := range []bool{true, false} {
			if l.wrapLegend(room, apart); (l.legendRowCount <= rows || size < 0.82) && widest <= room {
				return apart, true
			}
		}
	}
	return false, false
}

// arrangeLegend puts the entries above the axes in rows of similar length. It shrinks the text slightly to fit the
// entries into two rows, or else three, and shrinks the text further only if an entry is wider than the figure.
func (l *layout) arrangeLegend() {
	l.collectLegendEntries()
	room := l.style.Width - l.style.Font
	apart, fits := l.fitLegend(room, 2, 0.85)
	if !fits {
		apart, _ = l.fitLegend(room, 3, 0.4)
	}
	rows := l.legendRowCount
	for rows > 1 && room > 0 {
		if l.wrapLegend(room-l.style.Font, apart); l.legendRowCount > rows {
			break
		}
		room -= l.style.Font
	}
	l.wrapLegend(room, apart)
}

// wrapLegend breaks the legend into rows, each at most "room" wide. If "apart" is true, the caveat entries start a new
// row, unless all entries fit into one row.
func (l *layout) wrapLegend(room vg.Length, apart bool) {
	gap := legendGap * l.legendFontSize()
	all, x := -gap, vg.Length(0)
	for _, e := range l.legend {
		all += e.width + gap
	}
	l.legendRowCount = 0
	for i := range l.legend {
		e := &l.legend[i]
		if i == 0 || x+e.width > room || apart && all > room && e.caveat != nil && l.legend[i-1].caveat == nil {
			l.legendRowCount, x = l.legendRowCount+1, 0
		}
		e.row, e.x = l.legendRowCount-1, x
		x += e.width + gap
	}
}

func (l *layout) drawLegend(c draw.Canvas) {
	sty, font := l.style.textStyle(l.legendTextScale), l.legendFontSize()
	sty.YAlign = text.YCenter
	top := c.Max.Y - l.style.Font*0.3 - l.headerHeight() + l.legendHeight()
	// Centre each row separately.
	widths := make([]vg.Length, l.legendRowCount)
	for _, e := range l.legend {
		widths[e.row] = max(widths[e.row], e.x+e.width)
	}
	for _, e := range l.legend {
		x := c.Min.X + (c.Max.X-c.Min.X-widths[e.row])/2 + e.x
		y := top - font*lineHeight*(vg.Length(e.row)+0.5)
		k := l.seriesStyles[e.name]
		end := x + font*e.symbolWidth()
		switch {
		case e.caveat != nil:
			var pt Point
			*e.caveat.flag(&pt) = true
			at := vg.Point{X: (x + end) / 2, Y: y}
			if pt.LowerBound {
				at.Y -= 1.3 * l.style.Marker
			}
			l.style.drawPoint(&c, caveatStyle, at, &pt)
		case e.shade != nil:
			h := l.style.Font * 0.45
			(&panelPainter{style: l.style}).drawShade(&c, e.shade.Hatched, x, end, y-h, y+h)
		case e.series.Thin:
			c.StrokeLine2(draw.LineStyle{Color: grey, Width: l.style.Line / 2}, x, y, end, y)
		case e.series.Line || e.series.Steps:
			c.StrokeLine2(draw.LineStyle{Color: k.colour, Width: l.style.Line, Dashes: scaleDashes(k.dash, l.style.Line)}, x, y, end, y)
		case e.series.Band:
			h := l.style.Font * 0.35
			box := []vg.Point{{X: x, Y: y - h}, {X: end, Y: y - h}, {X: end, Y: y + h}, {X: x, Y: y + h}}
			c.FillPolygon(lighten(k.colour, 0.75), box)
			if !e.isSolidArea {
				(&panelPainter{style: l.style}).drawHatching(&c, k.marker, x, end, y-h, y+h)
			}
			c.StrokeLines(draw.LineStyle{Color: k.colour, Width: l.style.Line * 0.7}, append(box, box[0]))
		}
		if e.series.Markers {
			drawMarker(&c, k.marker, vg.Point{X: (x + end) / 2, Y: y}, l.style.Marker, k.colour, l.style.Line*0.8, false)
		}
		c.FillText(sty, vg.Point{X: end + font*0.4, Y: y + 0.1*font}, e.label)
	}
}
