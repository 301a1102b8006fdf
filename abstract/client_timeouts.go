// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/protocols"
)

const (
	// latencyMargin is the multiple of its usual latency that a client waits before it panics.
	latencyMargin = 4
	// maxTimeoutFactor bounds timeouts derived from measured latency, in multiples of client_timeout_max.
	maxTimeoutFactor = 8
	// If too few replicas answer a probe, the client waits probeWaitExtensionFactor times as long as it has waited so
	// far. It then sends at most maxUnansweredProbes further probes. It must not probe forever, because replicas of
	// older releases never answer.
	probeWaitExtensionFactor, maxUnansweredProbes = 6, 2
	// operationBytesPerTimeout is the operation size that the base timeout covers. A larger operation, such as a
	// gateway's batch, takes longer to send to all replicas and to verify, and gets one more timeout for each multiple.
	operationBytesPerTimeout = 32 << 10
	// These constants bound the latency that a client considers plausible for a correct fast instance. The bound allows
	// delta/requestsServedPerDelta for each queued request, plus plausibleRoundTrips round trips. The option delta is
	// the expected one-way delay.
	requestsServedPerDelta, plausibleRoundTrips = 8, 64
	// A link carries at least one TCP segment (bytesPerRoundTrip bytes) per round trip. At most
	// maxTransmissionRoundTrips round trips are attributed to transmission.
	bytesPerRoundTrip, maxTransmissionRoundTrips = 1460, 128

	timerResend uint32 = 0x4111
	timerPanic  uint32 = 0x4112
)

// requestTimers drives the timeouts of an attempt. The client first probes the replicas, then retransmits, then panics.
//
// Invariant: the retry timer runs only while the probing flag is set.
type requestTimers struct {
	retry probe.Retry
	// untilBackstop is Client.untilBackstop, bound once to save an allocation per request.
	untilBackstop func() time.Duration
	// timerID identifies the PANIC timer. While the client is probing, it instead identifies the timer that extends the
	// wait for replies to a probe.
	timerID      protocols.TimerID
	panicTimeout time.Duration // delay before the first PANIC, and then between PANICs

	probing            bool
	probeSent          bool // set if a probe has been sent in the current retry round
	probeWaitExtended  bool // set once the wait for replies to a probe has been extended
	leaderLacksRequest bool // the leader has reported that it does not hold the request
	unansweredProbes   int  // probes that at most f replicas answered
}

// stop cancels both timers.
func (t *requestTimers) stop(env protocols.Env) {
	if t.probing {
		t.probing = false
		t.retry.Cancel()
	}
	if t.timerID != 0 {
		env.CancelTimer(t.timerID)
		t.timerID = 0
	}
}

// latencies holds the measurements from which a client derives its timeouts.
type latencies struct {
	smoothedByKind []time.Duration // request latency, indexed like Client.kinds
	lastPosition   uint64          // history position of the last measured request
	// backupLatencies holds the last two latencies of the Backup's inner protocol. Until a fast instance commits again,
	// the client expects at least the smaller of the two as its latency. Otherwise, on a slow network, fast instances
	// would always time out before their latency could be measured. Two samples are kept because one may include a view
	// change.
	backupLatencies [2]time.Duration

	// roundTrip is the time that f+1 replicas took to answer a probe, so f faulty replicas cannot inflate it. It
	// includes queueing on the links, and is available before anything commits.
	roundTrip time.Duration
	// lastRoundTrip is like roundTrip, but is not reset when a fast instance commits.
	lastRoundTrip time.Duration
	// These fields describe the probe being timed. probeTimestamp is 0 if there is none.
	probeTimestamp  uint64
	probeRound      uint32
	probedAt        protocols.Time
	probeAnsweredBy []bool
}

// recordProbe starts a measurement of the round trip, unless one is under way for this request.
func (l *latencies) recordProbe(now protocols.Time, timestamp uint64, round uint32) {
	if l.probeTimestamp != timestamp || round < l.probeRound { // probe rounds are renumbered in each instance
		l.probeTimestamp, l.probeRound, l.probedAt = timestamp, round, now
		clear(l.probeAnsweredBy)
	}
}

