// SPDX-License-Identifier: Apache-2.0

package probe

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/consensus/backoff"
	"github.com/edgebft/edgebft/protocols"
)

const (
	// minPaddingBytes and maxPaddingBytes bound the size of an ECHO's padding, in bytes.
	minPaddingBytes, maxPaddingBytes = 1 << 10, 64 << 10
	// roundTripsBetweenEchoes is the pause between two measurements, in round trips. The pause limits the share of the
	// link's bandwidth that is spent on measurements.
	roundTripsBetweenEchoes = 16
	// remeasureThreshold is the number of decisions, or of round trips, after which the round-trip time is measured again
	// even without a stall. It applies only while the estimate exceeds MeterConfig.Min.
	remeasureThreshold = 128
)

var padding [maxPaddingBytes]byte

// MeterConfig configures a Meter.
type MeterConfig struct {
	// Replicas is the group 0..n-1, of which F may be faulty.
	Replicas protocols.Group
	F        int
	// Min is the longest round trip that the configured timeouts already allow for. Max is the upper bound of the
	// estimate. If Max is not above Min, the replica measures nothing, and only answers the ECHOs of other replicas.
	Min, Max time.Duration
	// Symmetric means that all replicas send similar amounts of data, so the local send backlog is part of every round
	// trip.
	Symmetric bool
}

// Meter measures the round trip that this replica would have as the leader: the time to send one request to all
// replicas and get answers from a quorum. The current leader cannot influence that time, so timeouts can safely be
// derived from it; see the package comment.
type Meter struct {
	cfg                MeterConfig
	env                protocols.Env
	localRTT           rttEstimator
	reportedRoundTrips []time.Duration // the estimate that each replica has reported
	roundTrip          time.Duration   // see Trip
	requestBytes       int             // smoothed request size

	lastEcho           Echo // the last ECHO sent for a measurement, at sentAt
	sentAt             protocols.Time
	decisionsSinceEcho int // number of decisions since sentAt
	retryAt            protocols.Time
	retryBackoff       backoff.Interval

	pingedAt protocols.Time // time of the last ping that found the link idle
}

// NewMeter returns the Meter of a replica that has started in env.
func NewMeter(env protocols.Env, cfg MeterConfig) Meter {
	return Meter{cfg: cfg, env: env, reportedRoundTrips: make([]time.Duration, len(cfg.Replicas))}
}

// Trip returns the round-trip time: the local estimate, or the estimate that f+1 replicas report if that is longer. It
// returns 0 if the round trip is at most MeterConfig.Min.
func (m *Meter) Trip() time.Duration { return m.roundTrip }

// NoteRequest records the size of an operation that the leader has to send.
func (m *Meter) NoteRequest(bytes int) {
	bytes = min(max(bytes, minPaddingBytes), maxPaddingBytes)
	if m.requestBytes == 0 {
		m.requestBytes = bytes
	}
	m.requestBytes += (bytes - m.requestBytes) / 8
}

// NoteProgress records a decision or a heartbeat. While the estimate exceeds MeterConfig.Min, it periodically repeats
// the measurement. Otherwise an estimate from a slow phase would delay the detection of a later crash.
func (m *Meter) NoteProgress() {
	if m.roundTrip == 0 {
		return
	}
	m.decisionsSinceEcho++
	if (m.decisionsSinceEcho >= remeasureThreshold ||
		m.env.Now().Sub(m.sentAt)/remeasureThreshold >= m.roundTrip) && m.queueDelay() == 0 {
		m.sendEcho()
	}
}

// Measure sends an ECHO if one is due. A replica calls it periodically while it waits for progress.
func (m *Meter) Measure() {
	if m.cfg.Max <= m.cfg.Min {
		return
	}
	now := m.env.Now()
	age, queued := now.Sub(m.sentAt), m.queueDelay()
	if queued > 0 && m.cfg.Symmetric {
		m.raiseEstimate(queued)
	}
	switch unanswered := len(m.localRTT.probes) > 0; {
	case unanswered && queued >= age: // the ECHO is still in the send queue
		m.raiseEstimate(age)
	case queued > 0 && m.pingedAt > m.sentAt && queued >= now.Sub(m.pingedAt): // even the last ping is still queued
		m.raiseEstimate(queued)
		m.sendEcho()
	case queued > 0 && !m.cfg.Symmetric: // an ECHO would measure only the local backlog
	case unanswered && now < m.retryAt:
	case unanswered || age >= roundTripsBetweenEchoes*max(m.roundTrip, m.cfg.Min) ||
		m.paddingSize() > 2*len(m.lastEcho.Padding):
		m.sendEcho()
	case m.roundTrip > 0 && age >= m.roundTrip && 2*m.paddingSize() < len(m.lastEcho.Padding):
		// The last ECHO was padded for much larger requests than the current ones, so measure again.
		m.sendEcho()
	}
}

