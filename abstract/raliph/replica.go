// SPDX-License-Identifier: Apache-2.0

package raliph

import (
	"time"

	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/protocols"
)

// These notes give the reason for a replica's PANIC in an EventSuspect. The event's View is the instance.
const (
	NoteSlow    = "slower than Aardvark"
	NoteStuck   = "no stable checkpoint"
	NoteStarved = "a client starves"
	NoteUnfair  = "clients are served unequally"
	// NoteTrial reports that the replica aborts Chain only to measure Aardvark's throughput. It does not indicate a
	// fault.
	NoteTrial = "Aardvark is not measured yet"
)

// replica is a replica of the composition with its monitors.
type replica struct {
	*abstract.Replica
	sequence          *backupSequence
	limits            limits
	monitor           *monitor // nil until the current instance gets its first feedback
	roundTripMeter    probe.Meter
	nextMeasurementAt protocols.Time
}

const (
	// slowRoundTrip is the round-trip time above which the trial of Aardvark is postponed, because it would take
	// minutes to hours.
	slowRoundTrip = 20 * time.Millisecond
	// aardvarkTrialDelayFactor postpones the trial, the Backup that measures Aardvark's throughput, on a slow network.
	// Chain first serves this many times as many requests as the trial will.
	aardvarkTrialDelayFactor = 16
)

// Start implements protocols.Node.
func (r *replica) Start(env protocols.Env, boot protocols.Boot) {
	c := r.Config()
	r.roundTripMeter = probe.NewMeter(env, probe.MeterConfig{
		Replicas: c.Replicas, F: c.F, Min: slowRoundTrip, Max: time.Minute, Symmetric: true,
	})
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
			r.roundTripMeter.OnEcho(e.From, m)
		}
	default:
		r.Replica.Receive(e, m, v)
	}
	r.runMonitors()
}

// Timeout implements protocols.Node.
func (r *replica) Timeout(t protocols.Timer) {
	r.Replica.Timeout(t)
	r.runMonitors()
}

// isRunningFastInstance reports whether an instance is current, not a Backup, and not stopped.
func (r *replica) isRunningFastInstance(instance uint64) bool {
	return instance == r.Number() && !isBackup(instance) && !r.Stopped()
}

// onFeedback handles FEEDBACK.
func (r *replica) onFeedback(e *protocols.Envelope, m *Feedback) {
	if !r.isRunningFastInstance(m.Instance) {
		if !m.Answered && m.Instance <= r.Number() && !isBackup(m.Instance) {
			// The instance has stopped. Treat the feedback as a PANIC, so that the client need not wait for a head that
			// may never reply.
			r.Replica.Receive(e, &abstract.Panic{Instance: m.Instance, Timestamp: m.Timestamp}, protocols.Verdicts{})
		}
		return
	}
	now, k := r.Env().Now(), protocols.RequestKey{Client: e.From, Timestamp: m.Timestamp}
	if w := r.monitor; w == nil || w.instance != m.Instance || now.Sub(w.lastFeedbackAt) >= r.limits.gracePeriod {
		r.monitor = newMonitor(r.limits, m.Instance, now, r.requiredRate(), r.isExecuted)
		r.monitor.initialLength = r.Length()
	}
	if isChain(m.Instance) && now >= r.nextMeasurementAt {
		r.roundTripMeter.Measure()
		r.nextMeasurementAt = now.Add(r.limits.gracePeriod / measurementsPerGracePeriod)
	}
	if !m.Answered {
		r.monitor.recordRequest(k, now)
		return
	}
	r.monitor.recordReplies(k, time.Duration(min(m.Waited, uint64(r.limits.gracePeriod))), now)
}

func (r *replica) isExecuted(k protocols.RequestKey) bool {
	_, _, done := r.Executor().Lookup(k)
	return done
}

// requiredRate is the throughput that a fast instance must reach, in requests per 1,000 s.
func (r *replica) requiredRate() uint64 {
	rate, ok := r.sequence.rate()
	if !ok {
		rate = r.limits.expectedRate
	}
	return rate * r.limits.requiredRatePerMille / 1000
}

// needsAardvarkTrial reports whether the throughput check is enabled but has neither a measured nor a configured
// baseline.
func (r *replica) needsAardvarkTrial() bool {
	return r.limits.requiredRatePerMille > 0 && r.limits.expectedRate == 0 && r.sequence.lastBackup == 0
}

// aardvarkTrialDue reports whether Chain must abort for a trial, a Backup that measures Aardvark's throughput. On a
// slow network, the trial waits until Chain has served many more requests than the trial will. It starts earlier if
// Chain is slower than the round-trip time explains.
func (r *replica) aardvarkTrialDue(w *monitor) bool {
	if w.lastFeedbackAt < w.periodStart || !isChain(w.instance) || !r.needsAardvarkTrial() {
		return false
	}
	served, age := r.Length()-w.initialLength, w.lastFeedbackAt.Sub(w.firstFeedbackAt)-r.limits.gracePeriod
	return served >= aardvarkTrialDelayFactor*r.sequence.quotaPerBackup ||
		age >= time.Duration(served+aardvarkTrialDelayFactor)*time.Duration(r.Config().N)*w.roundTrip
}

// runMonitors measures the current Backup, or checks the current fast instance and aborts it if a check fails.
func (r *replica) runMonitors() {
	w := r.monitor
	if w == nil || !r.isRunningFastInstance(w.instance) {
		r.monitor = nil
		if r.Number() > 0 && isBackup(r.Number()) {
			r.sequence.measure(r.Replica, r.limits.gracePeriod)
		}
		return
	}
	w.roundTrip = r.roundTripMeter.Trip()
	note := w.abortReason(r.Env().Now(), r.Length(), r.Stable())
	if note == "" && r.aardvarkTrialDue(w) {
		note = NoteTrial
	}
	if note != "" {
		r.Env().Emit(protocols.Event{
			Kind: protocols.EventSuspect, View: w.instance, Peer: protocols.Nobody, Note: note,
		})
		m := &Panic{Instance: w.instance, Trial: note == NoteTrial}
		r.Env().Multicast(r.Config().Replicas, m)
		r.onPanic(m)
	}
}

// onPanic handles REPLICA-PANIC. A single message stops the instance, because the sender could block all commits anyway
// by stopping alone. For the same reason the message is not retransmitted.
func (r *replica) onPanic(m *Panic) {
	if !r.isRunningFastInstance(m.Instance) {
		return
	}
	if m.Trial && r.needsAardvarkTrial() {
		// A trial runs a single Backup to measure Aardvark, instead of a whole sequence of Backups. Accept it only
		// before the first measurement, or a Byzantine replica could request trials to shorten every sequence.
		r.sequence.trialBackup = m.Instance + 1
	}
	r.Stop(abstract.Panicked)
}

// Bounds implements protocols.Bounded.
func (r *replica) Bounds(dst []protocols.Bound) []protocols.Bound {
	dst = r.Replica.Bounds(dst)
	if w := r.monitor; w != nil {
		dst = append(dst,
			protocols.Bound{Quantity: "clients that gave feedback", Value: uint64(len(w.clients)), Max: maxTrackedClients},
			protocols.Bound{
				Quantity: "requests announced in client feedback", Value: uint64(len(w.outstanding)), Max: maxTrackedClients,
			})
	}
	return dst
}
