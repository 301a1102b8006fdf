// SPDX-License-Identifier: Apache-2.0

package tune

import (
	"cmp"
	"fmt"
	"math"
	"strings"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/suite"
	"github.com/edgebft/edgebft/internal/base/strict"
)

// objective is the metric to optimise, and its constraints.
type objective struct {
	metric stats.Metric
	bounds []bound
}

type bound struct {
	metric stats.Metric
	limit  float64
	isMin  bool
}

// newObjective reads the objective of a suite. fallback is the metric to optimise if the suite does not name a metric.
func newObjective(s *suite.Suite, fallback string) (*objective, error) {
	if s.Tune.Objective == stats.PeakThroughput {
		return nil, s.Document().Errorf("tune.objective", "%s is not a metric of one run; use goodput with a latency "+
			"constraint, on a closed load or on several loads", stats.PeakThroughput)
	}
	m, err := stats.FindMetric(cmp.Or(s.Tune.Objective, fallback))
	if err != nil {
		return nil, s.Document().Errorf("tune.objective", "%v", err)
	}
	o := &objective{metric: m}
	for i, c := range s.Tune.Constraints {
		for _, limit := range []*strict.Bound{c.Min, c.Max} {
			if limit == nil {
				continue
			}
			b := bound{isMin: limit == c.Min}
			if b.metric, err = stats.FindMetric(c.Metric); err == nil {
				b.limit, err = b.metric.Limit(*limit)
			}
			if err != nil {
				return nil, s.Document().Errorf(fmt.Sprintf("tune.constraints[%d]", i), "%v", err)
			}
			o.bounds = append(o.bounds, b)
		}
	}
	return o, nil
}

func (o *objective) String() string {
	text, joint := "highest "+o.metric.Name, "with"
	if o.metric.Lower {
		text = "lowest " + o.metric.Name
	}
	for _, b := range o.bounds {
		side := "at most"
		if b.isMin {
			side = "at least"
		}
		text = strings.TrimSpace(fmt.Sprintf("%s %s %s %s %g %s", text, joint, b.metric.Name, side, b.limit, b.metric.Unit))
		joint = "and"
	}
	return text
}

// score is the rating of one run, or the mean rating of several runs.
type score struct {
	// constraintExcess is 0 if all constraints hold. Otherwise it is the largest relative amount by which a constraint is
	// violated, capped at failedRunPenalty.
	constraintExcess float64
	// utility is the objective's metric, negated if lower is better. It is NaN if there is no valid measurement.
	utility float64
	// run is the result that was rated. It is nil if the score is a mean, or if there is no valid measurement.
	run *result.Result
}

// Penalties that are stored in score.constraintExcess. A run whose backlog grows gets at least saturatedRunPenalty, and
// a run without a valid measurement gets failedRunPenalty.
const (
	saturatedRunPenalty = 1
	failedRunPenalty    = 1000
)

// compare orders scores, the best first.
func (a score) compare(b score) int {
	return cmp.Or(cmp.Compare(a.constraintExcess, b.constraintExcess), cmp.Compare(b.utility, a.utility))
}

// negateIfMinimising converts the objective's metric to a utility, and back.
func (o *objective) negateIfMinimising(v float64) float64 {
	if o.metric.Lower {
		return 0 - v // never -0
	}
	return v
}

// score rates a run. r is nil if the run failed.
func (o *objective) score(r *result.Result) score {
	failed := score{constraintExcess: failedRunPenalty, utility: math.NaN()}
	if r == nil || r.Committed == 0 {
		return failed
	}
	v, ok := o.metric.Of(r)
	if state, _ := r.Judge(); !ok || state != result.OK && state != result.UndecidedState {
		return failed
	}
	s := score{utility: o.negateIfMinimising(v), run: r}
	if r.Steady.Saturated {
		s.constraintExcess = saturatedRunPenalty
	}
	for _, b := range o.bounds {
		if v, ok = b.metric.Of(r); !ok {
			return failed
		}
		over := (v - b.limit) / cmp.Or(math.Abs(b.limit), 1)
		if b.isMin {
			over = -over
		}
		s.constraintExcess = min(max(s.constraintExcess, over), failedRunPenalty)
	}
	return s
}

func meanScore(scores []score) (m score) {
	for _, s := range scores {
		m.constraintExcess, m.utility = m.constraintExcess+s.constraintExcess, m.utility+s.utility
	}
	return score{constraintExcess: m.constraintExcess / float64(len(scores)), utility: m.utility / float64(len(scores))}
}
