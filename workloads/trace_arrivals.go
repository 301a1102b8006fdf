// SPDX-License-Identifier: Apache-2.0

package workloads

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/workloads/arrival"
	"github.com/edgebft/edgebft/workloads/load"
	"github.com/edgebft/edgebft/workloads/mix"
	"github.com/edgebft/edgebft/workloads/replay"
)

// checkTimesOnly rejects a trace for a marketplace workload if it specifies more than times and clients.
func (s *Spec) checkTimesOnly(a *App) error {
	for i := range s.Trace.Events {
		if e := &s.Trace.Events[i]; e.Class != "" || e.Key != replay.Left || e.Size != replay.Left {
			return fieldError("trace", "%w", s.Trace.Errorf(e, "%s takes only times from a trace, because its requests depend on "+
				"earlier replies; remove or rename the columns class, key and size", a.Name))
		}
	}
	return nil
}

// recordedTimes is an arrival.Process that yields the times of a trace.
type recordedTimes []time.Duration

func (r *recordedTimes) Next() (at time.Duration, ok bool) {
	if ok = len(*r) > 0; ok {
		at, *r = (*r)[0], (*r)[1:]
	}
	return at, ok
}

// tracePart is the part of a trace for one client process.
type tracePart struct {
	// The field times is set if the application takes only times from the trace. Otherwise the fields events and arrivals
	// are set.
	times    recordedTimes
	events   []*replay.Event
	arrivals []load.Arrival
}

// splitTrace divides the trace, if any, among the client processes in one pass. Requests without a client are assigned
// round-robin to the clients, or to the processes if timesOnly is set.
func (s *Spec) splitTrace(clients []int, timesOnly bool) []tracePart {
	parts := make([]tracePart, len(clients))
	if s.Trace == nil {
		return parts
	}
	var first, processOf []int
	for process, n := range clients {
		first, processOf = append(first, len(processOf)), append(processOf, slices.Repeat([]int{process}, n)...)
	}
	turn := 0
	for i := range s.Trace.Events {
		e := &s.Trace.Events[i]
		client := e.Client
		if client == replay.Left {
			if client = turn % len(processOf); timesOnly {
				client = first[turn%len(clients)]
			}
			turn++
		} else if client >= len(processOf) { // Spec.CheckFor rejects a trace with such a client number
			continue
		}
		if p := &parts[processOf[client]]; timesOnly {
			p.times = append(p.times, e.At)
		} else {
			p.events = append(p.events, e)
			p.arrivals = append(p.arrivals, load.Arrival{At: e.At, Client: client - first[processOf[client]]})
		}
	}
	return parts
}

// sparseTraceTickPeriod returns the tick period for a steady mix that replays a trace. The period is the mean time
// between requests, rounded down to whole seconds. More frequent ticks would have no effect, because a steady mix
// advances ledger time only with its requests.
//
// The period is capped, so that it spans at most mix.MinHorizon/2 requests at the trace's peak rate.
func (d *optionDeriver) sparseTraceTickPeriod() time.Duration {
	if d.Trace == nil || len(d.Trace.Events) == 0 {
		return 0
	}
	limit := mix.MinHorizon / 2 * time.Second / time.Duration(max(d.maxTxPerSecond, 1))
	return min(d.Trace.Length()/time.Duration(len(d.Trace.Events)), limit).Truncate(time.Second)
}

// meanRate returns the mean rate of an open load.
func (s *Spec) meanRate() arrival.Rate {
	if s.Trace == nil || len(s.Trace.Events) == 0 {
		return s.Arrivals.Rate
	}
	return max(arrival.Rate(len(s.Trace.Events))*arrival.PerSecond/arrival.Rate(s.Trace.Length()/time.Second), 1)
}
