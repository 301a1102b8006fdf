// SPDX-License-Identifier: Apache-2.0

package run

import (
	"fmt"

	"github.com/edgebft/edgebft/experiments/internal/shares"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/protocols"
)

// switches records when and why the instances of a composition ended, and how many requests each served.
type switches struct {
	kinds        []string
	correct      func(protocols.NodeID) bool
	ignored      protocols.NodeID // the collector of ledger time, whose requests do not belong to the load
	lastEnded    uint64           // number of the last instance that a correct replica stopped
	list         []result.Switch
	firstPending int // index in list of the first switch that no commit has followed yet

	stops, committed, inWindow shares.Counts
	// aborts counts instances of the first kind that ended in the window.
	from, to protocols.Time
	aborts   int64
}

// newSwitches returns nil unless the protocol is a composition.
func newSwitches(e *protocols.Entry, correct func(protocols.NodeID) bool, ignored protocols.NodeID, from, to protocols.Time) *switches {
	if len(e.Instances) == 0 {
		return nil
	}
	n := len(e.Instances)
	return &switches{
		kinds: e.Instances, correct: correct, ignored: ignored, from: from, to: to,
		stops: make(shares.Counts, n), committed: make(shares.Counts, n), inWindow: make(shares.Counts, n),
	}
}

// countAnswered counts n requests that an instance served. With gateways, n counts the devices' transactions.
func (x *switches) countAnswered(at protocols.Time, instance uint64, n int) {
	if x != nil && at >= x.from && at < x.to {
		x.inWindow.Add(instance, int64(n))
	}
}

// Observe implements protocols.Observer.
func (x *switches) Observe(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	if ev.Path != "" || ev.View == 0 || !x.correct(node) {
		return
	}
	switch ev.Kind {
	case protocols.EventProtocol:
		if e, ok := ev.Numbers.(protocols.InstanceEnded); ok && e.Instance > x.lastEnded {
			x.recordStop(at, &e)
		}
	case protocols.EventAccepted:
		for ; x.firstPending < len(x.list) && uint64(x.list[x.firstPending].Instance) < ev.View; x.firstPending++ {
			took := result.Millis(at) - result.Millis(x.list[x.firstPending].AtS)
			x.list[x.firstPending].TookMS = &took
		}
		if node != x.ignored {
			x.committed.Add(ev.View, 1)
		}
	}
}

func (x *switches) recordStop(at protocols.Time, e *protocols.InstanceEnded) {
	x.lastEnded = e.Instance
	from := shares.Kind(x.kinds, e.Instance)
	x.stops.Add(e.Instance, 1)
	if from == x.kinds[0] && at >= x.from && at < x.to {
		x.aborts++
	}
	if len(x.list) < shares.MaxSwitches {
		x.list = append(x.list, result.Switch{
			AtS: result.Seconds(at), From: from, To: shares.Kind(x.kinds, e.Instance+1), Reason: e.Reason,
			Instance: int64(e.Instance), History: int64(e.History),
		})
	}
}

// Finish implements protocols.Observer.
func (x *switches) Finish(protocols.Time) []protocols.Violation { return nil }

// report fills in the result.
func (x *switches) report(r *result.Result) {
	if x == nil {
		return
	}
	r.Switches, r.Instances = x.list, shares.Instances(x.kinds, x.stops, x.committed, x.inWindow)
	if r.Contention != nil {
		r.Contention.Aborts = &x.aborts
	}
	for _, k := range r.Instances {
		r.InstanceChanges += k.Ended
	}
	if int(r.InstanceChanges) > len(x.list) {
		r.Labels = append(r.Labels, fmt.Sprintf("%d switches of instances; the first %d are listed", r.InstanceChanges, len(x.list)))
	}
}
