// SPDX-License-Identifier: Apache-2.0

package raliph

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/test/cluster"
)

// shortPeriodOptions returns options with short monitoring periods and a small quota, overridden by more.
func shortPeriodOptions(more optionValues) optionValues {
	o := optionValues{"grace": int64(300 * ms), "checkpoint": 16, "quota": 100}
	for name, v := range more {
		o[name] = v
	}
	return o
}

// abortFirstChain makes a monitor abort the first Chain after 50 ms, so that Aardvark is measured.
func (w *testCluster) abortFirstChain(t *testing.T) {
	w.Run(t, 50*ms)
	w.Nodes[3][0].(*replica).monitor.starvationDetected = true
}

func TestSingleClientGetsQuorumLatency(t *testing.T) {
	reports := 0
	w := newTestCluster(t, cluster.Setup{Clients: 1, PerClient: 100, Taps: adversaries{protocols.FirstClient: cluster.Hook(func(_ protocols.Env, _ protocols.NodeID, m wire) wire {
		if m.Tag() == TagFeedback {
			reports++
		}
		return m
	})}})
	w.Finish(t, time.Minute)
	for _, s := range w.Samples {
		require.Equal(t, 2*cluster.Hop, s.Finished.Sub(s.Sent))
	}
	require.Equal(t, 4*(1+2*100/feedbackInterval), reports, "its first request, and every fifth request and answer")
}

// A correct Chain is not aborted under steady load, when the load ends, or when it resumes after a pause.
func TestNoSwitchWithoutCause(t *testing.T) {
	plan := []cluster.Shift{{Ops: 300}, {Ops: 300}, {Ops: 300}, {Begin: time.Minute, Ops: 150}, {Begin: time.Minute, Ops: 150}, {Begin: time.Minute, Ops: 150}}
	w := newTestCluster(t, cluster.Setup{Plan: plan, Options: shortPeriodOptions(nil), Taps: forceChain()})
	w.abortFirstChain(t)
	w.Run(t, 2*time.Minute)
	w.Finish(t, 0)
	require.Positive(t, w.Nodes[1][0].(*replica).requiredRate())
	for _, f := range w.findings {
		require.EqualValues(t, 2, f.instance, f.note)
	}
	require.Len(t, w.startedAt, 5)
}

// forceChain drops the first client's Quorum requests to one replica, so that the cluster switches to Chain.
func forceChain() adversaries {
	return adversaries{protocols.FirstClient: cluster.Hook(func(_ protocols.Env, to protocols.NodeID, m wire) wire {
		if r, ok := m.(*abstract.Req); ok && r.Instance%3 == 1 && to == 3 {
			return nil
		}
		return m
	})}
}

// A Chain whose head is slower than Aardvark is aborted after the grace period, and not before.
func TestSlowHeadIsDetectedAfterGracePeriod(t *testing.T) {
	for name, c := range map[string]struct {
		checkpoint int64
		most       time.Duration
	}{"at a stable checkpoint": {16, 300*ms + 3*16*25*ms/3}, "without one": {2048, 300*ms + 500*ms + 100*ms}} {
		t.Run(name, func(t *testing.T) {
			o := shortPeriodOptions(optionValues{"checkpoint": c.checkpoint, "checkpoint_timeout": int64(500 * ms)})
			w := newTestCluster(t, cluster.Setup{Clients: 3, PerClient: 150, Options: o, Taps: forceChain(), Liars: slowHeadFrom(t, 100*ms, 20*ms)})
			w.abortFirstChain(t)
			w.Finish(t, time.Minute)
			w.findings = w.findings[1:]
			age := w.requirePanic(t, NoteSlow, 5)
			require.Greater(t, age, 300*ms)
			require.Less(t, age, c.most)
		})
	}
}

// A head that is slow from the start cannot prevent the measurement of Aardvark. The trial lasts for one Backup.
func TestTrialMeasuresAardvarkDespiteSlowHead(t *testing.T) {
	w := newTestCluster(t, cluster.Setup{
		Clients: 25, PerClient: 100, Options: shortPeriodOptions(optionValues{"quota": 2050}), Taps: forceChain(), Liars: slowHeadFrom(t, 0, 20*ms),
	})
	w.Finish(t, time.Minute)
	require.InDelta(t, 300*ms, w.requirePanic(t, NoteTrial, 2), float64(30*ms), "the grace period, less the head's delay")
	require.Positive(t, w.commitsByInstance[5])
	w.findings = slices.DeleteFunc(w.findings, func(f finding) bool { return f.instance == 2 })
	w.requirePanic(t, NoteSlow, 5)
}

func TestConfiguredThroughputSkipsAardvarkTrial(t *testing.T) {
	w := newTestCluster(t, cluster.Setup{
		Clients: 3, PerClient: 50, Options: shortPeriodOptions(optionValues{"expected": 500}), Taps: forceChain(), Liars: slowHeadFrom(t, 0, 20*ms),
	})
	w.Finish(t, time.Minute)
	w.requirePanic(t, NoteSlow, 2)
}

func TestChainAbortsWithoutStableCheckpoint(t *testing.T) {
	mute := adversaries{3: cluster.Hook(func(_ protocols.Env, _ protocols.NodeID, m wire) wire {
		if m.Tag() == abstract.TagCheckpoint {
			return nil
		}
		return m
	})}
	w := newTestCluster(t, cluster.Setup{
		Clients: 3, PerClient: 120, Options: shortPeriodOptions(optionValues{"checkpoint_timeout": int64(400 * ms), "required": 0}), Taps: forceChain(), Liars: mute,
	})
	w.Finish(t, time.Minute)
	require.InDelta(t, 430*ms, w.requirePanic(t, NoteStuck, 2), float64(30*ms))
}

