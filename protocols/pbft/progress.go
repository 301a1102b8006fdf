// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"time"

	"github.com/edgebft/edgebft/internal/consensus/backoff"
	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/protocols"
)

// progressMonitor measures the pace of ordering and decides when to suspect the primary. Safety depends on none of its
// fields. It suspects no primary during a view change, or if OrdererConfig.ExternalTrigger is set.
type progressMonitor struct {
	timeouts backoff.Timeout // adaptive timeout for suspecting the primary
	fairness probe.Progress  // distinguishes a censored request from a long queue
	rttMeter probe.Meter     // measures the round trip to a quorum
	timer    protocols.TimerID

	awaitingDelivery bool           // a request or proposal is outstanding
	waitingSince     protocols.Time // start of the current timeout
	lastDeliveryAt   protocols.Time // when a new request was last delivered
	latency          time.Duration  // moving average of the time from accepting a proposal to delivering it
	minLatency       time.Duration  // lowest recent latency of a slot

	lastReceivedAt []protocols.Time // time of the latest message, by replica
	pingedAt       protocols.Time   // see pingIfPrimaryIsSilent
	pingedView     uint64
	pingRepeated   bool // the primary has outlived an earlier ping in pingedView
}

// Lower bounds of the resend period and of the progress timeout, in measured round trips.
const minRoundTripsPerResend, minRoundTripsPerTimeout = 2, 8

// halvedTimeoutMarker is the argument of a progress timer that a failpoint set to half the timeout.
const halvedTimeoutMarker = 1

// ProgressTimeout returns how long this replica currently waits for progress before it suspects the primary.
func (o *Orderer) ProgressTimeout() time.Duration {
	return o.progress.timeouts.AtLeast(minRoundTripsPerTimeout * o.progress.rttMeter.Trip())
}

// RoundTrip returns the measured time to send a request to all replicas and to get the answers of a quorum. On a fast
// network, where that time is at most half of OrdererConfig.Resend, it returns 0.
func (o *Orderer) RoundTrip() time.Duration { return o.progress.rttMeter.Trip() }

// onEcho handles ECHO, and restarts the timers if they were set for a slower network.
func (o *Orderer) onEcho(from protocols.NodeID, m *probe.Echo) {
	if !o.progress.rttMeter.OnEcho(from, m) {
		return
	}
	o.resetResendBackoff()
	if o.progress.timer != 0 {
		// Fire the progress timer now. onProgressTimeout rearms it for the rest of the shorter timeout.
		o.cancelTimer(&o.progress.timer)
		o.progress.timer = o.env.SetTimer(0, timerProgress, 0)
	}
	if o.viewChange.timer != 0 {
		o.cancelTimer(&o.viewChange.timer)
		o.armNewViewTimer()
	}
}

// watchProgress keeps the progress timer running while a request or proposal is outstanding. The primary runs the timer
// too, because it must leave the view if the backups have left it or reject its proposals.
func (o *Orderer) watchProgress() {
	waits := o.active && o.learner == nil && !o.catchUp.awaitingState && !o.cfg.ExternalTrigger &&
		(o.normal.pending.Awaited() > 0 || o.highestProposedSlot() > o.deliveredSlot)
	if !waits {
		o.progress.awaitingDelivery = false
		return
	}
	if !o.progress.awaitingDelivery {
		o.progress.awaitingDelivery = true
		o.progress.waitingSince = o.env.Now()
		o.pingIfPrimaryIsSilent()
	}
	if o.progress.timer == 0 {
		wait, arg := o.ProgressTimeout(), uint64(0)
		// A failpoint may halve the timeout, but not after a failed view: liveness then requires the timeout to grow.
		if o.progress.timeouts.Failures() == 0 && o.failpoints.Hit(&pointSuspectEarly) {
			wait, arg = wait/2, halvedTimeoutMarker
		}
		o.progress.timer = o.env.SetTimer(wait, timerProgress, arg)
	}
}

// highestProposedSlot returns the highest undelivered slot that has a proposal here, or else the last delivered slot.
func (o *Orderer) highestProposedSlot() uint64 {
	for seq := o.normal.highestSlotInUse; seq > o.deliveredSlot; seq-- {
		if s := o.peekInWindow(seq); s != nil && (s.accepted || s.heldProposal != nil) {
			return seq
		}
	}
	return o.deliveredSlot
}

