// SPDX-License-Identifier: Apache-2.0

package choose

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/experiments/suite"
)

// Check holds one requirement, together with the value that was measured for a protocol.
type Check struct {
	// The field What describes the requirement. Unit is the unit of the fields Asked and Got.
	What, Unit string
	// Asked is the required limit, and Got is the measured value. Got is NaN if no request was answered.
	Asked, Got float64
	// Least is set if the field Asked is a lower bound rather than an upper bound.
	Least bool
}

// Margin returns the relative distance between the measurement and the limit: 0 meets the limit exactly, 1 is twice as
// good, and a negative value fails.
func (c *Check) Margin() float64 {
	m := c.Asked/c.Got - 1
	if c.Least {
		m = c.Got/c.Asked - 1
	}
	if math.IsNaN(m) {
		return -1
	}
	return m
}

// Measured is a candidate with its measurements. Unknown values are NaN.
type Measured struct {
	Candidate
	P50, P99 float64 // ms, under the expected load
	Peak     float64 // ops/s, the highest load within the latency limit
	// Unbounded is set if no load above Peak was tried, so the true peak may be higher.
	Unbounded bool
	Pause     float64 // ms, the longest outage of the run in which the leader crashes
	Cost      float64 // US dollars for a million transactions
	Energy    float64 // J per transaction
	CPU       float64 // total CPU time of all replicas per transaction, in ms
	// Stuck is set if the load was no longer served after the leader crashed.
	Stuck  bool
	Checks []Check
	// Devices is the highest number of devices with which the protocol met the requirements. It applies only if
	// Need.Devices is set. If the protocol failed with every number of devices that was tried, Devices is 0 and Failure
	// has the reason.
	Devices int
	Failure string

	costBySeed []float64
}

// Margin is the smallest margin of all requirements.
func (m *Measured) Margin() float64 { return m.tightestCheck().Margin() }

func (m *Measured) tightestCheck() *Check {
	least := &m.Checks[0]
	for i := range m.Checks {
		if m.Checks[i].Margin() < least.Margin() {
			least = &m.Checks[i]
		}
	}
	return least
}

// Verdict describes the result of the protocol in a few words.
func (m *Measured) Verdict() string {
	var broken []string
	for i := range m.Checks {
		if c := &m.Checks[i]; c.Margin() < 0 {
			broken = append(broken, c.describeFailure())
		}
	}
	if m.Failure != "" {
		return m.Failure
	}
	if len(broken) > 0 {
		return strings.Join(broken, "; ")
	}
	if m.Devices > 0 && !m.Unbounded {
		return "fits, but not with twice the devices"
	}
	return fmt.Sprintf("fits, margin %.0f %% (%s)", 100*min(m.Margin(), 99), m.tightestCheck().What)
}

func (c *Check) describeFailure() string {
	if c.Least && c.Got == 0 {
		return "exceeds the latency limit at every load"
	}
	if math.IsNaN(c.Got) || math.IsInf(c.Got, 0) {
		return "no " + c.What
	}
	asked := fmt.Sprintf("%.4g", c.Asked)
	if c.Asked >= 1000 { // no exponent
		asked = fmt.Sprintf("%.0f", c.Asked)
	}
	return fmt.Sprintf("%s %s%s, required %s%s", c.What, stats.Number(c.Got), c.Unit, asked, c.Unit)
}

// Advice is the recommendation, with the measurements behind it.
type Advice struct {
	// Best is the recommended protocol, or nil if no protocol fits. Why explains the recommendation.
	Best *Measured
	Why  string
	// All lists the measured protocols, starting with the best.
	All []*Measured
	// Change is set if no protocol fits. It describes the smallest relaxation of the requirements that lets a protocol
	// fit.
	Change string
	// Site is nil unless Need.Devices is set.
	Site *SiteAdvice
}

