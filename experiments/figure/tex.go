// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"math"
	"strings"

	"gonum.org/v1/plot/font"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/vgtex"
)

// texCanvas draws a pgfpicture that a paper can include with \input. LaTeX then typesets the text in the paper's fonts.
// texCanvas fixes three problems in vgtex's output: numbers with exponents, unescaped special characters, and unclosed
// paths.
type texCanvas struct{ *vgtex.Canvas }

func newTeXCanvas(w, h vg.Length) texCanvas { return texCanvas{vgtex.New(w, h)} }

// texUnitsPerPoint is the number of coordinate steps per typographic point. Coordinates are rounded to thousandths,
// which %g prints without an exponent.
const texUnitsPerPoint = 1000

func texLength(l vg.Length) vg.Length {
	return vg.Length(math.Round(float64(l)*texUnitsPerPoint) / texUnitsPerPoint)
}

func texPoint(p vg.Point) vg.Point { return vg.Point{X: texLength(p.X), Y: texLength(p.Y)} }

func texPath(p vg.Path) vg.Path {
	out := make(vg.Path, len(p))
	var start vg.Point
	for i, c := range p {
		c.Pos, c.Radius = texPoint(c.Pos), texLength(c.Radius)
		control := make([]vg.Point, len(c.Control))
		for j := range control {
			control[j] = texPoint(c.Control[j])
		}
		c.Control = control
		switch c.Type {
		case vg.MoveComp:
			start = c.Pos
		case vg.CloseComp: // vgtex writes only a comment here, and does not close the path
			c = vg.PathComp{Type: vg.LineComp, Pos: start}
		}
		out[i] = c
	}
	return out
}

// SetLineWidth implements vg.Canvas.
func (c texCanvas) SetLineWidth(w vg.Length) { c.Canvas.SetLineWidth(texLength(w)) }

// SetLineDash implements vg.Canvas.
func (c texCanvas) SetLineDash(pattern []vg.Length, offset vg.Length) {
	dash := make([]vg.Length, len(pattern))
	for i := range dash {
		dash[i] = texLength(pattern[i])
	}
	c.Canvas.SetLineDash(dash, texLength(offset))
}

// Translate implements vg.Canvas.
func (c texCanvas) Translate(p vg.Point) { c.Canvas.Translate(texPoint(p)) }

// Rotate implements vg.Canvas; it keeps angles to a thousandth of a degree.
func (c texCanvas) Rotate(rad float64) {
	degrees := math.Round(rad*180/math.Pi*texUnitsPerPoint) / texUnitsPerPoint
	c.Canvas.Rotate(degrees * math.Pi / 180)
}

// Stroke implements vg.Canvas.
func (c texCanvas) Stroke(p vg.Path) { c.Canvas.Stroke(texPath(p)) }

// Fill implements vg.Canvas.
func (c texCanvas) Fill(p vg.Path) { c.Canvas.Fill(texPath(p)) }

// FillString implements vg.Canvas. The text has the same centre as in the other formats, regardless of its width in the
// paper's font.
func (c texCanvas) FillString(f font.Face, p vg.Point, text string) {
	half := f.Width(text) / 2
	escaped := texEscaper.Replace(text)
	// vgtex shifts the text by half the width of the escaped string; compensate for that.
	at := vg.Point{X: texLength(p.X + half), Y: texLength(p.Y)}
	c.Push()
	c.Canvas.Translate(at)
	c.Canvas.FillString(f, vg.Point{X: -f.Width(escaped) / 2}, escaped)
	c.Pop()
}

var texEscaper = strings.NewReplacer(
	`\`, `\textbackslash{}`, `{`, `\{`, `}`, `\}`, `$`, `\$`, `&`, `\&`, `#`, `\#`, `%`, `\%`, `_`, `\_`,
	`^`, `\textasciicircum{}`, `~`, `\textasciitilde{}`, `<`, `\textless{}`, `>`, `\textgreater{}`,
	"≤", `$\leq$`, "≥", `$\geq$`, "²", `$^2$`, "³", `$^3$`, "µ", `$\mu$`, "×", `$\times$`, "−", `$-$`,
)