// recordProbeReply counts a replica's reply to a probe. need is the number of replies that ends the measurement.
func (l *latencies) recordProbeReply(now protocols.Time, from protocols.NodeID, m *probe.Busy, need int) {
	if m.Timestamp != l.probeTimestamp || m.Timestamp == 0 || m.Round < l.probeRound {
		return
	}
	l.probeAnsweredBy[from] = true
	for _, answered := range l.probeAnsweredBy {
		if answered {
			need--
		}
	}
	if need > 0 {
		return
	}
	// Take a sample only if the reply answers the probe being timed. A reply to a later probe suggests a lost message,
	// and the elapsed time would then include a timeout.
	l.probeTimestamp = 0
	if m.Round == l.probeRound {
		sample := now.Sub(l.probedAt)
		l.roundTrip = min(max(l.roundTrip, sample), maxTimeoutFactor*sample)
		l.lastRoundTrip = l.roundTrip
	}
}

// timeoutCap returns the option client_timeout_max, raised for a slow network.
func (c *Client) timeoutCap() time.Duration {
	return probe.Bound(c.maxTimeout, c.latencies.lastRoundTrip)
}

// expectedLatency returns the latency to expect in the current instance.
func (c *Client) expectedLatency() time.Duration {
	l := &c.latencies
	network := c.kind().baseTimeout(c.cfg, l.roundTrip/2)
	estimate := max(l.smoothedByKind[c.kindIndex()], min(l.backupLatencies[0], l.backupLatencies[1]), network)
	return min(estimate, maxTimeoutFactor*c.timeoutCap()/latencyMargin)
}

// NoteInnerLatency is NoteInnerCompletion for a request that was not retransmitted.
func (c *Client) NoteInnerLatency(d time.Duration) { c.NoteInnerCompletion(d, false) }

// NoteInnerCompletion records how long the inner protocol took to order a request, even one that was too late for its
// instance. The argument retransmitted says whether the inner client sent the request more than once. Such a sample is
// ignored, except on a slow network.
func (c *Client) NoteInnerCompletion(d time.Duration, retransmitted bool) {
	// The latency of a retransmitted request may be mostly a timeout (Karn's rule). If it counted, a primary that orders
	// only retransmitted requests could inflate the timeouts of the next fast instance. It does count on a slow network,
	// where requests are retransmitted until the timeouts have adapted.
	if !retransmitted || c.timeoutCap() > c.maxTimeout {
		c.latencies.backupLatencies = [2]time.Duration{c.latencies.backupLatencies[1], d}
	}
	if c.reliesOnInnerClient() {
		c.startProbing() // the request has been ordered, so a missing RESP now indicates a problem
	}
}

// noteBackupsHaveQuota is called for every valid ABORT. If the first one arrives while the client relies on the inner
// client, the client starts to probe: the Backup may have ended, and fewer than 2f+1 replicas may send their ABORT.
func (c *Client) noteBackupsHaveQuota() {
	if c.host != nil { // with adaptive switching, only a faulty replica sends ABORT to a client
		return
	}
	if c.reliesOnInnerClient() {
		c.startProbing()
	}
	c.backupsHaveQuota = true
}

// reliesOnInnerClient reports whether the pending request is in a Backup that is not known to have a quota, and the
// client is not probing, panicking or standing by; see startTimers.
func (c *Client) reliesOnInnerClient() bool {
	return c.pending.request != nil && c.kindIndex() == c.backupKindIndex && !c.backupsHaveQuota && !c.timers.probing &&
		!c.attempt.panicked && len(c.attempt.standBySenders) <= c.cfg.F
}

// recordLatency updates the estimates after the current instance has committed the pending request at the given
// position.
func (c *Client) recordLatency(position uint64) {
	l, now, kind := &c.latencies, c.env.Now(), c.kindIndex()
	latency, served := now.Sub(c.attempt.startedAt), position-min(position, l.lastPosition)
	l.lastPosition = position
	l.roundTrip, l.lastRoundTrip = min(l.roundTrip, latency), min(l.lastRoundTrip, latency)
	if c.kinds[kind].Final {
		// In a Backup, the client's wait for admission is alternately long and short, so the estimate rises immediately
		// and falls slowly. The time spent in earlier instances counts only if the request was never retransmitted,
		// other than by the inner client. Otherwise each timeout would lengthen the next.
		if c.pending.retransmissions == 0 {
			latency = now.Sub(c.pending.invokedAt)
		}
		l.smoothedByKind[kind] = max(latency, l.smoothedByKind[kind]-l.smoothedByKind[kind]/4)
		return
	}
	// Lower the latency estimate only slowly, because radio links have occasional long delays and a needless abort is
	// costly. Lower it faster if the measured latency is far below the estimate.
	if before := c.expectedLatency(); before > latency {
		latency = min(before-(before-latency)/32, maxTimeoutFactor*latency)
	} else if before > 0 {
		latency = (before + latency) / 2
	}
	l.smoothedByKind[kind], l.backupLatencies, l.roundTrip = min(latency,
		c.plausibleLatency(served)), [2]time.Duration{}, 0
}

