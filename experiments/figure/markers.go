// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"image/color"
	"math"

	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"
)

// marker is the shape of the points of a series.
type marker struct {
	// outline is in units of the style's marker radius; nil is a circle.
	outline []vg.Point
	// matplotlibName is matplotlib's name of the shape, "" if it has none.
	matplotlibName string
}

// regularPolygon returns the corners of a regular polygon or star. It has n corners per radius, alternates between the
// radii, and starts at the given angle.
func regularPolygon(n int, degrees float64, radii ...float64) []vg.Point {
	pts := make([]vg.Point, n*len(radii))
	for i := range pts {
		a, r := math.Pi*(degrees/180+2*float64(i)/float64(len(pts))), radii[i%len(radii)]
		// Rounding keeps the drawings equal on all architectures.
		pts[i] = vg.Point{X: vg.Length(math.Round(1000*r*math.Cos(a)) / 1000), Y: vg.Length(math.Round(1000*r*math.Sin(a)) / 1000)}
	}
	return pts
}

// polygonFromCoordinates returns a polygon from pairs of coordinates.
func polygonFromCoordinates(xy ...vg.Length) []vg.Point {
	pts := make([]vg.Point, len(xy)/2)
	for i := range pts {
		pts[i] = vg.Point{X: xy[2*i], Y: xy[2*i+1]}
	}
	return pts
}

// Indexes into markers.
const (
	circle = iota
	square
	triangleUp
	diamond
	triangleDown
	pentagon
	plus
	cross
	triangleLeft
	triangleRight
	star
	thinDiamond
	bowtie
	hourglass
	fourStar
	sixStar
	wideBar
	tallBar
	wideDiamond
	trapezoid
	invertedTrapezoid
	threeStar
	invertedThreeStar
	parallelogram
	rightTriangle
	chevron
)

var markers = [...]marker{
	circle:            {nil, "o"},
	square:            {regularPolygon(4, 45, 1.25), "s"},
	triangleUp:        {regularPolygon(3, 90, 1.35), "^"},
	diamond:           {regularPolygon(4, 0, 1.35), "D"},
	triangleDown:      {regularPolygon(3, -90, 1.35), "v"},
	pentagon:          {regularPolygon(5, 90, 1.2), "p"},
	plus:              {polygonFromCoordinates(-.3, 1.2, .3, 1.2, .3, .3, 1.2, .3, 1.2, -.3, .3, -.3, .3, -1.2, -.3, -1.2, -.3, -.3, -1.2, -.3, -1.2, .3, -.3, .3), "P"},
	cross:             {polygonFromCoordinates(0, .4, .65, 1.05, 1.05, .65, .4, 0, 1.05, -.65, .65, -1.05, 0, -.4, -.65, -1.05, -1.05, -.65, -.4, 0, -1.05, .65, -.65, 1.05), "X"},
	triangleLeft:      {regularPolygon(3, 180, 1.35), "<"},
	triangleRight:     {regularPolygon(3, 0, 1.35), ">"},
	star:              {regularPolygon(5, 90, 1.4, 0.6), "*"},
	thinDiamond:       {regularPolygon(2, 90, 1.45, 0.75), "d"},
	bowtie:            {polygonFromCoordinates(-1.1, .95, 0, .1, 1.1, .95, 1.1, -.95, 0, -.1, -1.1, -.95), ""},
	hourglass:         {polygonFromCoordinates(-.95, 1.1, .95, 1.1, .1, 0, .95, -1.1, -.95, -1.1, -.1, 0), ""},
	fourStar:          {regularPolygon(4, 90, 1.5, 0.5), ""},
	sixStar:           {regularPolygon(6, 90, 1.35, 0.7), ""},
	wideBar:           {polygonFromCoordinates(-1.3, .45, 1.3, .45, 1.3, -.45, -1.3, -.45), ""},
	tallBar:           {polygonFromCoordinates(-.45, 1.3, .45, 1.3, .45, -1.3, -.45, -1.3), ""},
	wideDiamond:       {regularPolygon(2, 0, 1.45, 0.75), ""},
	trapezoid:         {polygonFromCoordinates(-.55, .7, .55, .7, 1.25, -.7, -1.25, -.7), ""},
	invertedTrapezoid: {polygonFromCoordinates(-1.25, .7, 1.25, .7, .55, -.7, -.55, -.7), ""},
	threeStar:         {regularPolygon(3, 90, 1.5, 0.35), ""},
	invertedThreeStar: {regularPolygon(3, -90, 1.5, 0.35), ""},
	parallelogram:     {polygonFromCoordinates(-.4, .75, 1.3, .75, .4, -.75, -1.3, -.75), ""},
	rightTriangle:     {polygonFromCoordinates(-.8, 1.3, 1.3, -.8, -.8, -.8), ""},
	chevron:           {polygonFromCoordinates(0, 1.2, 1.2, -1.1, 0, -.2, -1.2, -1.1), ""},
}

