// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"encoding/binary"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/test/cluster"
)

func startEdgeMonitor(t *testing.T) *testLane[*monitor] {
	l := startLane(t, newMonitor)
	l.node.announce.enabled = true
	return l
}

func TestSlowWindowDecidesAVoteOnlyUnderPropagate(t *testing.T) {
	type step struct {
		after    time.Duration
		client   int
		requests int
	}
	const second = time.Second
	for name, c := range map[string]struct {
		steps []step
		votes bool
	}{
		"one window in the suspension": {[]step{{second, 0, 10}, {second, 0, 10}}, false},
		"two windows":                  {[]step{{second, 0, 10}, {4*second - 1, 0, 10}, {second, 0, 10}}, true},
		"after the suspension":         {[]step{{second, 0, 10}, {4 * second, 0, 10}, {second, 0, 10}}, false},
		"extended suspension": {
			[]step{{second, 0, 10}, {3 * second, 1, 10}, {3 * second, 0, 10}, {second, 0, 10}}, true,
		},
		"interrupted suspension": {
			[]step{{second, 0, 10}, {5 * second, 1, 10}, {second, 0, 10}, {second, 0, 10}}, false,
		},
		"requests in flight":           {[]step{{second, 0, 10}, {15 * ms, 0, 10}, {second, 0, 1}, {second, 0, 10}}, false},
		"rare requests, three windows": {slices.Repeat([]step{{time.Hour, 0, 10}}, 3), false},
		"rare requests, four windows":  {slices.Repeat([]step{{time.Hour, 0, 10}}, 4), true},
	} {
		l := startEdgeMonitor(t)
		windows := []*latencyWindows{newLatencyWindows(2, l.Now), newLatencyWindows(2, l.Now)}
		for _, s := range c.steps {
			l.Now = l.Now.Add(s.after)
			for range s.requests {
				l.node.checkLatency(windows[s.client], 1, 3*ms, l.Now, reasonUnfairMaster)
				l.node.checkLatency(windows[s.client], 0, 10*ms, l.Now, reasonUnfairMaster)
			}
		}
		require.Equal(t, c.votes, l.node.votes.own.voted, name)
	}
}

// Both tests vote at once in the published protocol.
func TestLatencyGapAndThroughputDecideAVoteOnlyUnderPropagate(t *testing.T) {
	for name, c := range map[string]struct {
		failTest func(x *monitor, l *latencyWindows, now protocols.Time)
		failures int
	}{
		"omega": {func(x *monitor, l *latencyWindows, now protocols.Time) {
			x.limits.maxLatencyRatioPerMille = 1 << 20
			for _, orderedAt := range []protocols.Time{now, now.Add(600 * ms)} {
				for range samplesPerWindow {
					x.checkLatency(l, 1, 3*ms, orderedAt, reasonUnfairMaster)
					x.checkLatency(l, 0, 600*ms, orderedAt, reasonUnfairMaster)
				}
			}
		}, 2},
		"delta": {func(x *monitor, _ *latencyWindows, now protocols.Time) {
			x.period.orderedCounts[0], x.period.orderedCounts[1] = 10, 1000
			x.endPeriod(now)
		}, 2},
	} {
		l := startEdgeMonitor(t)
		windows := newLatencyWindows(2, l.Now)
		for range c.failures {
			require.False(t, l.node.votes.own.voted, name)
			l.Now = l.Now.Add(2 * time.Second)
			c.failTest(l.node, windows, l.Now)
		}
		require.True(t, l.node.votes.own.voted, name)
	}
}

// A master can see the suspension, and be slow only outside it.
func TestMasterThatIsSlowBetweenSuspensionsTakesLessThanDeltaAllows(t *testing.T) {
	l := startEdgeMonitor(t)
	x, slowPeriods := l.node, 0
	for range 1000 {
		x.period.orderedCounts[0], x.period.orderedCounts[1] = 1000, 1000
		if l.Now >= x.announce.suspendedUntil {
			x.period.orderedCounts[0] = 0
			slowPeriods++
		}
		l.Now = l.Now.Add(x.limits.period)
		x.endPeriod(l.Now)
	}
	require.False(t, x.votes.own.voted)
	require.Less(t, uint64(slowPeriods), 1000-x.limits.minThroughputPerMille)
}

func TestSuspensionSendsFullBodiesToAllPeers(t *testing.T) {
	l := startAnnouncingLane(t)
	l.post(&slowMasterPost{until: l.Now.Add(time.Second)})
	l.post(requestPostOf(1))
	l.Advance(l.node, 10*ms)
	require.Len(t, scripted.Sent[*Propagate](l.Host), 3)
	require.Empty(t, scripted.Sent[*announce](l.Host))
}

func TestMastersPrimaryDoesNotTrustItsOwnWindows(t *testing.T) {
	x := startEdgeMonitor(t).node
	x.suspendAnnounce(10)
	require.True(t, x.propagatedDuring(0, 9))
	x.votes.view = 2
	require.False(t, x.propagatedDuring(0, 9))
}

// bursts is the load of one client: count requests at intervals of gap, then a pause.
type bursts struct {
	bytes, count int
	gap, pause   time.Duration
}

type burstLoad struct {
	bursts
	env             protocols.LoadEnv
	sent, completed int
}

func (b *burstLoad) Start(env protocols.LoadEnv, _ int) {
	b.env = env
	env.WakeAt(protocols.Time(ms))
}

func (b *burstLoad) Completed(int, protocols.Completion) { b.completed++ }

