// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/netsim/profile"
	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/pbft"
	"github.com/edgebft/edgebft/test/cluster"
	"github.com/edgebft/edgebft/workloads/micro"
)

// These tests run complete nodes. Monitoring and voting are tested in monitor_test.go, and the orderer in package pbft.
// Observers replay the order on a separate copy of the application.

// eventRecorder collects the events that the nodes emit.
type eventRecorder struct {
	suspects          []protocols.Event
	viewByNode        map[protocols.NodeID]uint64 // view after each node's last instance change
	executedCounts    map[protocols.NodeID]int
	orderedSlotCounts map[string]int // ordered slots per instance, summed over all nodes
}

func newEventRecorder() *eventRecorder {
	return &eventRecorder{viewByNode: make(map[protocols.NodeID]uint64), executedCounts: make(map[protocols.NodeID]int), orderedSlotCounts: make(map[string]int)}
}

// Observe implements protocols.Observer.
func (n *eventRecorder) Observe(_ protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	switch ev.Kind {
	case protocols.EventSuspect:
		n.suspects = append(n.suspects, *ev)
	case protocols.EventExecuted:
		n.executedCounts[node]++
	case protocols.EventCommitted:
		n.orderedSlotCounts[ev.Path]++
	case protocols.EventProtocol:
		if ev.Note == NoteChange {
			n.viewByNode[node] = ev.View
		}
	}
}

// Finish implements protocols.Observer.
func (n *eventRecorder) Finish(protocols.Time) []protocols.Violation { return nil }

// newCluster returns an RBFT cluster and the recorder of its events.
func newCluster(t *testing.T, s cluster.Setup, faults ...netsim.Fault) (*cluster.World, *eventRecorder) {
	n := newEventRecorder()
	if s.Entry.Name == "" {
		s.Entry = Protocol()
	}
	s.Config = func(c *netsim.Config) {
		c.Observers = append(c.Observers, n)
		c.Faults = append(c.Faults, faults...)
	}
	return cluster.New(t, s), n
}

// hookAdversaries installs the same hook on several nodes.
func hookAdversaries(h cluster.Hook, who ...protocols.NodeID) map[protocols.NodeID]protocols.Adversary {
	m := make(map[protocols.NodeID]protocols.Adversary)
	for _, id := range who {
		m[id] = h
	}
	return m
}

var allNodes = []protocols.NodeID{0, 1, 2, 3, 4, 5, 6}

// No node leads two instances, and the master's primary rotates through all nodes.
func TestNoNodeLeadsTwoInstances(t *testing.T) {
	for f := 1; f <= 3; f++ {
		c := &protocols.Config{N: 3*f + 1, F: f}
		for view := range uint64(3 * c.N) {
			seen := make(map[protocols.NodeID]bool)
			for k := range f + 1 {
				seen[primary(c, k, view)] = true
			}
			require.Len(t, seen, f+1)
			require.EqualValues(t, view%uint64(c.N), primary(c, 0, view))
		}
	}
}

// Without faults a request takes six message delays, and each instance sends the messages of one PBFT round.
func TestNormalCaseLatencyAndMessageCounts(t *testing.T) {
	for f := 1; f <= 3; f++ {
		const requests = 50
		w, _ := newCluster(t, cluster.Setup{F: f, Clients: 1, PerClient: requests, Options: map[string]int64{"propagate_delay": 1}})
		w.Finish(t, time.Minute)
		for _, s := range w.Samples {
			require.Equal(t, 6*cluster.Hop, s.Finished.Sub(s.Sent).Truncate(time.Microsecond))
		}
		n := uint64(w.N)
		want := map[string]uint64{
			"REQUEST": n, "PROPAGATE": n * (n - 1), "REPLY": n,
			"PRE-PREPARE": uint64(f+1) * (n - 1), "PREPARE": uint64(f+1) * (n - 1) * (n - 1), "COMMIT": uint64(f+1) * n * (n - 1),
		}
		for _, mt := range w.Sim.Stats().Types {
			if mt.Name != "CHECKPOINT" {
				require.Equal(t, requests*want[mt.Name], mt.Sent, "%s, f = %d", mt.Name, f)
			}
		}
	}
}