// The head ignores one client, whose PANICs are also lost, so the replicas must detect the starvation.
func TestChainAbortsWhenAClientStarves(t *testing.T) {
	taps, victim := forceChain(), protocols.FirstClient+2
	taps[victim] = cluster.Hook(func(_ protocols.Env, _ protocols.NodeID, m wire) wire {
		switch m := m.(type) {
		case *abstract.Req:
			if m.Instance == 2 {
				return nil
			}
		case *abstract.Panic:
			if m.Instance == 2 {
				return nil
			}
		}
		return m
	})
	w := newTestCluster(t, cluster.Setup{Plan: []cluster.Shift{{Ops: 100}, {Ops: 100}, {Begin: 20 * ms, Ops: 5}}, Taps: taps})
	w.Finish(t, time.Minute)
	require.InDelta(t, 160*ms, w.requirePanic(t, NoteStarved, 2), float64(30*ms))
}

// delayedClient delays its REQs to Chain, which simulates an unfair head.
type delayedClient struct {
	protocols.Client
	env         protocols.Env
	heldRequest *abstract.Req
}

type delayingEnv struct {
	protocols.Env
	client *delayedClient
}

const timerDelayed = 0x0FFF

func (d *delayedClient) Start(env protocols.Env, boot protocols.Boot) {
	d.env = env
	d.Client.Start(delayingEnv{env, d}, boot)
}

func (e delayingEnv) Send(to protocols.NodeID, m wire) {
	if r, ok := m.(*abstract.Req); ok {
		e.client.heldRequest = r
		e.SetTimer(15*ms, timerDelayed, 0)
		return
	}
	e.Env.Send(to, m)
}

func (d *delayedClient) Timeout(t protocols.Timer) {
	if t.Kind == timerDelayed {
		d.env.Send(0, d.heldRequest)
		return
	}
	d.Client.Timeout(t)
}

// One client gets a quarter of the others' throughput, but never waits long enough to count as starved.
func TestChainAbortsWhenServiceIsUnfair(t *testing.T) {
	e := Protocol()
	usual := e.NewClient
	e.NewClient = func(c *protocols.Config) protocols.Client {
		if c.Self == protocols.FirstClient+2 {
			return &delayedClient{Client: usual(c)}
		}
		return usual(c)
	}
	w := newTestCluster(t, cluster.Setup{
		Entry: e, Plan: []cluster.Shift{{Ops: 150}, {Ops: 150}, {Ops: 50}}, Options: shortPeriodOptions(optionValues{"grace": int64(500 * ms), "required": 0}), Taps: forceChain(),
	})
	w.Finish(t, time.Minute)
	require.InDelta(t, 510*ms, w.requirePanic(t, NoteUnfair, 2), float64(20*ms))
}

// A client that stops every fast instance cannot keep Aardvark from serving a whole quota each time.
func TestPanicFloodDoesNotShortenBackups(t *testing.T) {
	flood := cluster.Hook(func(env protocols.Env, to protocols.NodeID, m wire) wire {
		if r, ok := m.(*abstract.Req); ok {
			for i := range 8 {
				env.Send(protocols.NodeID(i%4), &abstract.Panic{Instance: r.Instance, Timestamp: r.Request.Timestamp, Init: r.Init, Again: true})
			}
		}
		return m
	})
	plan := []cluster.Shift{{Ops: 1 << 20}, {Ops: 200}, {Ops: 200}}
	t.Run("with a short quota each round costs a retransmission at most", func(t *testing.T) {
		w := newTestCluster(t, cluster.Setup{
			Plan: plan, Options: shortPeriodOptions(nil), Liars: adversaries{protocols.FirstClient: flood},
		})
		w.Finish(t, time.Minute)
		require.Greater(t, len(w.startedAt), 9)
		for _, s := range w.Samples {
			require.Less(t, s.Finished.Sub(s.Sent), 300*ms)
		}
	})
	t.Run("with the default quota clients are served at Aardvark's pace", func(t *testing.T) {
		w := newTestCluster(t, cluster.Setup{Plan: plan, Liars: adversaries{protocols.FirstClient: flood}})
		w.Finish(t, time.Minute)
		require.InDelta(t, 200*5*cluster.Hop, time.Duration(w.Samples[len(w.Samples)-1].Finished), float64(20*ms))
	})
}

// The quota spans two Backups. The fast instances commit nothing between them, and resume afterwards.
func TestBackupSequenceSkipsFastInstances(t *testing.T) {
	w := newTestCluster(t, cluster.Setup{Clients: 25, PerClient: 100, Options: optionValues{"quota": 2050}, Taps: forceChain()})
	w.abortFirstChain(t)
	w.Finish(t, time.Minute)
	require.Zero(t, w.commitsByInstance[4]+w.commitsByInstance[5])
	require.InDelta(t, 2050, w.commitsByInstance[3]+w.commitsByInstance[6], 25,
		"the quota, plus requests in flight at the start")
	require.Positive(t, w.commitsByInstance[8])
}

func TestBackupSequenceDoesNotWaitForCrashedHead(t *testing.T) {
	w := newTestCluster(t, cluster.Setup{Clients: 25, PerClient: 50, Options: optionValues{"quota": 2050}})
	require.NoError(t, w.Sim.Crash(0))
	w.Finish(t, time.Minute)
	require.Positive(t, w.commitsByInstance[6])
	for _, s := range w.Samples {
		if time.Duration(s.Finished) > w.stoppedAt[3] {
			require.Less(t, s.Finished.Sub(s.Sent), 30*ms)
		}
	}
}
