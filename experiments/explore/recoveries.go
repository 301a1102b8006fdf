// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"fmt"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// recoveryChecker checks the invariant "recovery": when a replica reports that it has recovered from a disk loss, it
// must have a state again, and must have reached the last epoch in which it voted.
type recoveryChecker struct {
	isCorrect        func(protocols.NodeID) bool
	executionIsFinal bool // the protocol never rolls back an executed request
	replicas         []recoveryState
	numRecoveries    int
	violations       []protocols.Violation
}

type recoveryState struct {
	epoch, votedEpoch uint64
	finalIndex        uint64 // the highest final index in any incarnation
	hasState          bool   // this incarnation has decided, executed or fetched something
}

func newRecoveryChecker(x *simulation) *recoveryChecker {
	return &recoveryChecker{isCorrect: x.Correct, executionIsFinal: x.Entry.Finality == protocols.Immediate, replicas: make([]recoveryState, x.s.Machines())}
}

// Observe implements protocols.Observer.
func (o *recoveryChecker) Observe(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	if !node.IsReplica() {
		return
	}
	r := &o.replicas[node]
	violate := func(format string, args ...any) {
		if o.isCorrect(node) {
			detail := "reports its recovery from a disk loss " + fmt.Sprintf(format, args...)
			o.violations = append(o.violations, protocols.Violation{Invariant: "recovery", At: at, Node: node, Detail: detail})
		}
	}
	switch {
	case ev.Kind == protocols.EventFinal || ev.Kind == protocols.EventExecuted && o.executionIsFinal:
		r.finalIndex, r.hasState = max(r.finalIndex, ev.Index), r.hasState || ev.Index > 0
	case ev.Kind == protocols.EventExecuted || ev.Kind == protocols.EventCommitted || ev.Kind == protocols.EventTransfer && ev.Index > 0:
		r.hasState = true
	case ev.Note == protocols.NoteMember:
		r.epoch = ev.Seq
	case ev.Note == protocols.NoteRecovered:
		if o.numRecoveries++; r.epoch < r.votedEpoch {
			violate("in epoch %d, but has already voted in epoch %d", r.epoch, r.votedEpoch)
		} else if r.finalIndex > 0 && !r.hasState && ev.Index == 0 {
			violate("without any state, but had executed %d requests", r.finalIndex)
		}
	}
}

// Sent implements protocols.SendObserver.
func (o *recoveryChecker) Sent(_ protocols.Time, node protocols.NodeID, path string, _ *protocols.MessageType, _ protocols.WireMessage) {
	if node.IsReplica() && o.replicas[node].epoch > o.replicas[node].votedEpoch {
		o.replicas[node].votedEpoch = max(o.replicas[node].votedEpoch, epoch.OfPath(path))
	}
}

// Restarted implements netsim.Restarter.
func (o *recoveryChecker) Restarted(node protocols.NodeID) {
	if node.IsReplica() {
		o.replicas[node].hasState = false
	}
}

// Finish implements protocols.Observer.
func (o *recoveryChecker) Finish(protocols.Time) []protocols.Violation { return o.violations }
