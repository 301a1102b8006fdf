// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"image/color"
	"slices"

	"gonum.org/v1/plot/text"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"
)

// annotation is a text inside the data area. x and y are fractions of the axes' lengths, and size is relative to the
// normal font.
type annotation struct {
	x, y, size float64
	text       string
	style      text.Style
}

// annotate draws a text inside the data area, and records it for the matplotlib script.
func (d *panelPainter) annotate(c *draw.Canvas, sty text.Style, at vg.Point, s string) {
	c.FillText(sty, at, s)
	size := c.Size()
	d.texts = append(d.texts, annotation{float64((at.X - c.Min.X) / size.X), float64((at.Y - c.Min.Y) / size.Y), float64(sty.Font.Size / d.style.Font), s, sty})
}

func (d *panelPainter) labelStyle() text.Style {
	sty := d.style.textStyle(0.85)
	sty.Color, sty.YAlign = color.RGBA{0x55, 0x55, 0x55, 0xFF}, text.YTop
	return sty
}

// drawLabels draws the labels of shades, marks and guides. It moves the labels of marks and guides to free space.
func (d *panelPainter) drawLabels(c *draw.Canvas, at func(x, y float64) vg.Point) {
	sty := d.labelStyle()
	if d.isTopPanel {
		var end vg.Length
		for _, s := range d.panel.Shades {
			if s.Label == "" {
				continue
			}
			x0, x1 := max(at(s.From, 1).X, c.Min.X), min(at(s.To, 1).X, c.Max.X)
			if x1 < c.Min.X || x0 > c.Max.X {
				continue
			}
			w := sty.Width(s.Label)
			x := min(max((x0+x1-w)/2, c.Min.X), c.Max.X-w)
			// If the labels of neighbouring faults would overlap, the later label is drawn lower.
			y := c.Max.Y - d.style.Font*0.15
			if x < end {
				y -= d.style.Font
			}
			d.annotate(c, sty, vg.Point{X: x, Y: y}, s.Label)
			end = x + w
		}
	}
	var taken []vg.Rectangle
	for _, m := range d.panel.Marks {
		x := at(m.X, 1).X
		if m.Label == "" || x < c.Min.X || x > c.Max.X {
			continue
		}
		box := d.placeMarkLabel(c, x, sty.Width(m.Label), m.Top, taken, at)
		taken = append(taken, box)
		d.annotate(c, sty, vg.Point{X: box.Min.X, Y: box.Max.Y}, m.Label)
	}
	d.labelGuides(c, taken, at)
}

// labelGuides puts each guide's label beside its line. It prefers a position that overlaps no guide or other label, and
// also avoids the data if possible.
func (d *panelPainter) labelGuides(c *draw.Canvas, taken []vg.Rectangle, at func(x, y float64) vg.Point) {
	sty := d.labelStyle()
	margin := vg.Point{X: 2 * d.style.Marker, Y: 2 * d.style.Marker}
	penalty := func(box vg.Rectangle) int {
		onGuide := func(g Guide) bool { return len((&draw.Canvas{Rectangle: box}).ClipLinesXY(g.path(at))) > 0 }
		switch {
		case !isInCanvas(c, box.Min) || !isInCanvas(c, box.Max):
			return 3
		case overlaps(box, taken) || slices.ContainsFunc(d.panel.Guides, onGuide):
			return 2
		case d.hasLineThrough(vg.Rectangle{Min: box.Min.Sub(margin), Max: box.Max.Add(margin)}, at):
			return 1
		}
		return 0
	}
	for _, g := range d.panel.Guides {
		size := vg.Point{X: sty.Width(g.Label), Y: 0.9 * d.style.Font}
		boxes := boxesAlong(slices.Concat(c.ClipLinesXY(g.path(at))...), size, 0.2*d.style.Font)
		if len(boxes) == 0 || g.Label == "" {
			continue
		}
		box := slices.MinFunc(boxes, func(a, b vg.Rectangle) int { return penalty(a) - penalty(b) })
		taken = append(taken, box)
		d.annotate(c, sty, vg.Point{X: box.Min.X, Y: box.Max.Y}, g.Label)
	}
}

// boxesAlong returns candidate boxes for a label, each with one corner near the path. They are ordered from the end of
// the path to its beginning.
func boxesAlong(path []vg.Point, size vg.Point, gap vg.Length) (boxes []vg.Rectangle) {
	const steps = 8
	for i := len(path) - 1; i > 0; i-- {
		for step := range steps {
			p := path[i].Add(path[i-1].Sub(path[i]).Scale(vg.Length(step) / steps))
			for _, y := range []vg.Length{p.Y + gap, p.Y - gap - size.Y} {
				for _, x := range []vg.Length{p.X - gap - size.X, p.X + gap} {
					boxes = append(boxes, vg.Rectangle{Min: vg.Point{X: x, Y: y}, Max: size.Add(vg.Point{X: x, Y: y})})
				}
			}
		}
	}
	return boxes
}

func overlaps(box vg.Rectangle, others []vg.Rectangle) bool {
	return slices.ContainsFunc(others, func(o vg.Rectangle) bool {
		return box.Min.X < o.Max.X && o.Min.X < box.Max.X && box.Min.Y < o.Max.Y && o.Min.Y < box.Max.Y
	})
}

// placeMarkLabel returns the box for the label of a mark at x. The box is beside the mark's line, preferably at the
// bottom, and avoids the data and the boxes of the labels that are already placed.
func (d *panelPainter) placeMarkLabel(c *draw.Canvas, x, width vg.Length, top bool, taken []vg.Rectangle, at func(x, y float64) vg.Point) vg.Rectangle {
	font := d.style.Font
	heights := []vg.Length{c.Min.Y + font*1.2, c.Min.Y + font*2.2, c.Max.Y - font*1.4, c.Max.Y - font*2.4}
	if top {
		heights = []vg.Length{c.Max.Y - font*0.15}
	}
	var possible []vg.Rectangle
	for _, y := range heights {
		for _, left := range []vg.Length{x + font*0.25, x - width - font*0.25} {
			box := vg.Rectangle{Min: vg.Point{X: left, Y: y - font*0.9}, Max: vg.Point{X: left + width, Y: y}}
			if left < c.Min.X || left+width > c.Max.X || overlaps(box, taken) {
				continue
			}
			if top || !d.hasLineThrough(box, at) {
				return box
			}
			possible = append(possible, box)
		}
	}
	if len(possible) == 0 { // the label is wider than the panel, or all positions are taken
		left := min(max(x+font*0.25, c.Min.X), max(c.Max.X-width, c.Min.X))
		return vg.Rectangle{Min: vg.Point{X: left, Y: heights[0] - font*0.9}, Max: vg.Point{X: left + width, Y: heights[0]}}
	}
	return possible[0]
}

// hasLineThrough reports whether a line of the panel runs through a rectangle.
func (d *panelPainter) hasLineThrough(box vg.Rectangle, at func(x, y float64) vg.Point) bool {
	inside := draw.Canvas{Rectangle: box}
	for i := range d.panel.Series {
		for _, run := range d.panel.Series[i].segments() {
			path := make([]vg.Point, len(run))
			for j, p := range run {
				path[j] = at(p.X, p.Y)
			}
			if len(path) > 1 && len(inside.ClipLinesXY(path)) > 0 {
				return true
			}
		}
	}
	return false
}