// drawMarker draws the marker markers[kind], either filled or hollow.
func drawMarker(c *draw.Canvas, kind int, at vg.Point, r vg.Length, col color.Color, width vg.Length, hollow bool) {
	var p vg.Path
	if kind == circle {
		p.Move(vg.Point{X: at.X + r, Y: at.Y})
		p.Arc(at, r, 0, 2*math.Pi)
	} else {
		p = polygonPath(placeOutline(markers[kind].outline, at, r))
	}
	p.Close()
	if c.SetColor(col); hollow {
		c.SetColor(color.White)
	}
	c.Fill(p)
	c.SetLineStyle(draw.LineStyle{Color: col, Width: width})
	c.Stroke(p)
}

func placeOutline(outline []vg.Point, at vg.Point, r vg.Length) []vg.Point {
	pts := make([]vg.Point, len(outline))
	for i, p := range outline {
		pts[i] = at.Add(p.Scale(r))
	}
	return pts
}

func polygonPath(pts []vg.Point) vg.Path {
	var p vg.Path
	p.Move(pts[0])
	for _, pt := range pts[1:] {
		p.Line(pt)
	}
	return p
}

// caveat is a mark that qualifies a point, for example as saturated or as a lower bound. The legend explains the
// caveats that occur in the figure.
type caveat struct {
	// column is the name of the caveat's CSV column.
	column, text string
	flag         func(*Point) *bool
}

var caveats = []caveat{
	{"saturated", "saturated", func(p *Point) *bool { return &p.Hollow }},
	{"mostly_backup", "mostly served by the Backup", func(p *Point) *bool { return &p.MostlyBackup }},
	{"generator_limited", "limited by the load generator", func(p *Point) *bool { return &p.GeneratorLimited }},
	{"lower_bound", "lower bound (still rising)", func(p *Point) *bool { return &p.LowerBound }},
	{"undeployable", "not deployable", func(p *Point) *bool { return &p.Undeployable }},
	{"unvalidated", "pale: more radios than validated", func(p *Point) *bool { return &p.Unvalidated }},
}

// firstShapeCaveat is the index of the first caveat that comes from result.Shape. These caveats are the last CSV
// columns, and are present only if some point has the caveat.
const firstShapeCaveat = 4

// hasCaveat reports whether a point has any caveat.
func (p *Point) hasCaveat() bool {
	return p.Hollow || p.MostlyBackup || p.GeneratorLimited || p.LowerBound || p.Undeployable || p.Unvalidated
}

// drawPoint draws the marker of a point with its caveats, which can be combined: hollow if saturated, half filled if
// the Backup instance served the requests, in a ring if the load generator was the bottleneck, and with an arrow if the
// value is a lower bound. The marker is struck through if Undeployable, and pale if Unvalidated.
func (s Style) drawPoint(c *draw.Canvas, k seriesStyle, at vg.Point, p *Point) {
	if p.Unvalidated {
		k.colour = lighten(k.colour, 0.45)
	}
	r, line := s.Marker, draw.LineStyle{Color: k.colour, Width: s.Line * 0.6}
	if p.Undeployable {
		c.StrokeLine2(line, at.X-2*r, at.Y+2*r, at.X+2*r, at.Y-2*r)
	}
	if p.GeneratorLimited {
		var ring vg.Path
		ring.Move(vg.Point{X: at.X + 2*r, Y: at.Y})
		ring.Arc(at, 2*r, 0, 2*math.Pi)
		ring.Close()
		c.SetLineStyle(line)
		c.Stroke(ring)
	}
	if p.LowerBound {
		c.StrokeLine2(line, at.X, at.Y, at.X, at.Y+2.8*r)
		c.FillPolygon(k.colour, placeOutline(polygonFromCoordinates(-.65, 2.5, 0, 3.8, .65, 2.5), at, r))
	}
	if !p.MostlyBackup {
		drawMarker(c, k.marker, at, r, k.colour, s.Line*0.8, p.Hollow)
		return
	}
	r *= 1.15 // a thinner outline around a larger shape keeps the empty half visible
	drawMarker(c, k.marker, at, r, k.colour, line.Width, true)
	outline := markers[k.marker].outline
	if k.marker == circle {
		outline = regularPolygon(16, 90, 1)
	}
	right := draw.Canvas{Rectangle: vg.Rectangle{Min: vg.Point{X: at.X}, Max: vg.Point{X: at.X + 2*r}}}
	half := right.ClipPolygonX(placeOutline(outline, at, r))
	if p.Hollow {
		c.StrokeLines(line, append(half, half[0]))
	} else {
		c.FillPolygon(k.colour, half)
	}
}
