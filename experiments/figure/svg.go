// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"bytes"
	"fmt"
	"io"

	"gonum.org/v1/plot/font"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/vgsvg"
)

// svgCanvas gives every text the width that the layout reserved for it. An SVG does not embed its font, and a viewer
// that substitutes a wider font would let the entries of a legend run into each other.
type svgCanvas struct {
	*vgsvg.Canvas
	textWidths []vg.Length
}

// FillString implements vg.Canvas.
func (c *svgCanvas) FillString(f font.Face, at vg.Point, s string) {
	c.textWidths = append(c.textWidths, f.Width(s))
	c.Canvas.FillString(f, at, s)
}

// WriteTo implements io.WriterTo.
func (c *svgCanvas) WriteTo(w io.Writer) (int64, error) {
	var plain, out bytes.Buffer
	if _, err := c.Canvas.WriteTo(&plain); err != nil {
		return 0, err
	}
	// The content of texts is escaped, so each "<text " is an element.
	for i, part := range bytes.Split(plain.Bytes(), []byte("<text ")) {
		if i > 0 {
			fmt.Fprintf(&out, `<text textLength="%.2f" lengthAdjust="spacingAndGlyphs" `, c.textWidths[i-1].Points())
			part = bytes.Replace(part, []byte("font-family:Liberation Sans"), []byte("font-family:Liberation Sans,Arial,sans-serif"), 1)
		}
		out.Write(part)
	}
	return out.WriteTo(w)
}
