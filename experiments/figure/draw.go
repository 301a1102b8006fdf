// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"image/color"
	"math"
	"slices"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/font"
	"gonum.org/v1/plot/text"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"
)

var (
	grey      = color.RGBA{0x80, 0x80, 0x80, 0xFF}
	gridGrey  = color.RGBA{0xE4, 0xE4, 0xE4, 0xFF}
	shadeGrey = color.RGBA{0xEE, 0xEA, 0xE2, 0xFF}
	hatchGrey = color.RGBA{0x70, 0x70, 0x70, 0xFF}
)

func (s Style) textStyle(scale float64) text.Style {
	return text.Style{
		Color:   color.Black,
		Font:    font.Font{Typeface: "Liberation", Variant: "Sans", Size: s.Font * vg.Length(scale)},
		Handler: plot.DefaultTextHandler,
	}
}

// panelPainter draws everything between the axes of one panel.
type panelPainter struct {
	panel        *Panel
	style        Style
	seriesStyles seriesStyles
	isTopPanel   bool // only the top panel of a stack labels the shaded intervals
	texts        []annotation
	shifts       map[*Point]vg.Length // see overlapShifts
}

// isInCanvas is like c.Contains, but allows a small tolerance, so that rounding does not hide a point at the end of an
// axis.
func isInCanvas(c *draw.Canvas, p vg.Point) bool {
	const slack = 1e-6
	return p.X >= c.Min.X-slack && p.X <= c.Max.X+slack && p.Y >= c.Min.Y-slack && p.Y <= c.Max.Y+slack
}

// drawBackground draws the layers beneath the axes: shades, grid, guides, bands and bars. The figure must be a result
// of Figure.drawableCopy.
func (d *panelPainter) drawBackground(c draw.Canvas, plt *plot.Plot) {
	tx, ty := plt.Transforms(&c)
	at := func(x, y float64) vg.Point { return vg.Point{X: tx(x), Y: ty(y)} }
	clampX := func(x vg.Length) vg.Length { return min(max(x, c.Min.X), c.Max.X) }
	thin := draw.LineStyle{Color: grey, Width: d.style.Line * 0.6}

	for _, hatched := range []bool{false, true} {
		top := c.Max.Y
		if hatched && d.isTopPanel { // stay below the labels of the solid shades
			top -= d.style.Font * 1.2
		}
		for _, s := range d.panel.Shades {
			if s.Hatched == hatched {
				d.drawShade(&c, hatched, clampX(tx(s.From)), clampX(tx(s.To)), c.Min.Y, top)
			}
		}
	}
	grid := draw.LineStyle{Color: gridGrey, Width: d.style.Line * 0.5}
	for _, t := range plt.Y.Tick.Marker.Ticks(plt.Y.Min, plt.Y.Max) {
		if y := ty(t.Value); t.Label != "" && len(d.panel.Rows) == 0 && y >= c.Min.Y && y <= c.Max.Y {
			c.StrokeLine2(grid, c.Min.X, y, c.Max.X, y)
		}
	}
	if d.panel.Reference != nil {
		c.StrokeLine2(thin, c.Min.X, ty(*d.panel.Reference), c.Max.X, ty(*d.panel.Reference))
	}
	top := c.Max.Y
	if d.isTopPanel && slices.ContainsFunc(d.panel.Shades, func(s Shade) bool { return s.Label != "" }) {
		top -= d.style.Font * 1.2 // below the labels of the shades
	}
	for _, m := range d.panel.Marks {
		x := tx(m.X)
		if x < c.Min.X || x > c.Max.X {
			continue
		}
		c.StrokeLine2(draw.LineStyle{Color: grey, Width: d.style.Line * 0.6, Dashes: []vg.Length{2, 2}}, x, c.Min.Y, x, top)
	}
	for _, g := range d.panel.Guides {
		d.drawGuide(&c, g, at)
	}
	for i := range d.panel.Series {
		if d.panel.Series[i].Band {
			d.drawBand(&c, &d.panel.Series[i], at)
		}
	}
	if len(d.panel.Categories) > 0 {
		d.drawBars(&c, at)
	} else if len(d.panel.Rows) > 0 {
		d.drawRows(&c, at)
	}
}

