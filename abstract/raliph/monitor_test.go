// SPDX-License-Identifier: Apache-2.0

package raliph

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

// firstVerdict feeds a monitor two seconds of feedback and returns its first verdict. Client i reports once every
// gaps[i], with the latency that waits returns. grows is the number of requests by which each report extends the
// history.
func firstVerdict(requiredRate uint64, gaps []time.Duration, waits func(client int, gap time.Duration) time.Duration, grows uint64) string {
	l := limits{
		fairnessBand: 500, checkpointInterval: 1, gracePeriod: 500 * ms, checkpointTimeout: time.Hour, starvationTimeout: time.Hour,
	}
	w := newMonitor(l, 2, 0, 1000*requiredRate, func(protocols.RequestKey) bool { return true })
	length := uint64(0)
	for at := ms; at <= 2*time.Second; at += ms {
		for i, gap := range gaps {
			if at%gap != 0 {
				continue
			}
			length += grows
			w.recordReplies(protocols.RequestKey{Client: protocols.FirstClient + protocols.NodeID(i), Timestamp: feedbackInterval * uint64(at/gap)}, waits(i, gap), protocols.Time(at))
			if note := w.abortReason(protocols.Time(at), length, length); note != "" {
				return note
			}
		}
	}
	return ""
}

func TestMonitorDetectsSlowAndUnfairService(t *testing.T) {
	always := func(_ int, gap time.Duration) time.Duration { return gap }
	briefly := func(int, time.Duration) time.Duration { return 10 * ms }
	type gaps = []time.Duration
	require.Empty(t, firstVerdict(500, gaps{10 * ms}, always, feedbackInterval), "exactly the required rate")
	require.Equal(t, NoteSlow, firstVerdict(1000, gaps{10 * ms}, always, feedbackInterval), "half the required rate")
	require.Equal(t, NoteSlow, firstVerdict(500, gaps{10 * ms}, always, 1), "a client that skips timestamps")
	require.Empty(t, firstVerdict(520, gaps{10 * ms}, always, feedbackInterval), "a shortfall within random variation")
	require.Equal(t, NoteUnfair, firstVerdict(0, gaps{10 * ms, 10 * ms, 50 * ms}, always, feedbackInterval), "one client gets fewer replies")
	require.Equal(t, NoteUnfair, firstVerdict(0, gaps{10 * ms, 20 * ms, 20 * ms, 20 * ms}, always, feedbackInterval), "one client gets more replies")
	require.Empty(t, firstVerdict(0, gaps{10 * ms, 10 * ms, 50 * ms}, briefly, feedbackInterval), "one client sends fewer requests")
}

func TestMonitorBoundsOutstandingRequests(t *testing.T) {
	w := newMonitor(limits{}, 2, 0, 0, func(protocols.RequestKey) bool { return false })
	for i := range uint64(maxTrackedClients + 1) {
		w.recordRequest(protocols.RequestKey{Client: client, Timestamp: i}, 0)
	}
	require.Equal(t, maxTrackedClients, len(w.outstanding))
}

func TestMonitorExpectsCheckpointOnlyAfterFullInterval(t *testing.T) {
	for length, want := range map[uint64]string{7: "", 8: NoteStuck} {
		w := newMonitor(limits{checkpointInterval: 8, gracePeriod: time.Hour, checkpointTimeout: ms}, 2, 0, 0, nil)
		w.lastFeedbackAt = protocols.Time(ms)
		require.Equal(t, want, w.abortReason(w.lastFeedbackAt, length, 0))
	}
}

func TestMonitorExtendsPeriodWhileChanceExplainsShortfall(t *testing.T) {
	const replies = 75 // in one second; four standard deviations are 80 replies
	for _, c := range []struct {
		required       uint64
		restarts, slow bool
	}{{75, true, false}, {76, false, false}, {155, false, false}, {156, false, true}} {
		w := newMonitor(limits{}, 2, 0, 1000*c.required, nil)
		w.lastFeedbackAt, w.periodReplies = protocols.Time(time.Second), replies
		require.Equal(t, c.slow, w.detectSlowdown(true, replies), "%+v", c)
		require.Equal(t, c.restarts, w.periodStart == w.lastFeedbackAt, "%+v", c)
	}
}

func TestUnfairnessNeedsEnoughReportsOutsideBand(t *testing.T) {
	for reports, unfair := range map[[2]uint64]bool{{5, 15}: false, {4, 16}: true, {3, 16}: false} {
		w := newMonitor(limits{fairnessBand: 500}, 2, 0, 0, func(protocols.RequestKey) bool { return true })
		for i, n := range reports {
			for j := range n {
				k := protocols.RequestKey{Client: client + protocols.NodeID(i), Timestamp: (j + 1) * feedbackInterval}
				w.recordReplies(k, time.Second, protocols.Time(time.Second))
			}
		}
		require.Equal(t, unfair, w.detectUnfairness(), "reports %v", reports)
	}
}
