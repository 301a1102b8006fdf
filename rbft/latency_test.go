// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const samplesPerWindow = minLatencySamples / 2

// orderRequests gives the monitor latency samples from an instance, one after each interval.
func orderRequests(l *testLane[*monitor], w *latencyWindows, instance, requests int, interval, latency time.Duration) {
	for range requests {
		l.Now = l.Now.Add(interval)
		l.node.checkLatency(w, instance, latency, l.Now, reasonSlowMaster)
	}
}

// The master stalls, and its backlog straddles the end of a latency window. The backup has ordered that backlog within
// the first window. Only the master's latency for later requests decides the vote.
func TestSecondSlowWindowCountsOnlyLaterRequests(t *testing.T) {
	const stall = 400 * ms
	for backlog := range samplesPerWindow {
		for latency, votes := range map[time.Duration]bool{3 * ms: false, 10 * ms: true} {
			l := startLane(t, newMonitor)
			w := newLatencyWindows(2, l.Now)
			orderRequests(l, w, 1, samplesPerWindow+backlog, time.Second, 3*ms)
			orderRequests(l, w, 0, samplesPerWindow-1, 0, 3*ms)
			orderRequests(l, w, 0, 1+backlog, ms, stall)
			require.True(t, w.wasSlow)
			for range samplesPerWindow {
				require.False(t, l.node.votes.own.voted, "backlog %d, latency %v", backlog, latency)
				orderRequests(l, w, 1, 1, time.Second, 3*ms)
				orderRequests(l, w, 0, 1, latency-3*ms, latency)
			}
			require.Equal(t, votes, l.node.votes.own.voted, "backlog %d, latency %v", backlog, latency)
		}
	}
}

// The master delays nine requests of each window, and orders the tenth before the backup does.
func TestMasterCannotEndWindowsAheadOfTheBackup(t *testing.T) {
	l := startLane(t, newMonitor)
	w := newLatencyWindows(2, l.Now)
	for range 4 {
		for range samplesPerWindow - 1 {
			orderRequests(l, w, 1, 1, time.Second, 3*ms)
			orderRequests(l, w, 0, 1, 97*ms, 100*ms)
		}
		orderRequests(l, w, 0, 1, time.Second, 2*ms)
		orderRequests(l, w, 1, 1, ms, 3*ms)
	}
	require.True(t, l.node.votes.own.voted)
}

// The master ends a slow window early, and holds the window's other requests for almost Λ.
func TestBacklogOfASlowWindowCountsForOmega(t *testing.T) {
	l := startLane(t, newMonitor)
	w := newLatencyWindows(2, l.Now)
	const backlog = 4 * samplesPerWindow
	orderRequests(l, w, 1, samplesPerWindow+backlog, 100*ms, 3*ms)
	orderRequests(l, w, 0, samplesPerWindow, 0, 10*ms)
	orderRequests(l, w, 0, backlog, ms, 900*ms)
	orderRequests(l, w, 1, 1, time.Second, 3*ms)
	orderRequests(l, w, 0, 1, 0, 3*ms)
	require.True(t, l.node.votes.own.voted)
}

func TestLatencyWindowEndsWithoutABackup(t *testing.T) {
	l := startLane(t, newMonitor)
	w := newLatencyWindows(2, l.Now)
	orderRequests(l, w, 1, samplesPerWindow, time.Second, 3*ms)
	orderRequests(l, w, 0, samplesPerWindow, time.Second, 10*ms)
	require.True(t, w.wasSlow)
	orderRequests(l, w, 0, minLatencySamples, time.Second, 10*ms)
	require.False(t, w.wasSlow)
	require.False(t, l.node.votes.own.voted)
}