// A request becomes ready exactly once: when f+1 nodes, including the local node, have propagated it.
func TestRequestIsReadyOnceEnoughNodesPropagateIt(t *testing.T) {
	for _, c := range []struct{ f, peers, ready int }{{1, 0, 0}, {1, 1, 1}, {1, 3, 1}, {2, 1, 0}, {2, 2, 1}} {
		const requests = 3
		drop := func(env protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			switch m.(type) {
			case *Propagate, *Have:
				if to == 0 && int(env.Self()) > c.peers {
					return nil
				}
			}
			return m
		}
		ready := 0
		w, _ := newCluster(t, cluster.Setup{
			F: c.f, Clients: 1, PerClient: requests, Taps: hookAdversaries(drop, allNodes[:3*c.f+1]...),
			Replica: func(cfg *protocols.Config) []protocols.Node {
				lanes := newReplica(cfg)
				if cfg.Self == 0 {
					lanes[laneMonitor] = spy{lanes[laneMonitor], func(m protocols.Message) {
						if m, ok := m.(*readyPost); ok {
							ready += len(m.idents)
						}
					}}
				}
				return lanes
			},
		})
		w.Finish(t, time.Minute)
		w.Run(t, time.Second)
		require.Equal(t, c.ready*requests, ready, "%+v", c)
	}
}

// spy passes each message that a lane receives to a callback.
type spy struct {
	protocols.Node
	onMessage func(protocols.Message)
}

// Receive implements protocols.Node.
func (s spy) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	s.onMessage(m)
	s.Node.Receive(e, m, v)
}

// A request sent to only one correct node is served by all. Each node verifies and propagates it once.
func TestRequestSentToOneNodeIsServed(t *testing.T) {
	const requests = 10
	w, _ := newCluster(t, cluster.Setup{Clients: 1, PerClient: requests, Taps: hookAdversaries(func(_ protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		if to == 2 {
			return m
		}
		return nil
	}, firstClient)})
	w.Finish(t, time.Minute)
	w.Run(t, time.Second)
	stats := w.Sim.Stats()
	for i := range w.N {
		require.EqualValues(t, requests, stats.Node(protocols.NodeID(i)).Ops[protocols.OpVerify], "node %d", i)
	}
	for _, mt := range stats.Types {
		if mt.Name == "PROPAGATE" {
			require.EqualValues(t, requests*w.N*(w.N-1), mt.Sent)
		}
	}
}

// alteredRequest returns a copy of a REQUEST with change applied and fresh MACs.
func alteredRequest(env protocols.Env, m *Signed, change func(*protocols.Request)) *Signed {
	c := &Signed{Request: *m.Request.Clone()}
	change(&c.Request)
	c.MACs = env.Auth().MACs(TagSigned, protocols.Replicas(4), c.digest(env.Auth()))
	return c
}

// An invalid authenticator costs only a MAC check. It causes no signature verification and no blacklisting.
func TestBadAuthenticator(t *testing.T) {
	const requests = 200
	w, n := newCluster(t, cluster.Setup{Clients: 2, PerClient: requests, Taps: hookAdversaries(func(_ protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		if s, ok := m.(*Signed); ok && to == 0 {
			return &Signed{Request: s.Request, MACs: flipAll(s.MACs)}
		}
		return m
	}, firstClient, firstClient+1)})
	w.Finish(t, time.Minute)
	require.Empty(t, n.suspects)
	stats := w.Sim.Stats()
	for i := range w.N {
		require.Equal(t, 2*requests, n.executedCounts[protocols.NodeID(i)])
		require.EqualValues(t, 2*requests, stats.Node(protocols.NodeID(i)).Ops[protocols.OpVerify], "node %d", i)
	}
}

func flipAll(b []byte) []byte {
	b = slices.Clone(b)
	for i := range b {
		b[i] ^= 0xff
	}
	return b
}

// A node blacklists a client that sends an invalid signature under a valid MAC. It still executes the client's
// requests, because the other nodes propagate them.
func TestBlacklistedClient(t *testing.T) {
	const requests = 10
	first := true
	w, n := newCluster(t, cluster.Setup{Clients: 1, PerClient: requests, Liars: hookAdversaries(func(env protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		if s, ok := m.(*Signed); ok && to == 0 && first {
			first = false
			return alteredRequest(env, s, func(r *protocols.Request) { r.Auth = flipBit(r.Auth) })
		}
		return m
	}, firstClient)})
	w.Run(t, time.Second)
	w.Finish(t, time.Minute)
	require.Len(t, n.suspects, 1)
	require.Equal(t, firstClient, n.suspects[0].Peer)
	require.True(t, w.Nodes[0][laneVerification].(*verification).isBanned(firstClient))
	require.Equal(t, requests, n.executedCounts[0])
}

