// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"context"
	"slices"
	"time"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/consensus/zoo"
)

// Hunt searches for a schedule that exposes an injected bug: the protocol fails with the bug and passes without it.
type Hunt struct {
	// Catalog must contain the protocol both with and without the bug.
	Catalog *scenario.Catalog
	Mistake *zoo.Mistake
	// Strategies lists the strategies to draw from; empty means all that apply.
	Strategies []string
	// First is the first seed, and Seeds the maximum number of seeds to try.
	First int64
	Seeds int
	// Harm restricts the checks to user-visible behaviour; see [Space.Harm].
	Harm bool
	// Jobs is the number of workers; 0 means one worker per core.
	Jobs int
	// Shrink is the maximum number of runs spent on shrinking the schedule; 0 disables shrinking.
	Shrink int
}

// Catch is the result of a [Hunt], the search for a schedule that exposes an injected bug.
type Catch struct {
	Mistake  string `json:"mistake"`
	Protocol string `json:"protocol"`
	Wrong    string `json:"wrong"`
	Breaks   string `json:"breaks"`
	Source   string `json:"source"`
	// Hidden, if set, explains why no schedule can expose the bug. The search is then skipped.
	Hidden string `json:"hidden,omitempty"`
	Found  bool   `json:"found"`
	// Schedules counts the schedules tried, including the schedule that exposed the bug. Wall is the wall-clock time of
	// the search.
	Schedules int           `json:"schedules"`
	Wall      time.Duration `json:"wall_ns"`

	// The following fields are set if the bug was found.
	Seed     int64  `json:"seed,omitempty"`
	Strategy string `json:"strategy,omitempty"`
	// The field Shows names the first invariant that the bug violated.
	Shows  string `json:"shows,omitempty"`
	Detail string `json:"detail,omitempty"`
	Replay string `json:"replay,omitempty"`
	Trace  string `json:"trace,omitempty"`
	// Scenario is the shrunk schedule. The field Size counts that schedule's faults, Byzantine nodes and requests.
	Scenario *scenario.Scenario `json:"scenario,omitempty"`
	Size     Size               `json:"size,omitzero"`
}

// Size counts the parts of a schedule.
type Size struct {
	// Faults counts the scenario's faults, its enabled failpoints, and network-wide loss, duplication and reordering.
	// Liars counts the Byzantine nodes. Requests counts the requests that clients sent before the failure.
	Faults   int `json:"faults"`
	Liars    int `json:"liars"`
	Requests int `json:"requests"`
}

// Total returns the number of faults, Byzantine nodes and requests together.
func (z Size) Total() int { return z.Faults + z.Liars + z.Requests }

func sizeOf(s *scenario.Scenario, out *Outcome) Size {
	z := Size{Faults: len(s.Faults) + len(s.Points), Requests: out.Offered}
	for _, whole := range []bool{s.Loss > 0, s.Duplicate > 0, s.Reorder > 0} {
		if whole {
			z.Faults++
		}
	}
	for i := range s.Adversaries {
		z.Liars += len(s.Adversaries[i].Nodes)
	}
	if f := s.Federation; f != nil {
		z.Faults += len(f.Outages) + len(f.Actions)
		for _, l := range overridesOf(f) {
			z.Faults, z.Liars = z.Faults+len(l.Faults), z.Liars+len(l.Adversaries)
		}
	}
	return z
}

// Run searches until the bug is exposed, the seeds are exhausted, or ctx is done.
func (h *Hunt) Run(ctx context.Context) (Catch, error) {
	m := h.Mistake
	c := Catch{Mistake: m.Name, Protocol: m.Of.Name, Wrong: m.Wrong, Breaks: m.Breaks, Source: m.Source, Hidden: m.Hidden}
	if m.Hidden != "" {
		return c, nil
	}
	wrong, err := NewSpace(h.Catalog, m.Name, h.Strategies...)
	if err != nil {
		return c, err
	}
	right, err := NewSpace(h.Catalog, m.Of.Name)
	if err != nil {
		return c, err
	}
	if h.Harm {
		wrong.Harm()
	}
	newRunner := func() Runner {
		r := NewSimulator(h.Catalog)
		r.Harm = h.Harm
		return r
	}
	begin, control := time.Now(), newRunner()
	for c.Schedules < h.Seeds {
		campaign := Campaign{
			Space: wrong, NewRunner: newRunner, failOnBudget: true,
			First: h.First + int64(c.Schedules), Seeds: h.Seeds - c.Schedules, Jobs: h.Jobs,
		}
		sum, err := campaign.Run(ctx)
		if err != nil {
			return c, err
		}
		c.Wall = time.Since(begin)
		if len(sum.Findings) == 0 {
			c.Schedules = h.Seeds
			break
		}
		f := &sum.Findings[0]
		c.Schedules = int(f.Seed-h.First) + 1
		out, err := right.Run(control, withoutBug(m, f.Schedule.Scenario))
		if err != nil {
			return c, err
		}
		if out.isFinding() || out.Verdict == Undecided { // the schedule does not pass without the bug either
			continue
		}
		c.Found, c.Seed, c.Strategy = true, f.Seed, f.Strategy
		c.Shows, c.Detail, c.Replay, c.Trace = f.Outcome.Invariant, f.Outcome.Detail, f.ReplayLine(), f.TraceLine()
		small := Shrink(wrong, control, f, h.Shrink)
		c.Scenario, c.Size = small.Scenario, sizeOf(small.Scenario, &small.Outcome)
		return c, nil
	}
	return c, nil
}

// withoutBug returns the same schedule for the correct protocol.
func withoutBug(m *zoo.Mistake, s *scenario.Scenario) *scenario.Scenario {
	c := cloneScenario(s)
	if c.Federation != nil {
		c.Federation.Bug = ""
	} else {
		c.Protocol = m.Of.Name
	}
	return c
}

// Median returns the median number of schedules that the successful searches needed to expose their bugs.
func Median(list []Catch) int {
	var n []int
	for i := range list {
		if list[i].Found {
			n = append(n, list[i].Schedules)
		}
	}
	if len(n) == 0 {
		return 0
	}
	slices.Sort(n)
	return n[len(n)/2]
}
