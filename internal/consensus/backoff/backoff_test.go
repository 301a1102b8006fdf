// SPDX-License-Identifier: Apache-2.0

package backoff

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

const ms = time.Millisecond

func TestIntervalDoublesWithJitterUpToItsLimit(t *testing.T) {
	r, seen := rand.New(rand.NewPCG(1, 2)), map[time.Duration]bool{}
	var i Interval
	require.Equal(t, 100*ms, i.Next(r, 100*ms, time.Second))
	for _, want := range []time.Duration{200 * ms, 400 * ms, 800 * ms, time.Second, time.Second, time.Second} {
		got := i.Next(r, 100*ms, time.Second)
		require.True(t, got > want*3/4 && got <= want, "%v for %v", got, want)
		seen[got] = true
	}
	require.Len(t, seen, 6)
	i.Reset()
	require.Equal(t, 100*ms, i.Next(r, 100*ms, time.Second))
}

func TestTimeout(t *testing.T) {
	const fail = -1
	repeat := func(n int, d time.Duration) (waits []time.Duration) {
		for range n {
			waits = append(waits, d)
		}
		return waits
	}
	for _, c := range []struct {
		name  string
		waits []time.Duration
		want  time.Duration
	}{
		{"doubles with each failure", repeat(3, fail), 8 * time.Second},
		{"is bounded", repeat(40, fail), time.Minute},
		{"returns to the base after a crash", []time.Duration{ms, fail, ms}, time.Second},
		{"returns to the base after several crashes", []time.Duration{fail, fail, fail, ms}, time.Second},
		{"stays raised on a slow network", []time.Duration{fail, fail, 700 * ms, 700 * ms, ms}, 4 * time.Second},
		{"follows the waits", append(repeat(3, fail), repeat(32, 400*ms)...), 1600 * ms},
		{"cannot be raised by a slow leader", repeat(100, 990*ms), time.Second},
		{"cannot be kept by a slow leader", append(repeat(3, fail), repeat(500, 990*ms)...), time.Second},
	} {
		t.Run(c.name, func(t *testing.T) {
			timeout, now := Timeout{Base: time.Second, Max: time.Minute}, protocols.Time(0)
			for _, w := range c.waits {
				if w == fail {
					now = now.Add(timeout.Get())
					timeout.Fail(now)
				} else {
					now = now.Add(w)
					timeout.Progress(now, w)
				}
			}
			require.Equal(t, c.want, timeout.Get())
		})
	}
}

// queueDelayEnv is the Env of replica 0 with a queue delay for each peer.
type queueDelayEnv struct {
	protocols.Env
	now    protocols.Time
	delays [4]time.Duration
}

func (*queueDelayEnv) Self() protocols.NodeID                         { return 0 }
func (q *queueDelayEnv) Now() protocols.Time                          { return q.now }
func (q *queueDelayEnv) QueueDelay(to protocols.NodeID) time.Duration { return q.delays[to] }

func TestPacerFollowsTheLinkAndIgnoresFaultyPeers(t *testing.T) {
	var p Pacer
	env, peers := new(queueDelayEnv), protocols.Replicas(4)
	limit := func() int { return p.Limit(env, peers, 1, time.Second, 1<<20) }
	p.Sent(0, 40_000)
	env.now = protocols.Time(2 * time.Second)
	require.Equal(t, 1<<20, limit(), "nothing is queued")
	env.delays[3] = 2 * time.Second
	require.Equal(t, 1<<20, limit(), "one peer does not read")
	env.delays[2] = 2 * time.Second
	require.Equal(t, 5_000, limit(), "20 kB/s for a quarter of the timeout")
	env.delays = [4]time.Duration{}
	require.Equal(t, 5_000, limit(), "the estimate outlasts the queue")
	env.now = protocols.Time(time.Minute)
	require.Equal(t, 1<<20, limit())
}

// The leader has proposed little when other traffic fills the send queue, so the pacer underestimates the link at 1
// kB/s. The pacer must raise that estimate once the link carries more.
func TestPacerRaisesAnEstimateThatTheLinkExceeds(t *testing.T) {
	for name, c := range map[string]struct {
		interval time.Duration // time between batches of the permitted size
		want     int
	}{
		"the link is fast":         {10 * time.Millisecond, 64_000},
		"the link is as estimated": {250 * time.Millisecond, 250},
	} {
		var p Pacer
		env := &queueDelayEnv{now: protocols.Time(time.Second), delays: [4]time.Duration{0, time.Second, time.Second}}
		limit := func() int { return p.Limit(env, protocols.Replicas(4), 1, time.Second, 64_000) }
		p.Sent(0, 1000)
		require.Equal(t, 250, limit(), name)
		env.delays = [4]time.Duration{}
		for range time.Second / c.interval {
			p.Sent(env.now, limit())
			env.now = env.now.Add(c.interval)
		}
		require.Equal(t, c.want, limit(), name)
	}
}

func TestPacerDoesNotCountABurstThatIsStillQueued(t *testing.T) {
	var p Pacer
	env := &queueDelayEnv{now: protocols.Time(time.Second), delays: [4]time.Duration{0, time.Second, time.Second}}
	limit := func() int { return p.Limit(env, protocols.Replicas(4), 1, time.Second, 64_000) }
	p.Sent(0, 1000)
	require.Equal(t, 250, limit())
	const young = 10 * time.Millisecond
	env.now, env.delays = env.now.Add(time.Second/8), [4]time.Duration{0, young, young}
	p.Sent(env.now.Add(-young), 8*250)
	require.Equal(t, 250, limit())
}
