// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
)

func TestRoundTripCountsOnlyAnswersToCurrentProbe(t *testing.T) {
	l, answer := latencies{probeAnsweredBy: make([]bool, 4)}, &probe.Busy{Timestamp: 7, Round: 2}
	l.recordProbe(0, 7, 2)
	l.recordProbeReply(10, 0, answer, 2)
	l.recordProbeReply(20, 1, &probe.Busy{Timestamp: 6, Round: 2}, 2)
	l.recordProbeReply(30, 1, &probe.Busy{Timestamp: 7, Round: 1}, 2)
	require.Zero(t, l.roundTrip)
	l.recordProbeReply(40, 1, answer, 2)
	require.EqualValues(t, 40, l.roundTrip)
	l.recordProbeReply(1000, 2, &probe.Busy{Round: 2}, 2)
	require.EqualValues(t, 40, l.roundTrip, "one replica cannot lengthen a finished measurement")
}

func TestRoundTripMeasurementRestartsOnlyForEarlierRound(t *testing.T) {
	for round, want := range map[uint32]time.Duration{1: 30, 2: 40} {
		l := latencies{probeAnsweredBy: make([]bool, 4)}
		l.recordProbe(0, 7, 2)
		l.recordProbe(10, 7, round)
		l.recordProbeReply(40, 0, &probe.Busy{Timestamp: 7, Round: round}, 1)
		require.Equal(t, want, l.roundTrip)
	}
}

func TestExpectedLatencyIgnoresOneSlowBackupRequestAndIsCapped(t *testing.T) {
	c := startStubbedClient(t, nil)
	c.NoteInnerLatency(time.Second)
	c.NoteInnerLatency(time.Hour)
	require.Equal(t, time.Second, c.expectedLatency())
	c.NoteInnerCompletion(time.Hour, true)
	require.Equal(t, time.Second, c.expectedLatency(), "a retransmitted request is not counted")
	c.NoteInnerLatency(time.Hour)
	require.Greater(t, c.expectedLatency(), time.Second)
	require.Less(t, c.expectedLatency(), maxTimeoutFactor*c.maxTimeout)
}

func TestRetransmittedRequestsCountOnASlowNetwork(t *testing.T) {
	c := startStubbedClient(t, nil)
	c.latencies.lastRoundTrip = time.Second
	c.NoteInnerCompletion(3*time.Second, true)
	c.NoteInnerCompletion(3*time.Second, true)
	require.Equal(t, 3*time.Second, c.expectedLatency())
}

func TestFastInstanceLatencyCountsOnlyIfQueueingExplainsIt(t *testing.T) {
	c := startStubbedClient(t, nil)
	c.commitAfter(time.Second, 1000)
	require.Equal(t, time.Second, c.expectedLatency())
	c.commitAfter(time.Second, 1000+requestsServedPerDelta)
	require.Equal(t, c.delta, c.expectedLatency())
}

func TestFastInstanceLatencyFallsSlowlyUnlessFarTooHigh(t *testing.T) {
	c := startStubbedClient(t, nil)
	c.commitAfter(time.Second, 1000)
	c.commitAfter(time.Second/2, 2000)
	require.Greater(t, c.expectedLatency(), 900*time.Millisecond)
	c.commitAfter(time.Millisecond, 3000)
	require.Less(t, c.expectedLatency(), 10*time.Millisecond)
}

func TestBackupLatencyRisesImmediatelyAndFallsSlowly(t *testing.T) {
	c := startStubbedClient(t, &probe.Host{View: 3})
	c.commitAfter(time.Second, 1)
	require.Equal(t, time.Second, c.expectedLatency())
	c.commitAfter(time.Millisecond, 2)
	require.Less(t, c.expectedLatency(), time.Second)
	require.Greater(t, c.expectedLatency(), time.Second/2)
}

