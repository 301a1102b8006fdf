// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"hash/fnv"
	"image/color"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/suite"
	"gonum.org/v1/plot/vg"
)

// Indexes into colours. Package suite has the names of the first eleven, in this order.
const (
	blue = iota
	vermilion
	green
	purple
	orange
	sky
	black
	yellow
	wine
	olive
	indigo
	brown
	midGrey
	violet
	lime
	darkGreen
	magenta
	cyan
	salmon
	lavender
	tan
	red
	royalBlue
	slate
	teal
	darkGold
)

// colours begins with the eight of Okabe and Ito, which people with colour vision deficiency can tell apart.
var colours = []color.RGBA{
	blue: rgb(0x0072B2), vermilion: rgb(0xD55E00), green: rgb(0x009E73), purple: rgb(0xCC79A7),
	orange: rgb(0xE69F00), sky: rgb(0x56B4E9), black: rgb(0x000000), yellow: rgb(0xF0E442),
	wine: rgb(0x882255), olive: rgb(0x808020), indigo: rgb(0x332288), brown: rgb(0x7A4510),
	midGrey: rgb(0x888888), violet: rgb(0x9440D8), lime: rgb(0x7FBF1F), darkGreen: rgb(0x11632B),
	magenta: rgb(0xE6199B), cyan: rgb(0x00C2C7), salmon: rgb(0xFF9888), lavender: rgb(0xA79BF0),
	tan: rgb(0xC2A878), red: rgb(0xCC1122), royalBlue: rgb(0x3355FF), slate: rgb(0x5F7F99),
	teal: rgb(0x00585E), darkGold: rgb(0xB07800),
}

func rgb(v uint32) color.RGBA { return color.RGBA{uint8(v >> 16), uint8(v >> 8), uint8(v), 0xFF} }

// dashes belong to the markers of the same number, and repeat for the second half of the markers.
var dashes = [][]vg.Length{
	nil,
	{4, 1.5},
	{1, 1.2},
	{5, 1.5, 1, 1.5},
	{8, 2},
	{3, 1, 1, 1, 1, 1},
	{2, 2},
	{6, 1, 2, 1},
	{3, 3},
	{1, 2.5},
	{2.5, 1},
	{8, 1.5, 1, 1.5, 1, 1.5},
}

// look is the style in which a name is drawn.
type look struct {
	colour color.RGBA
	dash   []vg.Length
	marker int
}

// shape is a look by its numbers: a colour, and a marker with its dashes.
type shape struct{ colour, marker int }

func (s shape) look() look { return look{colours[s.colour], dashes[s.marker%len(dashes)], s.marker} }

// home has the looks of the protocols of this project, in every figure of every suite. No two share a colour or a
// marker, so any of them can be compared.
var home = map[string]shape{
	"pbft":       {blue, circle},
	"rbft":       {vermilion, square},
	"xpaxos":     {green, triangleUp},
	"quorum":     {orange, diamond},
	"chain":      {purple, triangleDown},
	"zlight":     {sky, pentagon},
	"raft":       {black, plus},
	"aliph":      {wine, cross},
	"azyzzyva":   {olive, triangleLeft},
	"etcd-raft":  {indigo, triangleRight},
	"r-aliph":    {magenta, star},
	"hotstuff":   {violet, thinDiamond},
	"jolteon":    {lime, bowtie},
	"kauri":      {darkGreen, hourglass},
	"tendermint": {brown, fourStar},
	"bullshark":  {cyan, sixStar},
	"aardvark":   {salmon, wideBar},
	"spinning":   {lavender, tallBar},
	"prime":      {tan, wideDiamond},
	"simplex":    {teal, rightTriangle},
	"minimmit":   {darkGold, chevron},
	"backup":     {midGrey, trapezoid},
}

// homeOf returns the look of a protocol. The look of a protocol that the project does not have follows from its name,
// among the colours and markers that no other protocol has.
func homeOf(protocol string) shape {
	if s, known := home[protocol]; known {
		return s
	}
	h := fnv.New32a()
	h.Write([]byte(protocol))
	n := int(h.Sum32() % 12)
	return shape{red + n%3, invertedTrapezoid + n/3}
}

