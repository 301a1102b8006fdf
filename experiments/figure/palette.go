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

// colours begins with the eight colours of the Okabe-Ito palette, which people with colour vision deficiency can tell
// apart.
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

// dashes holds the dash pattern for each marker index. The patterns repeat, because there are more markers than
// patterns.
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

// seriesStyle holds the colour, dash pattern and marker of a series.
type seriesStyle struct {
	colour color.RGBA
	dash   []vg.Length
	marker int
}

// styleIndex identifies a style by its indexes into colours and markers. The marker also selects the dash pattern.
type styleIndex struct{ colour, marker int }

func (s styleIndex) style() seriesStyle {
	return seriesStyle{colours[s.colour], dashes[s.marker%len(dashes)], s.marker}
}

// protocolStyles holds the fixed style of each built-in protocol. No two share a colour or a marker, so any of them can
// appear together.
var protocolStyles = map[string]styleIndex{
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

// protocolStyle returns the style of a protocol. For an unknown protocol, a hash of the name selects among the colours
// and markers that no built-in protocol uses.
func protocolStyle(protocol string) styleIndex {
	if s, known := protocolStyles[protocol]; known {
		return s
	}
	h := fnv.New32a()
	h.Write([]byte(protocol))
	n := int(h.Sum32() % 12)
	return styleIndex{red + n%3, invertedTrapezoid + n/3}
}

// Palette assigns a style to each name on one axis of a suite. The style depends on the name's position among the
// values of that axis, so the style is the same in all figures of the suite. Protocols have fixed styles.
type Palette struct {
	index map[string]int
	axis  string
	// axisValues lists the values of the axis with their protocols, in the order of the suite's cells.
	axisValues []seriesProtocol
}

type seriesProtocol struct{ name, protocol string }

// namedAfterProtocol reports whether a series is named after its protocol.
func (n seriesProtocol) namedAfterProtocol() bool { return strings.EqualFold(n.name, n.protocol) }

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
	if n := (seriesProtocol{name, protocol}); !slices.Contains(p.axisValues, n) {
		p.axisValues = append(p.axisValues, n)
	}
}

// addSeriesOf adds all series of a figure to the palette in advance, so that drawing only reads the palette.
func (p *Palette) addSeriesOf(f *Figure) {
	for _, panel := range f.Panels {
		for i := range panel.Series {
			p.add(withoutEdgeSuffix(panel.Series[i].nameBeforeRename()))
		}
	}
}

// seriesStyles maps the name of each series of one figure to its style.
type seriesStyles map[string]seriesStyle

// styleAllocator hands out each colour and each marker once.
type styleAllocator struct {
	usedColours map[color.RGBA]bool
	usedMarkers map[int]bool
}

func newStyleAllocator() styleAllocator { return styleAllocator{map[color.RGBA]bool{}, map[int]bool{}} }

// spareColours and spareMarkers are assigned, in this order, to series without a fixed style. Yellow is last because it
// is pale on white.
var (
	spareColours = []int{
		black, sky, wine, olive, indigo, orange, purple, green, vermilion, blue, brown, violet,
		lime, magenta, cyan, darkGreen, red, midGrey, royalBlue, salmon, lavender, tan, slate, yellow,
	}
	spareMarkers = []int{star, cross, plus, triangleLeft, triangleRight, pentagon, thinDiamond}
)

// spareStyle returns an unused colour and an unused marker. If all colours or all markers are taken, it reuses one.
func (a styleAllocator) spareStyle() styleIndex {
	var s styleIndex
	if i := slices.IndexFunc(spareColours, func(c int) bool { return !a.usedColours[colours[c]] }); i >= 0 {
		s.colour = spareColours[i]
	}
	for i := range len(spareMarkers) + len(markers) {
		if s.marker = i - len(spareMarkers); s.marker < 0 {
			s.marker = spareMarkers[i]
		}
		if !a.usedMarkers[s.marker] {
			return s
		}
	}
	s.marker = len(a.usedColours) % len(markers)
	return s
}

// allocate reserves the wanted style and returns it. A colour or marker that is already taken is replaced with a spare.
// The second parameter, if not nil, is a colour from the suite file, and is used even if that colour is taken.
func (a styleAllocator) allocate(want styleIndex, given *color.RGBA) seriesStyle {
	if a.usedMarkers[want.marker] {
		want.marker = a.spareStyle().marker
	}
	if a.usedColours[colours[want.colour]] {
		want.colour = a.spareStyle().colour
	}
	k := want.style()
	if given != nil {
		k.colour = *given
	} else {
		// If all predefined colours are taken, generate another. The odd multiplier cycles through all RGB values.
		for step := uint32(1); a.usedColours[k.colour]; step++ {
			k.colour = rgb(step * 0x9E3779 & 0xBFBFBF)
		}
	}
	a.usedColours[k.colour], a.usedMarkers[k.marker] = true, true
	return k
}

