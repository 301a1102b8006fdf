// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

func TestProgressTimeoutDoublesWithEachFailedView(t *testing.T) {
	l := startLane(t, newMonitor)
	for failed, seconds := range []time.Duration{2, 4, 8, 16, 32, 64, 128, 128} {
		l.post(&viewStatusPost{view: uint64(failed) + 1})
		require.Equal(t, seconds*time.Second, l.node.progressTimeout(), "%d failed views", failed)
	}
}

func TestProgressTimeoutCoversTheSendQueuesOnlyDuringAStall(t *testing.T) {
	l, idents := startLane(t, newMonitor), distinctIdents(1)
	l.node.env = withQueueDelay(l.node.env, time.Minute)
	l.post(&readyPost{idents: idents})
	l.Advance(l.node, time.Second)
	require.Equal(t, timeoutFactor*time.Minute, l.node.progressTimeout())
	l.post(&orderedPost{0, 1, idents})
	require.Equal(t, timeoutFactor*time.Second, l.node.progressTimeout())
}

func TestRequestLatencyLimitGrowsWithTheBackupsLatencyButNotWithIdleTime(t *testing.T) {
	for backup, limit := range map[time.Duration]time.Duration{ms: time.Second, time.Second: 6 * time.Second} {
		for excess, votes := range []bool{false, true} {
			l, idents, start := startLane(t, newMonitor), distinctIdents(1), protocols.Time(time.Hour)
			l.Now = start
			l.post(&readyPost{idents: idents})
			l.Now = start.Add(backup)
			l.post(&orderedPost{1, 1, idents})
			l.Now = start.Add(limit + time.Duration(excess))
			l.post(&orderedPost{0, 1, idents})
			require.Equal(t, votes, len(l.Sends) > 0, "the backup took %v", backup)
		}
	}
}

func TestPeriodIsLengthenedOnlyByASlowBackupThatHasOrderedInIt(t *testing.T) {
	for latency, period := range map[time.Duration]time.Duration{ms: time.Second, 125 * ms: 4 * time.Second} {
		l, idents := startLane(t, newMonitor), distinctIdents(2)
		l.post(&readyPost{idents: idents})
		l.Advance(l.node, latency)
		l.post(&orderedPost{0, 1, idents})
		l.post(&orderedPost{1, 1, idents[:1]})
		l.Advance(l.node, period-latency-1)
		require.Zero(t, l.node.period.start)
		l.Advance(l.node, 1)
		require.Equal(t, l.Now, l.node.period.start)
		l.Advance(l.node, time.Second)
		require.Equal(t, l.Now, l.node.period.start, "the backup was idle in the second period")
	}
}

func TestMonitorTicksFourTimesPerLambdaWithinLimits(t *testing.T) {
	for lambda, tick := range map[time.Duration]time.Duration{ms: ms, time.Second: 250 * ms, time.Hour: time.Second} {
		l := startLane(t, newMonitor)
		l.node.limits.maxRequestLatency = lambda
		l.post(&readyPost{idents: distinctIdents(1)})
		require.Equal(t, tick, l.Timers[0].At.Sub(l.Now), "lambda %v", lambda)
	}
}
