// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"math"
	"slices"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/store"
)

// runsForMinMaxBars is the number of runs at which an error bar spans from the minimum to the maximum. Five runs are
// too few for an exact 95 % interval of the median, but their range contains the median with probability 1 - 2/2^5 =
// 93.75 %.
const runsForMinMaxBars = 5

// summarise returns the median of the runs with the interval that figures draw.
func summarise(values []float64) stats.Summary {
	s := stats.Summarise(values)
	if s.N == runsForMinMaxBars && len(values) == runsForMinMaxBars {
		s.Lo, s.Hi, s.HasCI = slices.Min(values), slices.Max(values), true
	}
	return s
}

// exactValue returns a summary with the median v and no confidence interval.
func exactValue(v float64) stats.Summary { return stats.Summary{Median: v} }

// newPoint makes a point from two summaries.
func newPoint(x, y stats.Summary) Point {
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

// rateMetric returns the name of the metric that stands for useful work in this figure: goodput for marketplaces.
func (b *builder) rateMetric() string {
	if b.hasLedger {
		return "goodput"
	}
	return "throughput"
}

// rateInSecond returns the value of rateMetric in one second of a run.
func (b *builder) rateInSecond(row *result.LoadRow) float64 {
	if b.hasLedger {
		return float64(row.Committed - row.Rejected)
	}
	return float64(row.Committed)
}

// rateLabel is the label of an axis that shows rateInSecond.
func (b *builder) rateLabel() string {
	if b.hasLedger {
		return "Goodput (ops/s)"
	}
	return "ops/s"
}

// anyCensored reports whether, in some run of the group, the metric is a latency that depends on unanswered requests.
func anyCensored(g *stats.Group, m stats.Metric) bool {
	return slices.ContainsFunc(g.Records, func(r *store.Record) bool { return m.Censored(r.Result) })
}

// isCensoredInSecond reports whether a latency quantile of one second falls among the unanswered requests. The quantile
// then equals the timeout and is not a measurement.
func isCensoredInSecond(permille int64, row *result.LoadRow) bool {
	lost := row.TimedOut + row.Failed
	return result.Latency{Count: row.Committed + lost, Censored: lost}.CensoredAt(permille)
}

// summariseMetric summarises a metric over the runs of a group. It returns false if the median or its interval depends
// on a censored latency, which is a latency that reflects unanswered requests. Runs with a censored latency are ranked
// above all others, because dropping them would bias the median downwards.
func summariseMetric(g *stats.Group, m stats.Metric) (stats.Summary, bool) {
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
	s := g.WithRunInterval(m, summarise(values))
	return s, s.N == 0 || s.Hi < censoredValue/4
}

// addPoint appends a point for group g at position x to the series. If the metric depends on unanswered requests,
// addPoint records the point as omitted instead.
func (b *builder) addPoint(s *Series, g *stats.Group, x stats.Summary, m stats.Metric, label string) {
	y, ok := summariseMetric(g, m)
	if !ok {
		b.omitPoint(reasonTimedOut, s)
		return
	}
	pt := newPoint(x, y)
	pt.Label = label
	if !s.Thin {
		pt.setSharesAndCaveats(g)
		pt.Hollow = g.Saturated()
	}
	s.Points = append(s.Points, pt)
}

// curves returns one line of the metric m per series. If the parameter "band" holds the name of a second metric, each
// line is followed by a thin line of that metric. The callback "at" returns the horizontal position and the label of a
// group's point.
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
				b.addPoint(&s, g, x, m, label)
			}
			out = append(out, s)
		}
	}
	return out, nil
}

// medianOf returns the median of a metric over a group's runs. The metric's name must be valid.
func medianOf(metric string, g *stats.Group) float64 {
	m, err := stats.FindMetric(metric)
	if err != nil {
		panic("figure: " + err.Error())
	}
	return stats.Summarise(g.Values(m)).Median
}

// setSharesAndCaveats copies the caveats of a group to the point. It also sets the share of rejected requests, and the
// share that each instance served.
func (p *Point) setSharesAndCaveats(g *stats.Group) {
	p.MostlyBackup, p.GeneratorLimited = g.MostlyBackup(), g.GeneratorLimited()
	shape := g.Shape()
	p.Undeployable, p.Unvalidated = shape.Undeployable != "", shape.Unvalidated
	var shares Shares
	if share := medianOf("rejected_share", g); hasLedger(g) && isFinite(share) {
		shares.Rejected = &share
	}
	for _, s := range g.Shares() {
		shares.Instances = append(shares.Instances, InstanceShare{s.Kind, s.Share.Float()})
	}
	if shares.Rejected != nil || shares.Instances != nil {
		p.Shares = &shares
	}
}

// setSharesAndCaveats copies the shares and caveats of a group to all points of its series.
func (s *Series) setSharesAndCaveats(g *stats.Group) {
	var all Point
	all.setSharesAndCaveats(g)
	for i := range s.Points {
		s.Points[i].Shares, s.Points[i].MostlyBackup = all.Shares, all.MostlyBackup
		s.Points[i].Undeployable, s.Points[i].Unvalidated = all.Undeployable, all.Unvalidated
	}
}

// reasonTimedOut is the reason for leaving out a censored latency.
const reasonTimedOut = "the latency is the timeout and not a measurement"

// omission identifies the points of one line that are left out for one reason.
type omission struct {
	reason, series string
	isThinLine     bool
}

// omitPoint counts a point that is left out, for the caption.
func (b *builder) omitPoint(reason string, s *Series) {
	b.omittedPoints = append(b.omittedPoints, omission{reason, s.Name, s.Thin})
}
