// SPDX-License-Identifier: Apache-2.0

package papertable

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/edgebft/edgebft/experiments/figure"
	"github.com/edgebft/edgebft/experiments/internal/display"
	"github.com/edgebft/edgebft/experiments/stats"
)

var (
	// kindsByX lists the kinds of figure whose series share their horizontal positions.
	kindsByX = []string{"peak-n", "latency-n", "messages-n", "bytes-n", "metric-clients", "metric-axis", "bars"}
	// curveKinds lists the kinds of figure in which both coordinates are measured.
	curveKinds = []string{"tput-latency", "robustness"}
)

var lowerBound = mark{"≥", "lower bound"}

// OfFigure returns the main series of a figure as one table per panel. It returns nil if the figure is empty, or of a
// kind that does not suit a table, such as a timeline.
func OfFigure(f *figure.Figure, caption string) (*File, error) {
	var tables []table
	for _, p := range f.Panels {
		p.Series = slices.DeleteFunc(slices.Clone(p.Series), func(s figure.Series) bool {
			return s.Thin || len(s.Points) == 0
		})
		switch {
		case len(p.Series) == 0:
		case slices.Contains(kindsByX, f.Kind):
			tables = append(tables, pivot(&p).withCaption(f, &p))
		case slices.Contains(curveKinds, f.Kind):
			tables = append(tables, listPoints(&p).withCaption(f, &p))
		}
	}
	if tables == nil {
		return nil, nil
	}
	name := "figure-" + f.Name
	data, err := encodeCSV(tables)
	return &File{name, data, encodeLaTeX(name, "The figure's caption: "+caption, tables)}, err
}

// maxNarrowSeries is the largest number of series that is legible in one column of a page.
const maxNarrowSeries = 6

// pivot returns a table with a column per series and a row per horizontal position.
func pivot(p *figure.Panel) table {
	t := table{title: p.Y.Label, header: []string{p.X.Label}, wide: len(p.Series) > maxNarrowSeries}
	// A series with several points at one position needs a row for each of them.
	type position struct {
		x          float64
		occurrence int
	}
	rows := map[position][]cell{}
	for i, s := range p.Series {
		t.header = append(t.header, display.Series(s.Name))
		seen := map[float64]int{}
		for _, pt := range s.Points {
			at := position{pt.X, seen[pt.X]}
			seen[pt.X]++
			if rows[at] == nil {
				rows[at] = slices.Repeat([]cell{{missing: true}}, 1+len(p.Series))
				rows[at][0] = cell{text: positionName(p, pt.X)}
			}
			rows[at][1+i] = numberCell(pt.Y, pt.YLo, pt.YHi, pt.N, marksOf(pt))
		}
	}
	for _, at := range slices.SortedFunc(maps.Keys(rows), func(a, b position) int {
		return cmp.Or(cmp.Compare(a.x, b.x), cmp.Compare(a.occurrence, b.occurrence))
	}) {
		t.rows = append(t.rows, rows[at])
	}
	return t
}

func positionName(p *figure.Panel, x float64) string {
	if len(p.Categories) > 0 {
		return display.Series(p.Categories[int(x)])
	}
	return strconv.FormatFloat(x, 'f', -1, 64)
}

// listPoints returns a table with a row per point.
func listPoints(p *figure.Panel) table {
	t := table{title: p.Y.Label, header: []string{"Series", p.X.Label, p.Y.Label}}
	for _, s := range p.Series {
		for _, pt := range s.Points {
			t.rows = append(t.rows, []cell{
				{text: display.Series(s.Name)},
				numberCell(pt.X, pt.XLo, pt.XHi, pt.N, nil),
				numberCell(pt.Y, pt.YLo, pt.YHi, pt.N, marksOf(pt)),
			})
		}
	}
	return t
}

func numberCell(value, low, high float64, runs int, marks []mark) cell {
	hasInterval := low != high || runs >= stats.MinRuns // equal results give an interval of width 0
	return cell{number: &number{value: value, low: low, high: high, hasInterval: hasInterval, marks: marks}}
}

// withCaption returns the panel's table with a caption that explains its intervals and marks.
func (t table) withCaption(f *figure.Figure, p *figure.Panel) table {
	if p.Title != "" {
		t.title += ": " + display.Title(p.Title)
	}
	var runs []int
	var legend []string
	for _, s := range p.Series {
		for _, pt := range s.Points {
			runs = append(runs, pt.N)
			for _, m := range marksOf(pt) {
				legend = append(legend, m.symbol+": "+m.meaning+".")
			}
		}
	}
	sentences := []string{t.title + ".", runsSentence(f.Kind, runs, slices.ContainsFunc(t.rows, hasInterval))}
	if title := strings.TrimSuffix(f.Title, "."); !strings.HasPrefix(t.title, title) {
		sentences = slices.Insert(sentences, 0, title+".")
	}
	slices.Sort(legend)
	t.caption = strings.Join(append(sentences, slices.Compact(legend)...), " ")
	return t
}

func marksOf(pt figure.Point) []mark {
	var out []mark
	add := func(applies bool, m mark) {
		if applies {
			out = append(out, m)
		}
	}
	add(pt.LowerBound, lowerBound)
	add(pt.Hollow, mark{"s", "saturated"})
	add(pt.MostlyBackup, mark{"b", "mostly served by the Backup"})
	add(pt.GeneratorLimited, mark{"g", "limited by the load generator"})
	add(pt.Undeployable, mark{"d", "not deployable"})
	add(pt.Unvalidated, mark{"v", "more radios than validated"})
	return out
}

// runsSentence states how many runs the numbers summarise, and what their intervals mean.
func runsSentence(kind string, runs []int, intervals bool) string {
	fewest, most := slices.Min(runs), slices.Max(runs)
	if most <= 1 {
		return "One run each."
	}
	text := fmt.Sprintf("Medians of %d", fewest)
	if kind == "bars" {
		text = fmt.Sprintf("Ratios over %d", fewest)
	}
	if most > fewest {
		text += fmt.Sprintf(" to %d", most)
	}
	switch {
	case !intervals:
		return text + " runs."
	case most < stats.MinRuns:
		return text + " runs, with the range of five runs below."
	case fewest < stats.MinRuns:
		return text + " runs, with 95 % confidence intervals below (the range for five runs)."
	}
	return text + " runs, with 95 % confidence intervals below."
}
