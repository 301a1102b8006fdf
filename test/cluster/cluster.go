// SPDX-License-Identifier: Apache-2.0

// Package cluster runs small simulated clusters for the tests of protocol packages: every message takes one Hop and
// nothing else takes any time, unless a Setup says otherwise, so that delays and messages can be counted. Every cluster
// is checked by the observers of netsim/observe and of its protocol.
//
// Scenario files, result records and random faults are in experiments.
package cluster

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/netsim/observe"
	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/load"
	"github.com/edgebft/edgebft/workloads/micro"
)

// Hop is the one-way delay of each message in OneHop.
const Hop = time.Millisecond

// ID is the cluster's, which authenticators cover.
const ID = 7

// OneHop is a network in which every message takes exactly one Hop.
func OneHop() *topology.Topology {
	return &topology.Topology{
		Name: "one hop", Places: []topology.Place{{Name: "here"}},
		Paths: [][]topology.Path{{{Floor: int64(Hop), Burst: 1}}}, Replicas: []int{0}, Clients: []int{0},
	}
}

// Setup describes a cluster and its clients. Only Entry has to be set, and Clients or Plan.
type Setup struct {
	Entry protocols.Entry
	// F tolerated faults, 0 is 1; N replicas, 0 is what the protocol wants for F.
	F, N int
	// Clients invoke PerClient operations each, one after the other. Plan replaces both.
	Clients, PerClient int
	Plan               []Shift
	// OpBytes of an operation (16 if 0) and ReplyBytes of an answer (8 if 0).
	OpBytes, ReplyBytes int
	App                 func() protocols.Application // nil is micro
	Seed                uint64
	Options             map[string]int64
	Topology            *topology.Topology // nil is OneHop; hosts stand where it puts them
	Config              func(*netsim.Config)
	// Liars are Byzantine. Taps see and may change or lose what nodes do that count as
	// correct: they count messages, lose them, or are deliberate bugs.
	Liars, Taps map[protocols.NodeID]protocols.Adversary
	// Readers may fetch certified blocks.
	Readers protocols.Group
	// Keepers may copy the state.
	Keepers protocols.Group
	// Inherited is the state to go on from.
	Inherited func() (protocols.State, protocols.Digest, error)
	// Replica replaces Entry.NewReplica.
	Replica func(*protocols.Config) []protocols.Node
}

// Shift says when a client begins and how many operations it invokes.
type Shift struct {
	Begin time.Duration
	Ops   int
}

// World is a simulated cluster.
type World struct {
	Setup
	Sim *netsim.Sim
	// Own are the protocol's observers.
	Own []protocols.Observer
	// Nodes are the lanes of the replicas' present lives.
	Nodes map[protocols.NodeID][]protocols.Node
	// Samples of all clients that do not lie, in the order of their ends.
	Samples []protocols.Sample
}

// New builds a world at time 0.
func New(t testing.TB, s Setup) *World {
	t.Helper()
	if s.F == 0 {
		s.F = 1
	}
	if s.N == 0 {
		s.N = s.Entry.Replicas(s.F)
	}
	if s.Topology == nil {
		s.Topology = OneHop()
	}
	if s.App == nil {
		s.App = func() protocols.Application { return micro.New(micro.Config{ReplyBytes: max(s.ReplyBytes, 8)}) }
	}
	if s.Replica == nil {
		s.Replica = s.Entry.NewReplica
	}
	for range s.Clients {
		s.Plan = append(s.Plan, Shift{0, s.PerClient})
	}
	w := &World{Setup: s, Nodes: make(map[protocols.NodeID][]protocols.Node)}
	options, err := protocols.ResolveOptions(s.Entry.Options, s.Options)
	require.NoError(t, err)
	correct := func(id protocols.NodeID) bool { return s.Liars[id] == nil }
	answers := observe.NewHistory(observe.HistoryConfig{NewApplication: s.App})
	check := observe.New(observe.Config{N: s.N, Correct: correct, Finality: s.Entry.Finality, Restarts: true, History: answers})
	base := protocols.Config{Cluster: ID, N: s.N, F: s.F, Replicas: protocols.Replicas(s.N), Options: options, NewApplication: s.App, Readers: s.Readers, Keepers: s.Keepers, Inherited: s.Inherited}
	if s.Entry.Observers != nil {
		w.Own = s.Entry.Observers(&base, correct)
	}
	cfg := netsim.Config{
		Seed: s.Seed + 1, Cluster: ID, Table: s.Entry.Messages(), Topology: s.Topology, Interactive: true,
		Observers: append([]protocols.Observer{check}, w.Own...),
	}
	if s.Config != nil {
		s.Config(&cfg)
	}
	w.Sim, err = netsim.New(cfg)
	require.NoError(t, err)
	for i := range s.N {
		host, err := w.Sim.AddHost(netsim.HostSpec{Place: s.Topology.Replicas[i%len(s.Topology.Replicas)]})
		require.NoError(t, err)
		c := base
		c.Self = protocols.NodeID(i)
		_, err = w.Sim.AddNode(netsim.NodeSpec{ID: c.Self, Host: host, Adversary: w.around(c.Self), New: func() []protocols.Node {
			w.Nodes[c.Self] = s.Replica(&c)
			return w.Nodes[c.Self]
		}})
		require.NoError(t, err)
	}
	for i, shift := range s.Plan {
		host, err := w.Sim.AddHost(netsim.HostSpec{Place: s.Topology.Clients[i%len(s.Topology.Clients)]})
		require.NoError(t, err)
		closed, err := load.NewClosed(load.ClosedConfig{Config: load.Config{Generator: func(env protocols.LoadEnv, users int) load.Generator {
			a, b := env.Stream("operations")
			g, err := micro.NewGenerator(max(s.OpBytes, 16), i, users, a, b)
			require.NoError(t, err)
			return &limited{g, shift.Ops}
		}}})
		require.NoError(t, err)
		id := protocols.FirstClient + protocols.NodeID(i)
		require.NoError(t, w.Sim.AddClients(netsim.ClientsSpec{
			Host: host, First: id, Count: 1, Load: &recorded{closed, nil, shift.Begin, id, answers}, Adversary: w.around(id),
			New: func(id protocols.NodeID) protocols.Client {
				c := base
				c.Self = id
				return s.Entry.NewClient(&c)
			},
			Record: func(x protocols.Sample) {
				if s.Liars[id] == nil {
					w.Samples = append(w.Samples, x)
				}
			},
		}))
	}
	return w
}