// An invalid signature in a PROPAGATE is attributed to the sending node, not to the client.
func TestForgedPropagateIsBlamedOnSender(t *testing.T) {
	frame := cluster.Hook(func(_ protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		if p, ok := m.(*Propagate); ok {
			p = &Propagate{Requests: slices.Clone(p.Requests)}
			for i := range p.Requests {
				p.Requests[i] = *p.Requests[i].Clone()
				p.Requests[i].Auth = flipBit(p.Requests[i].Auth)
				p.Requests[i].Timestamp += 1 << 20 // a new request, so that its signature is verified
			}
			return p
		}
		return m
	})
	w, n := newCluster(t, cluster.Setup{Clients: 1, PerClient: 10, Liars: map[protocols.NodeID]protocols.Adversary{3: frame}})
	w.Finish(t, time.Minute)
	require.NotEmpty(t, n.suspects)
	for _, ev := range n.suspects {
		require.Equal(t, protocols.NodeID(3), ev.Peer, "%+v", ev)
	}
	w, _ = newCluster(t, cluster.Setup{
		Clients: 1, PerClient: 10, Liars: map[protocols.NodeID]protocols.Adversary{3: frame}, Replica: withBug(bugBlameClient),
	})
	w.Answered(t, time.Minute, 10)
	found := w.Sim.Finish()
	require.NotEmpty(t, found, "the injected bug had no effect")
	require.Equal(t, justificationInvariantName, found[0].Invariant)
}

// If a client signs two bodies for one timestamp, all nodes execute the same one.
func TestTwoBodiesForOneTimestamp(t *testing.T) {
	w, n := newCluster(t, cluster.Setup{Clients: 2, PerClient: 10, Liars: hookAdversaries(func(env protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		if s, ok := m.(*Signed); ok && to > 1 {
			return alteredRequest(env, s, func(r *protocols.Request) {
				r.Op = flipBit(r.Op)
				r.Auth = env.Auth().Sign(protocols.TagRequest, r.Digest(env.Auth()))
			})
		}
		return m
	}, firstClient)})
	w.Finish(t, time.Minute)
	w.Run(t, time.Second)
	for i := range w.N {
		require.Equal(t, n.executedCounts[0], n.executedCounts[protocols.NodeID(i)])
	}
	require.Greater(t, n.executedCounts[0], 10)
	require.LessOrEqual(t, n.executedCounts[0], 20, "each at most once")
}

// A replayed request gets the cached reply, and is neither ordered nor executed again.
func TestReplayedRequestGetsCachedReply(t *testing.T) {
	const copies = 99
	var kept *Signed
	w, n := newCluster(t, cluster.Setup{Clients: 1, PerClient: 2, Taps: hookAdversaries(func(env protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		if kept == nil {
			kept = m.(*Signed)
		} else if m != kept {
			for range copies {
				env.Send(to, kept)
			}
		}
		return m
	}, firstClient)})
	w.Finish(t, time.Minute)
	w.Run(t, time.Second)
	for i := range w.N {
		require.Equal(t, 2, n.executedCounts[protocols.NodeID(i)])
	}
	require.Equal(t, map[string]int{"i0": 2 * w.N, "i1": 2 * w.N}, n.orderedSlotCounts)
	for _, mt := range w.Sim.Stats().Types {
		if mt.Name == "REPLY" {
			require.EqualValues(t, (2+copies)*w.N, mt.Sent)
		}
	}
}

