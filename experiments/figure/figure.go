// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"fmt"
	"image/color"
	"math"
	"slices"
	"strings"

	"gonum.org/v1/plot/vg"
)

// Scale of an axis.
type Scale string

// Scales.
const (
	Linear Scale = "linear"
	Log    Scale = "log"
	// Log2 is a logarithmic scale with a tick at each data value.
	Log2 Scale = "log2"
)

// Figure is a figure as data. Consecutive panels with the same title are stacked and share their horizontal axis;
// stacks with different titles are the cells of a grid.
type Figure struct {
	Name    string `json:"name"`
	Kind    string `json:"kind"`
	Caption string `json:"caption"`
	// Heading is drawn at the top of the figure.
	Heading string `json:"heading,omitempty"`
	// Width and Height are in points; 0 selects the style's size.
	Width  vg.Length `json:"width,omitempty"`
	Height vg.Length `json:"height,omitempty"`
	Panels []Panel   `json:"panels"`
	Notes  []string  `json:"notes,omitempty"`
	// Columns is the preferred number of columns of the grid; 0 lets the size of the figure decide.
	Columns int `json:"columns,omitempty"`

	// Title and Remarks hold the sentences of the caption separately. A page can then print a remark just once, even if
	// several figures share that remark.
	Title   string   `json:"-"`
	Remarks []string `json:"-"`

	colours map[string]color.RGBA // the series colours that the suite file sets
	// thinLineLabel is the legend's entry for thin lines, if the legend explains them.
	thinLineLabel string
}

// Empty reports whether the figure has no points.
func (f *Figure) Empty() bool {
	for _, p := range f.Panels {
		for _, s := range p.Series {
			if len(s.Points) > 0 {
				return false
			}
		}
	}
	return true
}

// Panel is one pair of axes.
type Panel struct {
	// Name identifies the panel, in figures whose panels can be selected.
	Name string `json:"name,omitempty"`
	// Title is drawn above the panel, for example the name of a workload.
	Title string `json:"title,omitempty"`

	X Axis `json:"x"`
	Y Axis `json:"y"`
	// Weight is the panel's relative height within its stack; 0 means 1.
	Weight float64  `json:"weight,omitempty"`
	Series []Series `json:"series"`
	Guides []Guide  `json:"guides,omitempty"`
	Shades []Shade  `json:"shades,omitempty"`
	Marks  []Mark   `json:"marks,omitempty"`
	// Categories, if set, make the panel a bar chart. A point's X is the index of its category.
	Categories []string `json:"categories,omitempty"`
	// Stacked puts the bars of each category on top of each other; each bar extends from YLo to Y. In a panel without
	// categories, the series are drawn as stacked solid bands instead.
	Stacked bool `json:"stacked,omitempty"`
	// Rows, if set, make the panel a chart of horizontal bars, and name the rows from the bottom up. Each point is a
	// labelled bar from XLo to XHi in row Y.
	Rows []string `json:"rows,omitempty"`
	// Reference is a horizontal line, for example at 1.
	Reference *float64 `json:"reference,omitempty"`
}

// Axis is one axis.
type Axis struct {
	Label string `json:"label"`
	Scale Scale  `json:"scale"`
	// FromZero makes a linear axis begin at 0, and Tight makes it end with the data. The field Whole allows only integer
	// ticks.
	FromZero bool `json:"from_zero,omitempty"`
	Tight    bool `json:"tight,omitempty"`
	Whole    bool `json:"whole,omitempty"`
	// Min and Max, if set, fix the ends of the axis regardless of the data.
	Min *float64 `json:"min,omitempty"`
	Max *float64 `json:"max,omitempty"`
}

// outOfRange reports whether a value is outside the limits of the axis.
func (a *Axis) outOfRange(v float64) bool {
	return a.Min != nil && v < *a.Min || a.Max != nil && v > *a.Max
}

// Series is a named set of points. The name selects its colour, marker and dash pattern.
type Series struct {
	Name string `json:"name"`
	// Protocol is the protocol that all runs of the series share, or "" if they share none.
	Protocol string  `json:"protocol,omitempty"`
	Points   []Point `json:"points"`
	// If Line is set, the points are joined with straight lines. If Steps is set, they are joined with steps. If Markers
	// is set, each point gets a marker. Thin makes this series a secondary line of another series with the same name.
	Line    bool `json:"line"`
	Steps   bool `json:"steps,omitempty"`
	Markers bool `json:"markers"`
	Thin    bool `json:"thin,omitempty"`
	// Band fills the area between YLo and YHi.
	Band bool `json:"band,omitempty"`
	// Gap, if positive, is the largest horizontal distance between joined points, so that a second without data leaves a
	// gap in the line.
	Gap float64 `json:"gap,omitempty"`
	// Silent, if set, omits the series from the legend.
	Silent bool `json:"silent,omitempty"`

	originalName string // the name before any renaming by the suite; may be empty if unchanged
}

