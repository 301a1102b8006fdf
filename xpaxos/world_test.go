// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/netsim/observe"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/test/cluster"
)

const (
	hop = cluster.Hop
	c0  = protocols.FirstClient
	// delta is Δ in these tests, a hundred message delays. testTimeout is both timer_c and timer_req.
	delta       = 100 * hop
	testTimeout = 500 * time.Millisecond
)

type (
	setup       = cluster.Setup
	clientPlan  = cluster.Shift
	hook        = cluster.Hook
	nodes       = []protocols.NodeID
	adversaries = map[protocols.NodeID]protocols.Adversary
)

// testCluster is a simulated cluster with an event journal and an anarchy oracle.
type testCluster struct {
	*cluster.World
	*eventJournal
	oracle *observe.Anarchy
}

// newTestCluster creates a simulated XPaxos cluster.
func newTestCluster(t testing.TB, s setup, faults ...netsim.Fault) *testCluster {
	t.Helper()
	if s.Entry.Name == "" {
		s.Entry = Protocol()
	}
	// Checkpoint often, because client histories are checked only up to the last final state.
	options := map[string]int64{"checkpoint": 4, "delta": int64(delta), "client_timeout": int64(testTimeout), "request_timeout": int64(testTimeout)}
	for name, v := range s.Options {
		options[name] = v
	}
	s.Options = options
	w := &testCluster{
		eventJournal: &eventJournal{
			views: make(map[protocols.NodeID][]uint64), viewStartedAt: make(map[uint64]protocols.Time), executionOrders: make(map[protocols.NodeID][]string),
		},
	}
	f, n := max(s.F, 1), s.N
	if n == 0 {
		n = s.Entry.Replicas(f)
	}
	var err error
	w.oracle, err = observe.NewAnarchy(observe.AnarchyConfig{
		N: n, T: f, Delta: time.Duration(options["delta"]),
		Adversary: func(id protocols.NodeID) bool { return s.Liars[id] != nil },
	})
	require.NoError(t, err)
	config := s.Config
	s.Config = func(c *netsim.Config) {
		c.Observers = append(c.Observers, w.eventJournal, w.oracle)
		c.Faults = append(c.Faults, faults...)
		if config != nil {
			config(c)
		}
	}
	w.World = cluster.New(t, s)
	return w
}

// finish runs until all operations are answered, for at most d. It requires that no invariant was violated and that the
// cluster was never in anarchy.
func (w *testCluster) finish(t testing.TB, d time.Duration) {
	t.Helper()
	if !w.Answered(t, d, w.Want()) {
		w.dump(t)
	}
	w.World.Finish(t, 0)
	at, void := w.oracle.Void()
	require.False(t, void, "in anarchy since %v", time.Duration(at))
}

// dump logs the progress of all replicas.
func (w *testCluster) dump(t testing.TB) {
	t.Helper()
	for i := range protocols.NodeID(w.N) {
		x := w.replica(i)
		t.Logf("replica %d: view %d phase %d, prepared %d executed %d committed %d, base %d, lost %+v",
			i, x.view, x.phase, x.log.lastPrepared, x.log.lastExecuted, x.log.lastCommitted, x.log.stable.Seq, x.diskLoss)
	}
	t.Log(w.suspects)
}

// violatedInvariants returns the names of the invariants that the run violated.
func (w *testCluster) violatedInvariants() (names []string) {
	for _, v := range w.Sim.Finish() {
		if !slices.Contains(names, v.Invariant) {
			names = append(names, v.Invariant)
		}
	}
	return names
}

func (w *testCluster) replica(id protocols.NodeID) *Replica { return replicaOf(w.Nodes[id][0]) }

// sentCount returns how many messages of a type all nodes have sent.
func (w *testCluster) sentCount(name string) int {
	s := w.Sim.Stats()
	return int(s.Type(name).Sent)
}

// outages returns the gaps longer than threshold between consecutive answers to any client.
func (w *testCluster) outages(threshold time.Duration) (gaps []time.Duration) {
	last := protocols.Time(0)
	for _, s := range w.Samples {
		if d := s.Finished.Sub(last); d > threshold {
			gaps = append(gaps, d)
		}
		last = s.Finished
	}
	return gaps
}

// eventJournal records the events that nodes emit.
type eventJournal struct {
	suspects           []string // the replica, view and reason of each suspicion
	views              map[protocols.NodeID][]uint64
	viewStartedAt      map[uint64]protocols.Time // per view: when its last active replica completed the view change
	executionOrders    map[protocols.NodeID][]string
	rolledBackRequests int // the number of requests rolled back
}

