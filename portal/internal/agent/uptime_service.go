// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/internal/base/arith"
)

// defaultSlotMS is the expected time between readings if a service names no interval.
const defaultSlotMS = 500

// maxGapMS returns the longest tolerated time between two readings. A longer gap counts as downtime.
func maxGapMS(intervalMS uint64) uint64 { return arith.MulDivUp(intervalMS, 3, 2) }

// serviceTally is the part of a tally that depends on a service's interval and providers.
type serviceTally struct {
	IntervalMS uint64 `json:"intervalMs"`
	// Runs holds one span per uninterrupted sequence of readings, from its first to its last reading. A gap above
	// maxGapMS ends a sequence.
	Runs      []span     `json:"runs"`
	Handovers []handover `json:"handovers"`
	// Since is when the auditor learned of the service. Runs lacks earlier readings, so the time before is unobserved.
	Since uint64 `json:"since,omitempty"`
}

// handover records when a provider became the active provider of a service.
type handover struct {
	Provider uint64 `json:"provider"`
	Epoch    uint32 `json:"epoch"`
	At       uint64 `json:"at"`
}

// trackServices records new services and provider changes in the tally. It deletes the entries that were needed only
// for epochs that are now settled.
func (t *tally) trackServices(list []service, now uint64) {
	tracked := make(map[string]*serviceTally)
	for i := range list {
		s := &list[i]
		key := fmt.Sprintf("%x", s.Service)
		x := cmp.Or(t.Services[key], &serviceTally{IntervalMS: s.IntervalMS, Since: now})
		tracked[key] = x
		known := func(h handover) bool { return h.Provider == s.Active && h.Epoch == s.LastSwitch }
		if s.Active != 0 && !slices.ContainsFunc(x.Handovers, known) {
			at := s.Start
			// The ledger records only the epoch in which the provider changed. Assume the latest possible time in that epoch.
			if s.LastSwitch != 0 {
				at = min(now, s.epochStart(s.LastSwitch+1))
			}
			x.Handovers = append(x.Handovers, handover{s.Active, s.LastSwitch, at})
		}
		for len(x.Handovers) > 1 && x.Handovers[1].Epoch <= s.Judged {
			x.Handovers = x.Handovers[1:]
		}
		for len(x.Runs) > 1 && x.Runs[1][0] <= s.epochStart(s.Judged) {
			x.Runs = x.Runs[1:]
		}
	}
	t.Services = tracked
}

func (x *serviceTally) addReading(at uint64) {
	switch n := len(x.Runs); {
	case x.IntervalMS == 0:
	case n > 0 && at-min(at, x.Runs[n-1][1]) <= maxGapMS(x.IntervalMS):
		x.Runs[n-1][1] = max(at, x.Runs[n-1][1])
	default:
		x.Runs = trimSpans(append(x.Runs, span{at, at}))
	}
}

// measureUptime returns a provider's uptime in the next epoch of a tracked service. It extrapolates from the time that
// the auditor observed. ok is false if the auditor observed less than half of the provider's active time in that epoch.
func (t *tally) measureUptime(s *service, provider uint64) (upMS uint64, ok bool) {
	x := t.Services[fmt.Sprintf("%x", s.Service)]
	if len(x.Handovers) == 0 || x.Handovers[0].Provider != provider {
		return 0, false
	}
	return t.measureUptimeSince(s, x, x.Handovers[0].At)
}

// measureUptimeSince is like tally.measureUptime, but takes the time at which the provider became active.
func (t *tally) measureUptimeSince(s *service, x *serviceTally, start uint64) (upMS uint64, ok bool) {
	to := s.epochStart(s.Judged + 1)
	from := min(max(start, s.epochStart(s.Judged)), to)
	var up, watched uint64
	if x.IntervalMS == 0 {
		up, watched = t.uptime(from, to)
	} else {
		for _, w := range t.Watched {
			down, observed := x.downtime(span{max(w[0], start, x.Since), min(w[1], to)}, from, t.Stalls)
			up, watched = up+observed-down, watched+observed
		}
	}
	if watched == 0 || 2*watched < to-from {
		return 0, false
	}
	return up * uint64(s.EpochMS) / watched, true
}

// downtime returns the provider's downtime and the observed time within w, a period in which the auditor listened
// without interruption. Any time before "from" is ignored.
//
// The first reading is due one interval after the start of w. If w ends before a reading has arrived or is overdue,
// both results are 0. A stall between two readings is subtracted both from the gap and from the observed time.
func (x *serviceTally) downtime(w span, from uint64, stalls []span) (down, observed uint64) {
	observed = span{max(w[0], from), w[1]}.length()
	// gap accounts for the time between two readings, and reports whether the second reading was overdue.
	gap := func(g span) bool {
		if g.length() <= maxGapMS(x.IntervalMS) {
			return false
		}
		missed := span{max(g[0]+x.IntervalMS, from), g[1]}
		stalled := overlapMS(stalls, missed)
		observed -= stalled
		overdue := g.length()-overlapMS(stalls, g) > maxGapMS(x.IntervalMS)
		if overdue {
			down += missed.length() - stalled
		}
		return overdue
	}
	last, found := w[0], false
	for _, run := range x.Runs {
		if run[1] >= w[0] && run[0] < w[1] {
			gap(span{last, run[0]})
			last, found = run[1], true
		}
	}
	switch overdue := gap(span{last, w[1]}); {
	case found:
		return down, observed
	case overdue:
		return observed, observed
	}
	return 0, 0
}
