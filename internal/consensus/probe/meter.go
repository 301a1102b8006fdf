// SPDX-License-Identifier: Apache-2.0

package probe

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/consensus/backoff"
	"github.com/edgebft/edgebft/protocols"
)

const (
	// minPadding and maxPadding bound the bytes of an ECHO.
	minPadding, maxPadding = 1 << 10, 64 << 10
	// pauseTrips is the number of round trips between two measurements, which bounds their share of the link.
	pauseTrips = 16
	// refreshAfter is the number of decisions or round trips after which a raised estimate is measured again, even
	// without a stall.
	refreshAfter = 128
)

var padding [maxPadding]byte

// MeterConfig configures a Meter.
type MeterConfig struct {
	// Replicas is the group 0..n-1, of which F may be faulty.
	Replicas protocols.Group
	F        int
	// Min is the round trip that the configured timeouts already allow for, and Max the bound of the estimate. If Max
	// is not above Min, the replica only replies to others.
	Min, Max time.Duration
	// Symmetric means that all replicas send similar amounts of data, so the local send backlog is part of every round
	// trip.
	Symmetric bool
}

// Meter measures how long a replica would need as the leader to send one request to all others and to get the answers
// of a quorum. That time does not depend on the current leader, so timeouts can follow it: see the package comment.
type Meter struct {
	cfg     MeterConfig
	env     protocols.Env
	own     roundTrip
	reports []time.Duration // the estimate that each replica has reported
	trip    time.Duration   // see Trip
	bytes   int             // smoothed request size

	last    Echo // the last timed ECHO, sent at sentAt
	sentAt  protocols.Time
	decided int // number of decisions since sentAt
	retryAt protocols.Time
	retries backoff.Interval

	pingedAt protocols.Time // time of the last ping that found the link idle
}

// NewMeter returns the Meter of a replica that has started in env.
func NewMeter(env protocols.Env, cfg MeterConfig) Meter {
	return Meter{cfg: cfg, env: env, reports: make([]time.Duration, len(cfg.Replicas))}
}

// Trip returns the round-trip time: the local estimate, or the estimate that f+1 replicas report if that is longer. It
// returns 0 if the configured timeouts already allow for it.
func (m *Meter) Trip() time.Duration { return m.trip }

// NoteRequest records the size of an operation that the leader has to send.
func (m *Meter) NoteRequest(bytes int) {
	if bytes = min(max(bytes, minPadding), maxPadding); m.bytes == 0 {
		m.bytes = bytes
	}
	m.bytes += (bytes - m.bytes) / 8
}

// NoteProgress records a decision or a heartbeat. It repeats the measurement now and then while the estimate is raised,
// so that a slow phase does not delay the detection of a later crash.
func (m *Meter) NoteProgress() {
	if m.trip == 0 {
		return
	}
	if m.decided++; (m.decided >= refreshAfter || m.env.Now().Sub(m.sentAt)/refreshAfter >= m.trip) && m.queued() == 0 {
		m.send()
	}
}

// Measure sends an ECHO if one is due. A replica calls it periodically while it waits for progress.
func (m *Meter) Measure() {
	if m.cfg.Max <= m.cfg.Min {
		return
	}
	now := m.env.Now()
	age, queued := now.Sub(m.sentAt), m.queued()
	if queued > 0 && m.cfg.Symmetric {
		m.raise(queued)
	}
	switch unanswered := len(m.own.probes) > 0; {
	case unanswered && queued >= age: // the ECHO is still in the send queue
		m.raise(age)
	case queued > 0 && m.pingedAt > m.sentAt && queued >= now.Sub(m.pingedAt): // the link is slow even for a ping
		m.raise(queued)
		m.send()
	case queued > 0 && !m.cfg.Symmetric: // an ECHO would measure only the local backlog
	case unanswered && now < m.retryAt:
	case unanswered || age >= pauseTrips*max(m.trip, m.cfg.Min) || m.padding() > 2*len(m.last.Padding):
		m.send()
	case m.trip > 0 && age >= m.trip && 2*m.padding() < len(m.last.Padding): // the estimate is for much larger requests
		m.send()
	}
}

// Ping asks all replicas for a reply with an unpadded ECHO, which is not timed.
func (m *Meter) Ping() {
	if backoff.Congestion(m.env, m.cfg.Replicas, m.cfg.F, 0) == 0 {
		m.pingedAt = m.env.Now()
	}
	m.env.Multicast(m.cfg.Replicas, &Echo{Trip: uint64(m.own.estimate)})
}

func (m *Meter) raise(trip time.Duration) {
	m.own.estimate = max(m.own.estimate, trip)
	m.update()
}

// queued returns the local send queue delay, or 0 if it is small for this network.
func (m *Meter) queued() time.Duration {
	return backoff.Congestion(m.env, m.cfg.Replicas, m.cfg.F, max(m.cfg.Min, m.trip/4))
}

func (m *Meter) padding() int { return max(m.bytes, minPadding) }

func (m *Meter) send() {
	echo := &Echo{Round: m.last.Round + 1, Trip: uint64(m.own.estimate), Padding: padding[:m.padding()]}
	m.last, m.sentAt, m.decided = *echo, m.env.Now(), 0
	m.retryAt = m.sentAt.Add(m.retries.Next(m.env.Rand(), max(pauseTrips*m.cfg.Min, margin*m.trip), m.cfg.Max))
	m.own.sent(m.sentAt, echo.Round, len(m.cfg.Replicas))
	m.env.Multicast(m.cfg.Replicas, echo)
}

// OnEcho handles ECHO from a replica. It reports whether Trip has fallen, so that running timers are too long.
func (m *Meter) OnEcho(from protocols.NodeID, e *Echo) (fallen bool) {
	before := m.trip
	if !e.Reply {
		m.env.Send(from, &Echo{Round: e.Round, Reply: true})
		m.reports[from] = time.Duration(e.Trip)
	} else if m.own.answer(m.env.Now(), from, e.Round, len(m.cfg.Replicas)-m.cfg.F-1) {
		m.onSample()
	}
	m.update()
	return m.trip < before
}

// onSample discards outdated reports, and repeats the measurement at once if the estimate has changed significantly.
// The repetition distinguishes a slow link from an outage, which delays only one ECHO. It also informs the leader,
// whose link is too busy to measure.
func (m *Meter) onSample() {
	m.retries.Reset()
	for id := range m.reports {
		m.reports[id] = min(m.reports[id], maxSpread*m.own.estimate)
	}
	told, estimate := time.Duration(m.last.Trip), m.own.estimate
	if len(m.own.probes) == 0 && max(told, estimate) > max(m.cfg.Min, margin*min(told, estimate)) {
		m.send()
	}
}

func (m *Meter) update() {
	reported := slices.Sorted(slices.Values(m.reports))[len(m.reports)-1-m.cfg.F]
	if m.trip = min(max(m.own.estimate, reported), m.cfg.Max); m.trip <= m.cfg.Min {
		m.trip = 0
	}
}
