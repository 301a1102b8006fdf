// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/netsim/profile"
	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/test/cluster"
)

// dropMessages returns taps that drop the messages with the given tags at all 2f+1 replicas and the given number of
// clients.
func dropMessages(f, clients int, tags ...protocols.Tag) adversaries {
	lose := hook(func(_ protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		if slices.Contains(tags, m.Tag()) {
			return nil
		}
		return m
	})
	taps := adversaries{}
	for i := range protocols.NodeID(2*f + 1) {
		taps[i] = lose
	}
	for i := range protocols.NodeID(clients) {
		taps[c0+i] = lose
	}
	return taps
}

// serialOptions returns options under which a cluster serves one request at a time, in two message delays. With 100
// clients, each request then waits ten times as long as the timeout.
func serialOptions() map[string]int64 {
	return map[string]int64{
		"batch_max": 1, "pipeline": 1, "checkpoint": 32, "client_timeout": int64(20 * hop), "request_timeout": int64(20 * hop),
	}
}

func TestLongQueueKeepsTheView(t *testing.T) {
	const clients = 100
	for _, c := range []struct {
		name    string
		f       int
		taps    adversaries
		pending int64
	}{
		{"probes", 1, nil, clients},
		{"probes, t = 2", 2, nil, clients},
		{"no probes", 1, dropMessages(1, clients, probe.TagProbe), clients},
		{"no probes, t = 2", 2, dropMessages(2, clients, probe.TagProbe), clients},
		{"full queue", 1, nil, 8},
	} {
		t.Run(c.name, func(t *testing.T) {
			options := serialOptions()
			options["pending_max"] = c.pending
			w := newTestCluster(t, setup{F: c.f, Clients: clients, PerClient: 2, Options: options, Taps: c.taps})
			w.finish(t, time.Minute)
			require.Empty(t, w.suspects)
			if c.pending < clients {
				return
			}
			require.Equal(t, w.Want(), w.sentCount("REPLICATE"), "no follower forwards a body")
			require.Less(t, w.sentCount("SIGNED-REPLY"), clients/10)
			if c.taps == nil {
				require.Less(t, w.sentCount("RE-SEND"), clients/10)
			}
		})
	}
}

// censor hides all requests of a client from the replica.
type censor struct {
	protocols.Node
	victim protocols.NodeID
}

func (c censor) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	if again, ok := m.(*ReSend); ok && again.Request.Client == c.victim {
		return
	}
	if r, ok := m.(*protocols.Request); !ok || r.Client != c.victim {
		c.Node.Receive(e, m, v)
	}
}

func TestCensorshipUnderLoadEndsTheView(t *testing.T) {
	liars := adversaries{0: nodeWrapper(func(n protocols.Node) protocols.Node { return censor{n, c0} })}
	plan := append([]clientPlan{{Ops: 1}}, slices.Repeat([]clientPlan{{Ops: 30}}, 5)...)
	w := newTestCluster(t, setup{Plan: plan, Options: serialOptions(), Liars: liars})
	w.Run(t, 100*hop)
	require.Contains(t, w.suspects, "replica 1, view 0: a request took too long")
	require.Less(t, len(w.Samples), w.Want()/2, "while others were served")
	w.finish(t, time.Minute)
}

// The primary serves its queue in order and makes progress within every timer_req, but far below its capacity.
func TestSlowPrimaryEndsTheView(t *testing.T) {
	options := serialOptions()
	options["batch_max"], options["batch_bytes"] = 64, 1
	late := delayLinks(8*hop, nodes{0}, nodes{1})
	w := newTestCluster(t, setup{Clients: 50, PerClient: 1, Options: options}, late)
	w.Run(t, 160*hop)
	require.Contains(t, w.suspects, "replica 1, view 0: a request took too long")
	w.finish(t, time.Minute)
}

// A client's messages reach the followers but not the primary. The followers relay its requests and the view continues,
// even if their OFFERs are lost.
func TestFollowerForwardsRequestsThatThePrimaryLacks(t *testing.T) {
	for _, lost := range [][]protocols.Tag{nil, {probe.TagOffer, probe.TagProbe}} {
		taps := dropMessages(1, 0, lost...)
		taps[c0] = hook(func(_ protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			if to == 0 || slices.Contains(lost, m.Tag()) {
				return nil
			}
			return m
		})
		w := newTestCluster(t, setup{Clients: 1, PerClient: 3, Taps: taps})
		w.finish(t, time.Minute)
		require.Empty(t, w.suspects)
		require.Equal(t, 3, w.sentCount("REPLICATE"))
	}
}

// All clients begin at once, and the active replicas need several timeouts to verify their signatures.
func TestBurstOfRequestsKeepsTheView(t *testing.T) {
	pi, err := profile.Load("pi4")
	require.NoError(t, err)
	options := map[string]int64{"batch_max": 16, "client_timeout": int64(12 * hop), "request_timeout": int64(24 * hop)}
	w := newTestCluster(t, setup{
		Clients: 256, PerClient: 2, Options: options, Config: func(c *netsim.Config) { c.Profile = pi },
	})
	w.finish(t, time.Minute)
	require.Empty(t, w.suspects)
}

// On a slow link, timeouts configured for a LAN give nearly the same throughput as very long timeouts.
func TestTimeoutsAdaptToASlowLink(t *testing.T) {
	for _, c := range []struct {
		rate, percent int64
		bytes         int
	}{{600_000, 80, 17_000}, {20_000, 80, 4000}} {
		thin := cluster.OneHop()
		thin.Places[0].Link = topology.Link{Up: c.rate, Down: c.rate, Queue: 4 << 20}
		takes := func(options map[string]int64) int64 {
			options["checkpoint"] = 128
			w := newTestCluster(t, setup{
				Clients: 12, PerClient: 20, OpBytes: c.bytes, Topology: thin, Options: options,
			})
			w.finish(t, time.Hour)
			return int64(w.Samples[len(w.Samples)-1].Finished)
		}
		const long = int64(time.Hour)
		best := takes(map[string]int64{"client_timeout": long, "request_timeout": long, "resend": long})
		require.GreaterOrEqual(t, 100*best/takes(map[string]int64{}), c.percent, "%d bit/s", c.rate)
	}
}
