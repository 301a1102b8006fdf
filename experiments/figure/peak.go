// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/experiments/stats"
)

// peakPoint returns the point for the peak rate at cluster size n. The point's caveats and shares come from a single
// load. Each seed reaches its peak rate at some load; the load used here belongs to the seed whose peak rate is the
// median.
func peakPoint(n int, peak *stats.Peak, rate stats.Metric) Point {
	pt := newPoint(exactValue(float64(n)), peak.Runs.WithRunInterval(rate, summarise(peak.Values())))
	pt.setSharesAndCaveats(peak.At)
	pt.Hollow, pt.Label = peak.At.Saturated(), "at "+describeLoad(peak.At)
	pt.LowerBound, pt.GeneratorLimited = peak.Rising, pt.GeneratorLimited || peak.GeneratorLimited
	return pt
}

// describeLoad describes the load of a group.
func describeLoad(g *stats.Group) string {
	if inFlightCount(g) > 0 && hasDevices(g) {
		return countWithNoun(g.Scenario.Clients, "device")
	}
	if inFlightCount(g) > 0 {
		return countWithNoun(g.Scenario.Clients, "client")
	}
	return g.Scenario.Workload.Rate.String()
}

// plotPeaks plots the highest throughput or goodput over all loads against the number of replicas. The figure's key "y"
// names either the rate to plot, or the latency metric whose upper limit is in the key "cap".
func (b *builder) plotPeaks() ([]Panel, error) {
	rate, latency := b.rateMetric(), b.data.Suite.Auto.Metric
	if slices.Contains([]string{"throughput", "goodput", "outcome"}, b.spec.Y) {
		rate = b.spec.Y
	} else {
		latency = orElse(b.spec.Y, latency)
	}
	rule := stats.PeakRule{CapMS: float64(b.spec.Cap) / 1e6}
	var err error
	if rule.Rate, err = b.metric(rate); err != nil {
		return nil, err
	}
	capped, err := b.metric(latency)
	if err != nil {
		return nil, err
	}
	p := Panel{X: Axis{Label: "Replicas n", Scale: Log2}, Y: Axis{Label: fmt.Sprintf("Peak %s (%s)", rate, rule.Rate.Unit), FromZero: true}}
	note, missing := "The peak is the highest "+rate+" among the loads that were run", "the "+rate+" was not measured"
	if b.spec.Cap > 0 {
		rule.Latency = &capped
		p.Y.Label = fmt.Sprintf("Peak %s (%s, %s ≤ %s)", rate, rule.Rate.Unit, shortMetricName(latency), b.spec.Cap)
		note += fmt.Sprintf(" without saturation and with a %s of at most %s", lowerFirst(capped.Label), b.spec.Cap)
		missing = "no load stays within the cap"
	}
	b.notes = append(b.notes, note+".")
	// Series are distinguished by all axes except n and the load. The peak is the maximum over the loads.
	names, series := b.splitIntoSeries(func(g *stats.Group) string {
		return g.Value("n") + "\x00" + g.Value("workload.rate") + "\x00" + g.Value("clients")
	}, "workload.rate", "clients", "n", "f")
	for _, name := range names {
		byN := map[int][]*stats.Group{}
		for _, g := range series[name] {
			byN[g.Scenario.N] = append(byN[g.Scenario.N], g)
		}
		s := Series{Name: name, Line: true, Markers: true}
		for _, n := range sortedKeys(byN) {
			if peak := rule.Find(byN[n]); peak.At != nil {
				s.Points = append(s.Points, peakPoint(n, peak, rule.Rate))
			} else {
				b.omitPoint(missing, &s)
			}
		}
		p.Series = append(p.Series, s)
	}
	if rate != "outcome" {
		b.addLimitGuide(&p)
	}
	return []Panel{p}, nil
}
