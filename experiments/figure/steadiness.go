// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"slices"
	"strings"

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
// attacks and was not saturated. It also names the configurations in which a run missed its precision.
func (b *builder) unsteadyNote() string {
	if slices.Contains(transientKinds, b.spec.Kind) {
		return ""
	}
	isImprecise := func(r *store.Record) bool { return r.Result.Steady.Imprecise }
	isUnsteady := func(r *store.Record) bool { return !r.Result.Steady.Steady && !isImprecise(r) }
	var unsteady, imprecise []*stats.Group
	for _, g := range b.groups {
		isExpected := hasFaultsOrAttacks(g) || g.Scenario.Gossip != nil || g.Saturated()
		if !isExpected && slices.ContainsFunc(g.Records, isUnsteady) {
			unsteady = append(unsteady, g)
		}
		if slices.ContainsFunc(g.Records, isImprecise) {
			imprecise = append(imprecise, g)
		}
	}
	var notes []string
	if len(unsteady) > 0 {
		notes = append(notes,
			"Not steady, so a longer window may give other values: "+b.describeConfigurations(unsteady)+".")
	}
	if len(imprecise) > 0 {
		notes = append(notes, "Less precise than requested: "+b.describeConfigurations(imprecise)+
			". With fewer than five runs, any error bars of these show the 95 % confidence interval within a run.")
	}
	return strings.Join(notes, " ")
}

func hasFaultsOrAttacks(g *stats.Group) bool {
	return len(g.Scenario.Faults)+len(g.Scenario.Adversaries) > 0
}
