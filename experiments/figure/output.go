// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"bytes"
	"encoding/json"
	"fmt"
	"html"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"gonum.org/v1/plot/vg"

	"github.com/edgebft/edgebft/experiments/internal/display"
	"github.com/edgebft/edgebft/internal/base/safecsv"
)

// CSV returns exactly the plotted points as CSV. It excludes guide lines and shaded intervals.
func (r *Rendered) CSV() ([]byte, error) {
	var buf bytes.Buffer
	w := safecsv.NewWriter(&buf)
	header := []string{"panel", "series", "line", "x", "y", "x_lo", "x_hi", "y_lo", "y_hi", "saturated", "runs", "label", "panel_title"}
	for _, c := range caveats[1:firstShapeCaveat] {
		header = append(header, c.column)
	}
	header = append(header, "rejected_share")
	kinds := newOrderedSet()
	visitShares(r.Figure, func(_ *Panel, _ *Series, shares *Shares) {
		for _, k := range shares.Instances {
			kinds.add(k.Kind)
		}
	})
	for _, kind := range kinds.list {
		header = append(header, kind+"_share")
	}
	var last []caveat
	for _, c := range caveats[firstShapeCaveat:] {
		if slices.ContainsFunc(r.Figure.Panels, func(p Panel) bool { return p.hasCaveat(&c) }) {
			header, last = append(header, c.column), append(last, c)
		}
	}
	if err := w.Write(header); err != nil {
		return nil, err
	}
	num := func(v float64) string { return strconv.FormatFloat(v, 'g', -1, 64) }
	for i, p := range r.Figure.Panels {
		for _, s := range p.Series {
			kind := "main"
			if s.Thin {
				kind = "thin"
			}
			for _, pt := range s.Points {
				x := num(pt.X)
				if len(p.Categories) > 0 {
					x = p.Categories[int(pt.X)]
				}
				row := []string{strconv.Itoa(i + 1), s.Name, kind, x, num(pt.Y), num(pt.XLo), num(pt.XHi), num(pt.YLo), num(pt.YHi), strconv.FormatBool(pt.Hollow), strconv.Itoa(pt.N), pt.Label, p.Title}
				for _, c := range caveats[1:firstShapeCaveat] {
					row = append(row, strconv.FormatBool(*c.flag(&pt)))
				}
				shares := make([]string, 1+len(kinds.list))
				if pt.Shares != nil {
					if pt.Shares.Rejected != nil {
						shares[0] = num(*pt.Shares.Rejected)
					}
					for _, k := range pt.Shares.Instances {
						shares[1+slices.Index(kinds.list, k.Kind)] = num(k.Share)
					}
				}
				row = append(row, shares...)
				for _, c := range last {
					row = append(row, strconv.FormatBool(*c.flag(&pt)))
				}
				if err := w.Write(row); err != nil {
					return nil, err
				}
			}
		}
	}
	w.Flush()
	return buf.Bytes(), w.Error()
}

// JSON returns the specification: the figure as data.
func (r *Rendered) JSON() ([]byte, error) {
	b, err := json.MarshalIndent(r.Figure, "", " ")
	if err != nil {
		return nil, err
	}
	return append(b, '\n'), nil
}

// Caption returns the caption with its notes.
func (r *Rendered) Caption() string {
	return strings.TrimSpace(strings.Join(append([]string{r.Figure.Caption}, r.Figure.Notes...), " "))
}

var (
	svgPrologPattern = regexp.MustCompile(`(?s)^.*?(<svg )`)
	svgSizePattern   = regexp.MustCompile(`^<svg width="[^"]*" height="[^"]*"`)
)

