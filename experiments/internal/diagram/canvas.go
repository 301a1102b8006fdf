// SPDX-License-Identifier: Apache-2.0

package diagram

import (
	"bytes"
	"encoding/xml"
	"fmt"
	"strings"
)

const (
	fontSize   = 12
	textHeight = 14

	black = "#1a1a1a"
	grey  = "#666666"
	red   = "#c00020" // reserved for faults
	white = "#ffffff"

	bold    = ` font-weight="bold"`
	centred = ` text-anchor="middle"`
	dashed  = ` stroke-dasharray="5 3"`
)

// palette holds the colours of message types. All are dark enough for text on white.
var palette = []string{
	"#0067a8", "#c25400", "#007d5a", "#8e3fb0", "#7d6a00", "#c2307f", "#37474f", "#00838f", "#7a4126", "#3a3ad0",
}

type point struct{ x, y int }

// isNear reports whether two points are on one horizontal line and too close to be distinguished.
func (p point) isNear(q point) bool { return p.y == q.y && max(p.x-q.x, q.x-p.x) <= 3 }

// box is a rectangle, given by its top left corner and its size.
type box struct{ x, y, width, height int }

func (b box) overlaps(c box) bool {
	return b.x < c.x+c.width && c.x < b.x+b.width && b.y < c.y+c.height && c.y < b.y+b.height
}

// canvas accumulates SVG elements. It uses attributes instead of style sheets, which some converters ignore.
type canvas struct{ bytes.Buffer }

func (c *canvas) writeElement(format string, args ...any) { fmt.Fprintf(c, format+"\n", args...) }

func (c *canvas) drawLine(from, to point, colour, attributes string) {
	c.writeElement(`<path d="M%d %dL%d %d" stroke="%s"%s/>`, from.x, from.y, to.x, to.y, colour, attributes)
}

func (c *canvas) drawCurve(from, control, to point, colour, attributes string) {
	c.writeElement(`<path d="M%d %dQ%d %d %d %d" fill="none" stroke="%s"%s/>`,
		from.x, from.y, control.x, control.y, to.x, to.y, colour, attributes)
}

func (c *canvas) drawRect(b box, colour, attributes string) {
	c.writeElement(`<rect x="%d" y="%d" width="%d" height="%d" fill="%s"%s/>`, b.x, b.y, b.width, b.height, colour, attributes)
}

func (c *canvas) drawDot(at point, radius int) {
	c.writeElement(`<circle cx="%d" cy="%d" r="%d" fill="%s"/>`, at.x, at.y, radius, black)
}

func (c *canvas) drawCross(at point, radius int) {
	c.writeElement(`<path d="M%d %dl%[3]d %[3]dm0 -%[3]dl-%[3]d %[3]d" stroke="%s" stroke-width="2"/>`,
		at.x-radius, at.y-radius, 2*radius, red)
}

// drawText draws one line of text, centred vertically on a point.
func (c *canvas) drawText(at point, s, colour, attributes string) {
	c.writeElement(`<text x="%d" y="%d" fill="%s"%s>%s</text>`, at.x, at.y+fontSize/3, colour, attributes, escape(s))
}

// drawBadge draws the number of a footnote in a disc.
func (c *canvas) drawBadge(at point, number int) {
	c.drawDot(at, badgeRadius)
	c.drawText(at, fmt.Sprint(number), white, centred+bold+` font-size="10"`)
}

// escape returns s as XML character data. Characters that XML forbids are replaced.
func escape(s string) string {
	var b strings.Builder
	_ = xml.EscapeText(&b, []byte(s)) // a Builder does not fail
	return b.String()
}

// textWidth estimates the width of a text in pixels. The viewer chooses the font, so the estimate is generous.
func textWidth(s string) int {
	width := 0
	for _, r := range s {
		switch {
		case strings.ContainsRune(" .,:;-[]Ifijlrt", r):
			width += 4
		case r > 0xff || r == 'M' || r == 'W':
			width += 12
		case 'A' <= r && r <= 'Z' || r == 'm' || r == 'w':
			width += 9
		default:
			width += 7
		}
	}
	return width
}

// wrap splits a text at spaces into lines of at most a width. A longer word gets a line of its own.
func wrap(s string, width int) []string {
	var lines []string
	for _, word := range strings.Fields(s) {
		if last := len(lines) - 1; last >= 0 && textWidth(lines[last]+" "+word) <= width {
			lines[last] += " " + word
		} else {
			lines = append(lines, word)
		}
	}
	return lines
}