// Observe implements protocols.Observer.
func (j *eventJournal) Observe(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	switch ev.Kind {
	case protocols.EventSuspect:
		j.suspects = append(j.suspects, fmt.Sprintf("replica %d, view %d: %s", node, ev.View, ev.Note))
	case protocols.EventViewChange:
		j.views[node] = append(j.views[node], ev.View)
	case protocols.EventNewView:
		j.viewStartedAt[ev.View] = at
	case protocols.EventExecuted:
		j.executionOrders[node] = append(j.executionOrders[node][:ev.Index-1],
			fmt.Sprintf("%d/%d", ev.Client-c0, ev.Timestamp))
	case protocols.EventRolledBack:
		j.rolledBackRequests += len(j.executionOrders[node]) - int(ev.Index)
		j.executionOrders[node] = j.executionOrders[node][:ev.Index]
	case protocols.EventTransfer:
		o := j.executionOrders[node]
		for len(o) < int(ev.Index) {
			o = append(o, "?")
		}
		j.executionOrders[node] = o[:ev.Index]
	}
}

// Finish implements protocols.Observer.
func (j *eventJournal) Finish(protocols.Time) []protocols.Violation { return nil }

// partition disconnects nodes from the given peers, or from all other nodes if no peers are given.
func partition(from, length time.Duration, who nodes, peers ...protocols.NodeID) netsim.Fault {
	return netsim.Fault{Kind: netsim.FaultPartition, At: protocols.Time(from), For: length, Nodes: who, Peers: peers}
}

// crash stops replicas and preserves their disks. A zero length makes the crash permanent.
func crash(from, length time.Duration, who ...protocols.NodeID) netsim.Fault {
	return netsim.Fault{Kind: netsim.FaultCrash, At: protocols.Time(from), For: length, Nodes: who}
}

// delayLinks delays all messages from one set of nodes to another.
func delayLinks(d time.Duration, from, to nodes) netsim.Fault {
	return netsim.Fault{Kind: netsim.FaultDelay, Nodes: from, Peers: to, OneWay: true, Delay: d}
}

// action is a function that runs on a node at a given time, in addition to the node's normal behaviour.
type action struct {
	at time.Duration
	do func(env protocols.Env, x protocols.Node)
}

// scriptedAdversary is an adversary that runs timed actions and rewrites outgoing messages. It has only its node's
// keys.
type scriptedAdversary struct {
	hook    hook
	actions []action
}

// Env implements protocols.Adversary.
func (l scriptedAdversary) Env(lane int, inner protocols.Env) protocols.Env {
	if l.hook == nil {
		return inner
	}
	return l.hook.Env(lane, inner)
}

// Node implements protocols.Adversary.
func (l scriptedAdversary) Node(_ int, inner protocols.Node) protocols.Node {
	a := &scriptedNode{Node: inner, actions: l.actions}
	if c, ok := inner.(protocols.Client); ok {
		return &scriptedClient{a, c}
	}
	return a
}

type scriptedNode struct {
	protocols.Node
	env     protocols.Env
	actions []action
}

const timerAction uint32 = 0xffff

// Start implements protocols.Node.
func (a *scriptedNode) Start(env protocols.Env, boot protocols.Boot) {
	a.env = env
	a.Node.Start(env, boot)
	for i := range a.actions {
		env.SetTimer(a.actions[i].at, timerAction, uint64(i))
	}
}

// Timeout implements protocols.Node.
func (a *scriptedNode) Timeout(t protocols.Timer) {
	if t.Kind == timerAction {
		a.actions[t.Arg].do(a.env, a.Node)
		return
	}
	a.Node.Timeout(t)
}

type scriptedClient struct {
	*scriptedNode
	client protocols.Client
}

// Invoke implements protocols.Client.
func (c *scriptedClient) Invoke(id uint64, op []byte) { c.client.Invoke(id, op) }

// signAgain signs an altered message with the node's own key.
func signAgain(env protocols.Env, m protocols.WireMessage) protocols.WireMessage {
	auth := env.Auth()
	switch m := m.(type) {
	case *Prepare:
		m.Digest = batchDigest(auth, m.Requests)
		m.Signature = auth.Sign(TagPrepare, prepareDigest(auth, m.View, m.Seq, m.Digest))
	case *Commit:
		m.Signature = auth.Sign(TagCommit, commitDigest(auth, m.View, m.Seq, m.Digest, m.Replies))
	case *Checkpoint:
		m.Signature = auth.Sign(TagCheckpoint, checkpointDigest(auth, m.View, m.Seq, m.Digest))
	case *Suspect:
		m.Signature = auth.Sign(TagSuspect, m.digest(auth))
	case *ViewChange:
		m.Signature = auth.Sign(TagViewChange, m.digest(auth))
	case *VCFinal:
		m.Signature = auth.Sign(TagVCFinal, m.digest(auth))
	case *NewView:
		for i := range m.Chosen {
			c := &m.Chosen[i]
			c.Signature = auth.Sign(TagPrepare, prepareDigest(auth, m.View, c.Seq, c.Digest))
		}
	}
	return m
}
