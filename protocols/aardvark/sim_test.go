// SPDX-License-Identifier: Apache-2.0

package aardvark

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/pbft"
	"github.com/edgebft/edgebft/protocols/smr"
	"github.com/edgebft/edgebft/test/cluster"
)

func TestCommonCaseThenSilence(t *testing.T) {
	sent := make(map[protocols.Tag]int)
	w := newWorld(t, cluster.Setup{Clients: 1, PerClient: 10, Taps: messageCountingHooks(sent)})
	w.Run(t, time.Minute)
	w.World.Finish(t, 0)
	for _, s := range w.Samples {
		require.Equal(t, 5*cluster.Hop, s.Finished.Sub(s.Sent))
	}
	require.Equal(t, map[protocols.Tag]int{
		protocols.TagRequest: 10 * 4, pbft.TagPrePrepare: 10 * 3, pbft.TagPrepare: 10 * 9, pbft.TagCommit: 10 * 12, protocols.TagReply: 10 * 4,
	}, sent)
}

// Aardvark orders only signed requests. The test uses a PBFT client, which signs a request only when retransmitting it.
func TestRequestsMustBeSigned(t *testing.T) {
	for name, c := range map[string]struct {
		pbftPrimary bool // the primary runs plain PBFT
		never       protocols.Tag
	}{"none is proposed": {false, pbft.TagPrePrepare}, "none is voted for": {true, pbft.TagPrepare}} {
		t.Run(name, func(t *testing.T) {
			e, sent := Protocol(), make(map[protocols.Tag]int)
			e.Options = append(e.Options, protocols.Option{Name: "ask_all", Kind: protocols.OptionBool})
			e.NewClient = pbft.Protocol().NewClient
			w := newWorld(t, cluster.Setup{Entry: e, Clients: 1, PerClient: 1, Taps: messageCountingHooks(sent), Replica: func(cfg *protocols.Config) []protocols.Node {
				if c.pbftPrimary && cfg.Self == 0 {
					return pbft.Protocol().NewReplica(cfg)
				}
				return e.NewReplica(cfg)
			}})
			w.Run(t, 400*ms)
			require.Zero(t, sent[c.never])
			w.World.Finish(t, time.Minute)
		})
	}
}

func TestHeartbeatReplacesASilentPrimary(t *testing.T) {
	w := newWorld(t, cluster.Setup{Clients: 1, PerClient: 20})
	w.Run(t, 22*ms)
	require.NoError(t, w.Sim.Crash(0))
	w.World.Finish(t, time.Minute)
	require.Equal(t, map[string]int{NotePause: 3}, w.suspicions)
	require.Len(t, w.viewEntryTimes, 1)
	require.Less(t, w.maxLatency(), 70*ms, "PBFT's own timer takes a second")
}

func TestHeartbeatAdaptsToAWideArea(t *testing.T) {
	far := cluster.OneHop()
	far.Paths[0][0].Floor = int64(100 * ms)
	w := newWorld(t, cluster.Setup{Clients: 1, PerClient: 50, Topology: far})
	w.World.Finish(t, time.Minute)
	require.Less(t, w.viewEntryTimes[len(w.viewEntryTimes)-1], 3*time.Second, "view changes stop early in a run of more than 25 s")
	last := w.Samples[len(w.Samples)-1]
	require.Equal(t, 500*ms, last.Finished.Sub(last.Sent))
}

func TestClientThatSkipsThePrimaryCausesNoViewChange(t *testing.T) {
	w := newWorld(t, cluster.Setup{Clients: 1, PerClient: 5, Taps: actors{protocols.FirstClient: cluster.Hook(func(_ protocols.Env, to protocols.NodeID, m wireMessage) wireMessage {
		if to == 0 {
			return nil
		}
		return m
	})}})
	w.World.Finish(t, time.Minute)
	require.Empty(t, w.suspicions)
	require.Less(t, w.maxLatency(), 40*ms)
}

