// SPDX-License-Identifier: Apache-2.0

package pbft_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/pbft"
	"github.com/edgebft/edgebft/test/cluster"
)

// newOverloadedCluster returns a cluster that orders a request in 3 ms and has 100 clients. Each request thus waits 300
// ms: six times the replicas' timeout and ten times the clients'. Messages for which lose returns true are dropped.
func newOverloadedCluster(t *testing.T, log *cluster.Events, pendingMax int64, lose func(from, to protocols.NodeID, m protocols.WireMessage) bool) *cluster.World {
	const ms, clients = int64(time.Millisecond), 100
	tap := cluster.Hook(func(env protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		if lose(env.Self(), to, m) {
			return nil
		}
		return m
	})
	taps := map[protocols.NodeID]protocols.Adversary{0: tap, 1: tap, 2: tap, 3: tap}
	for i := range protocols.NodeID(clients) {
		taps[protocols.FirstClient+i] = tap
	}
	return cluster.New(t, cluster.Setup{
		Entry: pbft.Protocol(), Clients: clients, PerClient: 4, Taps: taps, Config: log.Watch,
		Options: map[string]int64{
			"batch_max": 1, "pipeline": 1, "pending_max": pendingMax, "view_change_timeout": 50 * ms, "fairness": 3, "resend": 5 * ms,
			"client_timeout": 30 * ms, "client_timeout_max": 400 * ms,
		},
	})
}

func TestOverloadCausesNoRetransmissionOrViewChange(t *testing.T) {
	var log cluster.Events
	w := newOverloadedCluster(t, &log, 1000, func(_, _ protocols.NodeID, _ protocols.WireMessage) bool { return false })
	w.Finish(t, 2*time.Second)
	stats := w.Sim.Stats()
	require.EqualValues(t, w.Want(), stats.Type("REQUEST").Sent)
	require.Empty(t, log.Of(protocols.EventViewChange))
}

// Clients of an older release send no probes and retransmit instead. Their requests then stay queued for longer than
// the limit that the option "fairness" sets.
func TestQueuedRetransmissionsCauseNoRelayOrViewChange(t *testing.T) {
	var log cluster.Events
	bodies := 0
	w := newOverloadedCluster(t, &log, 1000, func(from, _ protocols.NodeID, m protocols.WireMessage) bool {
		if from.IsReplica() && m.Tag() == protocols.TagRequest {
			bodies++
		}
		return m.Tag() == probe.TagProbe
	})
	w.Finish(t, 2*time.Second)
	stats := w.Sim.Stats()
	require.Positive(t, stats.Type("OFFER").Sent)
	require.Less(t, bodies, w.Want()/10)
	require.Empty(t, log.Of(protocols.EventViewChange))
}

func TestCensorshipIsDetectedUnderOverload(t *testing.T) {
	var log cluster.Events
	w := newOverloadedCluster(t, &log, 1000, func(_, to protocols.NodeID, m protocols.WireMessage) bool {
		r, ok := m.(*protocols.Request)
		return ok && to == 0 && r.Client == protocols.FirstClient
	})
	w.Finish(t, 5*time.Second)
	first := log.Of(protocols.EventSuspect)[0].At
	require.Less(t, time.Duration(first), 1100*time.Millisecond, "detected within the 1.2 s in which the other clients are served")
}

func TestPrimaryAsksOneBackupForARequestThatItLacks(t *testing.T) {
	var log cluster.Events
	bodies := 0
	w := newOverloadedCluster(t, &log, 1000, func(from, to protocols.NodeID, m protocols.WireMessage) bool {
		if from.IsReplica() && m.Tag() == protocols.TagRequest {
			bodies++
		}
		return from == protocols.FirstClient && to == 0
	})
	w.Finish(t, 5*time.Second)
	require.Less(t, bodies, 3*4, "fewer than three backups relay each of the four requests")
	require.Empty(t, log.Of(protocols.EventViewChange))
}

func TestFullQueueTellsClientsToBackOff(t *testing.T) {
	var log cluster.Events
	refusals := 0
	w := newOverloadedCluster(t, &log, 20, func(_, _ protocols.NodeID, m protocols.WireMessage) bool {
		if b, ok := m.(*probe.Busy); ok && b.Full {
			refusals++
		}
		return false
	})
	w.Finish(t, 2*time.Second)
	require.GreaterOrEqual(t, refusals, 79)
}

// The options are the plain defaults, as in a cluster that was deployed without a topology.
func TestTimeoutsAdaptToSlowLink(t *testing.T) {
	const long = int64(10 * time.Minute)
	for _, c := range testenv.Sample([]struct{ bytes, clients int }{{1000, 16}, {17_000, 1}, {17_000, 4}}, 1) {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			answers := func(options map[string]int64) int {
				net, err := topology.Load("lte-m")
				require.NoError(t, err)
				w := cluster.New(t, cluster.Setup{
					Entry: pbft.Protocol(), Options: options, Clients: c.clients, PerClient: 1 << 20, OpBytes: c.bytes, Topology: net,
					Config: func(c *netsim.Config) { c.Transport = netsim.TCP },
				})
				w.Run(t, 80*time.Second)
				return len(w.Samples)
			}
			best := answers(map[string]int64{"client_timeout": long, "client_timeout_max": long, "view_change_timeout": long, "resend": long})
			require.GreaterOrEqual(t, answers(nil), best*8/10)
		})
	}
}

// With one replica down, every quorum needs all remaining messages, and each loss costs a resend period. The replicas
// must not mistake that delay for a slow link.
func TestLostMessagesDoNotLengthenTheResendPeriod(t *testing.T) {
	net := cluster.OneHop()
	net.Paths[0][0].LossPPM = 50_000
	w := cluster.New(t, cluster.Setup{Entry: pbft.Protocol(), Clients: 2, PerClient: 1 << 20, Topology: net, Config: func(c *netsim.Config) {
		c.Transport, c.Faults = netsim.Datagram, []netsim.Fault{cluster.Crash(0, 0, 3)}
	}})
	w.Run(t, 60*time.Second)
	require.Greater(t, len(w.Samples), 550)
}
