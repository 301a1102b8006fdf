// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/edgebft/edgebft/experiments/internal/setup"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/netsim/observe"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/kv"
)

// maxRecordedOperations bounds the recorded operations of one client process. Each takes about 200 bytes.
const maxRecordedOperations = 1 << 20

// clientHistory is the history of one client process. Only the event loop of that process writes to the history.
type clientHistory struct {
	events      []historyEvent
	truncated   bool           // operations are missing
	truncatedAt protocols.Time // when the first missing operation was invoked
}

// historyEvent is an invocation or a completion.
type historyEvent struct {
	at           protocols.Time
	client       protocols.NodeID
	operationID  uint64
	data         []byte
	isCompletion bool
}

func (r *clientHistory) recordInvocation(at protocols.Time, client protocols.NodeID, id uint64, op []byte) {
	if r.truncated {
		return
	}
	if len(r.events) >= 2*maxRecordedOperations {
		r.truncated, r.truncatedAt = true, at
		return
	}
	r.events = append(r.events, historyEvent{at: at, client: client, operationID: id, data: op})
}

func (r *clientHistory) recordCompletion(at protocols.Time, client protocols.NodeID, c protocols.Completion) {
	if !r.truncated {
		r.events = append(r.events, historyEvent{at: at, client: client, operationID: c.ID, data: c.Result, isCompletion: true})
	}
}

// unknownValue stands for a register's value until the result of some operation reveals the real value.
type unknownValue struct{}

// kvRegisterModel returns the porcupine model of key-value registers with unknown initial values, since earlier clients
// may have written to them.
func kvRegisterModel() observe.Model {
	m := setup.KVModel()
	known := m.Step
	m.Init = func(string) any { return unknownValue{} }
	m.Step = func(state any, op, result []byte) (bool, any) {
		if state != (unknownValue{}) {
			return known(state, op, result)
		}
		in, out, err := kv.Decode(op, result)
		switch {
		case err != nil:
			return false, state
		case !out.Unknown:
			return kv.Step(out.Previous, in, out)
		case in.Kind == kv.Put:
			return true, in.Value
		}
		return true, state
	}
	return m
}

// checkHistories checks that the register histories are linearizable. If any history was truncated, the check covers
// only the time before the earliest truncation.
func checkHistories(records []*clientHistory, timeout time.Duration) observe.Report {
	var all []historyEvent
	h := observe.NewHistories(observe.NewWindows(kvRegisterModel(), timeout, 6*timeout))
	until := protocols.Time(math.MaxInt64)
	for _, r := range records {
		if r.truncated {
			until = min(until, r.truncatedAt)
		}
		all = append(all, r.events...)
	}
	all = slices.DeleteFunc(all, func(m historyEvent) bool { return m.at >= until })
	// Merge the clients' histories by time. Each history is only nearly sorted, because the times of its last few entries
	// may have been taken either at the start of an event-loop step or after that step.
	slices.SortStableFunc(all, func(a, b historyEvent) int {
		switch {
		case a.at < b.at:
			return -1
		case a.at > b.at:
			return 1
		}
		return 0
	})
	end, calls := protocols.Time(0), 0
	for i := range all {
		m := &all[i]
		end = m.at
		if m.isCompletion {
			h.Completed(m.at, m.client, m.operationID, m.data)
		} else {
			h.Invoked(m.at, m.client, m.operationID, m.data)
			calls++
		}
	}
	rep := h.Finish(end)
	if until < math.MaxInt64 {
		rep.Notes = append(rep.Notes, fmt.Sprintf("linearizability was judged for the first %d operations; no more are recorded", calls))
	}
	return rep
}

// requestTotals counts the invoked and the accepted requests of some clients, and sums the hashes of the accepted requests.
type requestTotals struct{ invoked, accepted, acceptedHashSum uint64 }

// requestTracker counts and hashes the requests whose results the clients accepted, so that they can be compared with
// the requests that the replicas executed.
type requestTracker struct {
	timeCollectorID   protocols.NodeID
	invoked, accepted atomic.Uint64 // excluding the collector's requests
	acceptedHashSum   atomic.Uint64 // hash sum of all accepted requests
	incarnation       atomic.Uint32 // shared by this load's clients

	gatewayTotals requestTotals // from the gateways' last reports

	mu sync.Mutex
	// pendingClockTicks holds the outstanding requests of the client that advances ledger time. That client always has
	// outstanding requests.
	pendingClockTicks map[uint64]uint64
}

// observe receives the events of the host that runs the clients.
func (r *requestTracker) observe(_ protocols.Time, id protocols.NodeID, ev *protocols.Event) {
	if !id.IsClient() || ev.Kind != protocols.EventInvoked && ev.Kind != protocols.EventAccepted {
		return
	}
	r.incarnation.Store(node.LifeOf(ev.Timestamp))
	h := node.RequestHash(id, ev.Timestamp, ev.Digest)
	if id == r.timeCollectorID {
		r.mu.Lock()
		defer r.mu.Unlock()
		if ev.Kind == protocols.EventInvoked {
			if r.pendingClockTicks == nil {
				r.pendingClockTicks = make(map[uint64]uint64)
			}
			r.pendingClockTicks[ev.Timestamp] = h
			return
		}
		delete(r.pendingClockTicks, ev.Timestamp)
	} else if ev.Kind == protocols.EventInvoked {
		r.invoked.Add(1)
		return
	}
	if id != r.timeCollectorID {
		r.accepted.Add(1)
	}
	r.acceptedHashSum.Add(h)
}

// maxPendingClockTicks bounds the outstanding requests of the client that advances ledger time, because
// matchesExecutedHashSum tries every subset of these requests.
const maxPendingClockTicks = 12

// allAnswered reports whether all requests were answered. Only then is the set of executed requests known.
func (r *requestTracker) allAnswered() bool {
	invoked := r.invoked.Load() + r.gatewayTotals.invoked
	return invoked > 0 && invoked == r.acceptedCount() && len(r.pendingClockTicks) <= maxPendingClockTicks
}

// acceptedCount counts the requests whose results were accepted.
func (r *requestTracker) acceptedCount() uint64 {
	return r.accepted.Load() + r.gatewayTotals.accepted
}

// matchesExecutedHashSum reports whether the given hash sum of the executed requests matches the accepted requests. An
// outstanding clock tick may or may not have been executed, so the sum may also include any subset of
// pendingClockTicks.
func (r *requestTracker) matchesExecutedHashSum(executed uint64) bool {
	var open []uint64
	for _, h := range r.pendingClockTicks { //lint:allow determinism a set
		open = append(open, h)
	}
	for pick := range 1 << len(open) {
		sum := r.acceptedHashSum.Load() + r.gatewayTotals.acceptedHashSum
		for i, h := range open {
			if pick>>i&1 == 1 {
				sum += h
			}
		}
		if sum == executed {
			return true
		}
	}
	return false
}
