// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/suite"
)

// axisTitles maps scenario keys to readable axis titles.
var axisTitles = map[string]string{
	"gossip.nodes":       "Members",
	"gossip.leaves":      "Leaves",
	"gossip.successors":  "Successors of a member",
	"gossip.updates":     "Updates per round",
	"gossip.free_riders": "Free riders (%)",
	"loss":               "Messages lost (%)",
	"n":                  "Replicas n",
	"f":                  "Tolerated faults f",
}

// axisTitle returns the title that figures use for a suite axis.
func axisTitle(path string) string {
	if title := axisTitles[path]; title != "" {
		return title
	}
	return upperFirst(strings.ReplaceAll(path[strings.LastIndexByte(path, '.')+1:], "_", " "))
}

// plotAgainstAxis draws a metric against an axis whose values are numbers.
func (b *builder) plotAgainstAxis() ([]Panel, error) {
	m, err := b.metric(orElse(b.spec.Y, b.rateMetric()))
	if err != nil {
		return nil, err
	}
	p := Panel{X: Axis{Label: axisTitle(b.spec.X)}, Y: Axis{Label: m.Axis()}}
	at := func(g *stats.Group) (float64, error) {
		text, _, _ := strings.Cut(strings.TrimSuffix(g.Value(b.spec.X), "%"), " ")
		v, err := strconv.ParseFloat(text, 64)
		if err != nil {
			err = fmt.Errorf("%s of %s is %q, which is not a number; choose a numeric axis, and cells that have it", b.spec.X, g.Label(), g.Value(b.spec.X))
		}
		return v, err
	}
	minX, maxX := math.Inf(1), 0.0
	names, series := b.splitIntoSeries(func(g *stats.Group) string { return g.Value(b.spec.X) }, b.spec.X)
	for _, name := range names {
		s := Series{Name: name, Line: true, Markers: true}
		for _, g := range series[name] {
			x, err := at(g)
			if err != nil {
				return nil, err
			}
			b.addPoint(&s, g, exactValue(x), m, "")
			minX, maxX = min(minX, x), max(maxX, x)
		}
		slices.SortFunc(s.Points, func(x, y Point) int { return cmp.Compare(x.X, y.X) })
		p.Series = append(p.Series, s)
	}
	if minX > 0 && maxX >= 10*minX {
		p.X.Scale = Log2
	}
	if m.Unit != "" { // unitless metrics are shares, whose interesting range is near 1
		p.Y.FromZero = true
	}
	b.addPublishedPoints(&p)
	return []Panel{p}, nil
}

// addPublishedPoints draws, as thin lines, the results from a paper that the figure lists for comparison.
func (b *builder) addPublishedPoints(p *Panel) {
	for _, c := range b.spec.Published {
		s := Series{Name: suite.ValueName(seriesAxis(b.spec), c.Series), Line: true, Thin: true}
		for _, xy := range c.Points {
			pt := At(xy[0], xy[1])
			pt.N, pt.Label = 0, "published"
			s.Points = append(s.Points, pt)
		}
		p.Series = append(p.Series, s)
	}
	switch last := len(b.notes) - 1; {
	case len(b.spec.Published) == 0:
	case last >= 0 && strings.HasPrefix(b.notes[last], "Thin lines: "):
		b.notes[last] = strings.TrimSuffix(b.notes[last], ".") + ", and as published."
	default:
		b.notes = append(b.notes, "Thin lines: as published.")
	}
}
