// SPDX-License-Identifier: Apache-2.0

package probe

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

const ms = time.Millisecond

// clientEnv is the Env of a Retry: one timer, and replicas that answer each probe at once.
type clientEnv struct {
	protocols.Env
	now, timerDue protocols.Time
	rand          *rand.Rand
	probed        bool
	queuedUntil   time.Duration // the request's first copy stays in the send queue until this time
}

func (c *clientEnv) Now() protocols.Time                              { return c.now }
func (c *clientEnv) Rand() *rand.Rand                                 { return c.rand }
func (c *clientEnv) CancelTimer(protocols.TimerID)                    {}
func (c *clientEnv) Multicast(protocols.Group, protocols.WireMessage) { c.probed = true }

func (c *clientEnv) SetTimer(d time.Duration, _ uint32, _ uint64) protocols.TimerID {
	c.timerDue = c.now.Add(d)
	return 1
}

func (c *clientEnv) QueueDelay(protocols.NodeID) time.Duration {
	if time.Duration(c.now) < c.queuedUntil {
		return time.Duration(c.now)
	}
	return 0
}

type answers map[protocols.NodeID]Busy

// The request goes to replica 0 of 4, with a timeout of 500 ms that doubles up to 8 s.
func TestRetryRetransmits(t *testing.T) {
	stalled, moving, held := Busy{Stalled: true}, Busy{}, Busy{Held: true, Leads: true}
	all := protocols.Replicas(4)
	for _, c := range []struct {
		name             string
		answers          answers
		strict, full     bool
		sending          time.Duration
		earliest, latest time.Duration
		to               protocols.Group
	}{
		{name: "at the timeout if the leader has crashed", answers: answers{1: stalled, 2: stalled, 3: stalled}, earliest: 500 * ms, latest: 500 * ms, to: all},
		{name: "at the timeout if only the leader claims progress", answers: answers{0: held, 1: stalled, 2: stalled}, earliest: 500 * ms, latest: 500 * ms, to: all},
		{name: "after three rounds if no replica answers", earliest: 2750 * ms, latest: 3500 * ms, to: all},
		{name: "after twice the bound if the queue moves", answers: answers{0: held, 1: moving}, earliest: 16 * time.Second, latest: 24 * time.Second, to: all},
		{name: "after two rounds if no replica has the request", answers: answers{1: moving, 2: moving}, earliest: 1250 * ms, latest: 1500 * ms, to: all},
		{name: "after one round in that case if strict", answers: answers{1: moving, 2: moving}, strict: true, earliest: 500 * ms, latest: 500 * ms, to: all},
		{name: "later if the queue is full", answers: answers{1: stalled, 2: stalled}, full: true, earliest: 750 * ms, latest: time.Second, to: all},
		{name: "only after the first copy has left", answers: answers{1: stalled, 2: stalled}, sending: 20 * time.Second, earliest: 20 * time.Second, latest: 28 * time.Second, to: all},
		{name: "only to replicas that need a copy", answers: answers{1: {Stalled: true, Final: true}, 2: stalled}, earliest: 500 * ms, latest: 500 * ms, to: protocols.Group{0, 2, 3}},
	} {
		t.Run(c.name, func(t *testing.T) {
			env := &clientEnv{rand: rand.New(rand.NewPCG(1, 2)), queuedUntil: c.sending}
			r := NewRetry(env, Config{Replicas: all, Timeout: 500 * ms, Max: 8 * time.Second, Need: 2, Reports: true, Strict: c.strict})
			r.Start(0, 0, 0)
			if c.full {
				r.OnBusy(0, &Busy{Full: true})
				r.OnBusy(0, &Busy{Full: true}) // a repeated refusal must count only once
			}
			var to protocols.Group
			for len(to) == 0 && env.now < protocols.Time(time.Hour) {
				env.now, env.probed = env.timerDue, false
				to = r.OnTimeout(protocols.Timer{}, all)
				for _, id := range all {
					if b, ok := c.answers[id]; ok && env.probed {
						r.OnBusy(id, &b)
						r.OnBusy(id, &b) // a repeated answer must count only once
					}
				}
			}
			require.Equal(t, c.to, to)
			require.GreaterOrEqual(t, time.Duration(env.now), c.earliest)
			require.LessOrEqual(t, time.Duration(env.now), c.latest)
		})
	}
}

