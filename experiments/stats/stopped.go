// SPDX-License-Identifier: Apache-2.0

package stats

import (
	"cmp"
	"slices"

	"github.com/edgebft/edgebft/experiments/suite"
)

// ReopenClaims marks a claim as undecided if it depends on a configuration that was stopped at the CPU limit. Stopped
// cells do not affect the exit code, so the claim would otherwise be decided by the finished cells alone.
func ReopenClaims(verdicts []ClaimVerdict, absent []Absence) {
	for i := range verdicts {
		v := &verdicts[i]
		if k := slices.IndexFunc(absent, func(a Absence) bool { return a.hitCPULimit && v.dependsOnMissing(a.Group) }); k >= 0 {
			v.Verdict = Open
			v.Sentence = absent[k].Group.Label() + " was stopped at the CPU limit; in the finished cells: " + v.Sentence
		}
	}
}

// dependsOnMissing reports whether the verdict could change if the missing configuration g were measured. That is the
// case if g is one of the loads from which a peak in the claim is computed, or could be the claim's first
// counterexample.
func (v *ClaimVerdict) dependsOnMissing(g *Group) bool {
	c := &v.Claim.Check
	selects := func(m suite.Match) bool { return m.Matches(g.Run, g.Axes, g.Scenario) }
	switch {
	case cmp.Or(c.Over, c.Ratio) == PeakThroughput && selects(c.To):
		return true
	case !selects(c.Subject()) || slices.ContainsFunc(c.Except, selects):
		return false
	}
	return v.Verdict == Holds || len(c.ForEach) == 0
}
