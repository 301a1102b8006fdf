// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"image/color"
	"math"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/text"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"

	"github.com/edgebft/edgebft/experiments/internal/display"
)

// Sizes of ticks, relative to the font.
const (
	tickLength    = 0.35
	tickPadding   = 0.25
	tickTextScale = 0.92
)

// axes returns the ranges and ticks of panel i of a stack.
func (l *layout) axes(s stackRange, i int) *plot.Plot {
	p, plt := &l.f.Panels[i], plot.New()
	xr, yr := l.ranges(s, i)
	l.labelTimes(&p.X, &xr)
	l.labelTimes(&p.Y, &yr)
	l.setAxis(&plt.X, p.X.Scale, xr)
	l.setAxis(&plt.Y, p.Y.Scale, yr)
	plt.X.Tick.Label.XAlign, plt.X.Tick.Label.YAlign = text.XCenter, text.YTop
	plt.Y.Tick.Label.XAlign, plt.Y.Tick.Label.YAlign = text.XRight, text.YCenter
	if len(p.Categories) > 0 {
		l.setCategoryAxis(plt, p)
	}
	if len(p.Rows) > 0 {
		l.setRowAxis(plt, p)
	}
	return plt
}

func (l *layout) setAxis(a *plot.Axis, s Scale, r axisRange) {
	a.Min, a.Max = r.min, r.max
	a.Tick.Marker, a.Tick.Label, a.Tick.Length = fixedTicks(r.ticks), l.style.textStyle(tickTextScale),
		l.style.Font*tickLength
	if s == Log || s == Log2 {
		a.Scale = plot.LogScale{}
	}
}

// setCategoryAxis puts the category names below the bars. It rotates the names if they would otherwise touch.
func (l *layout) setCategoryAxis(plt *plot.Plot, p *Panel) {
	var ticks []plot.Tick
	label := &plt.X.Tick.Label
	widest := vg.Length(0)
	for i, c := range p.Categories {
		c = display.Series(c)
		ticks = append(ticks, plot.Tick{Value: float64(i), Label: c})
		widest = max(widest, label.Width(c))
	}
	plt.X.Min, plt.X.Max = -0.6, float64(len(p.Categories))-0.4
	plt.X.Tick.Marker = fixedTicks(ticks)
	plt.X.Tick.Length = 0
	room := max(l.cellWidth()-5*l.style.Font, l.style.Font) / vg.Length(len(p.Categories))
	switch height := label.Font.Size * 1.1; {
	case widest <= room*0.95:
	case height <= room*math.Sqrt2/2:
		label.Rotation = math.Pi / 4
		label.XAlign, label.YAlign = text.XRight, text.YCenter
	default: // slanted labels would overlap
		label.Rotation = math.Pi / 2
		label.XAlign, label.YAlign = text.XRight, text.YCenter
		label.Font.Size *= min(1, room/height)
	}
}

// visibleTicks returns the ticks within the range of an axis.
func visibleTicks(a *plot.Axis) []plot.Tick {
	var out []plot.Tick
	for _, t := range a.Tick.Marker.Ticks(a.Min, a.Max) {
		if at := a.Norm(t.Value); at >= -1e-9 && at <= 1+1e-9 {
			out = append(out, t)
		}
	}
	return out
}

// tickOffset is the distance between an axis and the anchors of its tick labels.
func (l *layout) tickOffset(a *plot.Axis) vg.Length {
	if a.Tick.Label.Rotation != 0 {
		return l.style.Font * 2 * tickPadding
	}
	return a.Tick.Length + l.style.Font*tickPadding
}

// tickMargins returns the space that ticks and their labels need to the left of panel i and below it.
func (l *layout) tickMargins(i int) (west, south vg.Length) {
	plt, fr := l.plots[i], &l.frames[i]
	west, south = plt.Y.Tick.Length, plt.X.Tick.Length
	for _, t := range visibleTicks(&plt.Y) {
		if fr.hasYTickLabels {
			west = max(west, l.tickOffset(&plt.Y)+plt.Y.Tick.Label.Width(t.Label))
		}
	}
	for _, t := range visibleTicks(&plt.X) {
		if fr.hasXTickLabels && t.Label != "" {
			south = max(south, l.tickOffset(&plt.X)-plt.X.Tick.Label.Rectangle(t.Label).Min.Y)
		}
	}
	return west, south
}