// nameBeforeRename returns the name of the series before any renaming.
func (s *Series) nameBeforeRename() string { return orElse(s.originalName, s.Name) }

// Point is one point with the bounds of its uncertainty; bounds that are equal
// to the value are not drawn.
type Point struct {
	X, Y, XLo, XHi, YLo, YHi float64
	// Hollow marks a saturated point.
	Hollow bool
	// N is the number of runs.
	N int
	// Label adds information such as the offered rate. It appears in the CSV and in the report's tooltip.
	Label string
	// MostlyBackup marks a point whose requests were mostly served by the Backup instance of a composed protocol.
	MostlyBackup bool `json:",omitempty"`
	// GeneratorLimited marks a point that shows a limit of the load generator and not of the protocol.
	GeneratorLimited bool `json:",omitempty"`
	// LowerBound marks a peak whose curve was still rising at the highest load, so the true peak may be higher.
	LowerBound bool `json:",omitempty"`
	// Undeployable marks a setup that cannot be deployed. Unvalidated marks a setup with more radios than the Wi-Fi model
	// was validated with. Both come from result.Shape.
	Undeployable bool `json:",omitempty"`
	Unvalidated  bool `json:",omitempty"`
	// Shares is nil unless the workload has a ledger or the protocol is a composition.
	Shares *Shares `json:",omitempty"`
}

// Shares describes how the answered requests behind a point were served. All shares are from 0 to 1.
type Shares struct {
	// Rejected is the share that the ledger rejected, nil for a workload without a ledger.
	Rejected *float64 `json:",omitempty"`
	// Instances lists the share of each kind of instance, in the order of the composition.
	Instances []InstanceShare `json:",omitempty"`
}

// InstanceShare is the share of the requests that one kind of instance served.
type InstanceShare struct {
	Kind  string
	Share float64
}

// At returns a point without error bars.
func At(x, y float64) Point { return Point{X: x, Y: y, XLo: x, XHi: x, YLo: y, YHi: y, N: 1} }

// Guide is a thin grey line with a label at its end, for example O(n^2).
type Guide struct {
	Label  string       `json:"label"`
	Points [][2]float64 `json:"points"`
}

// Shade is a shaded interval of the horizontal axis.
type Shade struct {
	From, To float64
	Label    string
	// Name, if not empty, is the text of the legend entry that explains this kind of shaded interval.
	Name string `json:",omitempty"`
	// Hatched shades are drawn over the solid ones, and remain distinguishable in greyscale.
	Hatched bool `json:",omitempty"`
}

// Mark is a labelled vertical line.
type Mark struct {
	X     float64
	Label string
	// Top puts the label above the data instead of below.
	Top bool
}

// Style is the size of a figure and of its text.
type Style struct {
	Name  string
	Width vg.Length
	// Font is the size of text, Line is the width of lines, and Marker is the radius of markers.
	Font, Line, Marker vg.Length
	// DPI of the PNG.
	DPI int
}

// styles lists the available styles. The widths for papers match one or two text columns.
var styles = []Style{
	{"acm-1col", 3.33 * vg.Inch, 8, 1, 2.1, 300},
	{"acm-2col", 7 * vg.Inch, 8, 1, 2.1, 300},
	{"ieee", 3.5 * vg.Inch, 8, 1, 2.1, 300},
	{"slides", 9 * vg.Inch, 16, 2, 4, 150},
}

// StyleNames lists the styles.
func StyleNames() []string {
	names := make([]string, len(styles))
	for i, s := range styles {
		names[i] = s.Name
	}
	return names
}

// FindStyle returns a style by name. The name "" selects the first style.
func FindStyle(name string) (Style, error) {
	if name == "" {
		return styles[0], nil
	}
	for _, s := range styles {
		if s.Name == name {
			return s, nil
		}
	}
	return Style{}, fmt.Errorf("unknown style %q; allowed: %v", name, StyleNames())
}

func isFinite(v float64) bool { return !math.IsNaN(v) && !math.IsInf(v, 0) }

// maxDrawableValue is the largest magnitude that is drawn. Larger values break the floating-point arithmetic of the
// axes.
const maxDrawableValue = 1e150

