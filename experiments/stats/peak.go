// SPDX-License-Identifier: Apache-2.0

package stats

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/internal/contract/batcher"
	"github.com/edgebft/edgebft/workloads"
	"github.com/edgebft/edgebft/workloads/gateway"
)

// Two values tie if their relative difference is at most noiseTolerance. The same tolerance decides whether a curve is
// flat. With fewer than minSeedsForRange seeds, the range over the seeds is unreliable, so the tolerance for a tie is
// doubled.
const (
	noiseTolerance   = 0.05
	minSeedsForRange = 3
)

// A closed loop is past its knee once its latency is kneeLatencyFactor times the lowest latency. At that point,
// requests spend 80 % of their time in queues, so by Little's law the bottleneck's utilisation is about 80 % too
// (saturationPermille).
const kneeLatencyFactor = 5

// measurement summarises a metric over the seeds of a configuration.
type measurement struct {
	// medianGroup is the configuration that produced the median. The field runs holds the one run per seed that is
	// summarised.
	medianGroup, runs *Group
	median, min, max  float64
	seedCount         int
	// isLowerBound is set if the loads were too light to reach the peak, so that the true peak may be higher.
	isLowerBound bool
}

func newMeasurement(at *Group, values []float64) *measurement {
	return &measurement{
		medianGroup: at, runs: at, median: median(values), min: slices.Min(values), max: slices.Max(values),
		seedCount: len(values),
	}
}

// tiesWith reports whether two values differ by less than the noise, or their ranges over the seeds overlap.
func (m *measurement) tiesWith(o *measurement) bool {
	tolerance := noiseTolerance
	if min(m.seedCount, o.seedCount) < minSeedsForRange {
		tolerance *= 2
	}
	return math.Abs(m.median-o.median) <= tolerance*min(m.median, o.median) || m.min <= o.max && o.min <= m.max
}

// loadLevel returns a sort key for the offered load: the requests in flight of a closed loop, or the rate of an open
// loop.
func (g *Group) loadLevel() int64 {
	if w := &g.Scenario.Workload; w.Kind == workloads.Closed {
		return int64(g.Scenario.Clients) * int64(max(w.Outstanding, 1))
	}
	return int64(g.Scenario.Workload.Rate)
}

func byLoad(a, b *Group) int { return cmp.Compare(a.loadLevel(), b.loadLevel()) }

// loadText names the load of a group.
func (g *Group) loadText() string {
	if g.Scenario.Workload.Kind == workloads.Closed {
		if g.hasDevices() {
			return countWithNoun(g.Scenario.Clients, "device")
		}
		return countWithNoun(g.Scenario.Clients, "client")
	}
	if g.Scenario.Workload.Rate == 0 {
		return "a varying rate"
	}
	return g.Scenario.Workload.Rate.String()
}

// peakOf returns the [PeakGoodput] of groups that differ in their load, as a measurement that can be ranked.
func peakOf(groups []*Group) *measurement {
	peak := PeakGoodput(groups)
	if peak.At == nil {
		return newMeasurement(groups[0], []float64{math.NaN()})
	}
	m := newMeasurement(peak.At, peak.Values())
	m.runs, m.isLowerBound = peak.Runs, m.median > 0 && (peak.Rising || peak.GeneratorLimited)
	return m
}

// saturatesGateways reports whether further devices would only wait in a portal or gateway, or be refused.
func (g *Group) saturatesGateways() bool {
	s, options := g.Scenario, g.Scenario.Gateways.Options()
	devices := saturatingDevices(&options)
	return devices > 0 && s.Workload.Kind == workloads.Closed && s.Workload.Think == 0 && s.Clients >= devices
}

// saturatingDevices returns how many devices of a closed loop fill the queues of portals, or twice the windows of
// pipelined gateways. More devices cannot raise the goodput. It returns 0 for other gateways.
func saturatingDevices(o *gateway.Options) int {
	switch {
	case o.Portals:
		return o.Count * batcher.MaxQueued
	case o.Pipelined:
		return o.Count * 2 * batcher.WindowSize * o.Batch
	}
	return 0
}

