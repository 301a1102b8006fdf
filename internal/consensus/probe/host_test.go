// SPDX-License-Identifier: Apache-2.0

package probe

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

// process is a set of clients with one Host and one open request each.
type process struct {
	host    Host
	now     protocols.Time
	retries []*Retry
}

func (p *process) start(count int) {
	for range count {
		r := NewRetry(&clientEnv{now: p.now, rand: rand.New(rand.NewPCG(1, 2))}, Config{
			Replicas: protocols.Replicas(4), Timeout: 500 * ms, Max: 8 * time.Second, Need: 2, Reports: true, Host: &p.host,
		})
		r.Start(0, 0, 0)
		p.retries = append(p.retries, &r)
	}
}

// run fires timers for the duration d, and lets all replicas answer each probe. The result maps each client that probed
// to its number of probes.
func (p *process) run(d time.Duration, stalled bool) map[int]int {
	probes := make(map[int]int)
	for end := p.now.Add(d); p.now < end; p.now = p.now.Add(10 * ms) {
		for i, r := range p.retries {
			env := r.env.(*clientEnv)
			if env.now, env.probed = p.now, false; env.timerDue > p.now || r.Postpone(protocols.Timer{}) {
				continue
			}
			if r.OnTimeout(protocols.Timer{}, r.cfg.Replicas); env.probed {
				probes[i]++
				for _, id := range r.cfg.Replicas {
					r.OnBusy(id, &Busy{Round: r.Round(), Stalled: stalled, Held: true})
				}
			}
		}
	}
	return probes
}

func TestOutageCostsTheSameWithAnyBacklog(t *testing.T) {
	var small, large process
	small.start(20)
	large.start(400)
	probes := small.run(time.Minute, true)
	require.Equal(t, probes, large.run(time.Minute, true))
	require.GreaterOrEqual(t, len(probes), probeTurnsPerMaxWait*probeTurnLengthFactor,
		"a stuck request does not block the others")
}

func TestOvertakenRequestsProbeWithoutATurn(t *testing.T) {
	var p process
	p.start(20)
	require.Len(t, p.run(time.Second, false), 1)
	p.start(1)
	p.retries[20].Stop(true)
	require.Len(t, p.run(2*time.Second, false), 20)
}

func TestCompletionsInOrderPreventProbes(t *testing.T) {
	var p process
	p.start(20)
	for _, r := range p.retries {
		require.Empty(t, p.run(150*ms, false))
		r.Stop(true)
	}
}

// In package abstract, the timeout of a request in a Backup follows its client's latency, which a faulty primary can
// raise. The completion of such a request must not keep a request in the next fast instance from probing.
func TestLongTimeoutOfACompletedRequestDoesNotBlockProbes(t *testing.T) {
	var p process
	slow := NewRetry(&clientEnv{rand: rand.New(rand.NewPCG(1, 2))}, Config{
		Replicas: protocols.Replicas(4), Timeout: 48 * time.Second, Max: 64 * time.Second, Need: 2, Host: &p.host,
	})
	slow.Start(0, 0, 0)
	slow.Stop(false)
	p.start(requestsPerWaitSample - 1) // none of these requests is a sample
	half := p.retries[0].cfg.Max / 2
	require.Empty(t, p.run(half, true))
	require.Len(t, p.run(100*ms, true), 1, "one request gets a turn")
}

func TestLongQueueIsSampled(t *testing.T) {
	var p process
	p.start(400)
	require.InDelta(t, 400/requestsPerWaitSample, len(p.run(5*time.Second, false)), 3)
}

func TestStarvedDependsOnTheWaitsOfServedRequests(t *testing.T) {
	const s = time.Second
	for _, c := range []struct {
		name           string
		probeEvery     int
		others, waited time.Duration
		probed         uint64 // request timestamp in the probes; the served requests have timestamp 1
		starved        bool
	}{
		{"before client_timeout_max", 1, 0, 7 * s, 1, false},
		{"the others do not wait", 1, 250 * ms, 8 * s, 1, true},
		{"a sampled long queue", requestsPerWaitSample, 4 * s, 16 * s, 1, false},
		{"far beyond the queue's length", requestsPerWaitSample, 4 * s, 17 * s, 1, true},
		{"too few others wait", 32, 8 * s, 8 * s, 1, true},
		{"probes of other requests", 1, 8 * s, 8 * s, 2, true},
		{"exaggerated waits", 1, time.Hour, 33 * s, 1, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := Progress{ClientMax: 8 * s}
			for i := range 2 * waitHistorySize {
				id := protocols.FirstClient + protocols.NodeID(i)
				if i%c.probeEvery == 0 {
					p.OnProbe(0, id, &Probe{Timestamp: c.probed, Waited: int64(c.others)}, s)
				}
				p.Served(0, protocols.RequestKey{Client: id, Timestamp: 1}, 0)
			}
			require.Equal(t, c.starved, p.Starved(c.waited))
		})
	}
}

func TestRetransmittedRequestsDoNotLengthenTheTimeout(t *testing.T) {
	var p process
	p.start(1)
	r := p.retries[0]
	for range 5 {
		p.run(550*ms, true)
		require.Greater(t, r.sentAt, r.startedAt, "retransmitted")
		r.Stop(true)
		r.Start(0, 0, 0)
	}
}

func TestOverdueRequestIsRetransmittedDespiteProgress(t *testing.T) {
	for waited, retransmitted := range map[time.Duration]bool{time.Second: false, 8 * time.Second: true} {
		var p process
		p.start(1)
		r := p.retries[0]
		r.Backdate(waited)
		p.run(time.Second, false)
		require.Equal(t, retransmitted, r.sentAt > r.startedAt, waited)
	}
}
