// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"maps"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/test/cluster"
)

type settings = map[string]int64

func TestEdgeSendsEachBodyOncePerNode(t *testing.T) {
	w, _ := newCluster(t, cluster.Setup{
		F: 2, Clients: 1, PerClient: 5, Options: settings{"edge": 1, "propagate_delay": 1},
		Taps: hookAdversaries(func(_ protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			require.Len(t, m.(*Signed).MACs, protocols.MACSize)
			return m
		}, firstClient),
	})
	w.Finish(t, time.Second)
	stats := w.Sim.Stats()
	require.Zero(t, stats.Type("PROPAGATE").Sent)
	for _, s := range w.Samples {
		require.Equal(t, 6*cluster.Hop, s.Finished.Sub(s.Sent).Truncate(time.Microsecond))
	}
}

func TestSingleMACIsValidOnlyAtItsReceiver(t *testing.T) {
	for _, node := range protocols.Replicas(4) {
		l, x := startLane(t, newVerification), &client{edge: true}
		l.receive(firstClient, x.copyFor(node, withMACs(signedRequest(firstClient, 1))))
		require.Equal(t, node == 2, len(l.Posts) > 0, "MAC for node %d", node)
	}
}

func TestEdgeTradesPipelineForBatchSize(t *testing.T) {
	for _, c := range []struct{ f, batch, pipeline, wantBatch, wantPipeline int }{
		{0, 64, 8, 64, 8}, {1, 64, 8, 64, 8}, {3, 64, 8, 192, 3}, {5, 64, 8, 256, 2}, {5, 64, 1, 64, 1}, {5, 2048, 8, 4096, 4},
	} {
		o, err := protocols.ResolveOptions(Options(), settings{"edge": 1, "batch_max": int64(c.batch), "pipeline": int64(c.pipeline)})
		require.NoError(t, err)
		oc := ordererConfig(&protocols.Config{N: 3*c.f + 1, F: c.f, Options: o}, 0)
		require.Equal(t, []int{c.wantBatch, c.wantPipeline}, []int{oc.BatchMax, oc.Pipeline}, "%+v", c)
	}
}

func TestEdgeReplacesOnlyFaultyPrimaries(t *testing.T) {
	for name, c := range map[string]struct {
		attack  string
		who     protocols.Group
		set     settings
		client  settings // options of few-nodes
		opBytes int
		changes uint64
	}{
		"a client omits the primary":      {"withhold-bodies", protocols.Group{3}, nil, settings{"first": 1, "count": 3}, 0, 0},
		"the same with large requests":    {"withhold-bodies", protocols.Group{3}, nil, settings{"first": 1, "count": 3}, 8000, 0},
		"the same with a boosted backup":  {"boost", protocols.Group{1}, nil, settings{"first": 1, "count": 3}, 0, 0},
		"only the primary has the body":   {"withhold-bodies", protocols.Group{5, 6}, nil, settings{"first": 5, "count": 3}, 8000, 0},
		"only a faulty node has the body": {"withhold-bodies", protocols.Group{3}, nil, settings{"first": 3}, 0, 0},
		"worst-attack-1":                  {"worst-attack-1", protocols.Group{3}, nil, settings{"first": 1, "count": 3}, 0, 0},
		"worst-attack-2":                  {"worst-attack-2", protocols.Group{0}, settings{"propose": 100}, settings{"count": 2}, 0, 1},
		"an unfair master":                {"unfair-primary", protocols.Group{0}, settings{"client": 2, "by": int64(10 * ms)}, settings{"count": 2}, 0, 1},
	} {
		t.Run(name, func(t *testing.T) {
			f := len(c.who)
			liars := attackers(t, f, c.attack, c.set, c.who...)
			maps.Copy(liars, attackers(t, f, "few-nodes", c.client, firstClient))
			w, n := newCluster(t, cluster.Setup{
				F: f, Clients: 3, PerClient: 120, OpBytes: c.opBytes, Liars: liars,
				Options: settings{"edge": 1, "period": int64(100 * ms)},
			})
			w.Finish(t, 2*time.Second+time.Duration(c.changes)*time.Minute)
			require.Equal(t, c.changes, n.viewByNode[2])
		})
	}
}

// Node 1 is alone in view 1, and node 3 needs this idle node's vote to follow it.
func TestIdleNodeJoinsVotersOfDifferentViews(t *testing.T) {
	l := startLane(t, newMonitor)
	for range 25 {
		l.receive(1, &InstanceChange{CPI: 1})
		l.receive(3, &InstanceChange{CPI: 0})
		l.Advance(l.node, 100*ms)
	}
	require.True(t, l.node.votes.own.voted)
}

// sendQueues is an Env with a fixed queue delay to each node.
type sendQueues struct {
	protocols.Env
	delays [4]time.Duration
}

func (q sendQueues) QueueDelay(to protocols.NodeID) time.Duration { return q.delays[to] }

func TestEdgeClientOmitsLaggingNodes(t *testing.T) {
	for name, c := range map[string]struct {
		edge      bool
		connected protocols.NodeID
		delays    [4]time.Duration
		want      protocols.Group
	}{
		"published protocol":       {false, 4, [4]time.Duration{0, 0, 0, 90 * ms}, protocols.Group{0, 1, 2, 3}},
		"short lag":                {true, 4, [4]time.Duration{0, 0, 0, 10 * ms}, protocols.Group{0, 1, 2, 3}},
		"two nodes lag":            {true, 4, [4]time.Duration{11 * ms, 0, 0, 90 * ms}, protocols.Group{1, 2}},
		"two are disconnected":     {true, 2, [4]time.Duration{90 * ms, 90 * ms, 0, 0}, protocols.Group{0, 1, 2, 3}},
		"equal backlogs":           {true, 4, [4]time.Duration{90 * ms, 95 * ms, 90 * ms, 99 * ms}, protocols.Group{0, 1, 2, 3}},
		"a faulty node is fastest": {true, 4, [4]time.Duration{0, 90 * ms, 50 * ms, 70 * ms}, protocols.Group{0, 2}},
	} {
		h, x := scripted.NewHost(testKeyRing.Keys(firstClient), Messages(), 4), newClient(testConfig(t, firstClient))
		x.edge = c.edge
		x.Start(sendQueues{h.Env(""), c.delays}, protocols.Boot{})
		x.Invoke(1, nil)
		h.Advance(x, 80*ms)
		for node := range c.connected {
			h.Deliver(x, node, "", &protocols.Reply{Replica: node, Client: firstClient, Timestamp: 1})
		}
		h.Sends = nil
		x.Invoke(2, nil)
		var got protocols.Group
		for _, s := range h.Sends {
			got = append(got, s.To...)
		}
		require.Equal(t, c.want, got, name)
	}
}