// plausibleLatency returns the highest latency that the network and the given number of queued requests can account
// for. Without this bound, a Byzantine replica could slow a fast instance gradually, and the timeouts would grow with
// it.
func (c *Client) plausibleLatency(queued uint64) time.Duration {
	size, trip := uint64(1+len(c.pending.request.Op)/operationBytesPerTimeout), c.latencies.lastRoundTrip
	trips := uint64(plausibleRoundTrips)
	if trip > 2*c.delta {
		// The measured round trip shows that the network is slower than the option delta assumes. Also allow time to
		// transmit the queued requests.
		trips += min(queued*uint64(len(c.pending.request.Op)/bytesPerRoundTrip), maxTransmissionRoundTrips)
	}
	return c.delta/requestsServedPerDelta*time.Duration(min(queued*size, maxTrackedClients)) + time.Duration(trips)*trip
}

// timeouts returns the delays after which the client retransmits its request and panics.
func (c *Client) timeouts() (resend, panicAfter time.Duration) {
	usual := c.expectedLatency()
	first := c.kind().baseTimeout(c.cfg, c.delta) * time.Duration(1+len(c.pending.request.Op)/operationBytesPerTimeout)
	doubled := min(first<<min(c.switchesSinceCommit/len(c.kinds), 16), c.maxTimeout)
	return max(min(first, c.maxTimeout)/2, (latencyMargin-1)*usual), max(doubled, latencyMargin*usual)
}

// startTimers sets the timers of a request that has just been sent to the current instance.
func (c *Client) startTimers() {
	if c.kindIndex() != c.backupKindIndex || c.backupsHaveQuota {
		c.startProbing()
		return
	}
	// The inner client has its own probes and retransmissions. Additional ones would only delay a view change.
	c.timers.stop(c.env)
	_, panicAfter := c.timeouts()
	c.timers.panicTimeout = max(panicAfter, 2*c.timeoutCap())
	c.setTimer(c.timers.panicTimeout, timerPanic)
}

// startProbing sets the timer after which the client probes, retransmits and panics.
func (c *Client) startProbing() {
	c.timers.stop(c.env)
	kind := c.kind()
	resend, panicAfter := c.timeouts()
	c.timers.panicTimeout = panicAfter

	// The client considers a fast instance to be making progress only if all replicas report progress. The leader's
	// report is not required: it would be delayed by the same queue as the request, and the others' progress shows that
	// the leader is up.
	need, to := c.cfg.N, protocols.Nobody
	switch {
	case kind.Final:
		need = protocols.WeakQuorum(c.cfg.F)
	case kind.Queues:
		need, to = c.cfg.N-1, 0
	}
	limit := max(c.timeoutCap(), panicAfter)
	if c.detectsStarvation() { // probe early enough, however far a leader has raised the expected latency
		resend, limit = min(resend, c.maxTimeout), c.maxTimeout
	}
	c.attempt.retryStarted = true
	c.timers.retry = probe.NewRetry(c.env, probe.Config{
		Replicas: c.cfg.Replicas, Timeout: resend, Max: limit, Need: need, Timer: timerResend, Host: c.host,
		UntilBackstop: c.timers.untilBackstop,
	})
	c.timers.retry.Start(c.pending.request.Timestamp, to, 0)
	if !c.attempt.called {
		c.timers.retry.Hold()
	}
	if c.pending.starved {
		c.timers.retry.Backdate(c.timeoutCap())
	}
	c.timers.probing, c.timers.unansweredProbes = true, 0
	c.timers.probeSent, c.timers.leaderLacksRequest, c.timers.probeWaitExtended = false, false, false
}

// onBusy handles BUSY.
func (c *Client) onBusy(from protocols.NodeID, m *probe.Busy) {
	measuring := c.latencies.probeTimestamp != 0
	c.latencies.recordProbeReply(c.env.Now(), from, m, protocols.WeakQuorum(c.cfg.F))
	// If this reply completed the measurement of the round trip, wait just one more round trip for the remaining
	// replies.
	if c.timers.probing && c.timers.timerID != 0 && measuring && c.latencies.probeTimestamp == 0 {
		c.env.CancelTimer(c.timers.timerID)
		c.setTimer(c.latencies.lastRoundTrip, timerResend)
	}
	switch {
	case m.Leads:
		c.primaryHint = from
		c.hintPrimary()
	case !c.timers.probing:
	case from == 0 && c.kind().Queues:
		c.timers.leaderLacksRequest = m.Timestamp == c.pending.request.Timestamp && m.Stalled && !m.Held &&
			c.timers.probeSent
	default:
		// Treat every replica as holding the request (Held), so that only its report of progress counts. While a client
		// waits in the admission queue, no replica holds its request, and that is not a fault.
		c.timers.retry.OnBusy(from, &probe.Busy{Timestamp: m.Timestamp, Stalled: m.Stalled, Held: true})
		if c.detectsStarvation() && c.timers.retry.Starved() {
			c.pending.starved = true
			c.sendPanic(true)
		}
	}
}

