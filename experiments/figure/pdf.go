// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"golang.org/x/image/font"
	"golang.org/x/image/font/sfnt"
	"golang.org/x/image/math/fixed"
	"golang.org/x/text/encoding/charmap"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/vgpdf"

	plotfont "gonum.org/v1/plot/font"
)

// pdfCanvas adds Unicode text to vgpdf. vgpdf embeds Windows-1252 fonts but passes them UTF-8, which turns n² into nÂ²,
// so pdfCanvas converts the text. Text with other characters, such as ≤ or Greek, is drawn as outlines.
type pdfCanvas struct{ *vgpdf.Canvas }

// FillString implements vg.Canvas.
func (c pdfCanvas) FillString(f plotfont.Face, at vg.Point, s string) {
	if known, err := charmap.Windows1252.NewEncoder().String(s); err == nil {
		c.Canvas.FillString(f, at, known)
		return
	}
	c.Fill(glyphOutlines(f, at, s))
}

// glyphOutlines returns the glyphs of a text as a path. A missing glyph becomes the font's placeholder box.
func glyphOutlines(f plotfont.Face, at vg.Point, s string) vg.Path {
	var (
		path vg.Path
		buf  sfnt.Buffer
	)
	em := fixed.I(int(f.Face.UnitsPerEm())) // load glyphs in font units, for full precision
	scale := f.Font.Size / vg.Length(em)
	point := func(p fixed.Point26_6) vg.Point {
		return vg.Point{X: at.X + vg.Length(p.X)*scale, Y: at.Y - vg.Length(p.Y)*scale}
	}
	for _, r := range s {
		glyph, err := f.Face.GlyphIndex(&buf, r)
		if err != nil {
			continue
		}
		segments, err := f.Face.LoadGlyph(&buf, glyph, em, nil)
		if err != nil {
			continue
		}
		for i, seg := range segments {
			switch seg.Op {
			case sfnt.SegmentOpMoveTo:
				if i > 0 {
					path.Close()
				}
				path.Move(point(seg.Args[0]))
			case sfnt.SegmentOpLineTo:
				path.Line(point(seg.Args[0]))
			case sfnt.SegmentOpQuadTo:
				path.QuadTo(point(seg.Args[0]), point(seg.Args[1]))
			case sfnt.SegmentOpCubeTo:
				path.CubeTo(point(seg.Args[0]), point(seg.Args[1]), point(seg.Args[2]))
			}
		}
		if len(segments) > 0 {
			path.Close()
		}
		if width, err := f.Face.GlyphAdvance(&buf, glyph, em, font.HintingNone); err == nil {
			at.X += vg.Length(width) * scale
		}
	}
	return path
}
