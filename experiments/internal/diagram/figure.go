// SPDX-License-Identifier: Apache-2.0

package diagram

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/protocols"
)

// Dimensions, in pixels.
const (
	margin        = 12
	lineLeft      = 96 // start of the line of a node
	rightPadding  = 84 // space for labels after the last instant
	minWidth      = 480
	rowHeight     = 46
	headingHeight = 22
)

// panel is a group of node lines, with the messages and events of one parallel instance or of the rest of the protocol.
type panel struct {
	instance string // empty for the main panel
	nodes    []protocols.NodeID
	arrows   []arrow // ordered by send time
	events   []event // ordered by time
	top      int     // vertical position of the first row, set by drawPanel
}

// yOf returns the vertical position of a node's line.
func (p *panel) yOf(node protocols.NodeID) int {
	return p.top + rowHeight/2 + rowHeight*slices.Index(p.nodes, node)
}

// figure draws a diagram from top to bottom.
type figure struct {
	title         string
	panels        []*panel
	axis          *axis
	markers       []marker
	earlierFaults []string
	outages       []outage
	isByzantine   func(protocols.NodeID) bool

	canvas
	bottom            int      // lower edge of the part drawn so far
	messageTypes      []string // message types, in the order in which they were given colours
	footnotes         []string
	dropReasons       []string
	hasAlteredMessage bool
}

func (f *figure) width() int { return max(f.axis.position(f.axis.end())+rightPadding, minWidth) }

// draw returns the SVG document. Its background is opaque, so that it is legible on a dark page.
func (f *figure) draw() []byte {
	f.bottom = margin
	headings := f.markerHeadings()
	for _, p := range f.panels {
		f.drawPanel(p, headings)
		headings = nil // markers are labelled above the first panel only
	}
	f.drawAxis()
	f.drawLegend()

	var doc canvas
	page := box{0, 0, f.width(), f.bottom + margin}
	doc.writeElement(`<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" viewBox="0 0 %[1]d %[2]d" role="img" `+
		`font-family="Helvetica, Arial, sans-serif" font-size="%d">`, page.width, page.height, fontSize)
	doc.writeElement(`<title>%s</title>`, escape("Message diagram: "+f.title))
	for i, colour := range palette[:min(len(f.messageTypes), len(palette))] {
		doc.writeElement(`<marker id="head%d" markerUnits="userSpaceOnUse" markerWidth="9" markerHeight="6" refX="8" `+
			`refY="3" orient="auto"><path d="M0 0L9 3L0 6z" fill="%s"/></marker>`, i, colour)
	}
	doc.drawRect(page, white, "")
	doc.writeElement(`%s</svg>`, f.Bytes())
	return doc.Bytes()
}

// intern returns the index of s in a list, and appends s first if it is missing.
func intern(list *[]string, s string) int {
	if !slices.Contains(*list, s) {
		*list = append(*list, s)
	}
	return slices.Index(*list, s)
}

// colourIndex returns the palette index of a message type.
func (f *figure) colourIndex(name string) int { return intern(&f.messageTypes, name) % len(palette) }

func (f *figure) drawPanel(p *panel, markerHeadings []heading) {
	if p.instance != "" {
		f.bottom += margin
		f.drawRect(box{margin / 2, f.bottom, f.width() - margin, headingHeight - 2}, "#e6ebf0", "")
		f.drawText(point{margin, f.bottom + headingHeight/2 - 1}, "instance "+p.instance, black, bold)
		f.bottom += headingHeight + 2
	}
	f.drawHeadings(append(f.phaseHeadings(p), markerHeadings...))
	p.top = f.bottom
	f.bottom += rowHeight * len(p.nodes)
	for _, s := range f.axis.segments[1:] {
		f.drawRect(box{s.left - axisBreakWidth*3/4, p.top, axisBreakWidth / 2, f.bottom - p.top}, "#ececec", "")
	}
	for _, m := range f.markers {
		x := f.axis.position(m.at)
		f.drawLine(point{x, p.top}, point{x, f.bottom}, red, ` stroke-dasharray="2 3"`)
	}
	for _, node := range p.nodes {
		f.drawNode(node, p.yOf(node))
	}
	var strokes []stroke
	for _, a := range p.arrows {
		strokes = append(strokes, f.drawArrow(p, a, strokes))
	}
	f.drawEvents(p, strokes)
}

