// SPDX-License-Identifier: Apache-2.0

package workloads

import (
	"time"

	"github.com/edgebft/edgebft/workloads/arrival"
	"github.com/edgebft/edgebft/workloads/replay"
)

// checkTimesOnly refuses a trace that prescribes more than the times and clients of a marketplace workload.
func (s *Spec) checkTimesOnly(a *App) error {
	for i := range s.Trace.Events {
		if e := &s.Trace.Events[i]; e.Class != "" || e.Key != replay.Left || e.Size != replay.Left {
			return wrong("trace", "%w", s.Trace.Errorf(e, "%s takes only times from a trace, because its requests depend on "+
				"earlier replies; remove or rename the columns class, key and size", a.Name))
		}
	}
	return nil
}

// recordedTimes is an arrival.Process.
type recordedTimes []time.Duration

func (r *recordedTimes) Next() (at time.Duration, ok bool) {
	if ok = len(*r) > 0; ok {
		at, *r = (*r)[0], (*r)[1:]
	}
	return at, ok
}

// recorded returns the arrivals of one client process: those of its clients, and in turn those without a client.
func (s *Spec) recorded(process int, clients []int) arrival.Process {
	first, turn := 0, 0
	for _, n := range clients[:process] {
		first += n
	}
	var times recordedTimes
	for i := range s.Trace.Events {
		e := &s.Trace.Events[i]
		own := e.Client >= first && e.Client < first+clients[process]
		if e.Client == replay.Left {
			own = turn%len(clients) == process
			turn++
		}
		if own {
			times = append(times, e.At)
		}
	}
	return &times
}

// meanRate returns the mean rate of an open load.
func (s *Spec) meanRate() arrival.Rate {
	if s.Trace == nil || len(s.Trace.Events) == 0 {
		return s.Arrivals.Rate
	}
	return max(arrival.Rate(len(s.Trace.Events))*arrival.PerSecond/arrival.Rate(s.Trace.Length()/time.Second), 1)
}
