// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"hash/fnv"
	"image/color"
	"math"
	"slices"

	"github.com/edgebft/edgebft/experiments/suite"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"
)

// The colours of Okabe and Ito, darkest first, so that the first few are also told apart in grey. Yellow comes
// last: it is pale on white. The last three are for protocols of other programs; people who do not see all
// colours can tell them from the others. Package suite has the names, in this order.
var colours = []color.RGBA{
	{0x00, 0x72, 0xB2, 0xFF}, // blue
	{0xD5, 0x5E, 0x00, 0xFF}, // vermilion
	{0x00, 0x9E, 0x73, 0xFF}, // bluish green
	{0xCC, 0x79, 0xA7, 0xFF}, // reddish purple
	{0xE6, 0x9F, 0x00, 0xFF}, // orange
	{0x56, 0xB4, 0xE9, 0xFF}, // sky blue
	{0x00, 0x00, 0x00, 0xFF}, // black
	{0xF0, 0xE4, 0x42, 0xFF}, // yellow
	{0x88, 0x22, 0x55, 0xFF}, // wine
	{0x80, 0x80, 0x20, 0xFF}, // olive
	{0x33, 0x22, 0x88, 0xFF}, // indigo
}

// okabeIto are the colours of names that are no protocols.
var okabeIto = colours[:8]

const black = 6

// dashes belong to the markers of the same number.
var dashes = [][]vg.Length{
	nil,
	{4, 1.5},
	{1, 1.2},
	{5, 1.5, 1, 1.5},
	{8, 2},
	{3, 1, 1, 1, 1, 1},
	{2, 2},
	{6, 1, 2, 1},
}

// look is the style in which a name is drawn.
type look struct {
	colour color.RGBA
	dash   []vg.Length
	marker int
}

// shape is a look by its numbers: a colour, and a marker with its dashes.
type shape struct{ colour, marker int }

func (s shape) look() look { return look{colours[s.colour], dashes[s.marker], s.marker} }

// home has the looks of the protocols of this project, in every figure of every suite. The last ones are
// instances, which share colours with complete protocols that they are not compared with.
var home = map[string]shape{
	"pbft":      {0, 0},
	"rbft":      {1, 1},
	"xpaxos":    {2, 2},
	"aliph":     {3, 3},
	"etcd-raft": {4, 4},
	"azyzzyva":  {5, 5},
	"raft":      {black, 6},
	// The rivals are compared with each other and with the first two.
	"hotstuff":   {8, 2},
	"jolteon":    {4, 3},
	"kauri":      {2, 4},
	"tendermint": {8, 5},
	"bullshark":  {10, 6},
	"aardvark":   {9, 7},
	"spinning":   {5, 1},
	"prime":      {black, 0},
	"r-aliph":    {3, 7},

	"quorum": {1, 2},
	"zlight": {2, 3},
	"chain":  {3, 4},
	"backup": {4, 5},
}

// homeOf returns the look of a protocol. Protocols that the project does not have keep their looks, too: these
// follow from their names, in colours that few others have.
func homeOf(protocol string) shape {
	if s, known := home[protocol]; known {
		return s
	}
	h := fnv.New32a()
	h.Write([]byte(protocol))
	n := int(h.Sum32() % (3 * markers))
	return shape{len(okabeIto) + n%3, n / 3}
}

// Palette gives the names on one axis of a suite one look each. Names keep the look of their position in
// the list, so that a value looks the same in all figures of a suite. Protocols have looks of their own.
type Palette struct {
	index map[string]int
	by    string
}

// NewPalette returns a palette for names in this order.
func NewPalette(names []string) *Palette {
	p := &Palette{index: make(map[string]int, len(names))}
	for _, n := range names {
		p.add(n)
	}
	return p
}

func (p *Palette) add(name string) {
	if _, known := p.index[name]; !known {
		p.index[name] = len(p.index)
	}
}

// include gives every series of a figure its place, so that drawing only reads.
func (p *Palette) include(f *Figure) {
	for _, panel := range f.Panels {
		for i := range panel.Series {
			p.add(panel.Series[i].origin())
		}
	}
}

// position returns the look at a place in a palette. The periods differ, so that the ninth does not look like
// the first.
func position(i int) shape { return shape{i % len(okabeIto), (i + i/len(okabeIto)) % markers} }

// looks are the styles of the series of one figure, by name.
type looks map[string]look

