// SPDX-License-Identifier: Apache-2.0

package raliph

import (
	"time"

	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/protocols"
)

// Notes of the EventSuspect with which a replica says why it panics; the event's View is the instance.
const (
	NoteSlow    = "slower than Aardvark"
	NoteStuck   = "no stable checkpoint"
	NoteStarved = "a client starves"
	NoteUnfair  = "clients are served unequally"
	// NoteTrial blames nobody.
	NoteTrial = "Aardvark is not measured yet"
)

// replica is a replica of the composition with its monitors.
type replica struct {
	*abstract.Replica
	row     *row
	limits  limits
	monitor *monitor // of the present instance, from its first feedback on
}

// Receive implements protocols.Node.
func (r *replica) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	here := e.Path == r.Env().Path()
	switch m := m.(type) {
	case *Feedback:
		if here && e.From.IsClient() {
			r.onFeedback(e, m)
		}
	case *Panic:
		if here && e.From.IsReplica() && int(e.From) < r.Config().N {
			r.onPanic(m)
		}
	default:
		r.Replica.Receive(e, m, v)
	}
	r.review()
}

// Timeout implements protocols.Node.
func (r *replica) Timeout(t protocols.Timer) {
	r.Replica.Timeout(t)
	r.review()
}

// serves reports whether an instance is the present one, fast, and not stopped.
func (r *replica) serves(instance uint64) bool {
	return instance == r.Number() && !isBackup(instance) && !r.Stopped()
}

// onFeedback handles FEEDBACK.
func (r *replica) onFeedback(e *protocols.Envelope, m *Feedback) {
	if !r.serves(m.Instance) {
		if !m.Answered && m.Instance <= r.Number() && !isBackup(m.Instance) {
			// It is over here. The client need not wait for a head that may never say so.
			r.Replica.Receive(e, &abstract.Panic{Instance: m.Instance, Timestamp: m.Timestamp}, protocols.Verdicts{})
		}
		return
	}
	now, k := r.Env().Now(), protocols.RequestKey{Client: e.From, Timestamp: m.Timestamp}
	if w := r.monitor; w == nil || w.instance != m.Instance || now.Sub(w.heard) >= r.limits.grace {
		r.monitor = newMonitor(r.limits, m.Instance, now, r.required(), r.executed)
	}
	if !m.Answered {
		r.monitor.sent(k, now)
		return
	}
	r.monitor.answered(k, time.Duration(min(m.Waited, uint64(r.limits.grace))), now)
}

func (r *replica) executed(k protocols.RequestKey) bool {
	_, _, done := r.Executor().Lookup(k)
	return done
}

// required is the throughput that a fast instance must reach, in requests per 1,000 s.
func (r *replica) required() uint64 {
	rate, ok := r.row.rate()
	if !ok {
		rate = r.limits.expected
	}
	return rate * r.limits.required / 1000
}

// unmeasured reports whether a throughput is to be required, and nothing says which.
func (r *replica) unmeasured() bool {
	return r.limits.required > 0 && r.limits.expected == 0 && r.row.last == 0
}

// review measures a Backup, or asks the monitors about a fast instance.
func (r *replica) review() {
	w := r.monitor
	if w == nil || !r.serves(w.instance) {
		r.monitor = nil
		if r.Number() > 0 && isBackup(r.Number()) {
			r.row.note(r.Replica, r.limits.grace)
		}
		return
	}
	note := w.verdict(r.Env().Now(), r.Length(), r.Stable())
	if note == "" && w.heard >= w.counted && isChain(w.instance) && r.unmeasured() {
		note = NoteTrial
	}
	if note != "" {
		r.Env().Emit(protocols.Event{Kind: protocols.EventSuspect, View: w.instance, Peer: protocols.Nobody, Note: note})
		m := &Panic{Instance: w.instance, Trial: note == NoteTrial}
		r.Env().Multicast(r.Config().Replicas, m)
		r.onPanic(m)
	}
}

// onPanic handles PANIC of a replica. One is enough: it could as well stop alone, and then nothing is committed. For the
// same reason the message is not repeated.
func (r *replica) onPanic(m *Panic) {
	if !r.serves(m.Instance) {
		return
	}
	if m.Trial && r.unmeasured() { // later a liar could shorten rows with it
		r.row.trial = m.Instance + 1
	}
	r.Stop(abstract.Panicked)
}

// Bounds implements protocols.Bounded.
func (r *replica) Bounds(dst []protocols.Bound) []protocols.Bound {
	dst = r.Replica.Bounds(dst)
	if w := r.monitor; w != nil {
		dst = append(dst,
			protocols.Bound{Quantity: "clients that gave feedback", Value: uint64(len(w.clients)), Max: clientsMax},
			protocols.Bound{Quantity: "requests that clients have told of", Value: uint64(len(w.open)), Max: clientsMax})
	}
	return dst
}