func TestQuickCommitLowersMeasuredRoundTrip(t *testing.T) {
	c := startStubbedClient(t, &probe.Host{View: 3})
	c.latencies.roundTrip, c.latencies.lastRoundTrip = time.Second, time.Second
	require.Greater(t, c.timeoutCap(), c.maxTimeout)
	c.commitAfter(time.Millisecond, 1)
	require.Equal(t, c.maxTimeout, c.timeoutCap())
	require.Equal(t, time.Millisecond, c.expectedLatency())
}

func TestPlausibleLatencyAllowsBoundedTransmissionTimeOnSlowNetwork(t *testing.T) {
	c := startStubbedClient(t, nil)
	c.latencies.lastRoundTrip = time.Second
	for queued, trips := range map[uint64]time.Duration{3: 3, 1000: maxTransmissionRoundTrips} {
		c.Invoke(1, nil)
		empty := c.plausibleLatency(queued)
		c.Invoke(1, make([]byte, bytesPerRoundTrip))
		require.Equal(t, trips*time.Second, c.plausibleLatency(queued)-empty)
	}
}

func TestPanicTimeoutGrowsWithEachCycleUpToItsMaximum(t *testing.T) {
	c := startStubbedClient(t, nil)
	afterSwitches := func(n int) time.Duration {
		for range n {
			c.switchTo(c.current.number+1, nil)
		}
		resend, panicAfter := c.timeouts()
		require.Less(t, resend, panicAfter)
		return panicAfter
	}
	first := afterSwitches(0)
	require.Equal(t, first, afterSwitches(2))
	require.Greater(t, afterSwitches(1), first)
	require.Equal(t, c.maxTimeout, afterSwitches(300))
}

func TestClientLeavesRetransmissionInBackupToInnerProtocol(t *testing.T) {
	c := startStubbedClient(t, &probe.Host{View: 3})
	require.Empty(t, c.advance(c.maxTimeout).Sends)
	require.True(t, hasSent(c.advance(maxTimeoutFactor*c.maxTimeout), TagPanic))
}

func TestClientProbesForOrderedRequestUnlessBackupHasStopped(t *testing.T) {
	for senders, probes := range []bool{true, true, false} {
		c := startStubbedClient(t, &probe.Host{View: 3})
		for from := range protocols.NodeID(senders) {
			c.deliver(from, &standBy{3})
		}
		c.NoteInnerLatency(time.Millisecond)
		require.Equal(t, probes, hasSent(c.advance(c.maxTimeout), probe.TagProbe), "%d STAND-BYs", senders)
	}
}

// A client that reaches a Backup through HERE has seen no ABORT yet. If the Backup has ended, the replicas may send it
// too few ABORTs and too few HEREs to switch, so it must ask again soon.
func TestClientProbesAfterItsFirstAbortInBackup(t *testing.T) {
	c := startStubbedClient(t, nil)
	c.deliver(0, &Here{Instance: 3})
	c.deliver(1, &Here{Instance: 3})
	require.True(t, c.kind().Final)
	c.deliver(0, &hereAfter(t, 4, 0).Init[0])
	require.NotNil(t, c.attempt.aborts[0])
	c.NoteInnerLatency(time.Millisecond) // the inner protocol's reply follows the ABORT
	sent := c.advance(c.maxTimeout)
	require.True(t, hasSent(sent, probe.TagProbe))
	require.True(t, hasSent(sent, TagPanic))
}

// Otherwise, a faulty primary of the inner protocol could stall, and have all clients delay the view change.
func TestAbortCausesNoProbesInAdaptiveBackup(t *testing.T) {
	c := startStubbedClient(t, &probe.Host{View: 3})
	require.True(t, c.kind().Final)
	c.deliver(0, &hereAfter(t, 4, 0).Init[0])
	require.Empty(t, c.advance(c.maxTimeout).Sends)
	c.commitAfter(0, 1)
	require.Empty(t, c.advance(c.maxTimeout).Sends, "nor for the next request")
}

func TestClientOfSilentReplicasRepeatsPanicBeforeMaximumTimeout(t *testing.T) {
	c := startStubbedClient(t, nil)
	require.False(t, hasSent(c.advance(c.delta), TagPanic))
	require.Greater(t, len(scripted.Sent[*Panic](c.advance(c.maxTimeout))), 1)
}