// looks chooses the styles of the series of a figure: those of their protocols if each series is about one,
// otherwise those of the palette.
func (p *Palette) looks(f *Figure) looks {
	out := looks{}
	var series []*Series
	protocols := map[string]bool{}
	for i := range f.Panels {
		for j := range f.Panels[i].Series {
			s := &f.Panels[i].Series[j]
			if slices.ContainsFunc(series, func(o *Series) bool { return o.Name == s.Name }) {
				continue
			}
			series = append(series, s)
			if s.Protocol != "" {
				protocols[s.Protocol] = true
			}
		}
	}
	named := len(series) == 1 && (p.by == suite.Variant || p.by == "run")
	if len(protocols) > 1 || len(protocols) == 1 && (p.by == "protocol" || named) {
		p.protocols(series, out)
	} else {
		for _, s := range series {
			out[s.Name] = position(p.index[s.origin()]).look()
		}
	}
	for _, s := range series {
		if c, given := f.colours[s.Name]; given {
			l := out[s.Name]
			l.colour = c
			out[s.Name] = l
		}
	}
	return out
}

// protocols gives each protocol its look. Further series of the same protocol have its colour and other
// markers; series without a protocol, such as a limit, get one of the remaining colours.
func (p *Palette) protocols(series []*Series, out looks) {
	taken, used := map[shape]bool{}, map[int]bool{}
	put := func(s *Series, at shape) {
		for range markers {
			if !taken[at] {
				break
			}
			at.marker = (at.marker + 1) % markers
		}
		taken[at], used[at.colour] = true, true
		out[s.Name] = at.look()
	}
	first := map[string]*Series{}
	for _, s := range series {
		if s.Protocol != "" && first[s.Protocol] == nil {
			first[s.Protocol] = s
			put(s, homeOf(s.Protocol))
		}
	}
	for _, s := range series {
		if s.Protocol != "" && first[s.Protocol] != s {
			put(s, homeOf(s.Protocol))
		}
	}
	for _, s := range series {
		if s.Protocol == "" {
			c := black
			for i := 0; used[c] && i < len(okabeIto); i++ {
				c = i
			}
			put(s, shape{c, c % markers})
		}
	}
}

const markers = 8

// drawMarker draws marker number kind, filled or hollow.
func drawMarker(c *draw.Canvas, kind int, at vg.Point, r vg.Length, col color.Color, width vg.Length, hollow bool) {
	polygon := func(n int, turn, scale float64) []vg.Point {
		pts := make([]vg.Point, n)
		for i := range pts {
			a := turn + 2*math.Pi*float64(i)/float64(n)
			pts[i] = vg.Point{X: at.X + vg.Length(float64(r)*scale*math.Cos(a)), Y: at.Y + vg.Length(float64(r)*scale*math.Sin(a))}
		}
		return pts
	}
	line := draw.LineStyle{Color: col, Width: width}
	shape := func(pts []vg.Point) {
		fill := col
		if hollow {
			fill = color.White
		}
		c.FillPolygon(fill, pts)
		c.StrokeLines(line, append(pts, pts[0]))
	}
	switch kind {
	case 0:
		var p vg.Path
		p.Move(vg.Point{X: at.X + r, Y: at.Y})
		p.Arc(at, r, 0, 2*math.Pi)
		p.Close()
		if hollow {
			c.SetColor(color.White)
		} else {
			c.SetColor(col)
		}
		c.Fill(p)
		c.SetLineStyle(line)
		c.Stroke(p)
	case 1:
		shape(polygon(4, math.Pi/4, 1.25))
	case 2:
		shape(polygon(3, math.Pi/2, 1.35))
	case 3:
		shape(polygon(4, 0, 1.35))
	case 4:
		shape(polygon(3, -math.Pi/2, 1.35))
	case 5:
		shape(polygon(5, math.Pi/2, 1.25))
	default:
		// Crosses cannot be hollow; a saturated one gets a ring.
		turn := 0.0
		if kind == 7 {
			turn = math.Pi / 4
		}
		for _, p := range [][]vg.Point{polygon(2, turn, 1.2), polygon(2, turn+math.Pi/2, 1.2)} {
			c.StrokeLines(draw.LineStyle{Color: col, Width: width * 1.3}, p)
		}
		if hollow {
			drawMarker(c, 0, at, r*1.4, col, width, true)
		}
	}
}

func lighter(c color.RGBA, share float64) color.RGBA {
	mix := func(v uint8) uint8 { return uint8(255 - share*(255-float64(v))) }
	return color.RGBA{mix(c.R), mix(c.G), mix(c.B), 0xFF}
}