func (w *World) around(id protocols.NodeID) protocols.Adversary {
	if a := w.Liars[id]; a != nil {
		return a
	}
	return w.Taps[id]
}

// Want is how many operations the clients that do not lie invoke.
func (w *World) Want() (n int) {
	for i, s := range w.Plan {
		if w.Liars[protocols.FirstClient+protocols.NodeID(i)] == nil {
			n += s.Ops
		}
	}
	return n
}

// Run goes on for d.
func (w *World) Run(t testing.TB, d time.Duration) {
	t.Helper()
	require.NoError(t, w.Sim.Run(w.Sim.Now().Add(d)))
}

// Answered goes on until as many operations are answered as are wanted, at most for d, and
// reports whether they are.
func (w *World) Answered(t testing.TB, d time.Duration, want int) bool {
	t.Helper()
	for end := w.Sim.Now().Add(d); len(w.Samples) < want && w.Sim.Now() < end; {
		before := w.Sim.Now()
		w.Run(t, 50*time.Millisecond)
		if w.Sim.Now() == before { // an observer has stopped it
			break
		}
	}
	return len(w.Samples) >= want
}

// Finish goes on until all operations of clients that do not lie are answered, at most for
// d, and requires that they are and that no invariant was broken.
func (w *World) Finish(t testing.TB, d time.Duration) {
	t.Helper()
	w.Answered(t, d, w.Want())
	require.Empty(t, w.Sim.Finish())
	require.Len(t, w.Samples, w.Want())
}

// limited is a closed loop that ends after a number of operations.
type limited struct {
	load.Generator
	left int
}

func (l *limited) Next(user int, now protocols.Time) (uint8, []byte, bool) {
	if l.left == 0 {
		return 0, nil, false
	}
	class, op, ok := l.Generator.Next(user, now)
	if ok {
		l.left--
	}
	return class, op, ok
}

// recorded tells a history what one client was asked for and told.
type recorded struct {
	protocols.Load
	protocols.LoadEnv
	begin time.Duration
	id    protocols.NodeID
	h     *observe.History
}

func (r *recorded) Start(env protocols.LoadEnv, clients int) {
	r.LoadEnv = env
	if r.begin == 0 {
		r.Load.Start(r, clients)
		return
	}
	env.WakeAt(env.Now().Add(r.begin))
}

func (r *recorded) Wake(now protocols.Time) {
	if r.begin > 0 {
		r.begin = 0
		r.Load.Start(r, 1)
		return
	}
	r.Load.Wake(now)
}

func (r *recorded) Invoke(client int, id uint64, op []byte) {
	r.h.Invoked(r.Now(), r.id, id, op)
	r.LoadEnv.Invoke(client, id, op)
}

func (r *recorded) Completed(client int, c protocols.Completion) {
	r.h.Completed(r.Now(), r.id, c.ID, c.Result)
	r.Load.Completed(client, c)
}
