// SPDX-License-Identifier: Apache-2.0

package abstract_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/abstract/backup"
	"github.com/edgebft/edgebft/abstract/chain"
	"github.com/edgebft/edgebft/abstract/quorum"
	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/pbft"
)

// longQueueSetup returns a cluster whose first replica orders a request every few hops and has 40 clients, which wait
// several times as long as their timeout.
func longQueueSetup(e protocols.Entry) setup {
	return setup{
		Entry: e, Clients: 40, PerClient: 3,
		Options: map[string]int64{"delta": int64(8 * hop), "checkpoint": 1, "history_max": 2},
	}
}

func TestLongQueueCausesNoRetransmissionOrSwitch(t *testing.T) {
	for _, e := range []protocols.Entry{chainBackup(), azyzzyva()} {
		s := longQueueSetup(e)
		if e.Name == "azyzzyva" {
			s.Options["zlight_batch"] = 1
		} else {
			s.Options["chain_batch"] = 1
		}
		w := newTestCluster(t, s)
		w.finish(t, time.Minute)
		stats := w.Sim.Stats()
		require.Positive(t, stats.Type("BUSY").Sent, e.Name)
		require.EqualValues(t, w.Want(), stats.Type("REQ").Sent, e.Name)
		require.Equal(t, map[uint64]int{1: w.Want()}, w.commitsByInstance(), e.Name)
	}
}

// The tail withholds the answers of one client and claims to be busy, while the chain serves another client.
func TestBusyDoesNotHideCensorship(t *testing.T) {
	censor := hook(func(_ protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		switch m := m.(type) {
		case *chain.Resp:
			if to == c0+1 {
				return nil
			}
		case *probe.Busy:
			return &probe.Busy{Timestamp: m.Timestamp, Held: true}
		}
		return m
	})
	w := newTestCluster(t, setup{
		Entry: chainBackup(), Plan: []clientPlan{{Ops: 1000}, {Ops: 1}}, Liars: adversaries{3: censor},
		Options: map[string]int64{"delta": int64(10 * hop)},
	})
	w.Run(t, 60*hop) // a client panics after five times delta
	require.Contains(t, w.instanceEvents(0), "1 stops: panic")
}

// Clients measure the network with probes, so delays of several times delta cause no switch.
func TestClientsMeasureASlowNetwork(t *testing.T) {
	all := nodes{0, 1, 2, 3, c0, c0 + 1}
	w := newTestCluster(t, setup{
		Entry: chainBackup(), Clients: 2, PerClient: 5, Options: map[string]int64{"delta": int64(hop)},
		Config: faults(delayLinks(2*hop, all, all)),
	})
	w.finish(t, time.Minute)
	require.Equal(t, map[uint64]int{1: w.Want()}, w.commitsByInstance())
}

// While a replica is down, the client waits for a timeout only the first time that it tries each kind of fast instance.
// Later fast instances are skipped immediately.
func TestInstancesAreSkippedWhileAReplicaIsDown(t *testing.T) {
	for dead := range protocols.NodeID(4) {
		t.Run(fmt.Sprint(dead), func(t *testing.T) {
			w := newTestCluster(t, setup{Entry: aliph(), Clients: 1, PerClient: 40, Config: crash(0, 0, dead)})
			w.finish(t, time.Minute)
			require.Greater(t, len(w.commitsByInstance()), 4)
			for _, s := range w.Samples[2:] {
				require.Less(t, s.Finished.Sub(s.Sent), 50*hop)
			}
		})
	}
}

func TestConditionalPanicDoesNotStopAHealthyInstance(t *testing.T) {
	suspicious := hook(func(env protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		env.Multicast(protocols.Replicas(4), &abstract.Panic{Instance: 1})
		return m
	})
	w := newTestCluster(t, setup{Entry: chainBackup(), Clients: 1, PerClient: 100, Taps: adversaries{c0: suspicious}})
	w.finish(t, time.Minute)
	require.Equal(t, map[uint64]int{1: 100}, w.commitsByInstance())
}

// With four times as many clients as a Backup's quota, few stale requests are ordered, and every client is served.
func TestAdmissionQueueLimitsStaleRequests(t *testing.T) {
	const clients = 128
	w := newTestCluster(t, setup{
		Entry:   abstract.Compose("quorum-backup", "", "", quorum.Kind(), backup.Over(pbft.Protocol(), backup.Quota{First: 32, Growth: 1, Cap: 32})),
		Clients: clients, PerClient: 2,
	})
	w.finish(t, time.Minute)
	stats := w.Sim.Stats()
	require.Less(t, int(stats.Type("REQUEST").Sent), 3*w.Want())
}