// Palette gives the names on one axis of a suite one look each. Names keep the look of their position in
// the list, so that a value looks the same in all figures of a suite. Protocols have looks of their own.
type Palette struct {
	index map[string]int
	by    string
	// named lists the values of the axis with their protocols, in the order of the suite's cells.
	named []namedProtocol
}

type namedProtocol struct{ name, protocol string }

// isNamesake reports whether a series is named after its protocol.
func (n namedProtocol) isNamesake() bool { return strings.EqualFold(n.name, n.protocol) }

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

func (p *Palette) addProtocol(name, protocol string) {
	if n := (namedProtocol{name, protocol}); !slices.Contains(p.named, n) {
		p.named = append(p.named, n)
	}
}

// include gives every series of a figure its place, so that drawing only reads.
func (p *Palette) include(f *Figure) {
	for _, panel := range f.Panels {
		for i := range panel.Series {
			p.add(unmarked(panel.Series[i].origin()))
		}
	}
}

// looks are the styles of the series of one figure, by name.
type looks map[string]look

// allocator hands out each colour and each marker once.
type allocator struct {
	colours map[color.RGBA]bool
	markers map[int]bool
}

func newAllocator() allocator { return allocator{map[color.RGBA]bool{}, map[int]bool{}} }

// spareColours and spareMarkers are the orders in which series without a look of their own get one. Yellow is last
// because it is pale on white.
var (
	spareColours = []int{
		black, sky, wine, olive, indigo, orange, purple, green, vermilion, blue, brown, violet,
		lime, magenta, cyan, darkGreen, red, midGrey, royalBlue, salmon, lavender, tan, slate, yellow,
	}
	spareMarkers = []int{star, cross, plus, triangleLeft, triangleRight, pentagon, thinDiamond}
)

// spare returns a shape that is still free, as far as there are any.
func (a allocator) spare() shape {
	var s shape
	if i := slices.IndexFunc(spareColours, func(c int) bool { return !a.colours[colours[c]] }); i >= 0 {
		s.colour = spareColours[i]
	}
	for i := range len(spareMarkers) + len(markers) {
		if s.marker = i - len(spareMarkers); s.marker < 0 {
			s.marker = spareMarkers[i]
		}
		if !a.markers[s.marker] {
			return s
		}
	}
	s.marker = len(a.colours) % len(markers)
	return s
}

// take returns the wanted look, with a spare colour or marker in place of one that is taken. A colour that the suite
// gives is used as it is.
func (a allocator) take(want shape, given *color.RGBA) look {
	if a.markers[want.marker] {
		want.marker = a.spare().marker
	}
	if a.colours[colours[want.colour]] {
		want.colour = a.spare().colour
	}
	k := want.look()
	if given != nil {
		k.colour = *given
	} else {
		// All colours of the table are taken: an odd step visits every value of the three channels.
		for step := uint32(1); a.colours[k.colour]; step++ {
			k.colour = rgb(step * 0x9E3779 & 0xBFBFBF)
		}
	}
	a.colours[k.colour], a.markers[k.marker] = true, true
	return k
}

// looks chooses the styles of the series of a figure: those of their protocols if the figure compares protocols,
// otherwise those of their positions in the palette. No two series share a colour, or a marker while there are any.
// The exception is a series with the option edge, which has the colour of the same series without it.
func (p *Palette) looks(f *Figure) looks {
	var series []*Series
	for i := range f.Panels {
		for j := range f.Panels[i].Series {
			s := &f.Panels[i].Series[j]
			if len(f.Panels[i].Rows) == 0 && !slices.ContainsFunc(series, func(o *Series) bool { return o.Name == s.Name }) {
				series = append(series, s)
			}
		}
	}
	isEdge := func(s *Series) bool { return s.origin() != unmarked(s.origin()) }
	published, twins := slices.DeleteFunc(slices.Clone(series), isEdge), map[*Series]string{}
	series = slices.DeleteFunc(series, func(s *Series) bool { return !isEdge(s) })
	for _, s := range series {
		name := unmarked(s.origin())
		i := slices.IndexFunc(published, func(o *Series) bool { return o.origin() == name })
		if i < 0 {
			i, published = len(published), append(published, &Series{Name: name, Protocol: s.Protocol})
		}
		twins[s] = published[i].Name
	}
	a := newAllocator()
	out := p.distinctLooks(f, published, a)
	for _, s := range series {
		k := a.takeEdge(out[twins[s]])
		if c, given := f.colours[s.Name]; given {
			k.colour = c
		}
		out[s.Name] = k
	}
	return out
}