// Advise evaluates the results of the suite and recommends a protocol.
func Advise(n *Need, candidates []Candidate, groups []*stats.Group) (*Advice, error) {
	a := new(Advice)
	for _, c := range candidates {
		m, err := evaluateCandidate(n, c, groups)
		if err != nil {
			return nil, err
		}
		a.All = append(a.All, m)
	}
	slices.SortStableFunc(a.All, func(x, y *Measured) int {
		return cmp.Or(-cmp.Compare(x.Margin(), y.Margin()), -cmp.Compare(x.Checks[0].Margin(), y.Checks[0].Margin()))
	})
	if len(a.All) == 0 {
		return a, nil
	}
	if a.All[0].Margin() < 0 {
		a.Change = a.All[0].suggestRelaxation()
	} else {
		a.pickBest()
	}
	if n.Devices > 0 {
		a.Site = newSiteAdvice(n, a.All[0], groups)
	}
	return a, nil
}

// ampleMargin is the value of Measured.Margin at which a protocol is twice as good as every requirement demands. A
// larger margin gives no further advantage.
const ampleMargin = 1

// A cost varies with the trades that a run happens to contain, so costs within costNoise of each other tie. As in a
// sweep's rankings, the tolerance doubles with fewer than minSeedsForRange seeds, whose range says little.
const (
	costNoise        = 0.05
	minSeedsForRange = 3
)

// tiesInCost reports whether the cost of m is within the noise of the lowest cost. Unknown costs tie.
func (m *Measured) tiesInCost(cheapest *Measured) bool {
	tolerance := costNoise
	if min(len(m.costBySeed), len(cheapest.costBySeed)) < minSeedsForRange {
		tolerance *= 2
	} else if slices.Min(m.costBySeed) <= slices.Max(cheapest.costBySeed) {
		return true
	}
	return math.IsNaN(cheapest.Cost) || m.Cost <= (1+tolerance)*cheapest.Cost
}

// pickBest sets Best and Why to recommend one of the protocols that fit, and moves that protocol to the front of All.
func (a *Advice) pickBest() {
	fit := slices.DeleteFunc(slices.Clone(a.All), func(m *Measured) bool { return m.Margin() < 0 })
	ample := slices.DeleteFunc(slices.Clone(fit), func(m *Measured) bool { return m.Margin() < ampleMargin })
	a.Best = fit[0]
	switch {
	case len(fit) == 1:
		a.Why = "the only protocol that fits"
	case a.Best.Devices > 0 && !a.Best.Unbounded:
		a.Why = fmt.Sprintf("the lowest latency of the %d protocols that fit; check its margin with edgebft capacity", len(fit))
	case len(ample) == 0:
		a.Why = fmt.Sprintf("the largest margin of the %d protocols that fit", len(fit))
	case len(ample) == 1:
		a.Why = "the only protocol that meets all requirements at least twofold"
	default:
		a.Why = fmt.Sprintf("the cheapest of %d protocols that meet all requirements at least twofold", len(ample))
		cheapest := slices.MinFunc(ample, func(x, y *Measured) int { return cmp.Compare(x.Cost, y.Cost) })
		cheap := slices.DeleteFunc(slices.Clone(ample), func(m *Measured) bool { return !m.tiesInCost(cheapest) })
		if len(cheap) > 1 {
			a.Why = fmt.Sprintf("%d protocols meet all requirements at least twofold; "+
				"%d tie for the lowest cost, and this is the fastest of them", len(ample), len(cheap))
		}
		a.Best = slices.MinFunc(cheap, func(x, y *Measured) int { return cmp.Compare(x.P99, y.P99) })
	}
	i := slices.Index(a.All, a.Best)
	a.All = slices.Insert(slices.Delete(a.All, i, i+1), 0, a.Best)
}

// suggestRelaxation lists the requirements that would have to change for the protocol to fit.
func (m *Measured) suggestRelaxation() string {
	if m.Failure != "" {
		return fmt.Sprintf("with %s, %s; edgebft capacity finds how many devices fit", m.Name, m.Failure)
	}
	var out []string
	for i := range m.Checks {
		c := &m.Checks[i]
		switch {
		// Skip requirements that are met. Also skip a peak load of 0: no load met the latency limit, and the latency
		// requirement reports that.
		case c.Margin() >= 0, c.Least && c.Got == 0:
		case math.IsNaN(c.Got) || math.IsInf(c.Got, 0):
			return ""
		case c.Least:
			out = append(out, fmt.Sprintf("at most %s%s", stats.Number(c.Got), c.Unit))
		default:
			out = append(out, fmt.Sprintf("%s up to %s%s", c.What, stats.Number(c.Got), c.Unit))
		}
	}
	return fmt.Sprintf("%s would fit with %s", m.Name, strings.Join(out, " and "))
}

