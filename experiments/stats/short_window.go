// SPDX-License-Identifier: Apache-2.0

package stats

import (
	"slices"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/store"
)

// isWindowTooShort reports whether a run is unusable because its window is too short. Runs with faults are exempt,
// because few answers are a valid result there. Gossip runs are exempt too, because they do not measure the replicas'
// answers.
func (g *Group) isWindowTooShort(r *store.Record) bool {
	return g.faultFree() && g.Scenario.Membership == nil && g.Scenario.Gossip == nil &&
		r.State() != result.Violated && r.Result.ShortWindow()
}

// WithoutShortWindows drops the runs whose window was too short for their latency. It returns the groups without these
// runs, and separately the groups that had such runs. Tables and claims keep these runs, so that a collapse under
// overload still fails its claim.
func WithoutShortWindows(groups []*Group) (kept, affected []*Group) {
	for _, g := range groups {
		if g.anyRun(g.isWindowTooShort) {
			affected = append(affected, g)
			g = new(*g)
			g.Records = slices.DeleteFunc(slices.Clone(g.Records), g.isWindowTooShort)
		}
		if len(g.Records) > 0 {
			kept = append(kept, g)
		}
	}
	return kept, affected
}

// shortWindowNote names the configurations that WithoutShortWindows affects, or returns "" if there are none.
func shortWindowNote(groups []*Group) string {
	_, affected := WithoutShortWindows(groups)
	var names []string
	for _, g := range Distinct(affected) {
		names = append(names, g.labelWithout())
	}
	if len(names) == 0 {
		return ""
	}
	if more := len(names) - maxListedTies; more > 0 {
		names = append(names[:maxListedTies], countWithNoun(more, "other configuration"))
	}
	return "Peaks and conclusions leave out runs of " + joinWithAnd(names) +
		": the window is too short for their latency. Tables and claims keep them."
}
