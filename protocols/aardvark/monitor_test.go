// SPDX-License-Identifier: Apache-2.0

package aardvark

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

func TestRequiredThroughputFollowsTheLastNViews(t *testing.T) {
	e := throughputMonitor{requiredPermille: 900, risePermille: 10, gracePeriod: time.Hour, checkpointInterval: 1, maxPastViews: 4}
	for i, c := range []struct{ reached, required int }{{100, 90}, {10, 90}, {20, 90}, {10, 90}, {10, 18}, {200, 180}} {
		e.recordDecision(0, 1, 0)
		e.recordDecision(protocols.Time(time.Second), 2, c.reached)
		e.startNextView()
		require.Equal(t, rate(1000*c.required), e.requiredRate, "after view %d", i)
	}
}

func TestALongPauseIsNotHeldAgainstThePrimary(t *testing.T) {
	e := throughputMonitor{requiredPermille: 900, gracePeriod: 5 * time.Second, checkpointInterval: 1, requiredRate: 90_000}
	at := func(s int) protocols.Time { return protocols.Time(time.Duration(s) * time.Second) }
	require.False(t, e.recordDecision(at(0), 1, 1))
	require.False(t, e.recordDecision(at(1), 2, 100))
	require.False(t, e.recordDecision(at(3600), 3, 1))
	require.True(t, e.recordDecision(at(3601), 4, 1))
}

func TestHeartbeatTimeoutDoublesAndHalves(t *testing.T) {
	h := heartbeat{minPeriod: 40 * ms, period: 40 * ms, maxPeriod: 160 * ms}
	require.False(t, h.checkExpired(h.lastBeatAt.Add(39*ms)))
	for _, want := range []time.Duration{80 * ms, 160 * ms, 160 * ms} {
		require.True(t, h.checkExpired(h.lastBeatAt.Add(h.period)))
		require.Equal(t, want, h.period)
	}
	h.startNextView(h.lastBeatAt, true)
	require.Equal(t, 160*ms, h.period, "the view needed the long timeout")
	h.startNextView(h.lastBeatAt, false)
	require.Equal(t, 160*ms, h.period, "the view was too short to measure")
	for _, want := range []time.Duration{80 * ms, 40 * ms, 40 * ms} {
		h.startNextView(h.lastBeatAt, true)
		require.Equal(t, want, h.period)
	}
}

// stubHost is a fake Env and smr.Shell. It reports a request as executed only if its timestamp is 1.
type stubHost struct {
	protocols.Env
	smr.Shell
}

func (stubHost) Now() protocols.Time                                           { return 0 }
func (stubHost) Done(k protocols.RequestKey) bool                              { return k.Timestamp == 1 }
func (stubHost) Deliver(uint64, uint64, protocols.Digest, []protocols.Request) {}

func TestDuplicatesDoNotCountAsThroughput(t *testing.T) {
	set, err := protocols.ResolveOptions(Options(), nil)
	require.NoError(t, err)
	o := NewOrderer(&protocols.Config{N: 4, F: 1, Options: set})
	o.env = stubHost{}
	s := monitoringShell{stubHost{}, o}
	s.Deliver(1, 0, protocols.Digest{}, nil)
	s.Deliver(2, 0, protocols.Digest{}, []protocols.Request{{Timestamp: 1}, {Timestamp: 2}, {Timestamp: 2}})
	require.EqualValues(t, 1, o.throughput.requestCount)
}

// The first decision of a view only starts the clock, so it does not count towards the interval.
func TestThroughputIsCheckedOnlyAfterAFullCheckpointInterval(t *testing.T) {
	e := throughputMonitor{gracePeriod: time.Hour, checkpointInterval: 2, requiredRate: maxRate}
	for slot := uint64(1); slot <= 4; slot++ {
		now := protocols.Time(time.Duration(slot) * time.Second)
		require.Equal(t, slot == 4, e.recordDecision(now, slot, 1), "slot %d", slot)
	}
}