func (b *burstLoad) Wake(now protocols.Time) {
	if b.sent-b.completed < Outstanding {
		b.sent++
		b.env.Invoke(0, uint64(b.sent), binary.BigEndian.AppendUint64(make([]byte, b.bytes), uint64(b.sent)))
		if b.sent%b.count == 0 {
			now = now.Add(b.pause)
		}
	}
	b.env.WakeAt(now.Add(b.gap))
}

// startClients adds one client for each load.
func startClients(t *testing.T, w *cluster.World, loads ...bursts) {
	options, err := protocols.ResolveOptions(Options(), w.Options)
	require.NoError(t, err)
	for i, b := range loads {
		cfg := &protocols.Config{
			Cluster: cluster.ID, Self: firstClient + protocols.NodeID(i), N: w.N, F: w.F,
			Replicas: protocols.Replicas(w.N), Options: options,
		}
		spec := netsim.ClientsSpec{
			First: cfg.Self, Count: 1, Outstanding: Outstanding, Load: &burstLoad{bursts: b}, Adversary: w.Liars[cfg.Self],
			New: func(protocols.NodeID) protocols.Client { return newClient(cfg) },
		}
		spec.Host, err = w.Sim.AddHost(netsim.HostSpec{})
		require.NoError(t, err)
		require.NoError(t, w.Sim.AddClients(spec))
	}
}

// omitting returns a faulty client whose requests count consecutive nodes reject.
func omitting(t *testing.T, f, first, count int) protocols.Adversary {
	n := 3*f + 1
	return attackers(t, f, "few-nodes", settings{"first": int64((first + count) % n), "count": int64(n - count)}, firstClient)[firstClient]
}

// The second client's requests keep the primary's fetch debt low, so that the first client's requests stay delayed.
func TestClientTimingCannotReplaceACorrectMaster(t *testing.T) {
	const period = 100 * ms
	var loads []bursts
	for _, gap := range []time.Duration{40 * ms, 12 * ms, 0} {
		for _, pause := range []time.Duration{20 * period, 5 * period, 0} {
			for _, count := range []int{10, 21} {
				loads = append(loads, bursts{4000, count, gap + time.Microsecond, pause + 10*ms})
			}
		}
	}
	if !testenv.IsLong() {
		loads = loads[:1]
	}
	for f := 1; f <= 2; f++ {
		for _, load := range loads {
			t.Run(fmt.Sprintf("f=%d,%+v", f, load), func(t *testing.T) {
				w, events := newCluster(t, cluster.Setup{
					F: f, Options: settings{"edge": 1, "period": int64(period)},
					Liars: map[protocols.NodeID]protocols.Adversary{firstClient: omitting(t, f, 0, 1)},
				})
				startClients(t, w, load, bursts{count: 1, gap: 2 * ms})
				w.Run(t, load.pause+10*period)
				require.Empty(t, events.suspects)
			})
		}
	}
}

// delayedInstance passes each dispatch on after a fixed delay.
type delayedInstance struct {
	protocols.Node
	delay time.Duration
	env   protocols.Env
	due   map[protocols.TimerID]protocols.Message
}

func (d *delayedInstance) Start(env protocols.Env, boot protocols.Boot) {
	d.env, d.due = env, make(map[protocols.TimerID]protocols.Message)
	d.Node.Start(env, boot)
}

func (d *delayedInstance) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	if _, ok := m.(*dispatchPost); ok {
		d.due[d.env.SetTimer(d.delay, timerReleaseDelayed, 0)] = m
	} else {
		d.Node.Receive(e, m, v)
	}
}

func (d *delayedInstance) Timeout(t protocols.Timer) {
	if m := d.due[t.ID]; m != nil {
		d.Node.Receive(&protocols.Envelope{Local: true, Path: d.env.Path()}, m, protocols.Verdicts{})
	} else {
		d.Node.Timeout(t)
	}
}

// Every request of the correct client shares its group with a request that the backups' primaries lack. Ordering takes
// 3 ms, so the published monitor tolerates a master that adds up to 3 ms.
func TestClientCannotShieldASlowMaster(t *testing.T) {
	const period = 100 * ms
	delays := []time.Duration{4 * ms, 50 * ms, 5 * ms, 7 * ms, 10 * ms, 20 * ms, 35 * ms, 100 * ms, 200 * ms}
	loads := []bursts{{32_000, 1, 4 * ms, 0}, {100, 1, 4 * ms, 0}, {4000, 1, ms, 0}, {4000, 10, 2 * ms, 20 * ms}}
	if !testenv.IsLong() {
		delays, loads = delays[:2], loads[:2]
	}
	replacedAfter := func(t *testing.T, f int, edge int64, delay time.Duration, load bursts) time.Duration {
		slow := laneWrapper(func(lane int, n protocols.Node) protocols.Node {
			if lane == laneFirstInstance {
				return &delayedInstance{Node: n, delay: delay}
			}
			return n
		})
		w, events := newCluster(t, cluster.Setup{
			F: f, Options: settings{"edge": edge, "period": int64(period)},
			Liars: map[protocols.NodeID]protocols.Adversary{0: slow, firstClient: omitting(t, f, 1, f)},
		})
		startClients(t, w, load, bursts{count: 1, gap: 4 * ms})
		for events.viewByNode[3] == 0 {
			require.Less(t, time.Duration(w.Sim.Now()), 50*period, "edge=%d: the master stays", edge)
			w.Run(t, period/10)
		}
		return time.Duration(w.Sim.Now())
	}
	for f := 1; f <= 2; f++ {
		for _, delay := range delays {
			for _, load := range loads {
				t.Run(fmt.Sprintf("f=%d,delay=%v,%+v", f, delay, load), func(t *testing.T) {
					require.LessOrEqual(t, replacedAfter(t, f, 1, delay, load), 2*replacedAfter(t, f, 0, delay, load))
				})
			}
		}
	}
}
