// SPDX-License-Identifier: Apache-2.0

package slots

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

// fakeClockEnv is an Env with a time and a send queue that the test sets.
type fakeClockEnv struct {
	protocols.Env
	now        protocols.Time
	queueDelay time.Duration
}

func (c *fakeClockEnv) Now() protocols.Time                       { return c.now }
func (c *fakeClockEnv) QueueDelay(protocols.NodeID) time.Duration { return c.queueDelay }
func (c *fakeClockEnv) advance(d time.Duration)                   { c.now = c.now.Add(d) }

func newBaseWithClock(t *testing.T, set map[string]int64) (*Base, *fakeClockEnv) {
	options, err := protocols.ResolveOptions(Options(""), set)
	require.NoError(t, err)
	b, c := new(Base), new(fakeClockEnv)
	b.Init(Configure(&protocols.Config{N: 4, F: 1, Replicas: protocols.Replicas(4), Options: options}, 1), nil)
	b.Env = c
	return b, c
}

func TestRoundTimeoutFollowsFPlusOnePeers(t *testing.T) {
	for _, c := range []struct {
		name    string
		options map[string]int64
		trips   []time.Duration
		want    time.Duration
	}{
		{"fast network", nil, []time.Duration{time.Millisecond, time.Millisecond}, time.Second},
		{"f slow peers", nil, []time.Duration{time.Hour}, time.Second},
		{"f+1 slow peers", nil, []time.Duration{time.Hour, 2 * time.Second}, 16 * time.Second},
		{"at the bound", nil, []time.Duration{time.Hour, 10 * time.Second}, 64 * time.Second},
		{"bound too short for a round", nil, []time.Duration{time.Hour, time.Minute}, 3 * time.Minute},
		{"fixed", map[string]int64{"round_timeout_max": int64(time.Second)}, []time.Duration{time.Hour, time.Hour}, time.Second},
	} {
		b, _ := newBaseWithClock(t, c.options)
		for i, trip := range c.trips {
			b.Measured(protocols.NodeID(i+1), trip)
		}
		require.Equal(t, c.want, b.RoundTimeout(0), c.name)
	}
}

func TestProbeDistinguishesDelayFromLoss(t *testing.T) {
	for answers, want := range []time.Duration{0, 0, 2 * time.Second} {
		b, c := newBaseWithClock(t, nil)
		for range 2 {
			require.True(t, b.tryStartProbe(1))
			c.advance(time.Second)
		}
		for range answers {
			b.recordProbeAnswer(1)
		}
		require.Equal(t, want, b.probes[1].estimate, "%d of 2 answered", answers)
	}
}

func TestNothingIsRepeatedWhileQueued(t *testing.T) {
	b, c := newBaseWithClock(t, nil)
	require.True(t, b.tryStartProbe(1))
	c.advance(time.Second)
	c.queueDelay = time.Second
	require.False(t, b.tryStartProbe(1))
	require.True(t, b.isProbablyInFlight(1, new(Status)))
	c.queueDelay = 0
	require.True(t, b.tryStartProbe(1))
	require.False(t, b.isProbablyInFlight(1, new(Status)))
}

// An outage has raised the timeout. The timeout must fall again, even though one leader in four uses up most of it in
// every turn.
func TestSlowLeaderCannotKeepARaisedTimeout(t *testing.T) {
	b, c := newBaseWithClock(t, nil)
	for _, id := range b.Replicas[1:] {
		b.Measured(id, 8*time.Second)
	}
	for slot := range 20 {
		if c.advance(time.Millisecond); slot%4 == 0 {
			c.advance(b.RoundTimeout(0) / 10 * 9)
		}
		b.recordSlotDuration()
	}
	require.Equal(t, time.Second, b.RoundTimeout(0))
}

// Replicas take turns in sending decisions to a lagging replica, starting with the next ID. Replica 0 is therefore the
// first sender for replica 3, and the third for replica 1.
func TestReplicasHelpALaggardInTurnOnASlowNetwork(t *testing.T) {
	b, c := newBaseWithClock(t, nil)
	b.Measured(1, time.Second)
	b.Measured(2, time.Second)
	b.decided = 100
	c.advance(time.Minute)
	require.False(t, b.isProbablyInFlight(3, &Status{}))
	require.True(t, b.isProbablyInFlight(1, &Status{}))
	c.advance(time.Minute)
	require.False(t, b.isProbablyInFlight(1, &Status{}), "the others have not helped")
}

func TestHelpWaitsForTheRoundTripOfItsReceiver(t *testing.T) {
	b, c := newBaseWithClock(t, nil)
	b.Measured(1, time.Minute)
	b.Measured(2, time.Second)
	c.advance(time.Minute)
	require.True(t, b.isProbablyInFlight(1, new(Status)))
	require.True(t, b.isProbablyInFlight(2, new(Status)))
	c.advance(2 * time.Second)
	require.True(t, b.isProbablyInFlight(1, new(Status)))
	require.False(t, b.isProbablyInFlight(2, new(Status)))
}

func TestDecisionsCountAsInFlightWithinABurstOrTwoTurns(t *testing.T) {
	for turnSlots, maxLag := range map[int]uint64{1: Burst, Burst: 2 * Burst} {
		b, c := newBaseWithClock(t, nil)
		b.Measured(1, time.Second)
		b.Measured(2, time.Second)
		c.advance(time.Minute)
		b.TurnSlots, b.decided = turnSlots, maxLag
		require.True(t, b.isProbablyInFlight(3, new(Status)), "%d slots per turn", turnSlots)
		b.decided++
		require.False(t, b.isProbablyInFlight(3, new(Status)), "%d slots per turn", turnSlots)
	}
}

func TestStatusPeriodGrowsWithTheRoundTrip(t *testing.T) {
	b, _ := newBaseWithClock(t, nil)
	require.Equal(t, b.Resend, b.basePeriod())
	b.Measured(1, b.Resend)
	b.Measured(2, b.Resend)
	require.Equal(t, roundTripsPerPeriod*b.Resend, b.basePeriod())
}