// margins returns the space that panel i needs for its texts on three sides of its data area: left, right and below.
func (l *layout) margins(i int) (west, east, south vg.Length) {
	x, fr := &l.plots[i].X, &l.frames[i]
	west, south = l.tickMargins(i)
	if fr.yLabel != "" {
		west += labelHeight * l.style.Font
	}
	if fr.xLabel != "" {
		south += labelHeight * l.style.Font
	}
	// A tick label near an end of the horizontal axis can extend beyond the axis.
	length := max(l.cellWidth()-8*l.style.Font, 0)
	for _, t := range visibleTicks(x) {
		if box, at := x.Tick.Label.Rectangle(t.Label), vg.Length(x.Norm(t.Value)); fr.hasXTickLabels && t.Label != "" {
			west, east = max(west, -box.Min.X-at*length), max(east, box.Max.X-(1-at)*length)
		}
	}
	return west, east, south
}

// drawFrame draws the axes of panel i with their ticks and labels, and its title.
func (l *layout) drawFrame(c draw.Canvas, i int) {
	plt, fr, font := l.plots[i], &l.frames[i], l.style.Font
	data := draw.Canvas{Canvas: c.Canvas, Rectangle: fr.dataArea}
	lo, hi, centre := fr.dataArea.Min, fr.dataArea.Max, data.Center()
	line := draw.LineStyle{Color: color.Black, Width: l.style.Line * 0.5}
	length := func(a *plot.Axis, t plot.Tick) vg.Length {
		if t.IsMinor() {
			return a.Tick.Length / 2
		}
		return a.Tick.Length
	}
	for _, t := range visibleTicks(&plt.X) {
		x := data.X(plt.X.Norm(t.Value))
		if n := length(&plt.X, t); n > 0 {
			c.StrokeLine2(line, x, lo.Y, x, lo.Y-n)
		}
		if fr.hasXTickLabels {
			c.FillText(plt.X.Tick.Label, vg.Point{X: x, Y: lo.Y - l.tickOffset(&plt.X)}, t.Label)
		}
	}
	for _, t := range visibleTicks(&plt.Y) {
		y := data.Y(plt.Y.Norm(t.Value))
		if n := length(&plt.Y, t); n > 0 {
			c.StrokeLine2(line, lo.X, y, lo.X-n, y)
		}
		if fr.hasYTickLabels {
			c.FillText(plt.Y.Tick.Label, vg.Point{X: lo.X - l.tickOffset(&plt.Y), Y: y + 0.1*font}, t.Label)
		}
	}
	line.Width = l.style.Line * 0.6
	c.StrokeLines(line, []vg.Point{{X: lo.X, Y: hi.Y}, lo, {X: hi.X, Y: lo.Y}})

	// A text may be a little longer than its side of the data area, but must stay within the figure.
	write := func(s string, at vg.Point, room vg.Length, rotation float64) {
		sty := l.style.textStyle(1)
		sty.XAlign, sty.YAlign, sty.Rotation = text.XCenter, text.YCenter, rotation
		if w := sty.Width(s); w > room {
			sty.Font.Size *= max(room/w, 0.6)
		}
		c.FillText(sty, at, s)
	}
	wide := min(hi.X-lo.X+font, 2*(c.Max.X-centre.X))
	_, south := l.tickMargins(i)
	write(fr.title, vg.Point{X: centre.X, Y: hi.Y + titleHeight*font*0.5}, wide, 0)
	write(fr.xLabel, vg.Point{X: centre.X, Y: lo.Y - south - labelHeight*font*0.5}, wide, 0)
	tall := hi.Y - lo.Y + stackGap*font
	if len(l.stacks) == len(l.plots) {
		tall += 2 * font
	}
	write(fr.yLabel, vg.Point{X: lo.X - l.labelIndent(i) - labelHeight*font*0.72, Y: centre.Y}, min(tall, 2*(c.Max.Y-centre.Y)-font/2), math.Pi/2)
}

// labelIndent returns the widest tick margin in the column of panel i, so that the column's vertical labels line up.
func (l *layout) labelIndent(i int) (indent vg.Length) {
	for j := range l.frames {
		if west, _ := l.tickMargins(j); l.frames[j].dataArea.Min.X == l.frames[i].dataArea.Min.X && l.frames[j].yLabel != "" {
			indent = max(indent, west)
		}
	}
	return indent
}
