// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"math"
	"slices"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/store"
)

// rangeRuns is the number of runs whose range is drawn as the interval. Five runs have no exact 95 % interval of the
// median, but their range contains the median with probability 1 - 2/2^5 = 93.75 %.
const rangeRuns = 5

// summarise returns the median of the runs with the interval that figures draw.
func summarise(values []float64) stats.Summary {
	s := stats.Summarise(values)
	if s.N == rangeRuns && len(values) == rangeRuns {
		s.Lo, s.Hi, s.HasCI = slices.Min(values), slices.Max(values), true
	}
	return s
}

// exactly is a coordinate without uncertainty.
func exactly(v float64) stats.Summary { return stats.Summary{Median: v} }

// point makes a point from two summaries.
func point(x, y stats.Summary) Point {
	p := Point{X: x.Median, Y: y.Median, XLo: x.Median, XHi: x.Median, YLo: y.Median, YHi: y.Median, N: max(x.N, y.N)}
	if x.HasCI {
		p.XLo, p.XHi = x.Lo, x.Hi
	}
	if y.HasCI {
		p.YLo, p.YHi = y.Lo, y.Hi
	}
	return p
}

// hasLedger reports whether the workload of a group is a marketplace, which can reject requests.
func hasLedger(g *stats.Group) bool {
	app, err := g.Scenario.Application()
	return err == nil && app.Ledger
}

// rate returns the name of the metric that stands for useful work in this figure: goodput for marketplaces.
func (b *builder) rate() string {
	if b.ledger {
		return "goodput"
	}
	return "throughput"
}

// perSecond returns the useful work of one second of a run, as rate defines it.
func (b *builder) perSecond(row *result.LoadRow) float64 {
	if b.ledger {
		return float64(row.Committed - row.Rejected)
	}
	return float64(row.Committed)
}

// perSecondLabel is the label of an axis that shows perSecond.
func (b *builder) perSecondLabel() string {
	if b.ledger {
		return "Goodput (ops/s)"
	}
	return "ops/s"
}

// anyCensored reports whether the metric is censored in some run of a group.
func anyCensored(g *stats.Group, m stats.Metric) bool {
	return slices.ContainsFunc(g.Records, func(r *store.Record) bool { return m.Censored(r.Result) })
}

// censoredSecond reports whether a quantile of one second of a run is the timeout.
func censoredSecond(permille int64, row *result.LoadRow) bool {
	lost := row.TimedOut + row.Failed
	return result.Latency{Count: row.Committed + lost, Censored: lost}.CensoredAt(permille)
}

// measured summarises a metric over the runs of a group. It returns false if the median or its interval depends on a
// censored latency. Censored runs rank above all others: dropping them would bias the median downwards.
func measured(g *stats.Group, m stats.Metric) (stats.Summary, bool) {
	const censoredValue = math.MaxFloat64 / 4
	var values []float64
	for _, r := range g.Records {
		if v, ok := m.Of(r.Result); ok {
			if m.Censored(r.Result) {
				v = censoredValue
			}
			values = append(values, v)
		}
	}
	s := summarise(values)
	return s, s.N == 0 || s.Hi < censoredValue/4
}

// add appends the point of a group at x to a series, or counts it as left out if its latency is censored.
func (b *builder) add(s *Series, g *stats.Group, x stats.Summary, m stats.Metric, label string) {
	y, ok := measured(g, m)
	if !ok {
		b.omit(timedOut, s)
		return
	}
	pt := point(x, y)
	pt.Label = label
	if !s.Thin {
		pt.describe(g)
		pt.Hollow = g.Saturated()
	}
	s.Points = append(s.Points, pt)
}

// curves returns one line of the metric m per series. If band names a second metric, each line is followed by a thin
// line for it. at returns the horizontal position and the label of a group's point.
func (b *builder) curves(names []string, series map[string][]*stats.Group, m stats.Metric, band string,
	at func(*stats.Group) (stats.Summary, string),
) ([]Series, error) {
	metrics := []stats.Metric{m}
	if band != "" {
		second, err := b.metric(band)
		if err != nil {
			return nil, err
		}
		metrics = append(metrics, second)
		b.notes = append(b.notes, "Thin lines: "+lowerFirst(second.Label)+".")
	}
	var out []Series
	for _, name := range names {
		for i, m := range metrics {
			s := Series{Name: name, Line: true, Markers: i == 0, Thin: i > 0}
			for _, g := range series[name] {
				x, label := at(g)
				if s.Thin {
					label = m.Label
				}
				b.add(&s, g, x, m, label)
			}
			out = append(out, s)
		}
	}
	return out, nil
}

// medianOf returns the median over the runs of a metric that is known to exist.
func medianOf(metric string, g *stats.Group) float64 {
	m, err := stats.FindMetric(metric)
	if err != nil {
		panic("figure: " + err.Error())
	}
	return stats.Summarise(g.Values(m)).Median
}

// describe records how the requests behind a point were served.
func (p *Point) describe(g *stats.Group) {
	p.MostlyBackup, p.GeneratorLimited = g.MostlyBackup(), g.GeneratorLimited()
	shape := g.Shape()
	p.Undeployable, p.Unvalidated = shape.Undeployable != "", shape.Unvalidated
	var shares Shares
	if share := medianOf("rejected_share", g); hasLedger(g) && finite(share) {
		shares.Rejected = &share
	}
	for _, s := range g.Shares() {
		shares.Instances = append(shares.Instances, InstanceShare{s.Kind, s.Share.Float()})
	}
	if shares.Rejected != nil || shares.Instances != nil {
		p.Shares = &shares
	}
}

// describe copies the shares and caveats of a group to all points of its series.
func (s *Series) describe(g *stats.Group) {
	var all Point
	all.describe(g)
	for i := range s.Points {
		s.Points[i].Shares, s.Points[i].MostlyBackup = all.Shares, all.MostlyBackup
		s.Points[i].Undeployable, s.Points[i].Unvalidated = all.Undeployable, all.Unvalidated
	}
}

// timedOut is the reason for leaving out a censored latency.
const timedOut = "the latency is the timeout and not a measurement"

// omission identifies the points of one line that are left out for one reason.
type omission struct {
	reason, series string
	thin           bool
}

// omit counts a point that is left out, for the caption.
func (b *builder) omit(reason string, s *Series) {
	b.omitted = append(b.omitted, omission{reason, s.Name, s.Thin})
}
