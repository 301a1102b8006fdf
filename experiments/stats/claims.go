// SPDX-License-Identifier: Apache-2.0

package stats

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/internal/display"
	"github.com/edgebft/edgebft/experiments/suite"
	"github.com/edgebft/edgebft/internal/base/strict"
)

// Verdict is the outcome of checking a claim, which is a suite's statement about its expected results.
type Verdict string

// Verdicts.
const (
	// Holds means that the value, including its whole confidence interval if it has one, is within the bounds.
	Holds Verdict = "holds"
	// Fails means that the value, including its whole confidence interval if it has one, is outside the bounds, or that a
	// known failure no longer occurs.
	Fails Verdict = "fails"
	// FailsAsKnown means that the claim fails only in cases that the suite lists as known failures, and that each value
	// is no worse than the listed value, within knownFailureTolerance.
	FailsAsKnown Verdict = "fails as known"
	// Open means that the confidence interval straddles a bound, or that data are missing.
	Open Verdict = "undecided"
)

// ClaimVerdict is the outcome of one claim.
type ClaimVerdict struct {
	Claim   suite.Claim
	Verdict Verdict
	// Sentence describes the finding.
	Sentence string
}

// Breach is a run that violates a threshold.
type Breach struct {
	Threshold suite.Threshold
	Cell      string
	Sentence  string
}

// CheckMetrics validates the claims, thresholds and figures of a suite before it runs. It rejects unknown metrics, and
// bounds whose unit does not fit their metric.
func CheckMetrics(s *suite.Suite) error {
	check := func(path, name string, peak bool) error {
		if name == "" || peak && name == PeakThroughput {
			return nil
		}
		if _, err := FindMetric(name); err != nil {
			return s.Document().Errorf(path, "%v", err)
		}
		return nil
	}
	limits := func(at, metric string, ratio bool, least, most *strict.Bound) error {
		for _, b := range []struct {
			key   string
			limit *strict.Bound
		}{{"min", least}, {"max", most}} {
			if b.limit == nil {
				continue
			}
			if _, err := boundInMetricUnit(metric, ratio, *b.limit); err != nil {
				return s.Document().Errorf(at+"."+b.key, "%v", err)
			}
		}
		return nil
	}
	for i, name := range s.Columns {
		if err := check(fmt.Sprintf("columns[%d]", i), name, false); err != nil {
			return err
		}
	}
	for i, c := range s.Claims {
		at := fmt.Sprintf("claims[%d].check", i)
		if err := check(at, c.Check.Ratio, true); err != nil {
			return err
		}
		if err := check(at+".over", c.Check.Over, true); err != nil {
			return err
		}
		if err := check(at, c.Check.Value, true); err != nil {
			return err
		}
		if err := limits(at, c.Check.Value, c.Check.Ratio != "", c.Check.Min, c.Check.Max); err != nil {
			return err
		}
		if err := checkKnownValues(s, fmt.Sprintf("claims[%d]", i), c); err != nil {
			return err
		}
	}
	for i, t := range s.Thresholds {
		at := fmt.Sprintf("thresholds[%d]", i)
		if err := check(at+".metric", t.Metric, false); err != nil {
			return err
		}
		if err := limits(at, t.Metric, false, t.Min, t.Max); err != nil {
			return err
		}
	}
	for i, p := range s.Published {
		for _, n := range p.Values {
			metric, at := p.Metric, fmt.Sprintf("published[%d]", i)
			if p.By == suite.MetricKey {
				metric = n.Name
			}
			if err := check(at, metric, true); err != nil {
				return err
			}
			for _, v := range []strict.Bound{n.Value, cmp.Or(n.Known, n.Value)} {
				if _, err := boundInMetricUnit(metric, len(p.To) > 0, v); err != nil {
					return s.Document().Errorf(at+".values", "%s: %v", n.Name, err)
				}
			}
		}
	}
	for i, f := range s.Figures {
		if err := check(fmt.Sprintf("figures[%d].y", i), f.Y, false); err != nil {
			return err
		}
		if err := check(fmt.Sprintf("figures[%d].band", i), f.Band, false); err != nil {
			return err
		}
	}
	return nil
}

