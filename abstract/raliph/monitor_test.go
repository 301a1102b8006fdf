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
