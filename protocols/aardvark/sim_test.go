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
	w := newWorld(t, cluster.Setup{Clients: 1, PerClient: 10, Taps: counting(sent)})
	w.Run(t, time.Minute)
	w.World.Finish(t, 0)
	for _, s := range w.Samples {
		require.Equal(t, 5*cluster.Hop, s.Finished.Sub(s.Sent))
	}
	require.Equal(t, map[protocols.Tag]int{
		protocols.TagRequest: 10 * 4, pbft.TagPrePrepare: 10 * 3, pbft.TagPrepare: 10 * 9, pbft.TagCommit: 10 * 12, protocols.TagReply: 10 * 4,
	}, sent)
}

// A client of PBFT signs only when it sends a request again.
func TestRequestsMustBeSigned(t *testing.T) {
	for name, c := range map[string]struct {
		careless bool // the primary is one of PBFT
		never    protocols.Tag
	}{"none is proposed": {false, pbft.TagPrePrepare}, "none is voted for": {true, pbft.TagPrepare}} {
		t.Run(name, func(t *testing.T) {
			e, sent := Protocol(), make(map[protocols.Tag]int)
			e.Options = append(e.Options, protocols.Option{Name: "ask_all", Kind: protocols.OptionBool})
			e.NewClient = pbft.Protocol().NewClient
			w := newWorld(t, cluster.Setup{Entry: e, Clients: 1, PerClient: 1, Taps: counting(sent), Replica: func(cfg *protocols.Config) []protocols.Node {
				if c.careless && cfg.Self == 0 {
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
	require.Equal(t, map[string]int{NotePause: 3}, w.found)
	require.Len(t, w.entered, 1)
	require.Less(t, w.slowest(), 70*ms, "PBFT's own timer takes a second")
}

func TestHeartbeatAdaptsToAWideArea(t *testing.T) {
	far := cluster.OneHop()
	far.Paths[0][0].Floor = int64(100 * ms)
	w := newWorld(t, cluster.Setup{Clients: 1, PerClient: 50, Topology: far})
	w.World.Finish(t, time.Minute)
	require.Less(t, w.entered[len(w.entered)-1], 3*time.Second, "of more than 25")
	last := w.Samples[len(w.Samples)-1]
	require.Equal(t, 500*ms, last.Finished.Sub(last.Sent))
}

func TestAClientThatLeavesOutThePrimaryEndsNoView(t *testing.T) {
	w := newWorld(t, cluster.Setup{Clients: 1, PerClient: 5, Taps: actors{protocols.FirstClient: cluster.Hook(func(_ protocols.Env, to protocols.NodeID, m wire) wire {
		if to == 0 {
			return nil
		}
		return m
	})}})
	w.World.Finish(t, time.Minute)
	require.Empty(t, w.found)
	require.Less(t, w.slowest(), 40*ms)
}

func TestAnUnfairPrimaryIsReplaced(t *testing.T) {
	// To the backups it is all one whether the primary ignores the first client or never hears of it.
	w := newWorld(t, cluster.Setup{Plan: []cluster.Shift{{Ops: 1}, {Ops: 100}}, Taps: everywhere(func(env protocols.Env, to protocols.NodeID, m wire) wire {
		if to == 0 && (env.Self().IsClient() || m.Tag() == TagForward) {
			return nil
		}
		return m
	})})
	w.World.Finish(t, time.Minute)
	require.Equal(t, map[string]int{NoteUnfair: 3}, w.found)
	require.Len(t, w.entered, 1)
	require.Less(t, w.slowest(), 80*ms)
}

// quick has views of about half a second.
var quick = options{"grace": int64(300 * ms), "checkpoint": 8}

func TestTheBarRisesUntilTheViewChanges(t *testing.T) {
	w := newWorld(t, cluster.Setup{Clients: 1, PerClient: 400, Options: quick})
	w.World.Finish(t, time.Minute)
	require.Equal(t, map[string]int{NoteSlow: 4 * 2}, w.found)
	require.Len(t, w.entered, 2)
	// The grace, and 11 steps of 1 % from 90 % to above 100 %, at one checkpoint in 40 ms.
	require.InDelta(t, 300*ms+11*40*ms, w.entered[1]-w.entered[0], float64(60*ms))
}

func TestSlowPrimary(t *testing.T) {
	// second returns how long view 1 lasts, and the requests per second in it.
	second := func(believed options) (time.Duration, float64) {
		w := newWorld(t, cluster.Setup{Clients: 1, PerClient: 350, Options: quick, Liars: attacker(t, 1, believed)})
		w.World.Finish(t, time.Minute)
		require.Zero(t, w.found[NotePause])
		n, d := 0, w.entered[1]-w.entered[0]
		for _, s := range w.Samples {
			if at := time.Duration(s.Finished); at > w.entered[0] && at <= w.entered[1] {
				n++
			}
		}
		return d, float64(n) / d.Seconds()
	}
	t.Run("just above the bar it outlasts the grace", func(t *testing.T) {
		d, rate := second(options{"grace": int64(time.Hour), "checkpoint": 8})
		require.Greater(t, d, 300*ms)
		require.InDelta(t, 0.92*200, rate, 5, "200 without the attack")
	})
	t.Run("below the bar it does not", func(t *testing.T) {
		d, _ := second(options{"required": 800, "checkpoint": 8})
		require.Less(t, d, 120*ms)
	})
}

func TestComplaints(t *testing.T) {
	for impatient, views := range []int{0, 0, 1} {
		// The last replicas find fault with any primary.
		w := newWorld(t, cluster.Setup{Clients: 1, PerClient: 20, Replica: func(c *protocols.Config) []protocols.Node {
			if own := *c; int(c.Self) >= 4-impatient {
				own.Options = c.Options.With(options{"heartbeat": int64(ms)})
				c = &own
			}
			return Protocol().NewReplica(c)
		}})
		w.Run(t, 12*ms)
		require.Len(t, w.entered, views, "%d complain", impatient)
		w.World.Finish(t, time.Minute)
		if impatient == 1 {
			require.Equal(t, 1, w.found[NotePause])
			require.Empty(t, w.entered)
			require.EqualValues(t, 20, w.Nodes[3][0].(*smr.Replica).Executor().Executed())
		}
	}
}
