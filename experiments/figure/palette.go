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

// dashes holds the dash pattern for each marker index. The patterns repeat, because there are more markers.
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

// look is the style of a series.
type look struct {
	colour color.RGBA
	dash   []vg.Length
	marker int
}

// lookIndex identifies a look by its indexes into colours and markers. The marker also selects the dashes.
type lookIndex struct{ colour, marker int }

func (s lookIndex) look() look {
	return look{colours[s.colour], dashes[s.marker%len(dashes)], s.marker}
}

// protocolLooks holds the fixed style of each built-in protocol. No two share a colour or a marker, so any of them can
// appear together.
var protocolLooks = map[string]lookIndex{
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

// protocolLook returns the style of a protocol. For an unknown protocol, a hash of the name selects among the colours
// and markers that no built-in protocol uses.
func protocolLook(protocol string) lookIndex {
	if s, known := protocolLooks[protocol]; known {
		return s
	}
	h := fnv.New32a()
	h.Write([]byte(protocol))
	n := int(h.Sum32() % 12)
	return lookIndex{red + n%3, invertedTrapezoid + n/3}
}

// Palette assigns a style to each name on one axis of a suite. The style depends on the name's position in the list, so
// it is the same in all figures of the suite. Protocols have fixed styles.
type Palette struct {
	index map[string]int
	by    string
	// named lists the values of the axis with their protocols, in the order of the suite's cells.
	named []namedProtocol
}

type namedProtocol struct{ name, protocol string }

// namedAfterProtocol reports whether a series is named after its protocol.
func (n namedProtocol) namedAfterProtocol() bool { return strings.EqualFold(n.name, n.protocol) }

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

// include adds all series of a figure to the palette, so that drawing does not modify it.
func (p *Palette) include(f *Figure) {
	for _, panel := range f.Panels {
		for i := range panel.Series {
			p.add(withoutEdgeSuffix(panel.Series[i].origin()))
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

// spare returns an unused colour and marker, or reuses them if none is left.
func (a allocator) spare() lookIndex {
	var s lookIndex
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

// take returns the wanted look, substituting a spare colour or marker for one that is taken. given, if not nil, is a
// colour from the suite file, and is always used.
func (a allocator) take(want lookIndex, given *color.RGBA) look {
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
		// If all predefined colours are taken, generate another. The odd multiplier cycles through all RGB values.
		for step := uint32(1); a.colours[k.colour]; step++ {
			k.colour = rgb(step * 0x9E3779 & 0xBFBFBF)
		}
	}
	a.colours[k.colour], a.markers[k.marker] = true, true
	return k
}

// looks chooses the styles of a figure's series: by protocol if the figure compares protocols, and otherwise by
// position in the palette. Colours are unique, and so are markers until they run out. The exception is a series with
// the option edge, which has the colour of the same series without it.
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
	isEdge := func(s *Series) bool { return s.origin() != withoutEdgeSuffix(s.origin()) }
	published, publishedName := slices.DeleteFunc(slices.Clone(series), isEdge), map[*Series]string{}
	series = slices.DeleteFunc(series, func(s *Series) bool { return !isEdge(s) })
	for _, s := range series {
		name := withoutEdgeSuffix(s.origin())
		i := slices.IndexFunc(published, func(o *Series) bool { return o.origin() == name })
		if i < 0 {
			i, published = len(published), append(published, &Series{Name: name, Protocol: s.Protocol})
		}
		publishedName[s] = published[i].Name
	}
	a := newAllocator()
	out := p.distinctLooks(f, published, a)
	for _, s := range series {
		k := a.takeEdge(out[publishedName[s]])
		if c, given := f.colours[s.Name]; given {
			k.colour = c
		}
		out[s.Name] = k
	}
	return out
}

// distinctLooks gives each of the series its own colour and marker.
func (p *Palette) distinctLooks(f *Figure, series []*Series, a allocator) looks {
	// Resolve conflicts between series in palette order, not in legend order.
	slices.SortStableFunc(series, func(x, y *Series) int { return p.index[x.origin()] - p.index[y.origin()] })
	out := looks{}
	for _, c := range f.colours {
		a.colours[c] = true
	}
	assign := func(s *Series, want lookIndex) {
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
		assign(s, lookIndex{i % yellow, i % len(markers)})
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
		if _, isVariant := variants[n]; isVariant || n.namedAfterProtocol() {
			return true
		}
		protocols.add(s.Protocol)
	}
	alone := len(series) == 1 && (p.by == suite.Variant || p.by == "run")
	return len(protocols.list) > 1 || len(protocols.list) == 1 && (p.by == "protocol" || alone)
}

// variants returns the styles of protocol variants, such as quorum-gateway in a suite that also has quorum. They are
// chosen for the whole suite, so they do not depend on the other series of a figure.
func (p *Palette) variants() map[namedProtocol]lookIndex {
	a, out := newAllocator(), map[namedProtocol]lookIndex{}
	for _, n := range p.named {
		s := protocolLook(n.protocol)
		a.colours[colours[s.colour]], a.markers[s.marker] = true, true
	}
	for _, n := range p.named {
		if !n.namedAfterProtocol() && slices.ContainsFunc(p.named, func(o namedProtocol) bool { return o.protocol == n.protocol && o.namedAfterProtocol() }) {
			out[n] = a.spare()
			a.take(out[n], nil)
		}
	}
	return out
}

// assignProtocols gives the look of each protocol to the series that is named after it, or else to its first series.
func (p *Palette) assignProtocols(series []*Series, assign func(*Series, lookIndex)) {
	variants, owned := p.variants(), map[string]bool{}
	for _, namesakes := range []bool{true, false} {
		for _, s := range series {
			n := namedProtocol{s.origin(), s.Protocol}
			if _, isVariant := variants[n]; !isVariant && s.Protocol != "" && !owned[s.Protocol] && n.namedAfterProtocol() == namesakes {
				owned[s.Protocol] = true
				assign(s, protocolLook(s.Protocol))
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