// Ping sends an unpadded ECHO to all replicas, to make them reply. This round trip is not measured.
func (m *Meter) Ping() {
	if backoff.Congestion(m.env, m.cfg.Replicas, m.cfg.F, 0) == 0 {
		m.pingedAt = m.env.Now()
	}
	m.env.Multicast(m.cfg.Replicas, &Echo{Trip: uint64(m.localRTT.estimate)})
}

func (m *Meter) raiseEstimate(trip time.Duration) {
	m.localRTT.estimate = max(m.localRTT.estimate, trip)
	m.updateRoundTrip()
}

// queueDelay returns the local send queue delay, or 0 if it is small for this network.
func (m *Meter) queueDelay() time.Duration {
	return backoff.Congestion(m.env, m.cfg.Replicas, m.cfg.F, max(m.cfg.Min, m.roundTrip/4))
}

func (m *Meter) paddingSize() int { return max(m.requestBytes, minPaddingBytes) }

func (m *Meter) sendEcho() {
	echo := &Echo{Round: m.lastEcho.Round + 1, Trip: uint64(m.localRTT.estimate), Padding: padding[:m.paddingSize()]}
	m.lastEcho, m.sentAt, m.decisionsSinceEcho = *echo, m.env.Now(), 0
	m.retryAt = m.sentAt.Add(m.retryBackoff.Next(m.env.Rand(), max(roundTripsBetweenEchoes*m.cfg.Min, timeoutFactor*m.roundTrip),
		m.cfg.Max))
	m.localRTT.recordProbe(m.sentAt, echo.Round, len(m.cfg.Replicas))
	m.env.Multicast(m.cfg.Replicas, echo)
}

// OnEcho handles an ECHO from a replica. It reports whether [Meter.Trip] has decreased, in which case the caller's
// running timers are too long.
func (m *Meter) OnEcho(from protocols.NodeID, e *Echo) (fallen bool) {
	before := m.roundTrip
	if !e.Reply {
		m.env.Send(from, &Echo{Round: e.Round, Reply: true})
		m.reportedRoundTrips[from] = time.Duration(e.Trip)
	} else if m.localRTT.recordAnswer(m.env.Now(), from, e.Round, len(m.cfg.Replicas)-m.cfg.F-1) {
		m.onRoundTripSample()
	}
	m.updateRoundTrip()
	return m.roundTrip < before
}

// onRoundTripSample handles a completed round-trip measurement. It caps the estimates that other replicas have
// reported, because they may be outdated.
//
// If the local estimate has changed significantly, it sends another ECHO at once, for two reasons. First, an outage
// delays only one ECHO, so a second measurement distinguishes an outage from a slow link. Second, the ECHO carries the
// new estimate to the leader, whose link is too busy for its own measurements.
func (m *Meter) onRoundTripSample() {
	m.retryBackoff.Reset()
	for id := range m.reportedRoundTrips {
		m.reportedRoundTrips[id] = min(m.reportedRoundTrips[id], maxEstimateRatio*m.localRTT.estimate)
	}
	told, estimate := time.Duration(m.lastEcho.Trip), m.localRTT.estimate
	if len(m.localRTT.probes) == 0 && max(told, estimate) > max(m.cfg.Min, timeoutFactor*min(told, estimate)) {
		m.sendEcho()
	}
}

func (m *Meter) updateRoundTrip() {
	reported := slices.Sorted(slices.Values(m.reportedRoundTrips))[len(m.reportedRoundTrips)-1-m.cfg.F]
	if m.roundTrip = min(max(m.localRTT.estimate, reported), m.cfg.Max); m.roundTrip <= m.cfg.Min {
		m.roundTrip = 0
	}
}