// Inline returns the SVG for embedding in an HTML page. The result has no prolog or comment, and scales by its viewBox.
func (r *Rendered) Inline() string {
	s := svgPrologPattern.ReplaceAllString(string(r.Files["svg"]), "$1")
	name := html.EscapeString(orElse(r.Figure.Title, r.Figure.Name))
	wide := ""
	if r.Width > 5*vg.Inch { // too wide for one column of the page
		wide = " data-wide"
	}
	return svgSizePattern.ReplaceAllLiteralString(s, `<svg class="figure"`+wide+` role="img" aria-label="`+name+`" style="max-width:`+strconv.FormatFloat(float64(r.Width)*1.9, 'f', 0, 64)+`px"`)
}

// Block returns the JSON data for the report's tooltips: each point's position in the SVG and its description.
func (r *Rendered) Block() ([]byte, error) {
	type point struct {
		X     float64 `json:"x"`
		Y     float64 `json:"y"`
		S     string  `json:"s"`
		T     string  `json:"t"`
		Panel int     `json:"p"`
	}
	pts := []point{}
	for _, px := range r.Pixels {
		p := &r.Figure.Panels[px.Panel]
		s := &p.Series[px.Series]
		pt := s.Points[px.Point]
		x := formatShort(pt.X)
		if len(p.Categories) > 0 {
			x = p.Categories[int(pt.X)]
		}
		text := fmt.Sprintf("%s: %s\n%s: %s", p.X.Label, x, p.Y.Label, formatShort(pt.Y))
		if pt.YLo != pt.Y || pt.YHi != pt.Y {
			text += fmt.Sprintf(" [%s, %s]", formatShort(pt.YLo), formatShort(pt.YHi))
		}
		if pt.Label != "" {
			text += "\n" + pt.Label
		}
		if pt.N > 1 {
			text += fmt.Sprintf("\n%d runs", pt.N)
		}
		text += pt.tooltipDetails()
		if p.Title != "" {
			text = display.Title(p.Title) + "\n" + text
		}
		pts = append(pts, point{px.X, px.Y, s.label(), text, px.Panel})
	}
	return json.Marshal(struct {
		Width  float64 `json:"width"`
		Height float64 `json:"height"`
		Areas  []Area  `json:"areas"`
		Points []point `json:"points"`
	}{roundToHundredths(r.Width), roundToHundredths(r.Height), r.Areas, pts})
}

// tooltipDetails returns the shares and caveats of a point for its tooltip, each on a new line.
func (p *Point) tooltipDetails() (text string) {
	if p.Shares != nil {
		if p.Shares.Rejected != nil {
			text += "\nrejected: " + formatPercentRange([]float64{*p.Shares.Rejected})
		}
		for _, k := range p.Shares.Instances {
			text += "\nserved by " + k.Kind + ": " + formatPercentRange([]float64{k.Share})
		}
	}
	for _, c := range caveats {
		if *c.flag(p) {
			text += "\n" + c.text
		}
	}
	return text
}

func formatShort(v float64) string { return strconv.FormatFloat(v, 'g', 5, 64) }

// Write writes the figure and its accompanying files to dir: the drawings in the rendered formats (name.svg, .png,
// .pdf, .tex), name.csv, name.json, name.txt (the caption) and name.py. It returns the names of the drawings.
func (r *Rendered) Write(dir string, replace func(path string, data []byte) error) ([]string, error) {
	if replace == nil {
		replace = func(path string, data []byte) error { return os.WriteFile(path, data, 0o644) }
	}
	table, err := r.CSV()
	if err != nil {
		return nil, err
	}
	spec, err := r.JSON()
	if err != nil {
		return nil, err
	}
	var names []string
	base := filepath.Join(dir, r.Figure.Name)
	for _, format := range Formats() {
		data, ok := r.Files[format]
		if !ok {
			continue
		}
		if err := replace(base+"."+format, data); err != nil {
			return nil, err
		}
		names = append(names, base+"."+format)
	}
	for ext, data := range map[string][]byte{".csv": table, ".json": spec, ".txt": []byte(r.Caption() + "\n"), ".py": r.Stub()} {
		if err := replace(base+ext, data); err != nil {
			return nil, err
		}
	}
	return names, nil
}
