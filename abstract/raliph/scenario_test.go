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

// quick has short periods and a short quota.
func quick(more set) set {
	o := set{"grace": int64(300 * ms), "checkpoint": 16, "quota": 100}
	for name, v := range more {
		o[name] = v
	}
	return o
}

// interrupt has a monitor end the first Chain after 50 ms, so that Aardvark is measured.
func (w *world) interrupt(t *testing.T) {
	w.Run(t, 50*ms)
	w.Nodes[3][0].(*replica).monitor.starved = true
}

func TestOneClientIsServedAsByQuorum(t *testing.T) {
	told := 0
	w := newWorld(t, cluster.Setup{Clients: 1, PerClient: 100, Taps: actors{protocols.FirstClient: cluster.Hook(func(_ protocols.Env, _ protocols.NodeID, m wire) wire {
		if m.Tag() == TagFeedback {
			told++
		}
		return m
	})}})
	w.Finish(t, time.Minute)
	for _, s := range w.Samples {
		require.Equal(t, 2*cluster.Hop, s.Finished.Sub(s.Sent))
	}
	require.Equal(t, 4*(1+2*100/every), told, "its first request, and every fifth request and answer")
}

// Neither a steady load nor its end, nor a new one after a pause, is held against a correct Chain.
func TestNoSwitchWithoutCause(t *testing.T) {
	plan := []cluster.Shift{{Ops: 300}, {Ops: 300}, {Ops: 300}, {Begin: time.Minute, Ops: 150}, {Begin: time.Minute, Ops: 150}, {Begin: time.Minute, Ops: 150}}
	w := newWorld(t, cluster.Setup{Plan: plan, Options: quick(nil), Taps: contention()})
	w.interrupt(t)
	w.Run(t, 2*time.Minute)
	w.Finish(t, 0)
	require.Positive(t, w.Nodes[1][0].(*replica).required())
	for _, f := range w.found {
		require.EqualValues(t, 2, f.instance, f.note)
	}
	require.Len(t, w.began, 5)
}

// contention loses the first client's requests to Quorum at one replica, so that Chain serves.
func contention() actors {
	return actors{protocols.FirstClient: cluster.Hook(func(_ protocols.Env, to protocols.NodeID, m wire) wire {
		if r, ok := m.(*abstract.Req); ok && r.Instance%3 == 1 && to == 3 {
			return nil
		}
		return m
	})}
}

// A head that is slower than Aardvark was is left after the grace, and not before.
func TestSlowHead(t *testing.T) {
	for name, c := range map[string]struct {
		checkpoint int64
		most       time.Duration
	}{"at a stable checkpoint": {16, 300*ms + 3*16*25*ms/3}, "without one": {2048, 300*ms + 500*ms + 100*ms}} {
		t.Run(name, func(t *testing.T) {
			o := quick(set{"checkpoint": c.checkpoint, "checkpoint_timeout": int64(500 * ms)})
			w := newWorld(t, cluster.Setup{Clients: 3, PerClient: 150, Options: o, Taps: contention(), Liars: slowHeadFrom(t, 100*ms, 20*ms)})
			w.interrupt(t)
			w.Finish(t, time.Minute)
			w.found = w.found[1:]
			age := w.panicked(t, NoteSlow, 5)
			require.Greater(t, age, 300*ms)
			require.Less(t, age, c.most)
		})
	}
}

// A head that is slow from the beginning cannot keep Aardvark from being measured. The trial is one part of the quota.
func TestTrial(t *testing.T) {
	w := newWorld(t, cluster.Setup{Clients: 25, PerClient: 100, Options: quick(set{"quota": 2050}), Taps: contention(), Liars: slowHeadFrom(t, 0, 20*ms)})
	w.Finish(t, time.Minute)
	require.InDelta(t, 300*ms, w.panicked(t, NoteTrial, 2), float64(30*ms), "the grace; the head tells late that the instance has begun")
	require.Positive(t, w.served[5])
	w.found = slices.DeleteFunc(w.found, func(f finding) bool { return f.instance == 2 })
	w.panicked(t, NoteSlow, 5)
}

func TestExpectedStandsInForAMeasurement(t *testing.T) {
	w := newWorld(t, cluster.Setup{Clients: 3, PerClient: 50, Options: quick(set{"expected": 500}), Taps: contention(), Liars: slowHeadFrom(t, 0, 20*ms)})
	w.Finish(t, time.Minute)
	w.panicked(t, NoteSlow, 2)
}

