// SPDX-License-Identifier: Apache-2.0

package stats

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/store"
)

// PeakRule defines how the peak rate of a series is found. With a latency cap, that peak is called the capacity. See
// docs/reference/metrics.md.
type PeakRule struct {
	Rate Metric
	// If Latency is set, the rule admits only unsaturated runs in which this metric is at most CapMS.
	Latency *Metric
	CapMS   float64
}

// Peak is the highest rate among the loads of a series.
type Peak struct {
	// BySeed maps each seed that counts (see [PeakRule.Find]) to its highest rate. The field Runs holds the runs with
	// these rates.
	BySeed map[int64]float64
	Runs   *Group
	// At is the group, and thus the load, that produced the median of the per-seed peaks.
	At *Group
	// Rising is set if a heavier load might give a higher rate. GeneratorLimited is set if the load generator was the
	// bottleneck at the heaviest load.
	Rising, GeneratorLimited bool

	// uncountedSeeds lists the seeds that are omitted from BySeed because they have no eligible run near the peak.
	uncountedSeeds []int64
}

// Values returns the peaks of the seeds in ascending order.
func (p *Peak) Values() []float64 { return slices.Sorted(maps.Values(p.BySeed)) }

// Median returns the peak of the series, or NaN if the rule admitted no run.
func (p *Peak) Median() float64 { return median(p.Values()) }

// admittedRun is a run that a PeakRule admits.
type admittedRun struct {
	group  *Group
	record *store.Record
	rate   float64
}

// Find returns the peak rate of a series, given as one group of runs per load. Peak.At and Peak.Runs are nil if the
// rule admits no run.
//
// Runs at loads far from the peak give no information about the peak. A seed therefore counts only if a run with that
// seed was part of a load search, had the same load as the best run, or reached the best run's rate to within
// noiseTolerance.
func (rule PeakRule) Find(groups []*Group) *Peak {
	groups = slices.SortedStableFunc(slices.Values(Usable(groups)), byLoad)
	peak := &Peak{BySeed: map[int64]float64{}}
	runs, overloaded := rule.bestRuns(groups)
	if len(runs) == 0 {
		return peak
	}
	top, covered := runs[len(runs)-1], map[int64]bool{}
	for _, g := range groups {
		if g.loadLevel() == top.group.loadLevel() || slices.ContainsFunc(g.Axes, isProbe) {
			for _, r := range g.Records {
				covered[r.Manifest.Seed] = true
			}
		}
	}
	var loads []*Group
	peak.Runs = &Group{Scenario: top.group.Scenario}
	for _, r := range runs {
		seed := r.record.Manifest.Seed
		if !covered[seed] && (1+noiseTolerance)*r.rate < top.rate {
			peak.uncountedSeeds = append(peak.uncountedSeeds, seed)
			continue
		}
		peak.BySeed[seed], peak.Runs.Records, loads = r.rate, append(peak.Runs.Records, r.record), append(loads, r.group)
	}
	peak.At = loads[len(loads)/2]
	if !overloaded {
		peak.Rising, peak.GeneratorLimited = StillRising(groups, rule.Rate), groups[len(groups)-1].GeneratorLimited()
	}
	return peak
}

// bestRuns returns the best admitted run of each seed, sorted by ascending rate. The result "overloaded" is true if
// some load was too heavy: most runs at that load were saturated, or most were not admitted.
func (rule PeakRule) bestRuns(groups []*Group) (runs []admittedRun, overloaded bool) {
	best := map[int64]admittedRun{}
	for _, g := range groups {
		admitted := 0
		for _, r := range g.Records {
			v, ok := rule.Rate.Of(r.Result)
			if !ok || rule.Latency != nil && overloadReason(r.Result, *rule.Latency, rule.CapMS) != "" {
				continue
			}
			admitted++
			if old, seen := best[r.Manifest.Seed]; !seen || v > old.rate {
				best[r.Manifest.Seed] = admittedRun{g, r, v}
			}
		}
		overloaded = overloaded || g.Saturated() || 2*admitted < len(g.Records)
	}
	return slices.SortedFunc(maps.Values(best), func(a, b admittedRun) int {
		return cmp.Or(cmp.Compare(a.rate, b.rate), cmp.Compare(a.record.Manifest.Seed, b.record.Manifest.Seed))
	}), overloaded
}

// isProbe reports whether an axis value is a load that a search chose.
func isProbe(a scenario.Axis) bool { return strings.HasPrefix(a.Value, "auto:") }

// PeakGoodput returns the peak of the goodput at any latency.
func PeakGoodput(groups []*Group) *Peak { return PeakRule{Rate: mustMetric("goodput")}.Find(groups) }

// Capacity returns the peak of the throughput among the unsaturated runs whose latency is at most capMS.
func Capacity(groups []*Group, latency Metric, capMS float64) *Peak {
	return PeakRule{Rate: mustMetric("throughput"), Latency: &latency, CapMS: capMS}.Find(groups)
}

// PeakBySeed returns the Capacity of each counted seed; see PeakRule.Find.
func PeakBySeed(groups []*Group, cap Metric, capMS float64) map[int64]float64 {
	return Capacity(groups, cap, capMS).BySeed
}
