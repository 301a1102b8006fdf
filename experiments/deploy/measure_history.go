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

// maxRecorded bounds the recorded operations of one client process. Each takes about 200 bytes.
const maxRecorded = 1 << 20

// clientHistory is the history of one client process. Only its event loop writes it.
type clientHistory struct {
	list      []historyEvent
	truncated bool           // operations are missing
	until     protocols.Time // when the first missing operation was invoked
}

// historyEvent is an invocation or a completion.
type historyEvent struct {
	at           protocols.Time
	client       protocols.NodeID
	id           uint64
	data         []byte
	isCompletion bool
}

func (r *clientHistory) invoked(at protocols.Time, client protocols.NodeID, id uint64, op []byte) {
	if r.truncated {
		return
	}
	if len(r.list) >= 2*maxRecorded {
		r.truncated, r.until = true, at
		return
	}
	r.list = append(r.list, historyEvent{at: at, client: client, id: id, data: op})
}

func (r *clientHistory) completed(at protocols.Time, client protocols.NodeID, c protocols.Completion) {
	if !r.truncated {
		r.list = append(r.list, historyEvent{at: at, client: client, id: c.ID, data: c.Result, isCompletion: true})
	}
}

// unknownValue is the value of a register before any result has shown it.
type unknownValue struct{}

// registerModel is the porcupine model of key-value clients whose registers may hold values of earlier clients.
func registerModel() observe.Model {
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

// linearizable checks the register histories up to the time at which the first of them was truncated.
func linearizable(records []*clientHistory, timeout time.Duration) observe.Report {
	var all []historyEvent
	h := observe.NewHistories(observe.NewWindows(registerModel(), timeout, 6*timeout))
	until := protocols.Time(math.MaxInt64)
	for _, r := range records {
		if r.truncated {
			until = min(until, r.until)
		}
		all = append(all, r.list...)
	}
	all = slices.DeleteFunc(all, func(m historyEvent) bool { return m.at >= until })
	// The lists are sorted by time, apart from the last few entries, whose times were taken at the beginning
	// of a step or after it.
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
			h.Completed(m.at, m.client, m.id, m.data)
		} else {
			h.Invoked(m.at, m.client, m.id, m.data)
			calls++
		}
	}
	rep := h.Finish(end)
	if until < math.MaxInt64 {
		rep.Notes = append(rep.Notes, fmt.Sprintf("linearizability was judged for the first %d operations; no more are recorded", calls))
	}
	return rep
}

// tally counts the invoked and the accepted requests of some clients, and sums the hashes of the accepted requests.
type tally struct{ invoked, accepted, sum uint64 }

// requests sums the requests whose results clients accepted, for comparison with the executed requests.
type requests struct {
	collector         protocols.NodeID
	invoked, accepted atomic.Uint64 // excluding the collector's requests
	sum               atomic.Uint64 // hash sum of all accepted requests
	incarnation       atomic.Uint32 // shared by this load's clients

	relayed tally // from the gateways' last reports

	mu    sync.Mutex
	ticks map[uint64]uint64 // outstanding requests of the clock report collector, which always has some
}

// observe is the observer of the host that runs the clients.
func (r *requests) observe(_ protocols.Time, id protocols.NodeID, ev *protocols.Event) {
	if !id.IsClient() || ev.Kind != protocols.EventInvoked && ev.Kind != protocols.EventAccepted {
		return
	}
	r.incarnation.Store(node.LifeOf(ev.Timestamp))
	h := node.RequestHash(id, ev.Timestamp, ev.Digest)
	if id == r.collector {
		r.mu.Lock()
		defer r.mu.Unlock()
		if ev.Kind == protocols.EventInvoked {
			if r.ticks == nil {
				r.ticks = make(map[uint64]uint64)
			}
			r.ticks[ev.Timestamp] = h
			return
		}
		delete(r.ticks, ev.Timestamp)
	} else if ev.Kind == protocols.EventInvoked {
		r.invoked.Add(1)
		return
	}
	if id != r.collector {
		r.accepted.Add(1)
	}
	r.sum.Add(h)
}

// maxTicks bounds the collector's outstanding requests, because matchesExecuted tries every subset of them.
const maxTicks = 12

// allAnswered reports whether all requests were answered, so that the executed ones are known.
func (r *requests) allAnswered() bool {
	invoked := r.invoked.Load() + r.relayed.invoked
	return invoked > 0 && invoked == r.results() && len(r.ticks) <= maxTicks
}

// results counts the requests whose results were accepted.
func (r *requests) results() uint64 {
	return r.accepted.Load() + r.relayed.accepted
}

// matchesExecuted reports whether the hash sum of the executed requests equals the sum of the accepted requests plus
// some subset of the collector's outstanding requests, which may have been executed without a reply.
func (r *requests) matchesExecuted(executed uint64) bool {
	var open []uint64
	for _, h := range r.ticks { //lint:allow determinism a set
		open = append(open, h)
	}
	for pick := range 1 << len(open) {
		sum := r.sum.Load() + r.relayed.sum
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
