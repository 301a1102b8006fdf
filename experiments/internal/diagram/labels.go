// SPDX-License-Identifier: Apache-2.0

package diagram

import (
	"fmt"
	"slices"
	"strings"
)

// Dimensions of event labels, in pixels.
const (
	badgeRadius          = 8
	maxLabelWidth        = 150 // a wider label becomes a footnote
	maxHiddenArrowLength = 60  // a label that would hide a greater length of arrows becomes a footnote
)

// stroke is the straight line of an arrow.
type stroke struct {
	from, to        point
	messageTypeName string // message type
}

// lengthIn returns roughly how many pixels of the stroke are inside a box.
func (s stroke) lengthIn(b box) int {
	dx, dy := s.to.x-s.from.x, s.to.y-s.from.y
	steps, inside := max(dx, dy, -dy, 1), 0
	if s.to.x < b.x || s.from.x > b.x+b.width {
		return 0
	}
	for i := range steps {
		if b.overlaps(box{s.from.x + dx*i/steps, s.from.y + dy*i/steps, 1, 1}) {
			inside++
		}
	}
	return inside
}

// eventGroup holds consecutive events of one node that are too close together for separate dots.
type eventGroup struct {
	at     point
	labels []string
}

// text joins the labels of the group, with a count in place of repetitions.
func (g eventGroup) text() string {
	var parts []string
	for rest := g.labels; len(rest) > 0; {
		n, part := 1, rest[0]
		for n < len(rest) && rest[n] == part {
			n++
		}
		if n > 1 {
			part += fmt.Sprintf(" (%d times)", n)
		}
		parts, rest = append(parts, part), rest[n:]
	}
	return strings.Join(parts, ", ")
}

// groupEvents returns the event groups of a panel from left to right. Groups on one node's line are at least the width
// of a footnote badge apart.
func (f *figure) groupEvents(p *panel) []eventGroup {
	var groups []eventGroup
	latest := map[int]int{} // index of the latest group on each line
	for _, e := range p.events {
		at := point{f.axis.position(e.at), p.yOf(e.node)}
		if i, ok := latest[at.y]; ok && at.x-groups[i].at.x <= 2*badgeRadius {
			groups[i].labels = append(groups[i].labels, e.label)
			continue
		}
		latest[at.y] = len(groups)
		groups = append(groups, eventGroup{at, []string{e.label}})
	}
	return groups
}

// drawEvents draws each event group as a dot with a label, or as a numbered footnote if the label does not fit.
// Groups with the same text are drawn alike.
func (f *figure) drawEvents(p *panel, strokes []stroke) {
	groups := f.groupEvents(p)
	labels := make([]box, len(groups))
	for i, g := range groups {
		// A label must not reach the dot of another group, to which it would then seem to belong.
		obstacles := slices.Clone(labels[:i])
		for j, other := range groups {
			if j != i {
				obstacles = append(obstacles, box{other.at.x - badgeRadius, other.at.y - 5, 2 * badgeRadius, 10})
			}
		}
		var fits bool
		if labels[i], fits = f.placeLabel(g.at, textWidth(g.text()), obstacles, strokes); !fits {
			intern(&f.footnotes, g.text())
		}
	}
	for i, g := range groups {
		text, b := g.text(), labels[i]
		if slices.Contains(f.footnotes, text) {
			f.drawBadge(g.at, intern(&f.footnotes, text)+1)
			continue
		}
		f.drawRect(b, white, ` rx="3" opacity="0.85"`)
		f.drawText(point{b.x + b.width/2, b.y + b.height/2}, text, black, centred)
		f.drawDot(g.at, 3)
	}
}

// placeLabel returns the box next to a point that avoids all obstacles and covers as little of the arrows as possible.
func (f *figure) placeLabel(at point, width int, obstacles []box, strokes []stroke) (best box, ok bool) {
	if width > maxLabelWidth {
		return box{}, false
	}
	minCovered := maxHiddenArrowLength + 1
	for _, x := range []int{at.x - width/2, at.x + 2, at.x - width - 2} {
		for _, y := range []int{at.y - textHeight - 4, at.y + 4} {
			b := box{x, y, width, textHeight}
			if x < lineLeft || x+width > f.width() || slices.ContainsFunc(obstacles, b.overlaps) {
				continue
			}
			covered := 0
			for _, s := range strokes {
				covered += s.lengthIn(b)
			}
			if covered < minCovered {
				best, minCovered, ok = b, covered, true
			}
		}
	}
	return best, ok
}
