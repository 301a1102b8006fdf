// SPDX-License-Identifier: Apache-2.0

package run

import (
	"fmt"

	"github.com/edgebft/edgebft/experiments/internal/shares"
	"github.com/edgebft/edgebft/experiments/internal/tally"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/protocols"
)

// instanceSwitchRecorder records when and why the instances of a composition ended, and how many requests each served.
type instanceSwitchRecorder struct {
	instanceKinds      []string
	isCorrect          func(protocols.NodeID) bool
	timeCollector      protocols.NodeID // the collector of ledger time, whose requests do not belong to the load
	lastEndedInstance  uint64           // number of the last instance that a correct replica stopped
	recordedSwitches   []result.Switch
	firstPendingSwitch int // index in recordedSwitches of the first instance switch that still awaits a commit

	stopCounts, committedCounts shares.Counts
	spans                       tally.Spans[switchCounts]
}

// switchCounts holds the counts of a measurement window.
type switchCounts struct {
	answered shares.Counts // nil until it is needed
	// aborts counts how often an instance of the composition's first protocol ended.
	aborts int64
}

func (x *instanceSwitchRecorder) answeredIn(s *tally.Span[switchCounts]) shares.Counts {
	if s.Counts.answered == nil {
		s.Counts.answered = make(shares.Counts, len(x.instanceKinds))
	}
	return s.Counts.answered
}

// newInstanceSwitchRecorder returns nil unless the protocol is a composition.
func newInstanceSwitchRecorder(
	e *protocols.Entry, correct func(protocols.NodeID) bool, ignored protocols.NodeID, from, to protocols.Time,
) *instanceSwitchRecorder {
	if len(e.Instances) == 0 {
		return nil
	}
	n := len(e.Instances)
	return &instanceSwitchRecorder{
		instanceKinds: e.Instances, isCorrect: correct, timeCollector: ignored, spans: tally.New[switchCounts](from, to),
		stopCounts: make(shares.Counts, n), committedCounts: make(shares.Counts, n),
	}
}

// countAnswered counts n requests that an instance served. With gateways, n counts the devices' transactions.
func (x *instanceSwitchRecorder) countAnswered(at protocols.Time, instance uint64, n int) {
	if x == nil {
		return
	}
	for i := range x.spans {
		if s := &x.spans[i]; s.Contains(at) {
			x.answeredIn(s).Add(instance, int64(n))
		}
	}
}

// Observe implements protocols.Observer.
func (x *instanceSwitchRecorder) Observe(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	if ev.Path != "" || ev.View == 0 || !x.isCorrect(node) {
		return
	}
	switch ev.Kind {
	case protocols.EventProtocol:
		if e, ok := ev.Numbers.(protocols.InstanceEnded); ok && e.Instance > x.lastEndedInstance {
			x.recordStop(at, &e)
		}
	case protocols.EventAccepted:
		for ; x.firstPendingSwitch < len(x.recordedSwitches) && uint64(x.recordedSwitches[x.firstPendingSwitch].Instance) < ev.View; x.firstPendingSwitch++ {
			took := result.Millis(at) - result.Millis(x.recordedSwitches[x.firstPendingSwitch].AtS)
			x.recordedSwitches[x.firstPendingSwitch].TookMS = &took
		}
		if node != x.timeCollector {
			x.committedCounts.Add(ev.View, 1)
		}
	}
}

func (x *instanceSwitchRecorder) recordStop(at protocols.Time, e *protocols.InstanceEnded) {
	x.lastEndedInstance = e.Instance
	from := shares.Kind(x.instanceKinds, e.Instance)
	x.stopCounts.Add(e.Instance, 1)
	for i := range x.spans {
		if s := &x.spans[i]; from == x.instanceKinds[0] && s.Contains(at) {
			s.Counts.aborts++
		}
	}
	if len(x.recordedSwitches) < shares.MaxSwitches {
		x.recordedSwitches = append(x.recordedSwitches, result.Switch{
			AtS: result.Seconds(at), From: from, To: shares.Kind(x.instanceKinds, e.Instance+1), Reason: e.Reason,
			Instance: int64(e.Instance), History: int64(e.History),
		})
	}
}

// Finish implements protocols.Observer.
func (x *instanceSwitchRecorder) Finish(protocols.Time) []protocols.Violation { return nil }

// report fills in the result.
func (x *instanceSwitchRecorder) report(r *result.Result) {
	if x == nil {
		return
	}
	window := x.spans.Window()
	r.Switches = x.recordedSwitches
	r.Instances = shares.Instances(x.instanceKinds, x.stopCounts, x.committedCounts, x.answeredIn(window))
	if r.Contention != nil {
		r.Contention.Aborts = &window.Counts.aborts
	}
	for _, k := range r.Instances {
		r.InstanceChanges += k.Ended
	}
	if int(r.InstanceChanges) > len(x.recordedSwitches) {
		r.Labels = append(r.Labels, fmt.Sprintf("%d switches of instances; the first %d are listed", r.InstanceChanges, len(x.recordedSwitches)))
	}
}
