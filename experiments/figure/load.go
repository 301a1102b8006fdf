// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/stats"
)

// plotThroughputLatency draws latency against throughput (goodput for a marketplace), with one point per offered load.
func (b *builder) plotThroughputLatency() ([]Panel, error) {
	tput, err := b.metric(b.rateMetric())
	if err != nil {
		return nil, err
	}
	offered, err := b.metric("offered")
	if err != nil {
		return nil, err
	}
	y, err := b.metric(orElse(b.spec.Y, "latency_p50"))
	if err != nil {
		return nil, err
	}
	p := Panel{X: Axis{Label: tput.Axis(), FromZero: true}, Y: Axis{Label: y.Axis(), FromZero: true}}
	latency := strings.HasPrefix(y.Name, "latency")
	if latency {
		p.Y = Axis{Label: y.Axis(), Scale: Log}
	}
	names, series := b.splitIntoSeries(func(g *stats.Group) string { return g.Value("workload.rate") + g.Value("clients") }, "workload.rate", "clients")
	load := func(g *stats.Group) float64 { return stats.Summarise(g.Values(offered)).Median }
	for _, gs := range series {
		// Sort by concurrency first, because a saturated closed loop offers the same rate with any number of clients.
		slices.SortStableFunc(gs, func(x, y *stats.Group) int {
			return cmp.Or(inFlightCount(x)-inFlightCount(y), cmp.Compare(load(x), load(y)))
		})
	}
	p.Series, err = b.curves(names, series, y, b.spec.Band, func(g *stats.Group) (stats.Summary, string) {
		return g.WithRunInterval(tput, summarise(g.Values(tput))), "offered " + stats.Number(load(g)) + " ops/s"
	})
	if err != nil {
		return nil, err
	}
	b.addPublishedPoints(&p)
	b.addLimitMark(&p, names, series)
	if latency && slices.ContainsFunc(b.groups, func(g *stats.Group) bool { return inFlightCount(g) == 0 }) {
		b.notes = append(b.notes, "Latency counts from the intended time of a request.")
	}
	return []Panel{p}, nil
}

// inFlightCount returns the number of requests that a closed loop keeps in flight, or 0 for an open loop.
func inFlightCount(g *stats.Group) int {
	if g.Scenario.Workload.Kind != "closed" {
		return 0
	}
	return g.Scenario.Clients * max(g.Scenario.Workload.Outstanding, 1)
}

// plotOfferedVersusAchieved draws offered against achieved load.
func (b *builder) plotOfferedVersusAchieved() ([]Panel, error) {
	offered, err := b.metric("offered")
	if err != nil {
		return nil, err
	}
	tput, err := b.metric(b.rateMetric())
	if err != nil {
		return nil, err
	}
	p := Panel{X: Axis{Label: offered.Axis(), FromZero: true}, Y: Axis{Label: tput.Axis(), FromZero: true}}
	names, series := b.splitIntoSeries(func(g *stats.Group) string { return g.Value("workload.rate") }, "workload.rate", "clients")
	maxLoad := 0.0
	for _, name := range names {
		s := Series{Name: name, Line: true, Markers: true}
		gs := series[name]
		load := func(g *stats.Group) float64 { return stats.Summarise(g.Values(offered)).Median }
		slices.SortStableFunc(gs, func(x, y *stats.Group) int { return cmp.Compare(load(x), load(y)) })
		for _, g := range gs {
			b.addPoint(&s, g, summarise(g.Values(offered)), tput, "")
			maxLoad = math.Max(maxLoad, load(g))
		}
		p.Series = append(p.Series, s)
	}
	if maxLoad > 0 && isFinite(maxLoad) {
		p.Guides = []Guide{{Label: "y = x", Points: [][2]float64{{0, 0}, {maxLoad, maxLoad}}}}
	}
	return []Panel{p}, nil
}
