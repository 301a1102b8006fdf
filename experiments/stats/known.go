// SPDX-License-Identifier: Apache-2.0

package stats

import (
	"fmt"
	"math"
	"slices"

	"github.com/edgebft/edgebft/experiments/suite"
)

// knownFailureTolerance is the relative amount by which a result may be worse than a known failure and still count as
// that failure. The tolerance is needed because any change to a protocol reorders the events of a simulation, which
// moves most results slightly.
const knownFailureTolerance = 0.05

// worseThanKnown reports whether value is further from the target than the known failure, beyond the tolerance. It also
// returns true if the two are on opposite sides of the target.
func worseThanKnown(value, known, target float64) bool {
	return (value > target) != (known > target) ||
		math.Abs(value-target) > math.Abs(known-target)+knownFailureTolerance*math.Abs(known)
}

// checkKnownValues rejects a known failure if its value has the wrong unit or satisfies the claim. The parameter "at"
// is the claim's path in the suite file.
func checkKnownValues(s *suite.Suite, at string, c suite.Claim) error {
	for i, k := range c.Known {
		v, err := boundInMetricUnit(c.Check.Value, c.Check.Ratio != "", k.Value)
		if err == nil && verdictOn(c.Check, estimate{lo: v, hi: v}) == Holds {
			err = fmt.Errorf("%s is not a failure%s", k.Value, boundsText(c.Check))
		}
		if err != nil {
			return s.Document().Errorf(fmt.Sprintf("%s.known[%d].value", at, i), "%v", err)
		}
	}
	return nil
}

// applyKnownFailure revises the verdict on case x if the suite lists the case as a known failure. The first matching
// entry applies. The function also returns a remark for the claim's sentence. x.Group is nil for a claim without
// "for_each".
func applyKnownFailure(c suite.Claim, x Case) (Verdict, string) {
	i := slices.IndexFunc(c.Known, func(k suite.KnownFailure) bool {
		return x.Group == nil || k.Where.Matches(x.Group.Run, x.Group.Axes, x.Group.Scenario)
	})
	if i < 0 || x.Verdict == Open {
		return x.Verdict, ""
	}
	k := c.Known[i]
	missed := min(max(x.Value, boundValue(c.Check, c.Check.Min, math.Inf(-1))),
		boundValue(c.Check, c.Check.Max, math.Inf(1)))
	switch {
	case x.Verdict == Holds:
		return Fails, fmt.Sprintf(" (the known failure of %s is gone; remove it from the suite)", k.Value)
	case worseThanKnown(x.Value, boundValue(c.Check, &k.Value, 0), missed):
		return Fails, fmt.Sprintf(" (worse than the known %s)", k.Value)
	}
	return FailsAsKnown, fmt.Sprintf(" (known as %s: %s)", k.Value, k.Reason)
}

// Novelty classifies the deviation of a measurement from its published value. A suite file can list a deviation as
// known. The result is:
//   - "new" if there is a deviation, but none is listed;
//   - "worse" if the deviation is worse than the listed one;
//   - "known" if it is listed and no worse;
//   - "gone" if a deviation is listed, but the values now agree;
//   - "" otherwise.
func (b *Beside) Novelty() string {
	switch {
	case b.Agreement == Agrees && b.Known != nil:
		return "gone"
	case b.Agreement != Differs:
		return ""
	case b.Known == nil:
		return "new"
	case worseThanKnown(b.Here, *b.Known, b.Published):
		return "worse"
	}
	return "known"
}
