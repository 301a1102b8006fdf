// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/test/cluster"
	"github.com/edgebft/edgebft/workloads/load"
	"github.com/edgebft/edgebft/workloads/micro"
)

// slowLAN returns a LAN with links of 600 kbit/s.
func slowLAN(t *testing.T) *topology.Topology {
	lan, err := topology.Load("lan")
	require.NoError(t, err)
	lan.Places[0].Link.Up, lan.Places[0].Link.Down = 600_000, 600_000
	return lan
}

// Each request body is propagated only once per link, even if the links are so slow that sending one request from each
// client takes many times longer than any timeout.
func TestSlowLinksCarryEachBodyOnce(t *testing.T) {
	w, n := newCluster(t, cluster.Setup{Clients: 6, PerClient: 6, OpBytes: 17_000, Topology: slowLAN(t)})
	w.Finish(t, 45*time.Second)
	require.Empty(t, n.viewByNode)
	stats := w.Sim.Stats()
	require.EqualValues(t, w.Want()*w.N*(w.N-1), stats.Type("PROPAGATE").Sent)
	require.Less(t, int(stats.Type("REQUEST").Sent), w.Want()*w.N*5/4, "clients retransmit only to silent nodes")
}

func TestMissingBodyIsFetched(t *testing.T) {
	for name, older := range map[string]bool{"after a query": false, "from peers without query support": true} {
		t.Run(name, func(t *testing.T) {
			asked := make(map[protocols.NodeID]bool)
			w, n := newCluster(t, cluster.Setup{Clients: 1, PerClient: 1, Taps: hookAdversaries(func(env protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
				switch tag := m.Tag(); {
				case tag == TagFetch:
					asked[to] = true
				case tag == tagQuery && older, to == 3 && (tag == TagSigned || tag == TagPropagate && !asked[env.Self()]):
					return nil
				}
				return m
			}, 0, 1, 2, 3, firstClient)})
			w.Run(t, 300*ms)
			require.Equal(t, !older, n.executedCounts[3] == 1)
			w.Run(t, 3*time.Second)
			require.Equal(t, 1, n.executedCounts[3])
		})
	}
}

func TestProbesAvoidNeedlessRetransmissions(t *testing.T) {
	for name, c := range map[string]struct {
		lost     protocols.Tag // messages of this type are dropped for the first 100 ms
		crash    bool
		requests int
	}{
		"a lost reply is repeated without the request":  {lost: protocols.TagReply, requests: 4},
		"a lost request is retransmitted":               {lost: TagSigned, requests: 4},
		"a held request waits for the next master only": {crash: true, requests: 4},
	} {
		t.Run(name, func(t *testing.T) {
			var faults []netsim.Fault
			if c.crash {
				faults = append(faults, netsim.Fault{Kind: netsim.FaultCrash, For: time.Hour, Nodes: []protocols.NodeID{0}})
			}
			requests := 0
			w, _ := newCluster(t, cluster.Setup{Clients: 1, PerClient: 1, Taps: hookAdversaries(func(env protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
				if m.Tag() == c.lost && time.Duration(env.Now()) < 100*ms {
					return nil
				}
				if m.Tag() == TagSigned {
					requests++
				}
				return m
			}, 0, 1, 2, 3, firstClient)}, faults...)
			w.Finish(t, 1500*ms)
			require.Equal(t, c.requests, requests)
		})
	}
}

func TestFullNodesTellClientsToBackOff(t *testing.T) {
	refused := 0
	w, n := newCluster(t, cluster.Setup{
		Clients: clientWindow + 8, PerClient: 1, Options: map[string]int64{"pending_max": clientWindow},
		Taps: hookAdversaries(func(_ protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			if b, ok := m.(*probe.Busy); ok && b.Full {
				refused++
			}
			return m
		}, 0),
	})
	w.Finish(t, 2*time.Second)
	require.Equal(t, 8, refused)
	require.Empty(t, n.suspects)
}

