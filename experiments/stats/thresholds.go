// SPDX-License-Identifier: Apache-2.0

package stats

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/suite"
	"github.com/edgebft/edgebft/internal/base/strict"
)

// breachesOf returns the runs that violate a threshold.
func breachesOf(s *suite.Suite, t suite.Threshold, groups []*Group) ([]Breach, error) {
	m, err := FindMetric(t.Metric)
	if err != nil {
		return nil, err
	}
	cap, err := FindMetric(s.Auto.Metric)
	if err != nil {
		return nil, err
	}
	sel := Select(groups, t.Where)
	peaks := map[string]map[int64]float64{}
	if t.BelowLoad > 0 {
		series := map[string][]*Group{}
		for _, g := range sel {
			series[seriesKey(g)] = append(series[seriesKey(g)], g)
		}
		for k, gs := range series {
			peak := Capacity(gs, cap, float64(s.Auto.Cap)/1e6)
			peaks[k] = maps.Clone(peak.BySeed)
			for _, seed := range peak.uncountedSeeds {
				peaks[k][seed] = peak.Median()
			}
		}
	}
	limits := map[*strict.Bound]float64{}
	for _, b := range []*strict.Bound{t.Min, t.Max} {
		if b == nil {
			continue
		}
		if limits[b], err = m.Limit(*b); err != nil {
			return nil, err
		}
	}
	var out []Breach
	reportedNoPeak := map[string]bool{} // by series and seed
	for _, g := range sel {
		for _, r := range g.Records {
			if slices.ContainsFunc(out, func(b Breach) bool { return b.Cell == r.Manifest.Cell }) {
				continue // the cell occurs twice in the suite and is reported once
			}
			v, ok := m.valueIfUsable(r)
			why := m.missingReason(r.Result)
			if !ok && why == "" {
				continue
			}
			if t.BelowLoad > 0 {
				peak, ok := peaks[seriesKey(g)][r.Manifest.Seed]
				if !ok {
					// The series sustained no load at all. That is the worst outcome, so report a breach instead of skipping the
					// check.
					if key := fmt.Sprintf("%s\x00%d", seriesKey(g), r.Manifest.Seed); !reportedNoPeak[key] {
						reportedNoPeak[key] = true
						out = append(out, Breach{t, r.Manifest.Cell, fmt.Sprintf("no load of %s (seed %d) keeps %s at or below %s without saturation, so the peak load is undefined, and %s below %s of it cannot be checked", seriesLabel(g), r.Manifest.Seed, cap.Name, s.Auto.Cap, m.Name, t.BelowLoad)})
					}
					continue
				}
				if r.Result.OfferedTPS.Float() > peak*float64(t.BelowLoad)/1000 {
					continue
				}
			}
			if !ok {
				out = append(out, Breach{t, r.Manifest.Cell, fmt.Sprintf("%s of %s (cell %s) has no value, since %s: the bound is not met", m.Name, g.Label(), r.Manifest.Cell, why)})
				continue
			}
			for _, b := range []struct {
				limit *strict.Bound
				word  string
				bad   bool
			}{
				{t.Max, "at most", t.Max != nil && v > limits[t.Max]},
				{t.Min, "at least", t.Min != nil && v < limits[t.Min]},
			} {
				if b.bad {
					out = append(out, Breach{t, r.Manifest.Cell, fmt.Sprintf("%s of %s (cell %s) is %s %s; %s %s is allowed", m.Name, g.Label(), r.Manifest.Cell, formatShort(v), m.Unit, b.word, *b.limit)})
				}
			}
		}
	}
	return out, nil
}

// seriesLabel names the series of a group: its coordinates without the rate.
func seriesLabel(g *Group) string {
	c := *g
	c.Axes = nil
	for _, a := range g.Axes {
		if a.Path != "workload.rate" {
			c.Axes = append(c.Axes, a)
		}
	}
	return c.Label()
}

// seriesKey returns a key that is equal for groups that differ only in the rate.
func seriesKey(g *Group) string {
	var b strings.Builder
	b.WriteString(g.Run)
	for _, a := range g.Axes {
		if a.Path != "workload.rate" {
			fmt.Fprintf(&b, "\x00%s=%s", a.Path, a.Value)
		}
	}
	return b.String()
}
