// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"math"
	"sort"
	"strconv"
	"strings"

	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/suite"
)

// plotAgainstN plots the named metric against the number of replicas n. For each exponent k in guides, it adds a
// reference line that grows as n^k.
func (b *builder) plotAgainstN(name string, scale Scale, guides []float64) ([]Panel, error) {
	m, err := b.metric(name)
	if err != nil {
		return nil, err
	}
	p := Panel{X: Axis{Label: "Replicas n", Scale: Log2}, Y: Axis{Label: m.Axis(), Scale: scale}}
	names, series := b.splitIntoSeries(func(g *stats.Group) string { return strconv.Itoa(validatorCount(g)) }, "n", "f")
	for _, gs := range series {
		sort.SliceStable(gs, func(i, j int) bool { return validatorCount(gs[i]) < validatorCount(gs[j]) })
	}
	p.Series, err = b.curves(names, series, m, b.spec.Band, func(g *stats.Group) (stats.Summary, string) {
		return exactValue(float64(validatorCount(g))), ""
	})
	if err != nil {
		return nil, err
	}
	var first *Point
	lastN := 0.0
	for _, s := range p.Series {
		for _, pt := range s.Points {
			if !s.Thin && pt.N > 0 && (first == nil || pt.X < first.X) {
				first = &pt
			}
			lastN = math.Max(lastN, pt.X)
		}
	}
	if first != nil && lastN > first.X {
		for _, k := range guides {
			g := Guide{Label: map[float64]string{1: "O(n)", 2: "O(n²)"}[k]}
			for i := 0; i <= 16; i++ {
				x := first.X * math.Pow(lastN/first.X, float64(i)/16)
				g.Points = append(g.Points, [2]float64{x, first.Y * math.Pow(x/first.X, k)})
			}
			p.Guides = append(p.Guides, g)
		}
	}
	return []Panel{p}, nil
}

// plotBars plots a metric as bars, with one category for each value of the suite axis Figure.By. Each bar shows the
// ratio to the first category, with its confidence interval. Absolute values belong in a table.
func (b *builder) plotBars() ([]Panel, error) {
	m, err := b.metric(orElse(b.spec.Y, b.rateMetric()))
	if err != nil {
		return nil, err
	}
	var categories []string
	cell := map[string]map[string]*stats.Group{}
	category := func(g *stats.Group) string { return b.seriesName(g, b.spec.By) }
	rank := map[string]int{}
	for _, g := range b.groups {
		if c := category(g); cell[c] == nil {
			cell[c] = map[string]*stats.Group{}
			categories, rank[c] = append(categories, c), b.data.axisValueIndex(b.spec.By, g.Value(b.spec.By))
		}
	}
	names, series := b.splitIntoSeries(category, b.spec.By)
	for _, name := range names {
		for _, g := range series[name] {
			c := category(g)
			if o := cell[c][name]; o != nil {
				b.notes = append(b.notes, "Where several configurations match a bar, the first is shown.")
				continue
			}
			cell[c][name] = g
		}
	}
	// Use the order of the suite file rather than the result index, because the first value is the baseline.
	sort.SliceStable(categories, func(i, j int) bool { return rank[categories[i]] < rank[categories[j]] })
	one := 1.0
	p := Panel{Y: Axis{Label: m.Label + " relative to baseline", FromZero: true}, Reference: &one}
	// The common prefix of all categories becomes the axis label.
	axis := strings.TrimSuffix(suite.ValueName(b.spec.By, ""), " = ")
	for _, c := range categories {
		p.Categories = append(p.Categories, strings.TrimPrefix(c, axis+" = "))
	}
	if axis != "" {
		p.X.Label = axisTitle(b.spec.By)
	}
	if len(categories) > 0 {
		p.Y.Label = m.Label + " relative to " + p.Categories[0]
	}
	for _, name := range names {
		s := Series{Name: name}
		if len(categories) > 0 {
			base := cell[categories[0]][name]
			for i, c := range categories {
				g := cell[c][name]
				if g == nil {
					continue
				}
				if base == nil {
					b.leaveOut("the baseline has no usable run", g)
					continue
				}
				if anyCensored(g, m) || anyCensored(base, m) {
					b.omitPoint(reasonTimedOut, &s)
					continue
				}
				r := stats.Ratio(g.BySeed(m), base.BySeed(m))
				pt := Point{X: float64(i), Y: r.Ratio, XLo: float64(i), XHi: float64(i), YLo: r.Ratio, YHi: r.Ratio, N: r.N}
				if r.HasCI && i > 0 {
					pt.YLo, pt.YHi = r.Lo, r.Hi
				}
				pt.Label = stats.Cell(stats.Summarise(g.Values(m))) + " " + m.Unit
				pt.setSharesAndCaveats(g)
				s.Points = append(s.Points, pt)
			}
		}
		p.Series = append(p.Series, s)
	}
	return []Panel{p}, nil
}

// validatorCount returns the number of replicas, summed over all ledgers in a federation.
func validatorCount(g *stats.Group) int {
	if g.Scenario.Federation != nil {
		return g.Records[0].Result.Federation.Validators
	}
	return g.Scenario.N
}
