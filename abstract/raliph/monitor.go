// SPDX-License-Identifier: Apache-2.0

package raliph

import (
	"sort"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// limits are the options of the monitors.
type limits struct {
	requiredRatePerMille, fairnessBand                uint64 // the options required and band, in thousandths
	expectedRate                                      uint64 // requests per 1,000 s
	checkpointInterval                                uint64 // requests between checkpoints
	gracePeriod, checkpointTimeout, starvationTimeout time.Duration
}

func limitsOf(o protocols.Options) limits {
	return limits{
		requiredRatePerMille: uint64(o.Int("required")), fairnessBand: uint64(o.Int("band")),
		expectedRate: 1000 * uint64(o.Int("expected")), checkpointInterval: uint64(o.Int("checkpoint")),
		gracePeriod: o.Duration("grace"), checkpointTimeout: o.Duration("checkpoint_timeout"),
		starvationTimeout: o.Duration("starvation"),
	}
}

const (
	// maxTrackedClients bounds the monitored clients and outstanding requests. Further ones are ignored.
	maxTrackedClients = 1 << 16
	// Throughput is evaluated over periods of at least gracePeriod/measurementsPerGracePeriod.
	measurementsPerGracePeriod = 5
	// toleratedStandardDeviations is the throughput shortfall, in standard deviations, that is attributed to chance.
	toleratedStandardDeviations = 4
	// minMeanReportsPerClient is the mean number of reports per busy client that the fairness check requires.
	minMeanReportsPerClient = 10
	// checkpointTimeoutRoundTrips and starvationTimeoutRoundTrips are lower bounds on the checkpoint and starvation
	// timeouts, in measured round trips.
	checkpointTimeoutRoundTrips, starvationTimeoutRoundTrips = 32, 16
)

// monitor checks the throughput, checkpoints and fairness of one fast instance, using client feedback.
type monitor struct {
	limits
	instance        uint64
	requiredRate    uint64 // requests per 1,000 s
	isExecuted      func(protocols.RequestKey) bool
	lastFeedbackAt  protocols.Time
	firstFeedbackAt protocols.Time
	roundTrip       time.Duration // round-trip time between replicas, or 0 on a fast network
	initialLength   uint64        // length of the history at the first feedback

	periodStart       protocols.Time // start of the current throughput period
	periodReplies     uint64         // replies that clients have reported since periodStart
	periodStartLength uint64         // length of the history at periodStart

	stablePosition     uint64         // position of the last stable checkpoint
	checkpointDueSince protocols.Time // since when the replica has waited for a checkpoint to become stable

	outstanding        []reportedRequest // oldest first
	starvationDetected bool

	fairnessStart protocols.Time // start of the current fairness period
	clients       map[protocols.NodeID]*clientStats
}

// reportedRequest is a request that a client has announced in FEEDBACK.
type reportedRequest struct {
	key        protocols.RequestKey
	reportedAt protocols.Time
}

// clientStats summarises the replies that one client has reported.
type clientStats struct {
	timestamp    uint64 // timestamp of the last reported request
	reportedAt   protocols.Time
	reportCount  uint64 // number of reports in the current fairness period
	totalLatency time.Duration
}

func newMonitor(l limits, instance uint64, now protocols.Time, requiredRate uint64, executed func(protocols.RequestKey) bool) *monitor {
	return &monitor{
		limits: l, instance: instance, requiredRate: requiredRate, isExecuted: executed,
		firstFeedbackAt: now, lastFeedbackAt: now, periodStart: now.Add(l.gracePeriod), checkpointDueSince: now,
		fairnessStart: now, clients: make(map[protocols.NodeID]*clientStats),
	}
}

// recordRequest records that a client is waiting for a reply.
func (w *monitor) recordRequest(k protocols.RequestKey, now protocols.Time) {
	w.lastFeedbackAt = now
	if len(w.outstanding) < maxTrackedClients {
		w.outstanding = append(w.outstanding, reportedRequest{k, now})
	}
	w.pruneExecuted()
}

func (w *monitor) pruneExecuted() {
	for len(w.outstanding) > 0 && w.isExecuted(w.outstanding[0].key) {
		w.outstanding = w.outstanding[1:]
	}
}

// recordReplies records that a client has received feedbackInterval more replies.
func (w *monitor) recordReplies(k protocols.RequestKey, waited time.Duration, now protocols.Time) {
	w.lastFeedbackAt = now
	a := w.clients[k.Client]
	if !w.isExecuted(k) || a != nil && k.Timestamp < a.timestamp+feedbackInterval {
		return
	}
	if now > w.periodStart {
		w.periodReplies += feedbackInterval
	}
	if a == nil {
		if len(w.clients) == maxTrackedClients {
			return
		}
		a = new(clientStats)
		w.clients[k.Client] = a
	} else if w.isStarving(a.reportedAt) {
		w.starvationDetected = true
	}
	a.timestamp, a.reportedAt, a.reportCount, a.totalLatency = k.Timestamp, now, a.reportCount+1, a.totalLatency+waited
}

// abortReason returns the reason to abort the instance, or "" if there is none. length is the length of the history,
// and stable is the position of its last stable checkpoint.
func (w *monitor) abortReason(now protocols.Time, length, stable uint64) string {
	checkpoint := stable != w.stablePosition
	w.stablePosition = stable
	if checkpoint || length < stable+w.checkpointInterval {
		w.checkpointDueSince = now
	}
	switch {
	case now.Sub(w.lastFeedbackAt) >= w.gracePeriod: // the clients are idle
	case w.starvationDetected:
		return NoteStarved
	case w.checkpointOverdue():
		return NoteStuck
	case w.detectSlowdown(checkpoint, length):
		return NoteSlow
	case w.detectUnfairness():
		return NoteUnfair
	}
	return ""
}

// isStarving reports whether a request that is still not executed had already exceeded the starvation timeout at the
// time since. The caller passes the time of another client's previous FEEDBACK. That client has received five replies
// since then, so the instance serves others while the overdue request waits.
func (w *monitor) isStarving(since protocols.Time) bool {
	w.pruneExecuted()
	return len(w.outstanding) > 0 &&
		since.Sub(w.outstanding[0].reportedAt) >= max(w.starvationTimeout, starvationTimeoutRoundTrips*w.roundTrip)
}

// checkpointOverdue reports whether a checkpoint has stayed unstable for too long while clients were active.
func (w *monitor) checkpointOverdue() bool {
	return w.lastFeedbackAt.Sub(w.checkpointDueSince) >= max(w.checkpointTimeout, checkpointTimeoutRoundTrips*w.roundTrip)
}

// detectSlowdown evaluates the throughput period if it is complete, and reports whether throughput was too low. A
// period ends at the last feedback, so it excludes trailing idle time.
func (w *monitor) detectSlowdown(checkpoint bool, length uint64) bool {
	period := w.lastFeedbackAt.Sub(w.periodStart)
	if period <= 0 {
		w.periodStartLength = length
	}
	if period < w.gracePeriod/measurementsPerGracePeriod || !checkpoint && period < w.checkpointTimeout {
		return false
	}
	// Cap the count at the growth of the history, because a client can inflate its reports by skipping timestamps.
	got := min(w.periodReplies, length-w.periodStartLength)
	if rateOf(got, period) >= w.requiredRate {
		w.periodStart, w.periodReplies, w.periodStartLength = w.lastFeedbackAt, 0, length
		return false
	}
	// Extend the period while chance can explain the shortfall. A count of n requests, reported in groups of five, has
	// a standard deviation of sqrt(5n).
	return rateOf(got+toleratedStandardDeviations*ceilSqrt(feedbackInterval*(got+feedbackInterval)), period) <
		w.requiredRate
}

// ceilSqrt returns the square root of n, rounded up.
func ceilSqrt(n uint64) uint64 {
	return uint64(sort.Search(1<<30, func(r int) bool { return uint64(r)*uint64(r) >= n }))
}

// detectUnfairness evaluates the fairness period if it is complete, and reports whether a busy client's reply count
// deviated too far from the mean.
func (w *monitor) detectUnfairness() bool {
	period := w.lastFeedbackAt.Sub(w.fairnessStart)
	if period < w.gracePeriod {
		return false
	}
	busy, sum, minReports, maxReports := uint64(0), uint64(0), ^uint64(0), uint64(0)
	for id, a := range w.clients { //lint:allow determinism sums and extremes do not depend on the order
		if a.totalLatency >= period*3/4 {
			busy, sum = busy+1, sum+a.reportCount
			minReports, maxReports = min(minReports, a.reportCount), max(maxReports, a.reportCount)
		}
		if a.reportCount == 0 {
			delete(w.clients, id)
		}
		a.reportCount, a.totalLatency = 0, 0
	}
	w.fairnessStart = w.lastFeedbackAt
	if w.fairnessBand == 0 || busy == 0 || sum < minMeanReportsPerClient*busy {
		return false
	}
	return 1000*max(maxReports*busy-sum, sum-minReports*busy) > w.fairnessBand*sum
}
