// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"bytes"
	"fmt"
	"image/color"
	"image/png"
	"io"
	"math"
	"os"
	"regexp"
	"strconv"
	"time"

	"gonum.org/v1/plot/text"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"
	"gonum.org/v1/plot/vg/vgimg"
	"gonum.org/v1/plot/vg/vgpdf"
	"gonum.org/v1/plot/vg/vgsvg"
)

// Rendered is a drawn figure in the formats that were asked for.
type Rendered struct {
	// Figure is the drawn figure, without the points that could not be shown.
	Figure        *Figure
	Width, Height vg.Length
	// Files holds the drawing by format: svg, png, pdf, tex.
	Files map[string][]byte
	// Pixels holds the SVG position of each drawn point, in typographic points from the top left corner. It is ordered by
	// panel, series and point.
	Pixels []Pixel
	// Areas are the data areas of the panels in the same coordinates.
	Areas []Area

	seriesStyles seriesStyles
	layout       *layout
}

// Pixel is the position of a drawn point.
type Pixel struct {
	Panel, Series, Point int
	X, Y                 float64
}

// Area is a rectangle.
type Area struct{ X0, Y0, X1, Y1 float64 }

// Formats lists the formats that Render supports.
func Formats() []string { return append(DefaultFormats(), "tex") }

// DefaultFormats lists the formats that are drawn by default.
func DefaultFormats() []string { return []string{"svg", "png", "pdf"} }