// A node sends PREPARE only after f+1 nodes have propagated the request.
func TestPrepareWaitsForPropagation(t *testing.T) {
	for _, mistake := range []bool{false, true} {
		held, prepared, proposed := true, 0, 0
		tap := func(env protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			switch m.(type) {
			case *Signed, *Propagate:
				if to == 2 && held {
					return nil
				}
			case *pbft.PrePrepare:
				if to == 2 {
					proposed++
				}
			case *pbft.Prepare:
				if env.Self() == 2 {
					prepared++
				}
			}
			return m
		}
		w, _ := newCluster(t, cluster.Setup{
			Clients: 1, PerClient: 1, Taps: hookAdversaries(tap, 0, 1, 2, 3, firstClient),
			Options: map[string]int64{"resend": int64(time.Second)},
			Replica: map[bool]func(*protocols.Config) []protocols.Node{false: newReplica, true: withBug(bugPrepareBeforeReady)}[mistake],
			// Quorums now need node 2.
		}, netsim.Fault{Kind: netsim.FaultCrash, For: time.Hour, Nodes: []protocols.NodeID{3}})
		w.Run(t, 900*ms)
		require.Equal(t, 2, proposed)
		if mistake {
			require.NotZero(t, prepared)
			continue
		}
		require.Zero(t, prepared)
		held = false
		w.Run(t, 400*ms) // node 2 fetches the request
		require.GreaterOrEqual(t, prepared, 2*3, "to three nodes in two instances")
	}
}

// Requests that only the backup instances order are not executed.
func TestBackupsDoNotExecute(t *testing.T) {
	w, n := newCluster(t, cluster.Setup{
		Clients: 3, PerClient: 1, Options: map[string]int64{"lambda": int64(time.Hour), "new_view_timeout": int64(time.Hour)},
		Taps: hookAdversaries(func(env protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			if _, ok := m.(*pbft.Commit); ok && env.Path() == "i0" {
				return nil
			}
			return m
		}, 0, 1, 2, 3),
	})
	w.Run(t, 10*time.Second)
	require.Empty(t, n.executedCounts)
	require.Zero(t, n.orderedSlotCounts["i0"])
	require.Positive(t, n.orderedSlotCounts["i1"])
	require.Empty(t, w.Samples)
}

// A backup whose primary proposes nothing causes no instance change and no memory growth.
func TestSilentBackup(t *testing.T) {
	requests := testenv.Size(500, 4000)
	if testing.Short() {
		requests = 500
	}
	w, n := newCluster(t, cluster.Setup{
		Clients: 8, PerClient: requests / 8, Options: map[string]int64{"checkpoint": 16, "propagate_delay": 1},
		Liars: hookAdversaries(func(env protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			if _, ok := m.(*pbft.PrePrepare); ok && env.Path() == "i1" {
				return nil
			}
			return m
		}, 1),
	})
	w.Finish(t, time.Minute)
	require.Empty(t, n.suspects)
	require.Empty(t, n.viewByNode)
	for _, i := range []protocols.NodeID{0, 2, 3} {
		lanes := w.Nodes[i]
		p, m, x := lanes[lanePropagation].(*propagation), lanes[laneMonitor].(*monitor), lanes[laneFirstInstance+1].(*instance)
		for what, size := range map[string]int{
			"bodies": len(p.pool.entries), "batches to release": len(p.unprunedBatches),
			"timed requests":    len(m.tracker.requests),
			"held identifiers":  len(x.readyRequests),
			"bodies to execute": len(lanes[laneExecution].(*execution).bodies),
		} {
			require.Less(t, size, 400, "%s at node %d after %d requests", what, i, requests)
		}
	}
}

// A crash of the master's primary causes an instance change, after which each pending request is executed once.
func TestMasterCrash(t *testing.T) {
	w, n := newCluster(t, cluster.Setup{Clients: 8, PerClient: 600}, netsim.Fault{Kind: netsim.FaultCrash, At: protocols.Time(time.Second), For: time.Hour, Nodes: []protocols.NodeID{0}})
	w.Finish(t, time.Minute)
	require.Equal(t, map[protocols.NodeID]uint64{1: 1, 2: 1, 3: 1}, n.viewByNode)
	worst := time.Duration(0)
	for _, s := range w.Samples {
		worst = max(worst, s.Finished.Sub(s.Sent))
	}
	require.Less(t, worst, 3*time.Second, "two periods and the change")
	require.Equal(t, 8*600, n.executedCounts[1])
}

// Clients that join and leave cause no suspicion.
func TestDynamicLoadCausesNoInstanceChange(t *testing.T) {
	testenv.Campaign(t)
	var plan []cluster.Shift
	for i := range 50 {
		ops := 100
		switch {
		case i == 0:
			ops = 2000
		case i < 10:
			ops = 1000
		}
		plan = append(plan, cluster.Shift{Begin: time.Duration(min(i, 10)) * 200 * ms, Ops: ops})
	}
	w, n := newCluster(t, cluster.Setup{Plan: plan})
	w.Finish(t, time.Minute)
	require.Empty(t, n.suspects)
	require.Empty(t, n.viewByNode)
}

