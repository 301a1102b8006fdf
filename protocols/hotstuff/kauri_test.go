// SPDX-License-Identifier: Apache-2.0

package hotstuff

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/test/cluster"
)

const ms = time.Millisecond

// shortTimeouts scales the timeouts down to the test network, so that runs can be short.
func shortTimeouts(e protocols.Entry) map[string]int64 {
	options := map[string]int64{"round_timeout": int64(40 * ms), "resend": int64(20 * ms), "client_timeout": int64(100 * ms)}
	if e.Name == "kauri" {
		options["round_timeout"], options["gather"] = int64(60*ms), int64(20*ms)
	}
	return options
}

// runAndCountReplies runs a world for a while and returns the number of requests that completed meanwhile.
func runAndCountReplies(t *testing.T, w *cluster.World, d time.Duration) int {
	before := len(w.Samples)
	w.Run(t, d)
	return len(w.Samples) - before
}

func partition(at, d time.Duration, ids ...protocols.NodeID) netsim.Fault {
	return netsim.Fault{Kind: netsim.FaultPartition, At: protocols.Time(at), For: d, Nodes: ids}
}

// Two replicas each time out alone, far apart in time. Both vote again, and their TIMEOUTs do not accumulate to f+1.
func TestReplicaResumesAfterLoneTimeout(t *testing.T) {
	for _, e := range testenv.Sample([]protocols.Entry{Kauri(), HotStuff()}, 1) {
		options := shortTimeouts(e)
		options["batch_max"] = 1 // so that every replica always has uncommitted requests, and a timer
		if e.Name == "hotstuff" {
			options["turn"] = stableTurnViews
		}
		var log cluster.Events
		w := cluster.New(t, cluster.Setup{
			Entry: e, Clients: 20, PerClient: 1 << 20, Options: options,
			Config: log.With(partition(20*ms, 100*ms, 3), partition(400*ms, 100*ms, 2)),
		})
		w.Run(t, 800*ms)
		require.Empty(t, log.Of(protocols.EventNewView), e.Name)
		for _, id := range []protocols.NodeID{2, 3} {
			require.NotEmpty(t, log.Of(protocols.EventSuspect).At(id), "%s: replica %d timed out", e.Name, id)
		}
		var s sentLog
		w = cluster.New(t, cluster.Setup{
			Entry: e, Clients: 20, PerClient: 15, Options: options, Taps: s.taps(4),
			Config: new(cluster.Events).With(partition(20*ms, 100*ms, 3)),
		})
		w.Finish(t, time.Minute)
		require.Contains(t, s.votes[s.proposals[len(s.proposals)-1].Block.Justify], protocols.NodeID(3), e.Name)
	}
}

func TestKauriKeepsItsRateWithAFaultyReplica(t *testing.T) {
	rate := func(s cluster.Setup) int {
		s.Entry, s.Options, s.Clients, s.PerClient = Kauri(), shortTimeouts(Kauri()), 2, 1<<20
		w := cluster.New(t, s)
		w.Run(t, 300*ms)
		return runAndCountReplies(t, w, 300*ms)
	}
	healthy := rate(cluster.Setup{})
	for id := range protocols.NodeID(4) {
		require.Greater(t, rate(cluster.Setup{Config: new(cluster.Events).With(cluster.Crash(0, 0, id))}), healthy*7/10, "replica %d is dead", id)
	}
	for name, votes := range map[string]func(protocols.Env, *Vote) bool{ //lint:allow determinism independent cases
		"votes in every other view": func(_ protocols.Env, m *Vote) bool { return m.Block.View%2 == 0 },
		"asks for adoption and never votes": func(env protocols.Env, _ *Vote) bool {
			env.Multicast(protocols.Group{1, 2}, &Adopt{})
			return false
		},
	} {
		leaf := cluster.Hook(func(env protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			if v, ok := m.(*Vote); ok && !votes(env, v) {
				return nil
			}
			return m
		})
		require.Greater(t, rate(cluster.Setup{Liars: nodes{3: leaf}}), healthy*7/10, "the leaf %s", name)
	}
}
