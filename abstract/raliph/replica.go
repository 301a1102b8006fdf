// SPDX-License-Identifier: Apache-2.0

package raliph

import (
	"time"

	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/internal/consensus/probe"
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
	row       *row
	limits    limits
	monitor   *monitor // of the current instance, from its first feedback on
	meter     probe.Meter
	measureAt protocols.Time
}

const (
	// slowTrip is the round trip above which the trial is put off, because it would take minutes to hours.
	slowTrip = 20 * time.Millisecond
	// trialParts is how many times the requests of a trial a Chain serves before it on such a network.
	trialParts = 16
)

// Start implements protocols.Node.
func (r *replica) Start(env protocols.Env, boot protocols.Boot) {
	c := r.Config()
	r.meter = probe.NewMeter(env, probe.MeterConfig{Replicas: c.Replicas, F: c.F, Min: slowTrip, Max: time.Minute, Symmetric: true})
	r.Replica.Start(env, boot)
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
	case *probe.Echo:
		if !here {
			r.Replica.Receive(e, m, v)
		} else if e.From.IsReplica() && int(e.From) < r.Config().N {
			r.meter.OnEcho(e.From, m)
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
		r.monitor.first = r.Length()
	}
	if isChain(m.Instance) && now >= r.measureAt {
		r.meter.Measure()
		r.measureAt = now.Add(r.limits.grace / periods)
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

// trialDue reports whether a Chain has to end so that Aardvark is measured. On a slow network that waits until the
// trial is a small share of the requests, unless Chain serves too few for the round trip.
func (r *replica) trialDue(w *monitor) bool {
	if w.heard < w.counted || !isChain(w.instance) || !r.unmeasured() {
		return false
	}
	served, age := r.Length()-w.first, w.heard.Sub(w.began)-r.limits.grace
	return served >= trialParts*r.row.part || age >= time.Duration(served+trialParts)*time.Duration(r.Config().N)*w.trip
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
	w.trip = r.meter.Trip()
	note := w.verdict(r.Env().Now(), r.Length(), r.Stable())
	if note == "" && r.trialDue(w) {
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
