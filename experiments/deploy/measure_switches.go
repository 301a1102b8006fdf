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

// instanceSwitchLog merges the instance switches that correct replicas report. It is safe for concurrent use.
type instanceSwitchLog struct {
	mu sync.Mutex
	// stops holds the earliest report of each switch (the stop of a protocol instance), ordered by epoch and instance. It
	// includes switches from before the load, so that a lagging replica's report of such a switch is not mistaken for a
	// new switch.
	stops []instanceStop
	// answers records, for each protocol instance, when a client first received a result from that instance.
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
func (l *instanceSwitchLog) add(now time.Time, report []node.Switch) {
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

// recordAnswer records when a client received a result from the given protocol instance.
func (l *instanceSwitchLog) recordAnswer(at time.Time, instance uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if n := len(l.answers); n == 0 || n <= shares.MaxSwitches && instance > l.answers[n-1].instance {
		l.answers = append(l.answers, instanceAnswer{instance, at})
	}
}

// switchesSince returns the switches between protocol instances that happened after the given time. The slice "kinds"
// lists the kinds of instance in the composed protocol.
func (l *instanceSwitchLog) switchesSince(origin time.Time, kinds []string) (list []result.Switch) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range l.stops {
		if s.at.Before(origin) {
			continue
		}
		list = append(list, result.Switch{
			AtS: result.Seconds(s.at.Sub(origin)), From: shares.Kind(kinds, s.Instance), To: shares.Kind(kinds, s.Instance+1),
			Reason: s.Reason, Instance: int64(s.Instance), History: int64(s.History), TookMS: l.switchDuration(s),
		})
	}
	return list
}

// switchDuration returns the time from the stop of an instance until a client first got an answer from a later
// instance, or nil if that time is unknown. The answer may appear to precede the stop, because the stop is recorded
// late by the transit time of the replica's report. An answer that is earlier by more than pollTimeout belongs to an
// earlier epoch, and is not used.
func (l *instanceSwitchLog) switchDuration(s instanceStop) *result.Millis {
	i := slices.IndexFunc(l.answers, func(a instanceAnswer) bool { return a.instance > s.Instance })
	if i < 0 || s.at.Sub(l.answers[i].at) > pollTimeout {
		return nil
	}
	return new(result.Millis(max(l.answers[i].at.Sub(s.at), 0)))
}
