// SPDX-License-Identifier: Apache-2.0

package critical

import (
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// prunePeriod is the interval at which steps older than Recorder.horizon are freed.
const prunePeriod = int64(time.Second)

// Recorder builds the graph of which step caused which. Edges point from effect to cause, so the garbage collector
// frees every step that has no pending effect. Prune cuts off the remaining steps once they are older than horizon.
type Recorder struct {
	// Current is the running step.
	Current *Step

	horizon               int64
	requests              map[protocols.RequestKey]*request
	operations            map[operationKey]*request
	latestOperation       map[protocols.NodeID]operationKey // the latest operation of each client
	latestRequest         map[protocols.NodeID]*request     // the latest request of each client
	scanner               scanner
	lastPrunedPeriod      int64
	stepsWithOlderTrigger []*Step // steps whose triggering step lies in an earlier prunePeriod
}

type operationKey struct {
	client protocols.NodeID
	id     uint64
}

// NewRecorder returns a recorder for operations that take at most horizon.
func NewRecorder(horizon time.Duration) *Recorder {
	return &Recorder{
		horizon: int64(horizon), requests: map[protocols.RequestKey]*request{}, operations: map[operationKey]*request{},
		latestOperation: map[protocols.NodeID]operationKey{}, latestRequest: map[protocols.NodeID]*request{}, scanner: scanner{},
	}
}

// Begin starts a step. trigger is nil if no other step caused it.
func (r *Recorder) Begin(lane int32, start int64, trigger *Edge) {
	s := &Step{Lane: lane, Start: start, End: start}
	r.Current = s
	if trigger == nil {
		return
	}
	s.trigger = *trigger
	if trigger.Kind == Check {
		trigger.From.checkResult = s
	}
	if trigger.From.Start/prunePeriod < start/prunePeriod {
		r.stepsWithOlderTrigger = append(r.stepsWithOlderTrigger, s)
	}
	for _, q := range trigger.requests {
		if q.isOpen() && q.receivingStep(lane) == nil {
			q.receivingSteps = append(q.receivingSteps, s)
		}
	}
}

// Prune frees the steps and requests that are older than the recorder's horizon. Steps that are recorded after this
// call must start at or after now.
func (r *Recorder) Prune(now int64) {
	if now/prunePeriod <= r.lastPrunedPeriod {
		return
	}
	r.lastPrunedPeriod = now / prunePeriod
	expired := func(s *Step) bool { return s.Start < now-r.horizon }
	r.stepsWithOlderTrigger = slices.DeleteFunc(r.stepsWithOlderTrigger, func(s *Step) bool {
		if expired(s) {
			s.trigger, s.checkResult = Edge{}, nil
		}
		return expired(s)
	})
	maps.DeleteFunc(r.requests, func(_ protocols.RequestKey, q *request) bool { return q.expire(expired) })
	maps.DeleteFunc(r.operations, func(_ operationKey, q *request) bool { return q.expire(expired) })
}

// expire drops a request's references to its steps if the request is closed or its invoking step has expired. It
// reports whether it did.
func (r *request) expire(expired func(*Step) bool) bool {
	if r.isOpen() && !expired(r.invokingStep) {
		return false
	}
	*r = request{}
	return true
}

// Send returns the edge of a message or post of the current step. A client's message that names no request, such as a
// submission to a gateway, belongs to the client's latest operation.
func (r *Recorder) Send(kind Kind, from protocols.NodeID, m protocols.Message) Edge {
	e := Edge{Kind: kind, From: r.Current}
	r.scanner.scan(reflect.ValueOf(m), maxDepth, func(key protocols.RequestKey, whole bool) {
		if whole && key.Client == from && !r.requests[key].isOpen() && r.latestRequest[from].isOpen() {
			r.requests[key] = r.latestRequest[from] // the same request, with a new timestamp from a nested client
		}
		if q := r.requests[key]; q.isOpen() {
			e.requests = append(e.requests, q)
			e.carriesWholeRequests = e.carriesWholeRequests || whole && kind == Message
		}
	})
	if op := r.operations[r.latestOperation[from]]; op != nil && e.requests == nil {
		e.requests = []*request{op}
	}
	return e
}

// Observe records that a client invokes a request or accepts its result.
func (r *Recorder) Observe(ev *protocols.Event) {
	key := protocols.RequestKey{Client: ev.Client, Timestamp: ev.Timestamp}
	switch ev.Kind {
	case protocols.EventInvoked:
		if !r.requests[key].isOpen() {
			r.requests[key] = &request{invokingStep: r.Current}
			r.latestRequest[key.Client] = r.requests[key]
		}
	case protocols.EventAccepted:
		if q := r.requests[key]; q.isOpen() {
			r.Current.accepted = &acceptedRequest{q.invokingStep.Start, splitRequestLatency(q, r.Current)}
			*q = request{}
			delete(r.requests, key)
		}
	}
}

// Invoke records that the load generator starts an operation.
func (r *Recorder) Invoke(client protocols.NodeID, id uint64) {
	key := operationKey{client, id}
	r.operations[key], r.latestOperation[client] = &request{invokingStep: r.Current, receivingSteps: []*Step{r.Current}}, key
}

// Complete returns the latency split of an operation that ends in the current step, or zero if the operation has
// expired.
func (r *Recorder) Complete(client protocols.NodeID, id uint64) (split Split) {
	key := operationKey{client, id}
	if op := r.operations[key]; op != nil {
		split = splitOperationLatency(op, r.Current)
		*op = request{}
		delete(r.operations, key)
	}
	return split
}
