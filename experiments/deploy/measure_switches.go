// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/edgebft/edgebft/experiments/internal/shares"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/experiments/result"
)

// switchLog merges the instance switches that correct replicas report. It is safe for concurrent use.
type switchLog struct {
	mu sync.Mutex
	// stops has the earliest report of each switch, ordered by epoch and instance. It includes switches before the
	// load, so that a lagging replica's report of them is recognised.
	stops []instanceStop
	// answers has the first result that a client received from each instance.
	answers []instanceAnswer
}

type instanceStop struct {
	node.Switch
	at time.Time
}

type instanceAnswer struct {
	instance uint64
	at       time.Time
}

// add records a replica's report, which was received at now.
func (l *switchLog) add(now time.Time, report []node.Switch) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range report {
		stop := instanceStop{s, now.Add(-s.Age)}
		i, known := slices.BinarySearchFunc(l.stops, stop, func(a, b instanceStop) int {
			return cmp.Or(cmp.Compare(a.Epoch, b.Epoch), cmp.Compare(a.Instance, b.Instance))
		})
		switch {
		case known && stop.at.Before(l.stops[i].at):
			l.stops[i] = stop
		case !known && len(l.stops) < shares.MaxSwitches:
			l.stops = slices.Insert(l.stops, i, stop)
		}
	}
}

// answered records that a client received a result from an instance.
func (l *switchLog) answered(at time.Time, instance uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if n := len(l.answers); n == 0 || n <= shares.MaxSwitches && instance > l.answers[n-1].instance {
		l.answers = append(l.answers, instanceAnswer{instance, at})
	}
}

// since returns the switches after origin, for a composition of the given kinds.
func (l *switchLog) since(origin time.Time, kinds []string) (list []result.Switch) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range l.stops {
		if s.at.Before(origin) {
			continue
		}
		list = append(list, result.Switch{
			AtS: result.Seconds(s.at.Sub(origin)), From: shares.Kind(kinds, s.Instance), To: shares.Kind(kinds, s.Instance+1),
			Reason: s.Reason, Instance: int64(s.Instance), History: int64(s.History), TookMS: l.took(s),
		})
	}
	return list
}

// took returns the time from a stop to the first result of a later instance, or nil if that is unknown. The recorded
// time of a stop is late by the transit time of its report. A result that precedes the stop by more than that is from
// an earlier epoch.
func (l *switchLog) took(s instanceStop) *result.Millis {
	i := slices.IndexFunc(l.answers, func(a instanceAnswer) bool { return a.instance > s.Instance })
	if i < 0 || s.at.Sub(l.answers[i].at) > pollTimeout {
		return nil
	}
	return new(result.Millis(max(l.answers[i].at.Sub(s.at), 0)))
}
