// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/suite"
)

// plotBreakdown draws the parts of the mean latency as one stacked bar per group.
func (b *builder) plotBreakdown() []Panel {
	p := Panel{Y: Axis{Label: "Mean latency (ms)", FromZero: true}, Stacked: true}
	for _, part := range []string{"network", "batching", "queueing", "CPU", "disk"} {
		p.Series = append(p.Series, Series{Name: part})
	}
	partColours := map[string]suite.Colour{"network": "blue", "batching": "orange", "queueing": "purple", "CPU": "green", "disk": "vermilion"}
	maps.Copy(partColours, b.spec.Colours)
	b.spec.Colours = partColours
	names, series := b.splitIntoSeries(func(*stats.Group) string { return "" })
	var censored []string
	for _, name := range names {
		g := series[name][0]
		r := medianRun(g)
		if r.LatencyMS.Censored > 0 {
			censored = append(censored, b.label(name))
			continue
		}
		if g.MostlyBackup() {
			b.notes = append(b.notes, "The Backup served most requests of "+b.label(name)+".")
		}
		x, below, parts := float64(len(p.Categories)), 0.0, r.LatencyBreakdownMS
		p.Categories = append(p.Categories, name)
		top := new(Point)
		for i, part := range []result.Millis{parts.Network, parts.Batching, parts.Queueing, parts.CPU, parts.Disk} {
			s, pt := &p.Series[i], At(x, below+part.Float())
			pt.YLo, pt.N, pt.Label = below, len(g.Records), fmt.Sprintf("%s %s ms", s.Name, stats.Number(part.Float()))
			if below = pt.Y; part > 0 {
				s.Points = append(s.Points, pt)
				top = &s.Points[len(s.Points)-1]
			}
		}
		top.MostlyBackup = g.MostlyBackup()
	}
	if len(censored) > 0 {
		b.notes = append(b.notes, "Left out because requests were not answered: "+strings.Join(censored, ", ")+".")
	}
	if len(names) == 0 {
		b.notes = append(b.notes, "No run has a latency breakdown; set explain: latency in the scenarios.")
	}
	return []Panel{p}
}

// medianRun sorts the runs that have a latency breakdown by their mean latency, and returns the middle run. It returns
// nil if no run has a breakdown. The figure shows one whole run, because the medians of the separate parts would not
// sum to any measured latency.
func medianRun(g *stats.Group) *result.Result {
	var runs []*result.Result
	for _, r := range g.Records {
		if r.Result.LatencyBreakdownMS != nil {
			runs = append(runs, r.Result)
		}
	}
	if len(runs) == 0 {
		return nil
	}
	slices.SortStableFunc(runs, func(a, b *result.Result) int { return cmp.Compare(a.LatencyMS.Mean, b.LatencyMS.Mean) })
	return runs[len(runs)/2]
}
