// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"fmt"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// recoveries checks the invariant "recovery": a replica that reports its recovery from a disk loss has a state again,
// and is back in the last epoch in which it voted.
type recoveries struct {
	correct   func(protocols.NodeID) bool
	immediate bool // execution is final
	replicas  []recovery
	count     int
	found     []protocols.Violation
}

type recovery struct {
	epoch, voted uint64
	final        uint64 // the highest final index in any incarnation
	hasState     bool   // this incarnation has decided, executed or fetched something
}

func newRecoveries(x *simulation) *recoveries {
	return &recoveries{correct: x.Correct, immediate: x.Entry.Finality == protocols.Immediate, replicas: make([]recovery, x.s.Machines())}
}

// Observe implements protocols.Observer.
func (o *recoveries) Observe(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	if !node.IsReplica() {
		return
	}
	r := &o.replicas[node]
	violate := func(format string, args ...any) {
		if o.correct(node) {
			detail := "reports its recovery from a disk loss " + fmt.Sprintf(format, args...)
			o.found = append(o.found, protocols.Violation{Invariant: "recovery", At: at, Node: node, Detail: detail})
		}
	}
	switch {
	case ev.Kind == protocols.EventFinal || ev.Kind == protocols.EventExecuted && o.immediate:
		r.final, r.hasState = max(r.final, ev.Index), r.hasState || ev.Index > 0
	case ev.Kind == protocols.EventExecuted || ev.Kind == protocols.EventCommitted || ev.Kind == protocols.EventTransfer && ev.Index > 0:
		r.hasState = true
	case ev.Note == protocols.NoteMember:
		r.epoch = ev.Seq
	case ev.Note == protocols.NoteRecovered:
		if o.count++; r.epoch < r.voted {
			violate("in epoch %d, but has already voted in epoch %d", r.epoch, r.voted)
		} else if r.final > 0 && !r.hasState {
			violate("without any state, but had executed %d requests", r.final)
		}
	}
}

// Sent implements protocols.SendObserver.
func (o *recoveries) Sent(_ protocols.Time, node protocols.NodeID, path string, _ *protocols.MessageType, _ protocols.WireMessage) {
	if node.IsReplica() && o.replicas[node].epoch > o.replicas[node].voted {
		o.replicas[node].voted = max(o.replicas[node].voted, epoch.OfPath(path))
	}
}

// Restarted implements netsim.Restarter.
func (o *recoveries) Restarted(node protocols.NodeID) {
	if node.IsReplica() {
		o.replicas[node].hasState = false
	}
}

// Finish implements protocols.Observer.
func (o *recoveries) Finish(protocols.Time) []protocols.Violation { return o.found }