// distinctLooks gives each of the series its own colour and marker.
func (p *Palette) distinctLooks(f *Figure, series []*Series, a allocator) looks {
	// Where two series want the same look, the order of the palette decides and not that of the legend.
	slices.SortStableFunc(series, func(x, y *Series) int { return p.index[x.origin()] - p.index[y.origin()] })
	out := looks{}
	for _, c := range f.colours {
		a.colours[c] = true
	}
	assign := func(s *Series, want shape) {
		if _, done := out[s.Name]; done {
			return
		}
		if c, given := f.colours[s.Name]; given {
			out[s.Name] = a.take(want, &c)
		} else {
			out[s.Name] = a.take(want, nil)
		}
	}
	if p.comparesProtocols(series) {
		p.assignProtocols(series, assign)
		for _, s := range series {
			assign(s, a.spare())
		}
		return out
	}
	for _, s := range series {
		i := p.index[s.origin()]
		assign(s, shape{i % yellow, i % len(markers)})
	}
	return out
}

// comparesProtocols reports whether the series stand for protocols, and not for sizes or loads of one protocol.
func (p *Palette) comparesProtocols(series []*Series) bool {
	protocols, variants := newSet(), p.variants()
	for _, s := range series {
		if s.Protocol == "" {
			continue
		}
		n := namedProtocol{s.origin(), s.Protocol}
		if _, isVariant := variants[n]; isVariant || n.isNamesake() {
			return true
		}
		protocols.add(s.Protocol)
	}
	alone := len(series) == 1 && (p.by == suite.Variant || p.by == "run")
	return len(protocols.list) > 1 || len(protocols.list) == 1 && (p.by == "protocol" || alone)
}

// variants returns the looks of the values whose protocol is the name of another value, such as quorum-gateway beside
// quorum. They are chosen for the whole suite, so they do not depend on the other series of a figure.
func (p *Palette) variants() map[namedProtocol]shape {
	a, out := newAllocator(), map[namedProtocol]shape{}
	for _, n := range p.named {
		s := homeOf(n.protocol)
		a.colours[colours[s.colour]], a.markers[s.marker] = true, true
	}
	for _, n := range p.named {
		if !n.isNamesake() && slices.ContainsFunc(p.named, func(o namedProtocol) bool { return o.protocol == n.protocol && o.isNamesake() }) {
			out[n] = a.spare()
			a.take(out[n], nil)
		}
	}
	return out
}

// assignProtocols gives the look of each protocol to the series that is named after it, or else to its first series.
func (p *Palette) assignProtocols(series []*Series, assign func(*Series, shape)) {
	variants, owned := p.variants(), map[string]bool{}
	for _, namesakes := range []bool{true, false} {
		for _, s := range series {
			n := namedProtocol{s.origin(), s.Protocol}
			if _, isVariant := variants[n]; !isVariant && s.Protocol != "" && !owned[s.Protocol] && n.isNamesake() == namesakes {
				owned[s.Protocol] = true
				assign(s, homeOf(s.Protocol))
			}
		}
	}
	for _, s := range series {
		if want, isVariant := variants[namedProtocol{s.origin(), s.Protocol}]; isVariant {
			assign(s, want)
		}
	}
}

func lighter(c color.RGBA, share float64) color.RGBA {
	mix := func(v uint8) uint8 { return uint8(255 - share*(255-float64(v))) }
	return color.RGBA{mix(c.R), mix(c.G), mix(c.B), 0xFF}
}