// detectsStarvation reports whether the client aborts the current instance as soon as its request is starved. On a slow
// network, the pause between two requests looks like a stall, so only the ordinary timeouts apply there.
func (c *Client) detectsStarvation() bool { return !c.kind().Final && c.timeoutCap() == c.maxTimeout }

// hintPrimary passes the replica that claims to be the inner protocol's primary to the Backup's caller.
func (c *Client) hintPrimary() {
	caller, ok := c.callers[c.kindIndex()].(interface {
		Hint(primary protocols.NodeID)
	})
	if ok && c.pending.request != nil && c.primaryHint != 0 {
		caller.Hint(c.primaryHint)
		c.primaryHint = 0
	}
}

// onResendTimer sends a probe, or retransmits the request if the last probe showed no progress. If a message was merely
// lost, the retransmission avoids a switch.
func (c *Client) onResendTimer(t protocols.Timer) {
	if !c.timers.probing || c.timers.retry.Postpone(t) {
		return
	}
	c.timers.timerID = 0
	if c.timers.probeSent && c.latencies.probeTimestamp != 0 && !c.timers.probeWaitExtended {
		// The probe is still unanswered, so the round trip may exceed the timeout. Wait longer, because another probe
		// would only queue behind this one.
		extension := min(probeWaitExtensionFactor*c.env.Now().Sub(c.attempt.startedAt), 2*c.timeoutCap())
		c.timers.probeWaitExtended = true
		c.setTimer(extension, timerResend)
		return
	}
	to, now := c.timers.retry.OnTimeout(t, c.cfg.Replicas), c.env.Now()
	c.timers.probeSent = !c.timers.probeSent
	if c.timers.probeSent {
		c.attempt.contactedAllReplicas = true
		c.latencies.recordProbe(now, t.Arg, c.timers.retry.Round())
	} else if c.timers.leaderLacksRequest {
		to = c.uncongestedReplicas(c.attempt.startedAt)
	}
	resend, panicAfter := c.timeouts()
	switch waited := now.Sub(c.attempt.startedAt); {
	case len(to) == 0 || waited < (latencyMargin-1)*c.expectedLatency():
	case c.latencies.probeTimestamp != 0 && c.timers.unansweredProbes < maxUnansweredProbes:
		c.timers.unansweredProbes++
	default:
		c.timers.stop(c.env)
		if len(to) == c.cfg.N { // no earlier copy of the request is still queued
			c.call()
		}
		c.setTimer(max(panicAfter-resend, waited/(latencyMargin-1)), timerPanic)
	}
}

// onPanicTimer sends PANIC. It postpones the first PANIC if probes have raised the expected latency in the meantime.
func (c *Client) onPanicTimer() {
	if !c.attempt.panicked {
		waited := min(c.env.Now().Sub(c.attempt.startedAt), c.timeoutCap())
		c.timers.panicTimeout = max(c.timers.panicTimeout, latencyMargin*c.expectedLatency(), waited)
		if left := latencyMargin*c.expectedLatency() - c.env.Now().Sub(c.attempt.startedAt); left > 0 {
			c.setTimer(left, timerPanic)
			return
		}
	}
	c.sendPanic(false)
}

// uncongestedReplicas returns the replicas whose send queue holds no message sent at or before the given time.
func (c *Client) uncongestedReplicas(since protocols.Time) protocols.Group {
	return slices.DeleteFunc(slices.Clone(c.cfg.Replicas), func(id protocols.NodeID) bool {
		d := protocols.QueueDelay(c.env, id)
		return d > 0 && d >= c.env.Now().Sub(since)
	})
}

// baseTimeout is the time after which a client of this kind panics, before any backoff.
func (k *Kind) baseTimeout(c *protocols.Config, delta time.Duration) time.Duration {
	return time.Duration(k.Delays(c.N, c.F)) * delta
}