// Neither rejected operations nor slow execution count against the master.
func TestExecutionDoesNotCountAgainstMaster(t *testing.T) {
	perClient := testenv.Size(25, 60)
	for name, c := range map[string]struct {
		app  func() protocols.Application
		cost time.Duration
	}{
		"everything is rejected": {app: func() protocols.Application { return rejectingApp{micro.New(micro.Config{})} }},
		"a millisecond each":     {cost: ms},
	} {
		t.Run(name, func(t *testing.T) {
			if c.cost == 0 {
				testenv.Campaign(t)
			}
			n := newEventRecorder()
			w := cluster.New(t, cluster.Setup{
				Entry: Protocol(), Clients: 100, PerClient: perClient, App: c.app, Options: map[string]int64{"checkpoint": 16},
				Config: func(k *netsim.Config) {
					k.Observers = append(k.Observers, n)
					k.Profile = &profile.Profile{Cores: 8, ScalePermille: 1000}
					k.Profile.Ops[protocols.OpApply].A = int64(c.cost) * 1000
				},
			})
			w.Finish(t, time.Minute)
			require.Empty(t, n.suspects)
			require.Empty(t, n.viewByNode)
			require.Equal(t, 100*perClient, n.executedCounts[0])
		})
	}
}

type rejectingApp struct{ *micro.App }

// Apply implements protocols.Application.
func (rejectingApp) Apply([]byte, protocols.Verify) []byte { return []byte("refused") }

// A node that was partitioned during an instance change catches up with the view in all instances.
func TestLaggingNodeFollowsInstanceChange(t *testing.T) {
	testenv.Campaign(t)
	silent := func(env protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		if p, ok := m.(*pbft.PrePrepare); ok && env.Path() == "i0" && p.View == 0 && env.Now() > protocols.Time(time.Second) {
			return nil
		}
		return m
	}
	w, n := newCluster(t, cluster.Setup{Clients: 4, PerClient: 1500, Taps: hookAdversaries(silent, 0)},
		netsim.Fault{Kind: netsim.FaultPartition, At: protocols.Time(500 * ms), For: 6 * time.Second, Nodes: []protocols.NodeID{3}, Peers: []protocols.NodeID{0, 1, 2, firstClient, firstClient + 1, firstClient + 2, firstClient + 3}})
	w.Finish(t, time.Minute)
	w.Run(t, 5*time.Second)
	require.Positive(t, n.viewByNode[0])
	for i := range w.N {
		lanes := w.Nodes[protocols.NodeID(i)]
		require.Equal(t, n.viewByNode[0], lanes[laneMonitor].(*monitor).votes.view, "node %d", i)
		for k := range 2 {
			require.Equal(t, n.viewByNode[0], lanes[laneFirstInstance+k].(*instance).orderer.View(), "node %d, instance %d",
				i, k)
		}
	}
	require.Equal(t, 4*1500, n.executedCounts[0])
}

// Nodes that restart after voting complete the instance change.
func TestRestartWhileVoting(t *testing.T) {
	w, n := newCluster(t, cluster.Setup{Clients: 4, PerClient: 300, Options: map[string]int64{"period": int64(100 * ms)}},
		netsim.Fault{Kind: netsim.FaultCrash, At: protocols.Time(500 * ms), For: time.Hour, Nodes: []protocols.NodeID{0}},
		// Λ expires at 1.5 s and the remaining nodes vote, but the partition drops their votes.
		netsim.Fault{Kind: netsim.FaultPartition, At: protocols.Time(1400 * ms), For: 300 * ms, Groups: [][]protocols.NodeID{{1}, {2}, {3}}},
		netsim.Fault{Kind: netsim.FaultCrash, At: protocols.Time(1600 * ms), For: 50 * ms, Nodes: []protocols.NodeID{1, 2, 3}})
	w.Finish(t, time.Minute)
	require.Equal(t, map[protocols.NodeID]uint64{1: 1, 2: 1, 3: 1}, n.viewByNode)
}