// canShow reports whether a value can be shown on a scale.
func (s Scale) canShow(v float64) bool {
	if !isFinite(v) || math.Abs(v) > maxDrawableValue {
		return false
	}
	return s == Linear || s == "" || v > 1/maxDrawableValue
}

// drawableCopy returns a copy of the figure without the values that its axes cannot show, and adds notes on the removed
// values. The copy is safe to draw, and has the same points as the CSV.
func (f *Figure) drawableCopy() *Figure {
	out := *f
	out.Panels = make([]Panel, len(f.Panels))
	out.Notes = append([]string(nil), f.Notes...)
	dropped, clamped, beyond := 0, 0, 0
	var missing []string // series with points that have no value
	top, unplaced := 0, newOrderedSet()
	for i, p := range f.Panels {
		// The panels of a stack share the horizontal axis, and bar charts need linear axes.
		if p.Title != f.Panels[top].Title {
			top = i
		}
		p.X.Scale = f.Panels[top].X.Scale
		if len(f.Panels[top].Categories) > 0 {
			p.X.Scale = Linear
		}
		if len(p.Categories) > 0 {
			p.X.Scale, p.Y.Scale = Linear, Linear
		}
		q := p
		q.Series = make([]Series, len(p.Series))
		for j, s := range p.Series {
			t := s
			t.Points = nil
			for _, pt := range s.Points {
				if math.IsNaN(pt.X) || math.IsNaN(pt.Y) {
					name := s.Name
					if at := int(pt.X); len(p.Categories) > 0 && !math.IsNaN(pt.X) && at >= 0 && at < len(p.Categories) {
						name += " in " + p.Categories[at]
					}
					if !slices.Contains(missing, name) {
						missing = append(missing, name)
					}
					continue
				}
				if !p.X.Scale.canShow(pt.X) || !p.Y.Scale.canShow(pt.Y) || len(p.Categories) > 0 && (pt.X < 0 || int(pt.X) >= len(p.Categories)) {
					dropped++
					unplaced.add(s.label())
					continue
				}
				for _, b := range []struct {
					v     *float64
					at    float64
					scale Scale
					sign  float64
				}{{&pt.XLo, pt.X, p.X.Scale, -1}, {&pt.XHi, pt.X, p.X.Scale, 1}, {&pt.YLo, pt.Y, p.Y.Scale, -1}, {&pt.YHi, pt.Y, p.Y.Scale, 1}} {
					if !isFinite(*b.v) || (*b.v-b.at)*b.sign < 0 {
						*b.v = b.at
					}
					if !b.scale.canShow(*b.v) {
						*b.v = b.at / 10
						clamped++
					}
				}
				t.Points = append(t.Points, pt)
				if p.X.outOfRange(pt.X) || p.Y.outOfRange(pt.Y) {
					beyond++
				}
			}
			q.Series[j] = t
		}
		q.Guides = nil
		for _, g := range p.Guides {
			h := Guide{Label: g.Label}
			for _, pt := range g.Points {
				if p.X.Scale.canShow(pt[0]) && p.Y.Scale.canShow(pt[1]) {
					h.Points = append(h.Points, pt)
				}
			}
			if len(h.Points) > 1 {
				q.Guides = append(q.Guides, h)
			}
		}
		q.Shades = nil
		for _, s := range p.Shades {
			if p.X.Scale.canShow(s.From) && p.X.Scale.canShow(s.To) && s.To >= s.From {
				q.Shades = append(q.Shades, s)
			}
		}
		q.Marks = nil
		for _, m := range p.Marks {
			if p.X.Scale.canShow(m.X) {
				q.Marks = append(q.Marks, m)
			}
		}
		if q.Reference != nil && !p.Y.Scale.canShow(*q.Reference) {
			q.Reference = nil
		}
		out.Panels[i] = q
	}
	if len(missing) > 0 {
		out.Notes = append(out.Notes, "Points without a value are left out, because no request was answered or the metric was not measured: "+strings.Join(missing, ", ")+".")
	}
	if dropped > 0 {
		out.Notes = append(out.Notes, fmt.Sprintf("%d points could not be shown on their axes (not positive on a "+
			"logarithmic axis, or not finite): %s.", dropped, strings.Join(unplaced.list, ", ")))
	}
	if clamped > 0 {
		out.Notes = append(out.Notes, fmt.Sprintf("%d error bars reach below a logarithmic axis and are cut", clamped))
	}
	if beyond > 0 {
		out.Notes = append(out.Notes, fmt.Sprintf("%d points lie beyond the limits of the axes.", beyond))
	}
	return &out
}