// onProgressTimeout suspects the primary if work was outstanding but nothing was delivered for a whole timeout. It also
// does so if one request has exceeded the limit set by OrdererConfig.Fairness, unless a long queue explains it.
func (o *Orderer) onProgressTimeout(halved bool) {
	o.pruneDoneRequests()
	o.watchProgress()
	if !o.progress.awaitingDelivery {
		return
	}
	now, wait := o.env.Now(), o.ProgressTimeout()
	if halved {
		wait /= 2
	}
	if o.isPrimary() && backoff.Congestion(o.env, o.cfg.Replicas, o.cfg.F, wait/8) > 0 &&
		now.Sub(max(o.progress.lastDeliveryAt, o.viewChange.enteredAt)) < o.cfg.MaxTimeout {
		// The proposals are still in the send queue, so no votes can be expected yet. The backups' timers keep running.
		o.progress.waitingSince = now
	}
	deadline := o.progressDeadline(wait)
	if r, since := o.normal.pending.OldestAwaited(); r != nil && o.cfg.Fairness > 0 {
		// The time that the request waited under earlier primaries does not count against this one.
		since, limit := max(since, o.viewChange.enteredAt), wait*time.Duration(o.cfg.Fairness)
		waited := now.Sub(since)
		if o.progress.fairness.Unfair(now, waited, limit, wait, o.cfg.BatchMax) || waited < limit || o.starved(waited) {
			deadline = min(deadline, since.Add(limit))
		}
	}
	if now >= deadline {
		o.env.Emit(protocols.Event{Kind: protocols.EventSuspect, View: o.view, Peer: o.Primary(), Note: "no progress"})
		o.cancelTimer(&o.progress.timer)
		o.startViewChange(o.view + 1)
		return
	}
	o.cancelTimer(&o.progress.timer)
	o.progress.timer = o.env.SetTimer(deadline.Sub(now), timerProgress, 0)
}

// starved asks the execution layer, which receives the clients' probes, whether a request with this wait is ignored.
func (o *Orderer) starved(waited time.Duration) bool {
	shell, ok := o.executionLayer.(interface{ Starved(time.Duration) bool })
	return ok && shell.Starved(waited)
}

// timeWaitedFor returns how long this replica waited for the slot being delivered, excluding time before the last
// progress.
func (o *Orderer) timeWaitedFor(s *slot) time.Duration {
	since := max(s.acceptedAt, o.progress.lastDeliveryAt)
	if o.progress.awaitingDelivery {
		since = o.progress.waitingSince
	}
	if o.storage.replaying || since == 0 {
		return 0
	}
	return o.env.Now().Sub(since)
}

// noteProgress adapts the timeouts to a delivery of new requests.
func (o *Orderer) noteProgress(waited time.Duration) {
	now, before := o.env.Now(), o.ProgressTimeout()
	o.progress.rttMeter.NoteProgress()
	o.progress.timeouts.Progress(now, min(waited, o.maxNetworkDelay()))
	o.resetResendBackoff()
	if o.ProgressTimeout() < before { // the running timer was set for the old, longer timeout
		o.cancelTimer(&o.progress.timer)
	}
	o.progress.waitingSince, o.progress.lastDeliveryAt = now, now
}

// measureLatency updates the latency estimates with a slot that is being delivered.
func (o *Orderer) measureLatency(s *slot) {
	if s.acceptedAt == 0 || o.storage.replaying {
		return
	}
	took := min(max(o.env.Now().Sub(s.acceptedAt), time.Microsecond), o.ProgressTimeout())
	o.progress.latency += (took - o.progress.latency) / 8
	if !s.latencyValid {
		return
	}
	o.progress.minLatency += o.progress.minLatency / 16
	if o.progress.minLatency == 0 || took < o.progress.minLatency {
		o.progress.minLatency = took
	}
}

// maxNetworkDelay returns the longest wait that a slow network can explain: a multiple of the lowest recent slot
// latency. Longer waits are due to message loss or faulty nodes. The timers must not adapt to such waits, because later
// retransmissions would make the waits longer still.
func (o *Orderer) maxNetworkDelay() time.Duration {
	if o.progress.minLatency == 0 {
		return o.cfg.MaxTimeout
	}
	return 8 * o.progress.minLatency
}