// Faulty clients and nodes cannot make a correct node store or send unbounded data, or skip a signature check.
func TestFaultyPeersCannotExhaustNode(t *testing.T) {
	t.Run("one request many times in a message", func(t *testing.T) {
		answered := 0
		w, _ := newCluster(t, cluster.Setup{
			Clients: 1, PerClient: 3,
			Liars: hookAdversaries(func(env protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
				if p, ok := m.(*Propagate); ok && to == 0 {
					env.Send(to, p)
					return &Propagate{Requests: slices.Repeat(p.Requests[:1], 4096)}
				}
				return m
			}, 3),
			Taps: hookAdversaries(func(_ protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
				if h, ok := m.(*Have); ok && to == 3 && h.Again {
					answered = max(answered, len(h.Idents))
				}
				return m
			}, 0),
		})
		w.Finish(t, time.Minute)
		require.Positive(t, answered)
		require.LessOrEqual(t, answered, maxRequestsPerPropagate)
	})

	// A client signs a request far ahead and then many old ones, which will never be executed.
	t.Run("obsolete requests", func(t *testing.T) {
		testenv.Campaign(t)
		sent := make(map[protocols.NodeID]int)
		w, n := newCluster(t, cluster.Setup{
			Clients: 3, PerClient: 900, Options: map[string]int64{"checkpoint": 8},
			Liars: hookAdversaries(func(env protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
				if m.Tag() != TagSigned {
					return m
				}
				at := func(timestamp uint64) *Signed {
					return alteredRequest(env, m.(*Signed), func(r *protocols.Request) {
						r.Timestamp = timestamp
						r.Auth = env.Auth().Sign(protocols.TagRequest, r.Digest(env.Auth()))
					})
				}
				if sent[to]++; sent[to] == 1 {
					return at(1 << 20)
				}
				for i := range uint64(200) {
					env.Send(to, at(i+1))
				}
				return nil
			}, firstClient),
		})
		w.Finish(t, time.Minute)
		require.Greater(t, sent[0], 1)
		require.Empty(t, n.viewByNode, "obsolete requests must not cause an instance change")
		for i := range w.N {
			lanes := w.Nodes[protocols.NodeID(i)]
			require.Zero(t, lanes[lanePropagation].(*propagation).pool.openByClient[firstClient], "node %d", i)
			require.Zero(t, lanes[laneMonitor].(*monitor).tracker.openCount, "node %d", i)
		}
	})

	// A cached verification must not cover the same request with a different signature.
	t.Run("another signature for a request that was checked", func(t *testing.T) {
		w, _ := newCluster(t, cluster.Setup{Clients: 1, PerClient: 3, Liars: hookAdversaries(func(env protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			if to != 0 || m.Tag() != TagSigned {
				return m
			}
			env.Send(to, m)
			return alteredRequest(env, m.(*Signed), func(r *protocols.Request) { r.Auth = flipBit(r.Auth) })
		}, firstClient)})
		w.Run(t, time.Second)
		w.Finish(t, time.Minute)
		require.True(t, w.Nodes[0][laneVerification].(*verification).isBanned(firstClient))
	})

	require.True(t, hasOnlyIdentifiers(&pbft.PrePrepare{Requests: []protocols.Request{Ident{Client: firstClient}.request()}}))
	for _, r := range []protocols.Request{{}, {Ident: make([]byte, 32), Op: []byte{1}}, {Ident: make([]byte, 32), Auth: []byte{1}}} {
		require.False(t, hasOnlyIdentifiers(&pbft.PrePrepare{Requests: []protocols.Request{Ident{Client: firstClient}.request(), r}}))
		require.False(t, hasOnlyIdentifiers(&pbft.Batch{Requests: []protocols.Request{r}}))
	}
}

// Each node sends a large request to each peer only once, even if the transfer outlasts the retransmission timeout.
func TestLargeRequestsAreSentOnce(t *testing.T) {
	narrow, err := topology.Load("lan")
	require.NoError(t, err)
	narrow.Places[0].Link.Up, narrow.Places[0].Link.Down = 100_000_000, 100_000_000
	w, n := newCluster(t, cluster.Setup{Clients: 8, PerClient: 2, OpBytes: 500_000, Topology: narrow})
	w.Finish(t, time.Minute)
	require.Empty(t, n.viewByNode)
	for _, mt := range w.Sim.Stats().Types {
		if mt.Name == "PROPAGATE" {
			require.EqualValues(t, w.Want()*w.N*(w.N-1), mt.Sent)
		}
	}
}