// drawForeground draws lines, points and labels.
func (d *panelPainter) drawForeground(c draw.Canvas, plt *plot.Plot) {
	tx, ty := plt.Transforms(&c)
	at := func(x, y float64) vg.Point { return vg.Point{X: tx(x), Y: ty(y)} }
	if len(d.panel.Categories)+len(d.panel.Rows) > 0 {
		d.labelGuides(&c, nil, at)
		return
	}
	for _, s := range d.panel.Series {
		d.drawLine(&c, &s, at)
	}
	d.shifts = d.overlapShifts(at)
	// Draw the points with a caveat last, so that they stay visible. For example, a composed protocol that runs on its
	// Backup instance often has the same curve as PBFT, whose points would hide the caveat.
	for _, marked := range []bool{false, true} {
		for _, s := range d.panel.Series {
			d.drawPoints(&c, &s, at, marked)
		}
	}
	d.drawLabels(&c, at)
}

func (d *panelPainter) drawGuide(c *draw.Canvas, g Guide, at func(x, y float64) vg.Point) {
	line := draw.LineStyle{Color: grey, Width: d.style.Line * 0.6, Dashes: []vg.Length{1.5, 1.5}}
	c.StrokeLines(line, c.ClipLinesXY(g.path(at))...)
}

func (g Guide) path(at func(x, y float64) vg.Point) []vg.Point {
	pts := make([]vg.Point, len(g.Points))
	for i, p := range g.Points {
		pts[i] = at(p[0], p[1])
	}
	return pts
}

// segments splits the points of a series wherever neighbouring points are more than s.Gap apart.
func (s *Series) segments() [][]Point {
	var out [][]Point
	from := 0
	for i := 1; i <= len(s.Points); i++ {
		if i == len(s.Points) || s.Gap > 0 && s.Points[i].X-s.Points[i-1].X > s.Gap {
			out = append(out, s.Points[from:i])
			from = i
		}
	}
	return out
}

func (d *panelPainter) drawBand(c *draw.Canvas, s *Series, at func(x, y float64) vg.Point) {
	for _, run := range s.segments() {
		if len(run) < 2 {
			continue
		}
		var upper, lower []vg.Point
		for _, p := range run {
			upper = append(upper, at(p.X, p.YHi))
			lower = append(lower, at(p.X, p.YLo))
		}
		for i := len(lower) - 1; i >= 0; i-- {
			upper = append(upper, lower[i])
		}
		if pts := c.ClipPolygonXY(upper); len(pts) > 2 {
			strength := 0.22
			if d.panel.Stacked {
				strength = 0.75
			}
			c.FillPolygon(lighten(d.seriesStyles[s.Name].colour, strength), pts)
		}
	}
}

func (d *panelPainter) drawLine(c *draw.Canvas, s *Series, at func(x, y float64) vg.Point) {
	if !s.Line && !s.Steps || len(s.Points) < 2 {
		return
	}
	l := d.seriesStyles[s.Name]
	sty := draw.LineStyle{Color: l.colour, Width: d.style.Line, Dashes: scaleDashes(l.dash, d.style.Line)}
	if s.Silent { // this is the only line, and dashes would look like gaps
		sty.Dashes = nil
	}
	if s.Thin {
		sty.Width *= 0.5
		sty.Color = lighten(l.colour, 0.65)
		sty.Dashes = scaleDashes(l.dash, d.style.Line*0.7) // in greyscale, the dashes identify the series
	}
	for _, run := range s.segments() {
		var pts []vg.Point
		for i, p := range run {
			v := at(p.X, p.Y)
			if s.Steps && i > 0 {
				pts = append(pts, vg.Point{X: v.X, Y: pts[len(pts)-1].Y})
			}
			pts = append(pts, v)
		}
		if len(pts) > 1 {
			c.StrokeLines(sty, c.ClipLinesXY(pts)...)
		} else if !s.Markers {
			// An isolated point between two gaps has no line, so it needs a marker to be visible.
			drawMarker(c, l.marker, pts[0], d.style.Marker*0.5, sty.Color, sty.Width, false)
		}
	}
}