func TestAnUnfairPrimaryIsReplaced(t *testing.T) {
	// The backups cannot distinguish a primary that ignores the first client from a primary that never receives its
	// requests.
	w := newWorld(t, cluster.Setup{Plan: []cluster.Shift{{Ops: 1}, {Ops: 100}}, Taps: hookAllNodes(func(env protocols.Env, to protocols.NodeID, m wireMessage) wireMessage {
		if to == 0 && (env.Self().IsClient() || m.Tag() == TagForward) {
			return nil
		}
		return m
	})})
	w.World.Finish(t, time.Minute)
	require.Equal(t, map[string]int{NoteUnfair: 3}, w.suspicions)
	require.Len(t, w.viewEntryTimes, 1)
	require.Less(t, w.maxLatency(), 80*ms)
}

// shortViews holds options with which a view lasts about half a second.
var shortViews = options{"grace": int64(300 * ms), "checkpoint": 8}

func TestRequiredThroughputRisesUntilTheViewChanges(t *testing.T) {
	w := newWorld(t, cluster.Setup{Clients: 1, PerClient: 400, Options: shortViews})
	w.World.Finish(t, time.Minute)
	require.Equal(t, map[string]int{NoteSlow: 4 * 2}, w.suspicions)
	require.Len(t, w.viewEntryTimes, 2)
	// A view lasts for the grace period plus 11 checkpoint intervals of 40 ms. The required throughput rises by 1 % per
	// checkpoint, so it takes 11 checkpoints to get from 90 % to above 100 %.
	require.InDelta(t, 300*ms+11*40*ms, w.viewEntryTimes[1]-w.viewEntryTimes[0], float64(60*ms))
}

func TestSlowPrimary(t *testing.T) {
	// measureView1 returns the duration of view 1, and its throughput in requests per second.
	measureView1 := func(assumed options) (time.Duration, float64) {
		w := newWorld(t, cluster.Setup{Clients: 1, PerClient: 350, Options: shortViews, Liars: slowPrimaryAt(t, 1, assumed)})
		w.World.Finish(t, time.Minute)
		require.Zero(t, w.suspicions[NotePause])
		n, d := 0, w.viewEntryTimes[1]-w.viewEntryTimes[0]
		for _, s := range w.Samples {
			if at := time.Duration(s.Finished); at > w.viewEntryTimes[0] && at <= w.viewEntryTimes[1] {
				n++
			}
		}
		return d, float64(n) / d.Seconds()
	}
	t.Run("just above the required throughput it outlasts the grace period", func(t *testing.T) {
		d, rate := measureView1(options{"grace": int64(time.Hour), "checkpoint": 8})
		require.Greater(t, d, 300*ms)
		require.InDelta(t, 0.92*200, rate, 5, "200 without the attack")
	})
	t.Run("below the required throughput it is replaced", func(t *testing.T) {
		d, _ := measureView1(options{"required": 800, "checkpoint": 8})
		require.Less(t, d, 120*ms)
	})
}

func TestComplaints(t *testing.T) {
	for impatient, views := range []int{0, 0, 1} {
		// The last replicas have such a short heartbeat timeout that they suspect any primary.
		w := newWorld(t, cluster.Setup{Clients: 1, PerClient: 20, Replica: func(c *protocols.Config) []protocols.Node {
			if own := *c; int(c.Self) >= 4-impatient {
				own.Options = c.Options.With(options{"heartbeat": int64(ms)})
				c = &own
			}
			return Protocol().NewReplica(c)
		}})
		w.Run(t, 12*ms)
		require.Len(t, w.viewEntryTimes, views, "%d complain", impatient)
		w.World.Finish(t, time.Minute)
		if impatient == 1 {
			require.Equal(t, 1, w.suspicions[NotePause])
			require.Empty(t, w.viewEntryTimes)
			require.EqualValues(t, 20, w.Nodes[3][0].(*smr.Replica).Executor().Executed())
		}
	}
}
