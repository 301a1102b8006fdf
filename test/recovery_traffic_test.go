// SPDX-License-Identifier: Apache-2.0

package test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/catalog"
	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/test/cluster"
)

// The leader crashes while one client process sends 500 requests per second. Hundreds of requests become overdue, and
// the remaining devices still address the old leader. The number of probes must stay small nevertheless.
func TestProbesAfterACrashDoNotGrowWithTheBacklog(t *testing.T) {
	testenv.Slow(t)
	for _, name := range []string{"pbft", "quorum", "chain", "rbft", "xpaxos"} {
		t.Run(name, func(t *testing.T) {
			entry, err := catalog.Protocols().Lookup(name)
			require.NoError(t, err)
			answers := 0
			count := cluster.Hook(func(_ protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
				if b, ok := m.(*probe.Busy); ok && b.Round > 0 {
					answers++
				}
				return m
			})
			w := cluster.New(t, cluster.Setup{
				Entry: *entry, Taps: map[protocols.NodeID]protocols.Adversary{2: count},
				Config: func(cfg *netsim.Config) {
					cfg.Faults = append(cfg.Faults, cluster.Crash(100*time.Millisecond, time.Hour, 0))
				},
			})
			load := addSensors(t, w, protocols.FirstClient, 2000, 4*time.Second)
			w.Run(t, 4*time.Second)
			require.Less(t, load.longestWait(w.Sim.Now()), 3*time.Second)
			require.LessOrEqual(t, answers, 20, "probes that one replica has answered")
		})
	}
}

// All messages to the clients of one process are lost until every client has an unanswered request. No later request
// can therefore reveal the loss. The clients must recover together, not one after another.
func TestLostRepliesOfAProcessAreRecoveredTogether(t *testing.T) {
	lose := cluster.Hook(func(env protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		if to.IsClient() && time.Duration(env.Now()) < 70*time.Millisecond {
			return nil
		}
		return m
	})
	for _, name := range []string{"pbft", "quorum", "chain", "rbft", "xpaxos"} {
		t.Run(name, func(t *testing.T) {
			entry, err := catalog.Protocols().Lookup(name)
			require.NoError(t, err)
			w := cluster.New(t, cluster.Setup{
				Entry: *entry, Taps: map[protocols.NodeID]protocols.Adversary{0: lose, 1: lose, 2: lose, 3: lose},
			})
			load := addSensors(t, w, protocols.FirstClient, 50, 50*time.Millisecond)
			load.maxReports = 50
			w.Run(t, 10*time.Second)
			require.Less(t, load.longestWait(w.Sim.Now()), 2*time.Second)
		})
	}
}

// Each of 600 client processes sends one request to a leader that has crashed. The replicas allow only a limited number
// of processes to retransmit. The new leader must then invite the other processes to resend their requests.
func TestRetransmissionsAfterACrashDoNotGrowWithTheProcesses(t *testing.T) {
	const processes, budget = 600, 128
	for _, name := range []string{"pbft", "xpaxos"} {
		t.Run(name, func(t *testing.T) {
			entry, err := catalog.Protocols().Lookup(name)
			require.NoError(t, err)
			admitted, invited := 0, 0
			count := cluster.Hook(func(env protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
				if b, ok := m.(*probe.Busy); ok && b.Stalled && b.Round == 0 {
					invited++
				} else if ok && b.Stalled && !b.Final && b.Round == 1 && env.Self() == 1 {
					admitted++
				}
				return m
			})
			w := cluster.New(t, cluster.Setup{
				Entry: *entry, Clients: processes, PerClient: 1,
				Taps:   map[protocols.NodeID]protocols.Adversary{1: count, 2: count},
				Config: func(cfg *netsim.Config) { cfg.Faults = append(cfg.Faults, cluster.Crash(0, time.Hour, 0)) },
			})
			w.Finish(t, 3*time.Second)
			require.Equal(t, budget, admitted)
			require.GreaterOrEqual(t, invited, processes-(w.N-1)*budget, "each backup admits its own clients")
			require.LessOrEqual(t, invited, processes-budget)
		})
	}
}