func scaleDashes(d []vg.Length, by vg.Length) []vg.Length {
	out := make([]vg.Length, len(d))
	for i := range d {
		out[i] = d[i] * by
	}
	return out
}

func (d *panelPainter) drawPoints(c *draw.Canvas, s *Series, at func(x, y float64) vg.Point, marked bool) {
	l := d.seriesStyles[s.Name]
	bar := draw.LineStyle{Color: l.colour, Width: d.style.Line * 0.7}
	stride, seen := (len(s.Points)+maxCaveatMarksPerLine-1)/maxCaveatMarksPerLine, 0
	for i, p := range s.Points {
		v, shift := at(p.X, p.Y), vg.Point{X: d.shifts[&s.Points[i]]}
		if !isInCanvas(c, v) || p.hasCaveat() != marked {
			continue
		}
		if !s.Band && !s.Thin {
			d.drawWhiskers(c, bar, at(p.X, p.YLo).Add(shift), at(p.X, p.YHi).Add(shift), true)
			d.drawWhiskers(c, bar, at(p.XLo, p.Y), at(p.XHi, p.Y), false)
		}
		if s.Markers || marked && seen%stride == 0 {
			d.style.drawPoint(c, l, v.Add(shift), &p)
		}
		seen++
	}
	// A line with a single point needs a marker to be visible.
	if !s.Markers && len(s.Points) == 1 && !marked && !s.Points[0].hasCaveat() {
		drawMarker(c, l.marker, at(s.Points[0].X, s.Points[0].Y), d.style.Marker, l.colour, d.style.Line*0.8, false)
	}
}

func (d *panelPainter) drawWhiskers(c *draw.Canvas, sty draw.LineStyle, a, b vg.Point, vertical bool) {
	a = vg.Point{X: min(max(a.X, c.Min.X), c.Max.X), Y: min(max(a.Y, c.Min.Y), c.Max.Y)}
	b = vg.Point{X: min(max(b.X, c.Min.X), c.Max.X), Y: min(max(b.Y, c.Min.Y), c.Max.Y)}
	if math.Abs(float64(a.X-b.X)) < 0.05 && math.Abs(float64(a.Y-b.Y)) < 0.05 {
		return
	}
	c.StrokeLine2(sty, a.X, a.Y, b.X, b.Y)
	cap := d.style.Marker * 0.8
	for _, e := range []vg.Point{a, b} {
		if vertical {
			c.StrokeLine2(sty, e.X-cap, e.Y, e.X+cap, e.Y)
		} else {
			c.StrokeLine2(sty, e.X, e.Y-cap, e.X, e.Y+cap)
		}
	}
}

func (d *panelPainter) drawBars(c *draw.Canvas, at func(x, y float64) vg.Point) {
	n := len(d.panel.Series)
	slot := float64(at(1, 0).X - at(0, 0).X)
	width := vg.Length(slot * 0.76 / float64(max(n, 1)))
	if d.panel.Stacked {
		width = vg.Length(slot * 0.6)
	}
	zero := min(max(at(0, 0).Y, c.Min.Y), c.Max.Y)
	for i := range d.panel.Series {
		s := &d.panel.Series[i]
		l := d.seriesStyles[s.Name]
		for _, p := range s.Points {
			v := at(p.X, p.Y)
			x0 := v.X - vg.Length(n)*width/2 + vg.Length(i)*width
			if d.panel.Stacked {
				x0 = v.X - width/2
				zero = min(max(at(0, p.YLo).Y, c.Min.Y), c.Max.Y)
			}
			x1 := x0 + width*0.94
			y := min(max(v.Y, c.Min.Y), c.Max.Y)
			box := []vg.Point{{X: x0, Y: zero}, {X: x1, Y: zero}, {X: x1, Y: y}, {X: x0, Y: y}}
			fill := lighten(l.colour, 0.75)
			if p.Hollow {
				fill = color.RGBA{0xFF, 0xFF, 0xFF, 0xFF}
			}
			c.FillPolygon(fill, box)
			if n > 1 {
				d.drawHatching(c, l.marker, x0, x1, min(zero, y), max(zero, y))
			}
			c.StrokeLines(draw.LineStyle{Color: l.colour, Width: d.style.Line * 0.7}, append(box, box[0]))
			mid := (x0 + x1) / 2
			if !d.panel.Stacked {
				d.drawWhiskers(c, draw.LineStyle{Color: color.Black, Width: d.style.Line * 0.7}, vg.Point{X: mid, Y: at(0, p.YLo).Y}, vg.Point{X: mid, Y: at(0, p.YHi).Y}, true)
			}
			if p.hasCaveat() {
				d.style.drawPoint(c, caveatStyle, vg.Point{X: mid, Y: min(max(y, at(0, p.YHi).Y), c.Max.Y) + 2.2*d.style.Marker}, &p)
			}
		}
	}
}