// heading is a text above a panel, underlined from left to right.
type heading struct {
	text, colour string
	left, right  int
}

// markerHeadings returns the headings of the markers. A long label becomes a footnote.
func (f *figure) markerHeadings() []heading {
	var headings []heading
	for _, m := range f.markers {
		x, text := f.axis.position(m.at), m.label
		if textWidth(text) > maxLabelWidth {
			text = fmt.Sprintf("note %d", intern(&f.footnotes, text)+1)
		}
		headings = append(headings, heading{text, red, x, x})
	}
	return headings
}

// phaseHeadings returns one heading for each burst of messages of one type.
func (f *figure) phaseHeadings(p *panel) []heading {
	var headings []heading
	latest := map[string]int{} // index of the latest heading of each type
	for _, a := range p.arrows {
		left, right := f.axis.position(a.sentAt), f.axis.position(f.axis.arrowEnd(a))
		if i, ok := latest[a.messageType]; ok && left <= headings[i].right+axisBreakWidth/2 {
			headings[i].right = max(headings[i].right, right)
			continue
		}
		latest[a.messageType] = len(headings)
		headings = append(headings, heading{a.messageType, palette[f.colourIndex(a.messageType)], left, right})
	}
	return headings
}

// drawHeadings stacks the headings upwards in as many rows as are needed to avoid overlaps.
func (f *figure) drawHeadings(headings []heading) {
	const inset = 6  // shortens each underline, so that consecutive phases fit into one row
	var placed []box // in these boxes, y is a row number instead of pixels
	var centres []int
	rows := 0
	for _, h := range headings {
		half := textWidth(h.text) / 2
		centre := max(min((h.left+h.right)/2, f.width()-margin-half), margin+half)
		left, right := min(h.left+inset, centre-half), max(h.right-inset, centre+half)
		b := box{left, 0, right - left + 2, 1}
		for slices.ContainsFunc(placed, b.overlaps) {
			b.y++
		}
		placed, centres, rows = append(placed, b), append(centres, centre), max(rows, b.y+1)
	}
	f.bottom += rows * headingHeight
	for i, h := range headings {
		y := f.bottom - placed[i].y*headingHeight - 4
		f.drawText(point{centres[i], y - 9}, h.text, h.colour, centred+bold+` font-size="11"`)
		trim := min(inset, (h.right-h.left)/2-2)
		f.drawLine(point{h.left + trim, y}, point{h.right - trim, y}, h.colour, ` stroke-width="2"`)
	}
}

// drawNode draws the name and the line of a node. The line is dashed while the node is crashed.
func (f *figure) drawNode(node protocols.NodeID, y int) {
	var remark string
	f.drawLine(point{lineLeft, y}, point{f.width() - margin, y}, "#8c8c8c", "")
	for _, o := range f.outages {
		if o.node != node || o.from > f.axis.end() || o.to < f.axis.start() {
			continue
		}
		from, to := point{lineLeft, y}, point{f.width() - margin, y}
		if o.from >= f.axis.start() {
			from.x = f.axis.position(o.from)
		}
		if o.to <= f.axis.end() {
			to.x = f.axis.position(o.to)
		}
		f.drawLine(from, to, white, ` stroke-width="3"`)
		f.drawLine(from, to, red, dashed)
		f.drawCross(from, 6)
		if o.to > f.axis.end() {
			remark = "crashed"
		}
	}
	if f.isByzantine(node) {
		remark = "Byzantine"
	}
	f.drawText(point{margin, y}, longName(node), black, "")
	if remark != "" {
		f.drawText(point{margin, y + textHeight}, remark, red, "")
	}
}

