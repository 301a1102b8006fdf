// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/edgebft/edgebft/experiments/internal/display"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/suite"
	"github.com/edgebft/edgebft/internal/base/strict"
)

// axisTitles maps scenario keys to readable axis titles.
var axisTitles = map[string]string{
	"gossip.nodes":       "Members",
	"gossip.leaves":      "Leaves",
	"gossip.successors":  "Successors of a member",
	"gossip.updates":     "Updates per round",
	"gossip.free_riders": "Free riders (%)",
	"loss":               "Messages lost (%)",
	"wifi.rate":          "Wi-Fi rate",
	"wifi.errors":        "Frame errors (%)",
	"wifi.neighbours":    "Airtime of neighbours (%)",
	"wifi.far.rate":      "Rate of the far radio",
	"wifi.far.errors":    "Frame errors of the far radio (%)",
	"wifi.far.replicas":  "Far replica",
	"n":                  "Replicas n",
	"f":                  "Tolerated faults f",
}

// axisTitle returns the title that figures use for a suite axis.
func axisTitle(path string) string {
	if title := axisTitles[path]; title != "" {
		return title
	}
	if rest, ok := strings.CutPrefix(path, "wifi.places."); ok {
		if place, ok := strings.CutSuffix(rest, ".errors"); ok {
			return "Frame errors at " + place + " (%)"
		}
		return "Wi-Fi rate at " + strings.TrimSuffix(rest, ".rate")
	}
	return upperFirst(strings.NewReplacer("_", " ", ".", " ").Replace(display.AxisName(path)))
}

// parseAxisValue returns the number of an axis value, and its unit if the value has been converted to that unit.
func parseAxisValue(text string) (number float64, unit string, err error) {
	var rate strict.BitRate
	if strings.HasSuffix(text, "bit/s") && rate.ParseScalar(text) == nil {
		return float64(rate) / 1e6, "Mbit/s", nil
	}
	digits, _, _ := strings.Cut(strings.TrimSuffix(text, "%"), " ")
	if number, err = strconv.ParseFloat(digits, 64); err == nil {
		return number, "", nil
	}
	var duration strict.Duration
	var size strict.Bytes
	var share strict.PPM
	switch {
	case share.ParseScalar(text) == nil:
		return float64(share) / 1e4, "", nil // as a percentage, like the other values of its axis
	case duration.ParseScalar(text) == nil:
		return float64(duration) / 1e6, "ms", nil
	case size.ParseScalar(text) == nil:
		return float64(size) / 1024, "KiB", nil
	}
	return 0, "", err
}

// plotAgainstAxis draws a metric against an axis whose values are numbers.
func (b *builder) plotAgainstAxis() ([]Panel, error) {
	m, err := b.metric(orElse(b.spec.Y, b.rateMetric()))
	if err != nil {
		return nil, err
	}
	p := Panel{X: Axis{Label: axisTitle(b.spec.X)}, Y: Axis{Label: m.Axis()}}
	at := func(g *stats.Group) (float64, error) {
		v, unit, err := parseAxisValue(g.Value(b.spec.X))
		if unit != "" {
			p.X.Label = axisTitle(b.spec.X) + " (" + unit + ")"
		}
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
