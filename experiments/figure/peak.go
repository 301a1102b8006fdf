// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/stats"
)

// peakRule selects the peak among the loads of one series and size.
type peakRule struct {
	rate stats.Metric
	// latency must stay at or below capMS, unless that is 0.
	latency stats.Metric
	capMS   float64
}

// admits reports whether a run may be the peak.
func (p *peakRule) admits(r *result.Result) bool {
	if p.capMS == 0 {
		return true
	}
	v, ok := p.latency.Of(r)
	return ok && v <= p.capMS && !censored(p.latency, r) && !r.Steady.Saturated
}

// find returns the median over the seeds of each seed's peak, or false if the rule admits no run.
func (p *peakRule) find(n int, groups []*stats.Group) (Point, bool) {
	slices.SortStableFunc(groups, func(x, y *stats.Group) int {
		return cmp.Or(waiting(x)-waiting(y), cmp.Compare(x.Scenario.Workload.Rate, y.Scenario.Workload.Rate))
	})
	peaks, source := map[int64]float64{}, map[int64]int{}
	overloaded := false
	for i, g := range groups {
		admitted := 0
		for _, r := range g.Records {
			v, ok := p.rate.Of(r.Result)
			if !ok || !p.admits(r.Result) {
				continue
			}
			admitted++
			if best, seen := peaks[r.Manifest.Seed]; !seen || v > best {
				peaks[r.Manifest.Seed], source[r.Manifest.Seed] = v, i
			}
		}
		overloaded = overloaded || g.Saturated() || 2*admitted < len(g.Records)
	}
	if len(peaks) == 0 {
		return Point{}, false
	}
	pt := point(exactly(float64(n)), summarise(slices.Sorted(maps.Values(peaks))))
	// The marks and shares are those of the load that gave the median peak.
	seeds := sortedKeys(peaks)
	slices.SortStableFunc(seeds, func(x, y int64) int { return cmp.Compare(peaks[x], peaks[y]) })
	at, last := groups[source[seeds[len(seeds)/2]]], len(groups)-1
	pt.describe(at)
	pt.Hollow, pt.Label = at.Saturated(), "at "+loadName(at)
	pt.LowerBound = !overloaded && stats.StillRising(groups, p.rate)
	if !overloaded {
		// If the generator limited the highest load, the curve may be flat for that reason alone.
		var highest Point
		highest.describe(groups[last])
		pt.GeneratorLimited = pt.GeneratorLimited || highest.GeneratorLimited
	}
	return pt, true
}

// loadName describes the load of a group.
func loadName(g *stats.Group) string {
	if waiting(g) > 0 {
		return count(g.Scenario.Clients, "client")
	}
	return g.Scenario.Workload.Rate.String()
}

// peak draws the highest throughput or goodput among the loads against n. The key y names either the rate or the
// latency that the cap applies to.
func (b *builder) peak() ([]Panel, error) {
	rate, latency := b.rate(), b.d.Suite.Auto.Metric
	if slices.Contains([]string{"throughput", "goodput", "outcome"}, b.f.Y) {
		rate = b.f.Y
	} else {
		latency = orElse(b.f.Y, latency)
	}
	rule := peakRule{capMS: float64(b.f.Cap) / 1e6}
	var err error
	if rule.rate, err = b.metric(rate); err != nil {
		return nil, err
	}
	if rule.latency, err = b.metric(latency); err != nil {
		return nil, err
	}
	p := Panel{X: Axis{Label: "Replicas n", Scale: Log2}, Y: Axis{Label: fmt.Sprintf("Peak %s (%s)", rate, rule.rate.Unit), FromZero: true}}
	note, missing := "The peak is the highest "+rate+" among the loads that were run", "the "+rate+" was not measured"
	if b.f.Cap > 0 {
		p.Y.Label = fmt.Sprintf("Peak %s (%s, %s ≤ %s)", rate, rule.rate.Unit, shortMetric(latency), b.f.Cap)
		note += fmt.Sprintf(" without saturation and with a %s of at most %s", lowerFirst(rule.latency.Label), b.f.Cap)
		missing = "no load stays within the cap"
	}
	b.notes = append(b.notes, note+".")
	// Everything but n and the load is a series; the loads are searched for the peak.
	names, series := b.seriesOf(func(g *stats.Group) string {
		return g.Value("n") + "\x00" + g.Value("workload.rate") + "\x00" + g.Value("clients")
	}, "workload.rate", "clients", "n", "f")
	for _, name := range names {
		byN := map[int][]*stats.Group{}
		for _, g := range series[name] {
			byN[g.Scenario.N] = append(byN[g.Scenario.N], g)
		}
		s := Series{Name: name, Line: true, Markers: true}
		for _, n := range sortedKeys(byN) {
			if pt, ok := rule.find(n, byN[n]); ok {
				s.Points = append(s.Points, pt)
			} else {
				b.omit(missing, &s)
			}
		}
		p.Series = append(p.Series, s)
	}
	if rate != "outcome" {
		b.guideLimit(&p)
	}
	return []Panel{p}, nil
}