func TestNoStableCheckpoint(t *testing.T) {
	mute := actors{3: cluster.Hook(func(_ protocols.Env, _ protocols.NodeID, m wire) wire {
		if m.Tag() == abstract.TagCheckpoint {
			return nil
		}
		return m
	})}
	w := newWorld(t, cluster.Setup{Clients: 3, PerClient: 120, Options: quick(set{"checkpoint_timeout": int64(400 * ms), "required": 0}), Taps: contention(), Liars: mute})
	w.Finish(t, time.Minute)
	require.InDelta(t, 430*ms, w.panicked(t, NoteStuck, 2), float64(30*ms))
}

// The head ignores one client, whose own PANICs are lost: it is up to the replicas.
func TestStarvedClient(t *testing.T) {
	taps, victim := contention(), protocols.FirstClient+2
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
	w := newWorld(t, cluster.Setup{Plan: []cluster.Shift{{Ops: 100}, {Ops: 100}, {Begin: 20 * ms, Ops: 5}}, Taps: taps})
	w.Finish(t, time.Minute)
	require.InDelta(t, 160*ms, w.panicked(t, NoteStarved, 2), float64(30*ms))
}

// delayed makes the REQs of a client late for Chain, as a head would that holds them back.
type delayed struct {
	protocols.Client
	env  protocols.Env
	held *abstract.Req
}

type delaying struct {
	protocols.Env
	d *delayed
}

const timerDelayed = 0x0FFF

func (d *delayed) Start(env protocols.Env, boot protocols.Boot) {
	d.env = env
	d.Client.Start(delaying{env, d}, boot)
}

func (e delaying) Send(to protocols.NodeID, m wire) {
	if r, ok := m.(*abstract.Req); ok {
		e.d.held = r
		e.SetTimer(15*ms, timerDelayed, 0)
		return
	}
	e.Env.Send(to, m)
}

func (d *delayed) Timeout(t protocols.Timer) {
	if t.Kind == timerDelayed {
		d.env.Send(0, d.held)
		return
	}
	d.Client.Timeout(t)
}

// One client gets a quarter of what the others get, and never waits long enough to starve.
func TestUnequalService(t *testing.T) {
	e := Protocol()
	usual := e.NewClient
	e.NewClient = func(c *protocols.Config) protocols.Client {
		if c.Self == protocols.FirstClient+2 {
			return &delayed{Client: usual(c)}
		}
		return usual(c)
	}
	w := newWorld(t, cluster.Setup{Entry: e, Plan: []cluster.Shift{{Ops: 150}, {Ops: 150}, {Ops: 50}}, Options: quick(set{"grace": int64(500 * ms), "required": 0}), Taps: contention()})
	w.Finish(t, time.Minute)
	require.InDelta(t, 510*ms, w.panicked(t, NoteUnfair, 2), float64(20*ms))
}

// A client that stops every fast instance cannot keep Aardvark from serving a whole quota each time.
func TestPanicFlood(t *testing.T) {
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
		w := newWorld(t, cluster.Setup{Plan: plan, Options: quick(nil), Liars: actors{protocols.FirstClient: flood}})
		w.Finish(t, time.Minute)
		require.Greater(t, len(w.began), 9)
		for _, s := range w.Samples {
			require.Less(t, s.Finished.Sub(s.Sent), 300*ms)
		}
	})
	t.Run("with the long one all go at Aardvark's pace", func(t *testing.T) {
		w := newWorld(t, cluster.Setup{Plan: plan, Liars: actors{protocols.FirstClient: flood}})
		w.Finish(t, time.Minute)
		require.InDelta(t, 200*5*cluster.Hop, time.Duration(w.Samples[len(w.Samples)-1].Finished), float64(20*ms))
	})
}

// A quota of two parts: nothing is served between them, and the fast instances are tried afterwards.
func TestARowOfBackups(t *testing.T) {
	w := newWorld(t, cluster.Setup{Clients: 25, PerClient: 100, Options: set{"quota": 2050}, Taps: contention()})
	w.interrupt(t)
	w.Finish(t, time.Minute)
	require.Zero(t, w.served[4]+w.served[5])
	require.InDelta(t, 2050, w.served[3]+w.served[6], 25, "and what was under way when it began")
	require.Positive(t, w.served[8])
}

func TestARowDoesNotWaitForAHeadThatIsDown(t *testing.T) {
	w := newWorld(t, cluster.Setup{Clients: 25, PerClient: 50, Options: set{"quota": 2050}})
	require.NoError(t, w.Sim.Crash(0))
	w.Finish(t, time.Minute)
	require.Positive(t, w.served[6])
	for _, s := range w.Samples {
		if time.Duration(s.Finished) > w.ended[3] {
			require.Less(t, s.Finished.Sub(s.Sent), 30*ms)
		}
	}
}