// drawArrow draws a message as an arrow, and returns the arrow's straight line. A dropped message ends in a cross just
// before the receiver's line.
func (f *figure) drawArrow(p *panel, a arrow, earlier []stroke) stroke {
	from, to := point{f.axis.position(a.sentAt), p.yOf(a.from)}, point{f.axis.position(f.axis.arrowEnd(a)), p.yOf(a.to)}
	colour, attributes := f.colourIndex(a.messageType), ` stroke-width="1.2"`
	if a.altered {
		attributes += dashed
		f.hasAlteredMessage = true
	}
	if a.dropReason == "" {
		attributes += fmt.Sprintf(` marker-end="url(#head%d)"`, colour)
	} else {
		attributes += ` opacity="0.5"`
		intern(&f.dropReasons, a.dropReason)
		to.y += 7 * cmp.Compare(from.y, to.y)
		f.drawCross(to, 3)
	}

	// Arrows of different types that would hide each other are bent apart.
	s := stroke{from, to, a.messageType}
	var coincidingTypes []string
	for _, other := range earlier {
		if s.from.isNear(other.from) && s.to.isNear(other.to) {
			intern(&coincidingTypes, other.messageTypeName)
		}
	}
	if bend := intern(&coincidingTypes, a.messageType); bend > 0 {
		control := point{(from.x+to.x)/2 + 12*bend, (from.y+to.y)/2 + 10*bend*cmp.Compare(from.y, to.y)}
		f.drawCurve(from, control, to, palette[colour], attributes)
	} else {
		f.drawLine(from, to, palette[colour], attributes)
	}
	return s
}

// drawAxis draws the time axis, with ticks on the segments and the omitted duration below each cut.
func (f *figure) drawAxis() {
	y, interval := f.bottom+6, f.axis.tickInterval()
	f.drawText(point{margin, y + textHeight}, "time, ms", grey, "")
	labelsEnd := 0
	for i, s := range f.axis.segments {
		f.drawLine(point{s.left - axisBreakWidth/4, y}, point{f.axis.position(s.to) + axisBreakWidth/4, y}, grey, "")
		for at := (s.from + interval - 1) / interval * interval; at <= s.to; at += interval {
			x, label := f.axis.position(at), formatMilliseconds(at)
			f.drawLine(point{x, y}, point{x, y + 4}, grey, "")
			if half := textWidth(label) / 2; x-half > labelsEnd {
				f.drawText(point{x, y + textHeight}, label, grey, centred)
				labelsEnd = x + half + 4
			}
		}
		if i > 0 {
			omitted := formatRoundedDuration(s.from - f.axis.segments[i-1].to)
			f.drawText(point{s.left - axisBreakWidth/2, y + 2*textHeight}, "+"+omitted, black, centred+` font-size="11"`)
		}
	}
	f.bottom = y + textHeight*min(len(f.axis.segments), 2) + margin
}

// drawLegend draws the footnotes, and explains the symbols that occur in the figure.
func (f *figure) drawLegend() {
	// entry draws the text of one legend entry, and returns the position for the entry's symbol.
	entry := func(text, colour string) point {
		symbol := point{lineLeft + badgeRadius, f.bottom + 9}
		for _, line := range wrap(text, f.width()-symbol.x-3*margin) {
			f.drawText(point{symbol.x + 16, f.bottom + 9}, line, colour, "")
			f.bottom += textHeight + 4
		}
		return symbol
	}
	for i, note := range f.footnotes {
		f.drawBadge(entry(note, black), i+1)
	}
	if len(f.axis.segments) > 1 {
		at := entry("time omitted", grey)
		f.drawRect(box{at.x - 6, at.y - 6, 12, 12}, "#dddddd", "")
	}
	if len(f.dropReasons) > 0 {
		f.drawCross(entry("message dropped ("+strings.Join(f.dropReasons, ", ")+")", grey), 3)
	}
	if f.hasAlteredMessage {
		at := entry("message altered by a Byzantine node", grey)
		f.drawLine(point{at.x - 10, at.y}, point{at.x + 11, at.y}, black, dashed)
	}
	if len(f.earlierFaults) > 0 {
		entry("faults from the start: "+strings.Join(f.earlierFaults, "; "), red)
	}
}
