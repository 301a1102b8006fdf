// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/stats"
)

// Reasons for leaving out a configuration.
const (
	notMeasured = "the runs have no such measurement"
	onlyOneRun  = "the figure shows one run"
)

// leaveOut records that the figure does not draw some configurations that match it.
func (b *builder) leaveOut(reason string, groups ...*stats.Group) {
	if b.leftOut == nil {
		b.leftOut = map[string][]*stats.Group{}
	}
	if len(groups) > 0 {
		b.leftOut[reason] = append(b.leftOut[reason], groups...)
	}
}

// without returns the groups for which has is false, and records the others as left out.
func (b *builder) without(groups []*stats.Group, reason string, has func(*stats.Group) bool) []*stats.Group {
	var kept []*stats.Group
	for _, g := range groups {
		if has(g) {
			b.leaveOut(reason, g)
		} else {
			kept = append(kept, g)
		}
	}
	return kept
}

// leaveOutAbsent records the matching configurations that have no usable run.
func (b *builder) leaveOutAbsent() {
	for _, a := range b.d.Absent {
		if g := a.Group; b.f.Kind != "disclosure" && b.f.Where.Matches(g.Run, g.Axes, g.Scenario) {
			b.leaveOut("the configuration has no usable run ("+a.Reason+")", g)
		}
	}
}

// leftOutNotes returns one sentence for each reason for which configurations are left out.
func (b *builder) leftOutNotes() []string {
	var out []string
	for _, reason := range sortedKeys(b.leftOut) {
		out = append(out, "Left out because "+reason+": "+b.configurations(b.leftOut[reason])+".")
	}
	return out
}

// configurations counts groups by series. A figure against n also gives their sizes.
func (b *builder) configurations(groups []*stats.Group) string {
	names, sizes := newSet(), map[string][]float64{}
	for _, g := range groups {
		name := b.label(b.seriesName(g, b.f.By))
		if b.f.By != seriesAxis(b.f) {
			name = b.label(b.seriesName(g, seriesAxis(b.f))) + " at " + name
		}
		names.add(name)
		sizes[name] = append(sizes[name], float64(g.Scenario.N))
	}
	var parts []string
	for _, name := range names.list {
		n := sizes[name]
		text := count(len(n), "configuration")
		if b.f.X == "n" || strings.HasSuffix(b.f.Kind, "-n") {
			text += ", n = " + formatRange(slices.Min(n), slices.Max(n), formatFloat)
		}
		parts = append(parts, name+" ("+text+")")
	}
	return strings.Join(parts, ", ")
}
