// SPDX-License-Identifier: Apache-2.0

package probe

import (
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

// meteredReplica is replica 0 of 4, with a Meter that ignores round trips up to 50 ms.
type meteredReplica struct {
	protocols.Env
	Meter
	now   protocols.Time
	delay time.Duration // delay of the send queue
	sent  []*Echo
}

func newMeteredReplica() *meteredReplica {
	m := &meteredReplica{now: protocols.Time(time.Hour)}
	m.Meter = NewMeter(m, MeterConfig{Replicas: protocols.Replicas(4), F: 1, Min: 50 * ms, Max: time.Minute})
	return m
}

func (*meteredReplica) Self() protocols.NodeID                       { return 0 }
func (*meteredReplica) Rand() *rand.Rand                             { return rand.New(rand.NewPCG(1, 2)) }
func (*meteredReplica) Send(protocols.NodeID, protocols.WireMessage) {}
func (m *meteredReplica) Now() protocols.Time                        { return m.now }
func (m *meteredReplica) QueueDelay(protocols.NodeID) time.Duration  { return m.delay }

func (m *meteredReplica) Multicast(_ protocols.Group, e protocols.WireMessage) {
	m.sent = append(m.sent, e.(*Echo))
}

// reply advances the time, and delivers replies to the ECHO of a round.
func (m *meteredReplica) reply(after time.Duration, round uint32, from ...protocols.NodeID) {
	m.now = m.now.Add(after)
	for _, id := range from {
		m.OnEcho(id, &Echo{Round: round, Reply: true})
	}
}

func TestMeterEstimate(t *testing.T) {
	const s = time.Second
	report := func(m *meteredReplica, trip uint64, from ...protocols.NodeID) {
		for _, id := range from {
			m.OnEcho(id, &Echo{Trip: trip})
		}
	}
	for _, c := range []struct {
		name   string
		events func(m *meteredReplica) // runs after the first ECHO is sent
		want   time.Duration
	}{
		{"a fast network", func(m *meteredReplica) { m.reply(ms, 1, 1, 2) }, 0},
		{"a slow network", func(m *meteredReplica) { m.reply(s, 1, 1, 2); m.reply(s, 2, 1, 2) }, s},
		{"one replica replies late", func(m *meteredReplica) { m.reply(ms, 1, 1, 2); m.reply(s, 1, 3) }, 0},
		{"one replica replies early and twice", func(m *meteredReplica) { m.reply(0, 1, 3, 3); m.reply(s, 1, 1) }, s},
		{"replies to an earlier incarnation", func(m *meteredReplica) { m.reply(s, 9, 1, 2) }, 0},
		{"an outage", func(m *meteredReplica) { m.reply(20*s, 1, 1, 2); m.reply(ms, 2, 1, 2) }, 0},
		{"a lost reply", func(m *meteredReplica) { m.reply(ms, 1, 1); m.reply(s, 1); m.Measure(); m.reply(ms, 2, 2) }, 0},
		{"the ECHO is still queued", func(m *meteredReplica) { m.reply(s, 1); m.delay = s; m.Measure() }, s},
		{"a backlog of proposals", func(m *meteredReplica) { m.reply(ms, 1, 1, 2); m.reply(9*s, 1); m.delay = s; m.Measure() }, 0},
		{"a ping is still queued", func(m *meteredReplica) {
			m.reply(ms, 1, 1, 2)
			m.Ping()
			m.reply(s, 1)
			m.delay = s
			m.Measure()
		}, s},
		{"requests have become smaller", func(m *meteredReplica) {
			m.NoteRequest(maxPaddingBytes)
			m.reply(s, 1, 1, 2)
			m.reply(s, 2, 1, 2)
			for range 8 {
				m.NoteRequest(1)
			}
			m.Measure()
			m.reply(ms, 3, 1, 2)
		}, 0},
		{"f reports", func(m *meteredReplica) { report(m, uint64(s), 3, 3) }, 0},
		{"f+1 reports", func(m *meteredReplica) { report(m, math.MaxInt64, 3); report(m, uint64(s), 2) }, s},
		{"reports above the bound", func(m *meteredReplica) { report(m, math.MaxInt64, 2, 3) }, time.Minute},
		{"outdated reports", func(m *meteredReplica) { report(m, uint64(s), 2, 3); m.reply(ms, 1, 1, 2) }, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := newMeteredReplica()
			m.Measure()
			c.events(m)
			require.Equal(t, c.want, m.Trip())
		})
	}
}

func TestMeterChecksARaisedEstimateDuringProgress(t *testing.T) {
	m := newMeteredReplica()
	m.Measure()
	m.reply(time.Second, 1, 1, 2)
	m.reply(time.Second, 2, 1, 2)
	for range remeasureThreshold {
		m.NoteProgress()
	}
	m.reply(ms, 3, 1, 2)
	require.Zero(t, m.Trip())
}

func TestMeterPausesUnlessRequestsGrow(t *testing.T) {
	m := newMeteredReplica()
	m.Measure()
	m.reply(time.Second, 1, 1, 2)
	m.reply(time.Second, 2, 1, 2)
	m.reply(10*time.Second, 2)
	m.Measure()
	require.Len(t, m.sent, 2)
	m.NoteRequest(1 << 20)
	m.Measure()
	require.Len(t, m.sent, 3)
	require.Len(t, m.sent[2].Padding, maxPaddingBytes)
}
