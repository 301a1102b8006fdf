// SPDX-License-Identifier: Apache-2.0

package stats

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/suite"
)

// Case is the result for one configuration of a claim that has the key "for_each".
type Case struct {
	Group *Group
	// Value is the ratio or the value, NaN if it is missing. Lo and Hi bound its confidence interval; without an interval
	// they equal Value.
	Value, Lo, Hi float64
	Verdict       Verdict

	missingReason string // why the value is missing
}

// Cases evaluates a claim that has the key "for_each". It returns one Case per selected configuration, in the order of
// the groups.
func Cases(s *suite.Suite, c suite.Check, groups []*Group) []Case {
	var cases []Case
	for _, g := range Distinct(Select(groups, c.Subject())) {
		if slices.ContainsFunc(c.Except, func(m suite.Match) bool { return m.Matches(g.Run, g.Axes, g.Scenario) }) {
			continue
		}
		one := c
		one.To = suite.Match{}
		for _, key := range c.ForEach {
			one.To[key] = g.Value(key)
		}
		maps.Copy(one.To, c.To)
		x := Case{Group: g, Value: math.NaN(), Verdict: Open}
		if m, err := checkedValue(s, one, []*Group{g}, groups); err != nil {
			x.missingReason = err.Error()
		} else {
			x.Value, x.Lo, x.Hi, x.Verdict = m.value, m.lo, m.hi, verdictOn(c, m)
		}
		cases = append(cases, x)
	}
	return cases
}

// maxListedCases is the maximum number of configurations that are listed in the sentence of a verdict.
const maxListedCases = 40

// evaluateEach returns the verdict on a claim with the key "for_each". The claim fails if any configuration fails, and
// holds if all configurations pass.
func evaluateEach(s *suite.Suite, c suite.Claim, groups []*Group) ClaimVerdict {
	v := ClaimVerdict{Claim: c, Verdict: Open}
	cases := Cases(s, c.Check, groups)
	if len(cases) == 0 {
		v.Sentence = "no usable cells match " + matchText(c.Check.Subject())
		return v
	}
	named, holding := map[Verdict][]string{}, 0
	lo, hi := math.Inf(1), math.Inf(-1)
	for _, x := range cases {
		what := x.missingReason
		if what == "" {
			what, lo, hi = formatShort(x.Value), min(lo, x.Value), max(hi, x.Value)
		}
		if x.Verdict == Holds {
			holding++
		}
		verdict, remark := applyKnownFailure(c, x)
		named[verdict] = append(named[verdict], strings.TrimPrefix(x.Group.Label(), x.Group.Run+" ")+": "+what+remark)
	}
	v.Verdict, v.Sentence = Holds, fmt.Sprintf("holds for %d of %d configurations", holding, len(cases))
	if lo <= hi {
		v.Sentence += fmt.Sprintf(", values %s to %s", formatShort(lo), formatShort(hi))
	}
	v.Sentence += boundsText(c.Check)
	for _, verdict := range []Verdict{Fails, FailsAsKnown, Open} {
		list := named[verdict]
		if len(list) == 0 {
			continue
		}
		if v.Verdict == Holds {
			v.Verdict = verdict
		}
		if more := len(list) - maxListedCases; more > 0 {
			list = append(list[:maxListedCases], fmt.Sprintf("and %d more", more))
		}
		v.Sentence += fmt.Sprintf("; %s for %s", verdict, strings.Join(list, ", "))
	}
	return v
}
