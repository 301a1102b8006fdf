// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/stats"
)

// Reasons for leaving out a configuration.
const (
	reasonNotMeasured = "the runs have no such measurement"
	reasonOnlyOneRun  = "the figure shows one run"
)

// leaveOut records that the figure selects these configurations but does not draw them.
func (b *builder) leaveOut(reason string, groups ...*stats.Group) {
	if b.omittedGroups == nil {
		b.omittedGroups = map[string][]*stats.Group{}
	}
	if len(groups) > 0 {
		b.omittedGroups[reason] = append(b.omittedGroups[reason], groups...)
	}
}

// leaveOutIf calls leaveOut for the groups that satisfy the predicate, and returns the other groups.
func (b *builder) leaveOutIf(groups []*stats.Group, reason string, has func(*stats.Group) bool) []*stats.Group {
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

// noteMissingConfigurations records the matching configurations that have no usable run.
func (b *builder) noteMissingConfigurations() {
	for _, a := range b.data.Absent {
		if g := a.Group; b.spec.Kind != "disclosure" && b.spec.Where.Matches(g.Run, g.Axes, g.Scenario) {
			b.leaveOut("the configuration has no usable run ("+a.Reason+")", g)
		}
	}
}

// leftOutNotes returns one sentence for each reason for which configurations are left out.
func (b *builder) leftOutNotes() []string {
	var out []string
	for _, reason := range sortedKeys(b.omittedGroups) {
		out = append(out, "Left out because "+reason+": "+b.describeConfigurations(b.omittedGroups[reason])+".")
	}
	return out
}

// describeConfigurations lists the series of the groups, each with its number of configurations. If the figure's
// horizontal axis is the cluster size n, it adds the range of cluster sizes.
func (b *builder) describeConfigurations(groups []*stats.Group) string {
	names, sizes := newOrderedSet(), map[string][]float64{}
	for _, g := range groups {
		name := b.label(b.seriesName(g, b.spec.By))
		if b.spec.By != seriesAxis(b.spec) {
			name = b.label(b.seriesName(g, seriesAxis(b.spec))) + " at " + name
		}
		names.add(name)
		sizes[name] = append(sizes[name], float64(g.Scenario.N))
	}
	var parts []string
	for _, name := range names.list {
		n := sizes[name]
		text := countWithNoun(len(n), "configuration")
		if b.spec.X == "n" || strings.HasSuffix(b.spec.Kind, "-n") {
			text += ", n = " + formatRange(slices.Min(n), slices.Max(n), formatFloat)
		}
		parts = append(parts, name+" ("+text+")")
	}
	return strings.Join(parts, ", ")
}