// boundInMetricUnit converts a bound to the unit of its metric. A bound on a ratio has no unit.
func boundInMetricUnit(metric string, ratio bool, b strict.Bound) (float64, error) {
	switch {
	case ratio:
		v, err := b.Number()
		if err != nil {
			err = fmt.Errorf("a ratio has no unit: %w", err)
		}
		return v, err
	case metric == PeakThroughput:
		metric = "throughput"
	}
	m, err := FindMetric(metric)
	if err != nil {
		return 0, err
	}
	return m.Limit(b)
}

// Evaluate gives the verdicts on the claims and thresholds of a suite.
func Evaluate(s *suite.Suite, groups []*Group) ([]ClaimVerdict, []Breach, error) {
	if err := CheckMetrics(s); err != nil {
		return nil, nil, err
	}
	var claims []ClaimVerdict
	for _, c := range s.Claims {
		claims = append(claims, evaluateClaim(s, c, groups))
	}
	var breaches []Breach
	for _, t := range s.Thresholds {
		b, err := breachesOf(s, t, groups)
		if err != nil {
			return nil, nil, err
		}
		breaches = append(breaches, b...)
	}
	return claims, breaches, nil
}

// metricBySeed returns the values of a metric by seed, and their unit. The selection m must select exactly one
// configuration, unless the metric is PeakThroughput.
func metricBySeed(s *suite.Suite, metric string, m suite.Match, groups []*Group) (map[int64]float64, string, error) {
	sel := Distinct(Select(groups, m))
	if len(sel) == 0 {
		return nil, "", fmt.Errorf("no usable cells match %s", matchText(m))
	}
	if metric == PeakThroughput {
		cap, err := FindMetric(s.Auto.Metric)
		if err != nil {
			return nil, "", err
		}
		v := PeakBySeed(sel, cap, float64(s.Auto.Cap)/1e6)
		if len(v) == 0 {
			return nil, "", fmt.Errorf("no cell of %s stays below the latency cap of %s", matchText(m), s.Auto.Cap)
		}
		return v, "ops/s", nil
	}
	if len(sel) > 1 {
		return nil, "", fmt.Errorf("%s selects %d configurations; narrow it to one", matchText(m), len(sel))
	}
	x, err := FindMetric(metric)
	if err != nil {
		return nil, "", err
	}
	v := sel[0].BySeed(x)
	for _, r := range sel[0].Records {
		if x.missingReason(r.Result) == incompleteOutagesReason {
			return nil, "", fmt.Errorf("%s of %s has no value: %s", metricPhrase(metric), matchText(m), incompleteOutagesReason)
		}
	}
	if len(v) == 0 {
		return nil, "", fmt.Errorf("%s of %s has no value: it was not measured, or no request was answered", metricPhrase(metric), matchText(m))
	}
	return v, x.Unit, nil
}

// matchText describes a selection. Runs, variants and protocols appear by name, and other values as "key = value".
func matchText(m suite.Match) string {
	var parts []string
	for _, key := range slices.Sorted(maps.Keys(m)) {
		switch {
		case key == "run" && m[key] == "": // the main matrix has no name
		case key == "run" || key == "protocol" || key == suite.Variant:
			parts = append(parts, m[key])
		default:
			parts = append(parts, fmt.Sprintf("%s = %s", display.AxisName(key), m[key]))
		}
	}
	if len(parts) == 0 {
		return "everything"
	}
	return strings.Join(parts, ", ")
}

// describeSelections describes two selections as three texts: the keys and values that they share, the rest of a, and
// the rest of b.
func describeSelections(a, b suite.Match) (both, left, right string) {
	common, of, to := suite.Match{}, suite.Match{}, suite.Match{}
	for k, v := range a {
		if w, ok := b[k]; ok && w == v {
			common[k] = v
		} else {
			of[k] = v
		}
	}
	for k, v := range b {
		if _, ok := common[k]; !ok {
			to[k] = v
		}
	}
	if both = matchText(common); len(of) == 0 || len(to) == 0 || both == "everything" {
		return "", matchText(a), matchText(b)
	}
	return both + ": ", matchText(of), matchText(to)
}

// metricPhrase returns the name of a metric for use within a sentence.
func metricPhrase(metric string) string {
	if metric == PeakThroughput {
		return "peak throughput"
	}
	m, err := FindMetric(metric)
	if err != nil {
		return metric
	}
	if len(m.Label) > 1 && strings.ToLower(m.Label[1:2]) == m.Label[1:2] { // abbreviations stay in upper case
		return strings.ToLower(m.Label[:1]) + m.Label[1:]
	}
	return m.Label
}