// addBusyClient adds a client that keeps the given number of large requests outstanding, and counts their results.
func addBusyClient(t *testing.T, sim *netsim.Sim, requests int) (x *client, done *int) {
	host, err := sim.AddHost(netsim.HostSpec{})
	require.NoError(t, err)
	closed, err := load.NewClosed(load.ClosedConfig{Config: load.Config{Outstanding: requests, Generator: func(_ protocols.LoadEnv, users int) load.Generator {
		g, err := micro.NewGenerator(17_000, 0, users, 1, 2)
		require.NoError(t, err)
		return g
	}}})
	require.NoError(t, err)
	options, err := protocols.ResolveOptions(Options(), nil)
	require.NoError(t, err)
	x, done = newClient(&protocols.Config{Cluster: cluster.ID, Self: firstClient, N: 4, F: 1, Replicas: protocols.Replicas(4), Options: options}), new(int)
	require.NoError(t, sim.AddClients(netsim.ClientsSpec{
		Host: host, First: firstClient, Count: 1, Outstanding: Outstanding, Load: closed,
		New:    func(protocols.NodeID) protocols.Client { return x },
		Record: func(protocols.Sample) { *done++ },
	}))
	return x, done
}

func TestClientProbesOnlyForItsOldestRequestWhileNoNodeAnswers(t *testing.T) {
	probes := func(requests int) int {
		w, _ := newCluster(t, cluster.Setup{}, netsim.Fault{Kind: netsim.FaultPause, For: time.Hour, Nodes: protocols.Replicas(4)})
		x, _ := addBusyClient(t, w.Sim, requests)
		x.openRequestLimit = requests
		w.Run(t, 2*time.Second)
		stats := w.Sim.Stats()
		return int(stats.Type("PROBE").Sent)
	}
	one := probes(1)
	require.Positive(t, one)
	require.Equal(t, one, probes(2))
}

// A client that is given 64 requests at once keeps only a few of them open on slow links, which need a minute to carry
// all 64.
func TestClientLimitsItsOpenRequests(t *testing.T) {
	w, n := newCluster(t, cluster.Setup{Topology: slowLAN(t)})
	x, done := addBusyClient(t, w.Sim, Outstanding)
	for range 30 {
		w.Run(t, time.Second)
		require.LessOrEqual(t, len(x.openRequests), 16)
	}
	require.Greater(t, *done, 20, "the links allow 32, and some are still open")
	require.Empty(t, n.viewByNode)
}

// A master that is less than one resend interval (100 ms) behind gets two such intervals to catch up. The backup in
// this test has ordered 1,000 requests in one second.
func TestMasterMayCatchUpOnceAfterAShortStall(t *testing.T) {
	p := throughputPeriod{orderedCounts: []uint64{800}}
	at := protocols.Time(time.Second)
	require.False(t, p.masterMayCatchUp(at, 1000, 100*ms), "200 ms behind")
	p.orderedCounts[0] = 940
	require.True(t, p.masterMayCatchUp(at, 1000, 100*ms))
	require.True(t, p.masterMayCatchUp(at.Add(199*ms), 1000, 100*ms))
	require.False(t, p.masterMayCatchUp(at.Add(200*ms), 1000, 100*ms))
}

func TestPropagateWaitsLongerOnlyUnderLoad(t *testing.T) {
	for _, c := range []struct {
		open          int
		latency, want time.Duration
	}{{batchDelayDivisor - 1, time.Second, ms}, {batchDelayDivisor, 2 * ms, ms}, {batchDelayDivisor, 160 * ms, 5 * ms}, {batchDelayDivisor, time.Hour, 10 * ms}} {
		x := propagation{resendInterval: 80 * ms, pool: requestPool{openCount: c.open}}
		x.outbox = outbox{minDelay: ms, meanLatency: c.latency}
		require.Equal(t, c.want, x.batchDelay(), "%+v", c)
	}
}