// chooseStyles chooses the styles of a figure's series: by protocol if the figure compares protocols, and otherwise by
// position in the palette. Colours are unique, and so are markers until they run out. As an exception, an edge variant
// has the same colour as the corresponding series without the "edge" option.
func (p *Palette) chooseStyles(f *Figure) seriesStyles {
	var series []*Series
	for i := range f.Panels {
		for j := range f.Panels[i].Series {
			s := &f.Panels[i].Series[j]
			if len(f.Panels[i].Rows) == 0 && !slices.ContainsFunc(series, func(o *Series) bool { return o.Name == s.Name }) {
				series = append(series, s)
			}
		}
	}
	isEdge := func(s *Series) bool { return s.nameBeforeRename() != withoutEdgeSuffix(s.nameBeforeRename()) }
	published, publishedName := slices.DeleteFunc(slices.Clone(series), isEdge), map[*Series]string{}
	series = slices.DeleteFunc(series, func(s *Series) bool { return !isEdge(s) })
	for _, s := range series {
		name := withoutEdgeSuffix(s.nameBeforeRename())
		i := slices.IndexFunc(published, func(o *Series) bool { return o.nameBeforeRename() == name })
		if i < 0 {
			i, published = len(published), append(published, &Series{Name: name, Protocol: s.Protocol})
		}
		publishedName[s] = published[i].Name
	}
	a := newStyleAllocator()
	out := p.distinctStyles(f, published, a)
	for _, s := range series {
		k := a.allocateEdgeStyle(out[publishedName[s]])
		if c, given := f.colours[s.Name]; given {
			k.colour = c
		}
		out[s.Name] = k
	}
	return out
}

// distinctStyles gives each of the series its own colour and marker.
func (p *Palette) distinctStyles(f *Figure, series []*Series, a styleAllocator) seriesStyles {
	// Resolve conflicts between series in palette order, not in legend order.
	slices.SortStableFunc(series, func(x, y *Series) int {
		return p.index[x.nameBeforeRename()] - p.index[y.nameBeforeRename()]
	})
	out := seriesStyles{}
	for _, c := range f.colours {
		a.usedColours[c] = true
	}
	assign := func(s *Series, want styleIndex) {
		if _, done := out[s.Name]; done {
			return
		}
		if c, given := f.colours[s.Name]; given {
			out[s.Name] = a.allocate(want, &c)
		} else {
			out[s.Name] = a.allocate(want, nil)
		}
	}
	if p.comparesProtocols(series) {
		p.assignProtocolStyles(series, assign)
		for _, s := range series {
			assign(s, a.spareStyle())
		}
		return out
	}
	for _, s := range series {
		i := p.index[s.nameBeforeRename()]
		assign(s, styleIndex{i % yellow, i % len(markers)})
	}
	return out
}

// comparesProtocols reports whether the series stand for protocols, and not for sizes or loads of one protocol.
func (p *Palette) comparesProtocols(series []*Series) bool {
	protocols, variants := newOrderedSet(), p.variantStyles()
	for _, s := range series {
		if s.Protocol == "" {
			continue
		}
		n := seriesProtocol{s.nameBeforeRename(), s.Protocol}
		if _, isVariant := variants[n]; isVariant || n.namedAfterProtocol() {
			return true
		}
		protocols.add(s.Protocol)
	}
	alone := len(series) == 1 && (p.axis == suite.Variant || p.axis == "run")
	return len(protocols.list) > 1 || len(protocols.list) == 1 && (p.axis == "protocol" || alone)
}

// variantStyles returns the styles of protocol variants, such as quorum-gateway in a suite that also has quorum. These
// styles are chosen for the whole suite, so they do not depend on the other series of a figure.
func (p *Palette) variantStyles() map[seriesProtocol]styleIndex {
	a, out := newStyleAllocator(), map[seriesProtocol]styleIndex{}
	for _, n := range p.axisValues {
		s := protocolStyle(n.protocol)
		a.usedColours[colours[s.colour]], a.usedMarkers[s.marker] = true, true
	}
	for _, n := range p.axisValues {
		if !n.namedAfterProtocol() && slices.ContainsFunc(p.axisValues, func(o seriesProtocol) bool { return o.protocol == n.protocol && o.namedAfterProtocol() }) {
			out[n] = a.spareStyle()
			a.allocate(out[n], nil)
		}
	}
	return out
}

// assignProtocolStyles gives each protocol's fixed style to the series named after the protocol, or else to the
// protocol's first series. Variants get their style from variantStyles.
func (p *Palette) assignProtocolStyles(series []*Series, assign func(*Series, styleIndex)) {
	variants, owned := p.variantStyles(), map[string]bool{}
	for _, namesakes := range []bool{true, false} {
		for _, s := range series {
			n := seriesProtocol{s.nameBeforeRename(), s.Protocol}
			if _, isVariant := variants[n]; !isVariant && s.Protocol != "" && !owned[s.Protocol] && n.namedAfterProtocol() == namesakes {
				owned[s.Protocol] = true
				assign(s, protocolStyle(s.Protocol))
			}
		}
	}
	for _, s := range series {
		if want, isVariant := variants[seriesProtocol{s.nameBeforeRename(), s.Protocol}]; isVariant {
			assign(s, want)
		}
	}
}

func lighten(c color.RGBA, share float64) color.RGBA {
	mix := func(v uint8) uint8 { return uint8(255 - share*(255-float64(v))) }
	return color.RGBA{mix(c.R), mix(c.G), mix(c.B), 0xFF}
}