// drawHatching draws the pattern that distinguishes the bars of a series in greyscale. Kind 0 has no pattern.
func (d *panelPainter) drawHatching(c *draw.Canvas, kind int, x0, x1, y0, y1 vg.Length) {
	if kind == 0 || y1 <= y0 {
		return
	}
	sty := draw.LineStyle{Color: color.White, Width: d.style.Line * 0.6}
	gap := d.style.Font * 0.45
	for _, direction := range hatchDirections[kind%len(hatchDirections)] {
		switch direction {
		case '/':
			drawDiagonals(c, sty, gap, x0, x1, y0, y1, false)
		case '\\':
			drawDiagonals(c, sty, gap, x0, x1, y0, y1, true)
		case '-':
			for y := y0 + gap; y < y1; y += gap {
				c.StrokeLine2(sty, x0, y, x1, y)
			}
		case '|':
			for x := x0 + gap; x < x1; x += gap {
				c.StrokeLine2(sty, x, y0, x, y1)
			}
		}
	}
}

// hatchDirections maps the marker index of a series to the directions of the hatching lines on its bars.
var hatchDirections = [...]string{"", "/", "-", "\\", "|", "/\\", "-|", "/-", "\\|", "/|", "\\-", "/\\-"}

// drawDiagonals fills a rectangle with diagonal lines. The lines rise to the right, or fall to the right if "falling"
// is true.
func drawDiagonals(c *draw.Canvas, sty draw.LineStyle, gap, x0, x1, y0, y1 vg.Length, falling bool) {
	height := y1 - y0
	for x := x0 - height; x < x1; x += gap {
		a, b := vg.Point{X: x, Y: y0}, vg.Point{X: x + height, Y: y1}
		if a.X < x0 {
			a.Y += x0 - a.X
			a.X = x0
		}
		if b.X > x1 {
			b.Y -= b.X - x1
			b.X = x1
		}
		if falling {
			a.X, b.X = x0+x1-a.X, x0+x1-b.X
		}
		if a.X != b.X {
			c.StrokeLine2(sty, a.X, a.Y, b.X, b.Y)
		}
	}
}

// drawShade marks an interval. A hatched interval gets edges, so that it is visible even if very short.
func (d *panelPainter) drawShade(c *draw.Canvas, hatched bool, x0, x1, y0, y1 vg.Length) {
	if !hatched {
		c.FillPolygon(shadeGrey, []vg.Point{{X: x0, Y: y0}, {X: x1, Y: y0}, {X: x1, Y: y1}, {X: x0, Y: y1}})
		return
	}
	sty := draw.LineStyle{Color: hatchGrey, Width: d.style.Line * 0.4}
	drawDiagonals(c, sty, d.style.Font*0.6, x0, x1, y0, y1, false)
	c.StrokeLine2(sty, x0, y0, x0, y1)
	c.StrokeLine2(sty, x1, y0, x1, y1)
}
