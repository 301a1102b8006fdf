// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"slices"

	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/store"
)

// transientKinds are the kinds of figure that do not assume a steady state.
var transientKinds = []string{"fault-timeline", "instances", "load-classes", "ratio", "switching", "disclosure"}

// leaveOutShortWindows removes the runs whose measurement window was too short. It removes nothing if the figure's kind
// is "claims" or one of transientKinds.
func (b *builder) leaveOutShortWindows() {
	if b.spec.Kind != "claims" && !slices.Contains(transientKinds, b.spec.Kind) {
		kept, affected := stats.WithoutShortWindows(b.groups)
		b.groups = kept
		b.leaveOut("the window is too short for the latency", affected...)
	}
}

// unsteadyNote names the configurations in which a run did not reach a steady state, although the run had no faults or
// attacks and was not saturated.
func (b *builder) unsteadyNote() string {
	unsteady := func(r *store.Record) bool { return !r.Result.Steady.Steady }
	groups := slices.DeleteFunc(slices.Clone(b.groups), func(g *stats.Group) bool {
		return hasFaultsOrAttacks(g) || g.Scenario.Gossip != nil || g.Saturated() ||
			!slices.ContainsFunc(g.Records, unsteady)
	})
	if len(groups) == 0 || slices.Contains(transientKinds, b.spec.Kind) {
		return ""
	}
	return "Not steady, so a longer window may give other values: " + b.describeConfigurations(groups) + "."
}

func hasFaultsOrAttacks(g *stats.Group) bool {
	return len(g.Scenario.Faults)+len(g.Scenario.Adversaries) > 0
}