// Render draws a figure. The palette may be nil.
func Render(f *Figure, style Style, palette *Palette, formats ...string) (*Rendered, error) {
	if palette == nil {
		palette = NewPalette(nil)
	}
	palette.addSeriesOf(f)
	if f.Width > 0 {
		style.Width = f.Width
	}
	r := &Rendered{Figure: f.drawableCopy(), Files: map[string][]byte{}, seriesStyles: palette.chooseStyles(f)}
	l := newLayout(r.Figure, style, r.seriesStyles)
	size := func() string {
		return fmt.Sprintf("%.0f by %.0f mm", style.Width/vg.Millimeter, l.height/vg.Millimeter)
	}
	asked := size()
	// Enlarging a figure may change its grid or legend, so repeat until it fits.
	for range 4 {
		wide, high := l.missingSpace()
		if wide == 0 && high == 0 {
			break
		}
		style.Width += wide
		r.Figure.Height = l.height + high
		l = newLayout(r.Figure, style, r.seriesStyles)
	}
	if size() != asked {
		r.Figure.Notes = append(r.Figure.Notes, fmt.Sprintf("It has %s, because %s leave no room between its axes.", size(), asked))
	}
	if len(r.seriesStyles) > len(markers) {
		r.Figure.Notes = append(r.Figure.Notes, fmt.Sprintf("%d series share %d markers; panel_by or where separates them.", len(r.seriesStyles), len(markers)))
	}
	r.Width, r.Height, r.layout = style.Width, l.height, l
	// Drawing modifies a layout, so each format gets its own layout.
	data := make([][]byte, len(formats))
	err := parallelFor(len(formats), func(i int) (err error) {
		own := l
		if i > 0 {
			own = newLayout(r.Figure, style, r.seriesStyles)
		}
		data[i], err = own.render(formats[i], r, i == 0)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("figure %s: %w", f.Name, err)
	}
	for i, format := range formats {
		r.Files[format] = data[i]
	}
	return r, nil
}

// Prepare loads the PDF fonts, which all drawings share. Calling it is optional. Loading is slow, so a program can call
// Prepare in the background before its first Render.
func Prepare(style Style) error {
	_, err := Render(&Figure{Name: "empty", Panels: []Panel{{X: Axis{Label: "x"}, Y: Axis{Label: "y"}}}}, style, nil, "pdf")
	return err
}

func (l *layout) render(format string, r *Rendered, record bool) ([]byte, error) {
	var c interface {
		vg.CanvasSizer
		io.WriterTo
	}
	switch format {
	case "svg":
		c = &svgCanvas{Canvas: vgsvg.NewWith(vgsvg.UseWH(l.style.Width, l.height), vgsvg.EmbedFonts(false))}
	case "png":
		c = pngCanvas{vgimg.NewWith(vgimg.UseWH(l.style.Width, l.height), vgimg.UseDPI(l.style.DPI), vgimg.UseBackgroundColor(color.White))}
	case "pdf":
		p := vgpdf.New(l.style.Width, l.height)
		p.EmbedFonts(true)
		c = pdfCanvas{p}
	case "tex":
		c = newTeXCanvas(l.style.Width, l.height)
	default:
		return nil, fmt.Errorf("unknown format %q; allowed: %v", format, Formats())
	}
	l.draw(draw.New(c), r, record)
	var buf bytes.Buffer
	if _, err := c.WriteTo(&buf); err != nil {
		return nil, err
	}
	if format == "pdf" {
		return setPDFDates(buf.Bytes()), nil
	}
	return buf.Bytes(), nil
}

// pngCanvas uses the fastest compression, because encoding is the slowest part of drawing and delays the sweep.
type pngCanvas struct{ *vgimg.Canvas }

// WriteTo implements io.WriterTo.
func (c pngCanvas) WriteTo(w io.Writer) (int64, error) {
	var buf bytes.Buffer
	if err := (&png.Encoder{CompressionLevel: png.BestSpeed}).Encode(&buf, c.Image()); err != nil {
		return 0, err
	}
	return buf.WriteTo(w)
}

func (l *layout) draw(c draw.Canvas, r *Rendered, record bool) {
	c.FillPolygon(color.White, []vg.Point{{X: c.Min.X, Y: c.Min.Y}, {X: c.Max.X, Y: c.Min.Y}, {X: c.Max.X, Y: c.Max.Y}, {X: c.Min.X, Y: c.Max.Y}})
	l.drawHeading(c)
	l.drawLegend(c)
	if len(l.plots) == 0 {
		l.drawNoDataNotice(c)
		return
	}
	for i, plt := range l.plots {
		data := draw.Canvas{Canvas: c.Canvas, Rectangle: l.frames[i].dataArea}
		l.painters[i].drawBackground(data, plt)
		l.drawFrame(c, i)
		l.painters[i].drawForeground(data, plt)
		empty := true
		tx, ty := plt.Transforms(&data)
		for j, s := range l.f.Panels[i].Series {
			for k, pt := range s.Points {
				empty = false
				if at := (vg.Point{X: tx(pt.X), Y: ty(pt.Y)}); record && !s.Thin && (isInCanvas(&data, at) || len(l.f.Panels[i].Categories) > 0) {
					r.Pixels = append(r.Pixels, Pixel{i, j, k, roundToHundredths(at.X), roundToHundredths(l.height - at.Y)})
				}
			}
		}
		if record {
			r.Areas = append(r.Areas, Area{roundToHundredths(data.Min.X), roundToHundredths(l.height - data.Max.Y), roundToHundredths(data.Max.X), roundToHundredths(l.height - data.Min.Y)})
		}
		if empty {
			l.drawNoDataNotice(data)
		}
	}
}

// roundToHundredths rounds a length to two decimal places.
func roundToHundredths(v vg.Length) float64 { return math.Round(float64(v)*100) / 100 }

func (l *layout) drawNoDataNotice(c draw.Canvas) {
	sty := l.style.textStyle(1)
	sty.Color = grey
	sty.XAlign, sty.YAlign = text.XCenter, text.YCenter
	c.FillText(sty, c.Center(), "no data")
}

var pdfDatePattern = regexp.MustCompile(`/(CreationDate|ModDate) \(D:\d{14}`)

// setPDFDates overwrites the PDF's creation and modification dates, so that equal figures give identical files. The
// dates have a fixed width.
func setPDFDates(data []byte) []byte {
	at := time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)
	if s, err := strconv.ParseInt(os.Getenv("SOURCE_DATE_EPOCH"), 10, 64); err == nil && s >= 0 && s < 1<<36 {
		at = time.Unix(s, 0).UTC()
	}
	date := at.Format("20060102150405")
	return pdfDatePattern.ReplaceAllFunc(data, func(m []byte) []byte {
		return append(append([]byte(nil), m[:len(m)-14]...), date...)
	})
}
