// SPDX-License-Identifier: Apache-2.0

package stats

import (
	"cmp"
	"fmt"
	"math"

	"github.com/edgebft/edgebft/experiments/suite"
)

// Agreement is the outcome of comparing a measured number with a published number.
type Agreement string

// Agreements.
const (
	Agrees        Agreement = "agrees"
	Differs       Agreement = "differs"
	NotComparable Agreement = "not comparable"
	NotMeasured   Agreement = "not measured"
)

// Beside pairs a published number with the measured number. Missing numbers are NaN.
type Beside struct {
	// ID identifies the published figure or table, if it can be reproduced. Text describes the whole set of published
	// numbers. The field Of names this number within the set.
	ID, Text, Of, Unit string
	Here, Published    float64
	// Lo and Hi are the confidence interval of the runs' median, and are valid if HasCI is set. N is the number of runs.
	Lo, Hi    float64
	HasCI     bool
	N         int
	Agreement Agreement
	// Reason explains why the numbers differ or cannot be compared, if the suite has an explanation.
	Reason string
	// Calibrated is the name of the input that was fitted to the published number, if any.
	Calibrated string
	// Known is the measured value that the suite file lists as a known deviation from the published number, or nil.
	Known *float64
}

// Verdict returns the agreement in words, marked if the number is calibrated.
func (b *Beside) Verdict() string {
	if b.Calibrated != "" {
		return string(b.Agreement) + " (calibrated)"
	}
	return string(b.Agreement)
}

// Difference returns the relative difference from the published number, or NaN if nothing was measured.
func (b *Beside) Difference() float64 { return b.Here/b.Published - 1 }

// Judge sets b.Agreement. The difference is rounded to millionths, so that a value exactly at the tolerance agrees
// despite floating-point error.
func (b *Beside) Judge(tolerancePPM int64, notComparable string) {
	difference := math.Round(math.Abs(b.Difference()) * 1e6)
	switch {
	case math.IsNaN(b.Here):
		b.Agreement, b.Reason = NotMeasured, ""
	case notComparable != "":
		b.Agreement, b.Reason = NotComparable, notComparable
	case difference <= float64(tolerancePPM):
		b.Agreement = Agrees
	default:
		b.Agreement = Differs
	}
}

// Compared pairs the published numbers of a suite with the medians of its runs.
func Compared(s *suite.Suite, groups []*Group) ([]Beside, error) {
	if err := CheckMetrics(s); err != nil {
		return nil, err
	}
	var out []Beside
	for _, p := range s.Published {
		for _, n := range p.Values {
			b, err := compareWithPublished(s, &p, n, groups)
			if err != nil {
				return nil, err
			}
			out = append(out, b)
		}
	}
	return out, nil
}

func compareWithPublished(s *suite.Suite, p *suite.Published, n suite.Number, groups []*Group) (Beside, error) {
	metric := p.Metric
	if p.By == suite.MetricKey {
		metric = n.Name
	}
	b := Beside{ID: p.ID, Text: p.Text, Of: n.Name, Here: math.NaN(), Reason: cmp.Or(n.Reason, p.Reason)}
	b.Calibrated = p.Calibrated
	var err error
	if b.Published, err = boundInMetricUnit(metric, len(p.To) > 0, n.Value); err != nil {
		return b, err
	}
	if n.Known != "" {
		b.Known = new(float64)
		if *b.Known, err = boundInMetricUnit(metric, len(p.To) > 0, n.Known); err != nil {
			return b, err
		}
	}
	// An error from metricBySeed means that the data are not available yet.
	if values, unit, err := metricBySeed(s, metric, p.Of(n.Name), groups); err == nil && len(p.To) == 0 {
		sum := Summarise(valuesAtSeeds(values, seedsWithFiniteValues(values)))
		b.Here, b.Lo, b.Hi, b.HasCI, b.N, b.Unit = sum.Median, sum.Lo, sum.Hi, sum.HasCI, sum.N, unit
	} else if err == nil {
		if to, _, err := metricBySeed(s, metric, p.To, groups); err == nil {
			r := Ratio(values, to)
			b.Here, b.Lo, b.Hi, b.HasCI, b.N = r.Ratio, r.Lo, r.Hi, r.HasCI, r.N
		}
	}
	tolerance := int64(cmp.Or(p.Tolerance, suite.DefaultTolerance))
	if p.Bound == "min" && b.Here > b.Published || p.Bound == "max" && b.Here < b.Published {
		tolerance = math.MaxInt64
	}
	b.Judge(tolerance, cmp.Or(n.NotComparable, p.NotComparable))
	return b, nil
}

// ComparedTable formats the result of Compared as a table.
func ComparedTable(list []Beside) (header []string, rows [][]string) {
	text := ""
	for _, b := range list {
		what := b.Text
		if what == text {
			what = ""
		}
		text = b.Text
		interval := "-"
		if b.HasCI {
			interval = Number(b.Lo) + " to " + Number(b.Hi)
		}
		difference := "-"
		if d := b.Difference(); !math.IsNaN(d) && !math.IsInf(d, 0) {
			difference = fmt.Sprintf("%+.1f %%", math.Round(1000*d)/10+0) // adding 0 turns -0 into 0
		}
		reason := b.Reason
		if b.Agreement == Agrees || reason == "" {
			reason = b.Calibrated
		}
		rows = append(rows, []string{
			what, b.Of, formatPlain(b.Published), formatPlain(b.Here), interval, b.Unit, difference, b.Verdict(), reason,
		})
	}
	return []string{"compared", "of", "published", "measured", "interval", "", "difference", "verdict", "why"}, rows
}

// formatPlain is like Number, but prints whole numbers, such as counts, without decimals.
func formatPlain(v float64) string {
	if v == math.Trunc(v) {
		return fmt.Sprintf("%.0f", v)
	}
	return Number(v)
}

func ratioText(v float64) string {
	if math.IsNaN(v) || math.IsInf(v, 0) {
		return "-"
	}
	return fmt.Sprintf("%.2f", v)
}
