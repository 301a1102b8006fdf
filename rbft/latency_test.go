// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// orderRequests gives the monitor one latency sample per second from an instance.
func orderRequests(l *testLane[*monitor], w *latencyWindows, instance, requests int, latency time.Duration) {
	for range requests {
		l.Now = l.Now.Add(time.Second)
		l.node.checkLatency(w, instance, latency, l.Now, reasonSlowMaster)
	}
}

// The backup has already ordered some requests of the second window when the master ends the first.
func TestBackupsLeadDoesNotHideASecondSlowWindow(t *testing.T) {
	const window = minLatencySamples / 2
	for lead := range window/2 + 1 {
		for latency, votes := range map[time.Duration]bool{3 * ms: false, 10 * ms: true} {
			l := startLane(t, newMonitor)
			w := newLatencyWindows(2, l.Now)
			orderRequests(l, w, 1, window+lead, 3*ms)
			orderRequests(l, w, 0, window, 10*ms)
			orderRequests(l, w, 0, lead, latency)
			for range minLatencySamples - lead {
				if l.node.votes.own.voted {
					break
				}
				orderRequests(l, w, 1, 1, 3*ms)
				orderRequests(l, w, 0, 1, latency)
			}
			require.Equal(t, votes, l.node.votes.own.voted, "lead %d, latency %v", lead, latency)
		}
	}
}

func TestLatencyWindowEndsWithoutABackup(t *testing.T) {
	l := startLane(t, newMonitor)
	w := newLatencyWindows(2, l.Now)
	orderRequests(l, w, 1, minLatencySamples/2, 3*ms)
	orderRequests(l, w, 0, minLatencySamples/2, 10*ms)
	require.True(t, w.wasSlow)
	orderRequests(l, w, 0, minLatencySamples, 10*ms)
	require.False(t, w.wasSlow)
	require.False(t, l.node.votes.own.voted)
}