// StillRising reports whether a heavier load might give a higher rate. That is the case if the heaviest load of the
// groups gave a clearly higher rate than all other loads, brought no replica resource near saturation, and was not
// dominated by queueing.
func StillRising(groups []*Group, rate Metric) bool {
	heaviest := slices.MaxFunc(groups, byLoad)
	if rate.Name == "outcome" && heaviest.hasRunWithoutOutcome() { // a run was too short to complete any useful work
		return true
	}
	if isClientSearch(heaviest.Axes) {
		return searchEndedEarly(groups, rate)
	}
	if heaviest.saturatesGateways() {
		return heaviest.GeneratorLimited()
	}
	lighter := math.Inf(-1)
	for _, g := range groups {
		if g.loadLevel() < heaviest.loadLevel() {
			lighter = max(lighter, Summarise(g.Values(rate)).Median)
		}
	}
	exhausted := !heaviest.anyRun(func(r *store.Record) bool {
		v := &r.Result.Validity
		return v.BottleneckPermille < saturationPermille || v.Bottleneck == "" || formsBatchesUnderLoad(v.Bottleneck)
	})
	lowest := lowestLatency(groups)
	queueing := lowest != nil && heaviest.Scenario.Workload.Kind == workloads.Closed && heaviest.Scenario.Workload.Think == 0 &&
		medianOf("latency_p50", heaviest) >= kneeLatencyFactor*lowest.median
	// With portals, a long queue does not prove that the peak was reached, because a portal sends larger batches as its
	// queue grows.
	queueing = queueing && !heaviest.Scenario.Gateways.Options().Portals
	return !exhausted && !queueing && Summarise(heaviest.Values(rate)).Median > (1+noiseTolerance)*lighter
}

// searchEndedEarly reports whether, for some seed, the rate was still rising at the heaviest load of the search. That
// happens if no heavier load could be measured.
func searchEndedEarly(groups []*Group, rate Metric) bool {
	best, rising := map[int64]float64{}, map[int64]bool{}
	for _, g := range slices.SortedStableFunc(slices.Values(groups), byLoad) {
		for _, r := range g.Records {
			if v, ok := rate.Of(r.Result); ok && isClientSearch(g.Axes) {
				seed := r.Manifest.Seed
				best[seed], rising[seed] = max(best[seed], v), v >= (1+noiseTolerance)*best[seed]
			}
		}
	}
	return slices.Contains(slices.Collect(maps.Values(rising)), true)
}

// lowestLatency returns the lowest median latency that is not the timeout, or nil if there is none.
func lowestLatency(groups []*Group) *measurement {
	var lowest *measurement
	for _, g := range groups {
		if values := g.Values(mustMetric("latency_p50")); len(values) > 0 && !g.isCensored(50) {
			if m := newMeasurement(g, values); lowest == nil || m.median < lowest.median {
				lowest = m
			}
		}
	}
	return lowest
}

// anyRun reports whether some run of the group has a property.
func (g *Group) anyRun(has func(*store.Record) bool) bool { return slices.ContainsFunc(g.Records, has) }

// GeneratorLimited reports whether the workload left clients idle in some run.
func (g *Group) GeneratorLimited() bool {
	return g.anyRun(func(r *store.Record) bool { return r.Result.Validity.GeneratorLimited })
}

// isCensored reports whether, in some run, a latency percentile falls among the unanswered requests and so equals the
// timeout.
func (g *Group) isCensored(percentile int64) bool {
	return g.anyRun(func(r *store.Record) bool { return r.Result.LatencyMS.CensoredAt(10 * percentile) })
}

// mustMetric is FindMetric for a name that is known to exist.
func mustMetric(name string) Metric {
	m, err := FindMetric(name)
	if err != nil {
		panic("stats: " + err.Error())
	}
	return m
}

// medianOf returns the median of a metric over the runs of a group.
func medianOf(name string, g *Group) float64 { return Summarise(g.Values(mustMetric(name))).Median }