func TestRetrySendsOneCopyToALeaderThatLacksTheRequest(t *testing.T) {
	r := NewRetry(new(clientEnv), Config{Replicas: protocols.Replicas(4), Timeout: time.Second, Max: time.Second, Need: 2})
	r.Start(7, 0, 0)
	require.False(t, r.OnBusy(2, &Busy{Timestamp: 7}), "a backup")
	require.False(t, r.OnBusy(1, &Busy{Timestamp: 6, Leads: true}), "an earlier request")
	require.False(t, r.OnBusy(4, &Busy{Timestamp: 7, Leads: true}), "not a replica")
	require.True(t, r.OnBusy(1, &Busy{Timestamp: 7, Leads: true}))
	require.False(t, r.OnBusy(1, &Busy{Timestamp: 7, Leads: true}), "once in a round")
}

func TestRetryRepeatsOnlyAfterALaterProbeIsAnswered(t *testing.T) {
	all := protocols.Replicas(3)
	env := &clientEnv{rand: rand.New(rand.NewPCG(1, 2))}
	r := NewRetry(env, Config{Replicas: all, Timeout: time.Second, Max: time.Second, Need: 2, Reports: true})
	r.Start(0, 0, 0)
	// answered holds, for each replica, the round of the probe that it answers.
	round := func(answered ...uint32) (to protocols.Group) {
		for half := range 2 {
			env.now = env.timerDue
			to = r.OnTimeout(protocols.Timer{}, all)
			for id, n := range answered[:len(answered)*(1-half)] {
				r.OnBusy(protocols.NodeID(id), &Busy{Stalled: true, Round: n})
			}
		}
		return to
	}
	require.Equal(t, all, round(1, 1, 1))
	require.Equal(t, protocols.Group{1}, round(1, 2), "the answer of replica 0 is an old one, and replica 2 is silent")
	require.Equal(t, protocols.Group{0}, round(2, 2))
}

// In each case, one request waits from time 0 while the leader serves other requests. The test checks when Unfair
// blames the leader, with a timeout of 1 s and a minimum wait of 8 s.
func TestProgressDistinguishesOverloadFromUnfairness(t *testing.T) {
	for _, c := range []struct {
		name    string
		every   time.Duration // interval between served requests
		clients int           // number of clients, served round-robin
		blamed  time.Duration
		busy    bool // whether a probe after 4 s finds progress
	}{
		{"a long queue", 10 * ms, 1 << 15, 128 * time.Second, true},
		{"censorship", 10 * ms, 50, 8 * time.Second, false},
		{"a slow leader", 900 * ms, 1 << 15, 8 * time.Second, true},
		{"a leader that is slower than the timeout", 2500 * ms, 1 << 15, 8 * time.Second, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			var p Progress
			waited := 10 * ms
			for served := 0; ; waited += 10 * ms {
				now := protocols.Time(waited)
				if waited%c.every == 0 {
					p.Served(now, protocols.RequestKey{Client: protocols.FirstClient + protocols.NodeID(served%c.clients)}, 0)
					served++
				}
				if waited == 4*time.Second {
					require.Equal(t, c.busy, !p.OnProbe(now, protocols.FirstClient, &Probe{Waited: int64(waited)}, time.Second))
				}
				if waited%time.Second == 0 && p.Unfair(now, waited, 8*time.Second, time.Second, 64) {
					break
				}
			}
			require.Equal(t, c.blamed, waited)
		})
	}
}