func evaluateCandidate(n *Need, c Candidate, groups []*stats.Group) (*Measured, error) {
	m := &Measured{Candidate: c}
	// value is the median of a metric over the runs of one part of the suite.
	value := func(run, metric string) (float64, error) {
		x, err := stats.FindMetric(metric)
		if err != nil {
			return 0, err
		}
		for _, g := range groupsOf(groups, run, c.Name) {
			if v := g.Values(x); len(v) > 0 {
				return stats.Summarise(v).Median, nil
			}
		}
		return math.NaN(), nil
	}
	for _, x := range []struct {
		to          *float64
		run, metric string
	}{{&m.P50, "", "latency_p50"}, {&m.P99, "", "latency_p99"}, {&m.Cost, "", "cpct_usd"}, {&m.Energy, "", "energy_j_per_req"}, {&m.CPU, "", "cpu_ms_per_req"}, {&m.Pause, "crash", "longest_outage"}} {
		var err error
		if *x.to, err = value(x.run, x.metric); err != nil {
			return nil, err
		}
	}
	cost, err := stats.FindMetric("cpct_usd")
	if err != nil {
		return nil, err
	}
	for _, g := range groupsOf(groups, "", c.Name) {
		m.costBySeed = append(m.costBySeed, g.Values(cost)...)
	}
	if n.Devices > 0 {
		m.checkSiteRequirements(n, groups)
	} else if err := m.checkRateRequirements(n, groups); err != nil {
		return nil, err
	}
	switch {
	case n.Pause == 0 || m.Stuck: // a stuck protocol never resumes, so its pause has no length
	case math.IsNaN(m.Pause):
		m.Checks = append(m.Checks, Check{What: "measurement of the pause", Got: m.Pause})
	default:
		m.Checks = append(m.Checks, Check{What: "pause when the leader crashes", Unit: " ms", Asked: n.Pause.Std().Seconds() * 1000, Got: max(m.Pause, 1)})
	}
	if n.Budget > 0 {
		m.Checks = append(m.Checks, Check{What: "cost of a million transactions", Unit: " USD", Asked: float64(n.Budget) / 1000, Got: m.Cost})
	}
	return m, nil
}

// checkRateRequirements fills in m.Checks with the requirements on latency, on the highest sustained load, and on
// recovery from a crash.
func (m *Measured) checkRateRequirements(n *Need, groups []*stats.Group) error {
	crashed := groupsOf(groups, "crash", m.Name)
	m.Stuck = len(crashed) == 0 || slices.ContainsFunc(crashed, func(g *stats.Group) bool {
		return slices.ContainsFunc(g.Records, func(r *store.Record) bool { return r.Result.Safety.Liveness == result.Fail })
	})
	latency, err := stats.FindMetric("latency_p99")
	if err != nil {
		return err
	}
	loads := slices.Concat(groupsOf(groups, "peak", m.Name), groupsOf(groups, "", m.Name))
	if peak := stats.Capacity(loads, latency, n.Latency.Std().Seconds()*1000); peak.At != nil {
		m.Peak = peak.Median()
	}
	// In a short window the number of arrivals varies around the requested rate.
	rate := float64(n.Rate) / 1e6
	m.Unbounded = m.Peak > 0.95*maxPeakLoadFactor*rate
	m.Checks = []Check{
		{What: "99th percentile", Unit: " ms", Asked: n.Latency.Std().Seconds() * 1000, Got: m.P99},
		{What: "highest load", Unit: " ops/s", Asked: rate * (1 - 3/math.Sqrt(rate*n.windowLength(maxWindow).Seconds())), Got: m.Peak, Least: true},
	}
	if m.Stuck {
		m.Checks = append(m.Checks, Check{What: "steady service after the leader crashed", Got: math.Inf(1)})
	}
	return nil
}

// groupsOf returns a candidate's result groups in one part of the suite. "run" is the name of the part, and "variant"
// is the name of the candidate.
func groupsOf(groups []*stats.Group, run, variant string) []*stats.Group {
	return stats.Select(groups, suite.Match{"run": run, "variant": variant})
}