// estimate is the measured value of a check, with its confidence interval and a description.
type estimate struct {
	value, lo, hi float64
	text          string
}

// checkedValue computes the value or ratio that check c compares with its bounds. The value, or the ratio's numerator,
// is computed from the parameter "subjects". The denominator is computed from the parameter "groups".
func checkedValue(s *suite.Suite, c suite.Check, subjects, groups []*Group) (estimate, error) {
	of, unit, err := metricBySeed(s, c.Ratio+c.Value, c.Subject(), subjects)
	if err != nil {
		return estimate{}, err
	}
	var m estimate
	if c.Ratio == "" {
		sum := Summarise(valuesAtSeeds(of, seedsWithFiniteValues(of)))
		what := strings.TrimSpace(fmt.Sprintf("%s of %s is %s %s", metricPhrase(c.Value), matchText(c.Where), formatShort(sum.Median), unit))
		m = estimate{sum.Median, sum.Lo, sum.Hi, what + intervalText(sum.Lo, sum.Hi, sum.HasCI, sum.N)}
	} else {
		to, _, err := metricBySeed(s, cmp.Or(c.Over, c.Ratio), c.To, groups)
		if err != nil {
			return estimate{}, err
		}
		r, other := Ratio(of, to), "that"
		if c.Over != "" {
			other = "the " + metricPhrase(c.Over)
		}
		both, left, right := describeSelections(c.Of, c.To)
		what := fmt.Sprintf("%s%s of %s is %s times %s of %s", both, metricPhrase(c.Ratio), left, formatShort(r.Ratio), other, right)
		m = estimate{r.Ratio, r.Lo, r.Hi, what + intervalText(r.Lo, r.Hi, r.HasCI, r.N)}
	}
	if math.IsNaN(m.value) || math.IsInf(m.value, 0) {
		return m, errors.New("no data")
	}
	return m, nil
}

func evaluateClaim(s *suite.Suite, c suite.Claim, groups []*Group) ClaimVerdict {
	if len(c.Check.ForEach) > 0 {
		return evaluateEach(s, c, groups)
	}
	m, err := checkedValue(s, c.Check, groups, groups)
	if err != nil {
		return ClaimVerdict{Claim: c, Verdict: Open, Sentence: err.Error()}
	}
	verdict, remark := applyKnownFailure(c, Case{Value: m.value, Verdict: verdictOn(c.Check, m)})
	return ClaimVerdict{Claim: c, Verdict: verdict, Sentence: m.text + remark + boundsText(c.Check)}
}

// Bound returns the check's lower bound or, if it has none, its upper bound, in the unit of the metric. It returns NaN
// for a bound that CheckMetrics rejects.
func Bound(c suite.Check) float64 { return boundValue(c, cmp.Or(c.Min, c.Max), math.NaN()) }

// boundValue returns the value of the check's bound b. If b is nil, it returns the fallback value in the parameter
// "absent".
func boundValue(c suite.Check, b *strict.Bound, absent float64) float64 {
	if b == nil {
		return absent
	}
	v, err := boundInMetricUnit(c.Value, c.Ratio != "", *b)
	if err != nil {
		return math.NaN()
	}
	return v
}

func verdictOn(c suite.Check, m estimate) Verdict {
	switch lower, upper := boundValue(c, c.Min, math.Inf(-1)), boundValue(c, c.Max, math.Inf(1)); {
	case m.hi < lower || m.lo > upper:
		return Fails
	case m.lo >= lower && m.hi <= upper:
		return Holds
	}
	return Open
}

// boundsText describes the bounds of a check, as the end of a sentence.
func boundsText(c suite.Check) (text string) {
	if c.Min != nil {
		text += fmt.Sprintf("; the claim is at least %s", *c.Min)
	}
	if c.Max != nil {
		text += fmt.Sprintf("; the claim is at most %s", *c.Max)
	}
	return text
}

func intervalText(lo, hi float64, has bool, n int) string {
	if !has {
		if n == 1 {
			return " (one run, hence no interval)"
		}
		return fmt.Sprintf(" (%d runs, too few for an interval)", n)
	}
	return fmt.Sprintf(" (95 %% interval %s to %s, %d runs)", formatShort(lo), formatShort(hi), n)
}

func formatShort(v float64) string { return fmt.Sprintf("%.4g", v) }
