// SPDX-License-Identifier: Apache-2.0

package stats

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/scenario"
)

// isCalibrated reports whether a group ran on real machines, with a topology and a CPU profile that describe those
// machines. Any difference between the group and its simulation is then the simulator's error.
func (g *Group) isCalibrated() bool {
	s := g.Scenario
	return s.Mode == scenario.Cluster && s.Topology != "lan" && s.Topology != "real"
}

// relativeError returns simulated / real - 1, or NaN if a value is missing.
func relativeError(metric string, real, simulated *Group) float64 {
	m := mustMetric(metric)
	r, s := Summarise(real.Values(m)), Summarise(simulated.Values(m))
	if r.N == 0 || s.N == 0 || r.Median == 0 {
		return math.NaN()
	}
	return s.Median/r.Median - 1
}

func formatRelativeError(e float64) string {
	if math.IsNaN(e) {
		return "-"
	}
	return fmt.Sprintf("%+d %%", int(math.Round(100*e)))
}

// SimulatorError describes how much the simulated results differ from the real results on calibrated machines (see
// isCalibrated). It returns "" if no group that ran on such machines has a simulated counterpart.
func SimulatorError(real, simulated []*Group) string {
	real, twin := pairWithSimulated(real, simulated)
	if len(real) == 0 || !real[0].isCalibrated() {
		return ""
	}
	var parts []string
	for _, m := range [][2]string{{"goodput", "goodput"}, {"latency_p50", "median latency"}} {
		var signed, absolute []float64
		for _, g := range real {
			if e := relativeError(m[0], g, twin[g]); !math.IsNaN(e) {
				signed, absolute = append(signed, e), append(absolute, math.Abs(e))
			}
		}
		if len(signed) > 0 {
			parts = append(parts, fmt.Sprintf("%s %s to %s (median magnitude %.0f %%)", m[1],
				formatRelativeError(slices.Min(signed)), formatRelativeError(slices.Max(signed)), 100*Summarise(absolute).Median))
		}
	}
	return fmt.Sprintf("Simulator error (simulated / real - 1) over %d configurations: %s.", len(real),
		cmp.Or(strings.Join(parts, ", "), "unknown"))
}

// accuracyTable compares real and simulated results for each curve: the peak goodput, and the median latency at the
// lightest load. A curve consists of the groups that differ only in their load.
func accuracyTable(real []*Group, twin map[*Group]*Group) []Section {
	var names []string
	curves := map[string][]*Group{}
	for _, g := range real {
		rest := *g
		rest.Axes = slices.DeleteFunc(slices.Clone(g.Axes), func(a scenario.Axis) bool {
			return a.Path == "clients" || a.Path == "workload.rate"
		})
		name := rest.Label()
		if curves[name] = append(curves[name], g); len(curves[name]) == 2 {
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		return nil
	}
	goodput, latency := mustMetric("goodput"), mustMetric("latency_p50")
	byGoodput := func(a, b *Group) int {
		return cmp.Compare(Summarise(a.Values(goodput)).Median, Summarise(b.Values(goodput)).Median)
	}
	s := Section{
		Title:  "peak goodput, and median latency at the lightest load",
		Header: []string{"curve", "simulated ops/s", "real ops/s", "error", "simulated ms", "real ms", "error"},
	}
	slices.Sort(names)
	for _, name := range names {
		peak := slices.MaxFunc(curves[name], byGoodput)
		simulated := twin[slices.MaxFunc(curves[name], func(a, b *Group) int { return byGoodput(twin[a], twin[b]) })]
		light := slices.MinFunc(curves[name], func(a, b *Group) int {
			return cmp.Or(cmp.Compare(a.Scenario.Workload.Rate, b.Scenario.Workload.Rate), a.Scenario.Clients-b.Scenario.Clients)
		})
		s.Rows = append(s.Rows, []string{
			name, simulated.Cell(goodput), peak.Cell(goodput), formatRelativeError(relativeError(goodput.Name, peak, simulated)),
			twin[light].Cell(latency), light.Cell(latency), formatRelativeError(relativeError(latency.Name, light, twin[light])),
		})
	}
	return []Section{s}
}
