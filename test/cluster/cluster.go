// SPDX-License-Identifier: Apache-2.0

// Package cluster runs small simulated clusters for the tests of protocol packages. By default, every message takes one
// Hop and nothing else takes any time, so that tests can count message delays. Every cluster is checked by the
// observers of netsim/observe and of its protocol.
//
// For scenario files, result records and random faults, see package experiments.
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

// ID is the cluster ID, which MACs and signatures cover.
const ID = 7

// OneHop is a network in which every message takes exactly one Hop.
func OneHop() *topology.Topology {
	return &topology.Topology{
		Name: "one hop", Places: []topology.Place{{Name: "here"}},
		Paths: [][]topology.Path{{{Floor: int64(Hop), Burst: 1}}}, Replicas: []int{0}, Clients: []int{0},
	}
}

// Setup describes a cluster and its clients. The field Entry and either Clients or Plan are required; all other fields
// are optional.
type Setup struct {
	Entry protocols.Entry
	// F is the number of tolerated faults (default 1). N is the number of replicas (default: as the protocol requires for
	// F).
	F, N int
	// Clients is the number of clients, and PerClient is the number of operations that each invokes in sequence. Set Plan
	// instead to describe each client individually.
	Clients, PerClient int
	Plan               []Shift
	// OpBytes is the size of an operation (default 16), and ReplyBytes the size of a reply (default 8).
	OpBytes, ReplyBytes int
	App                 func() protocols.Application // defaults to the micro application
	Seed                uint64
	Options             map[string]int64
	Topology            *topology.Topology // defaults to OneHop; also determines where hosts are placed
	Config              func(*netsim.Config)
	// Liars holds the adversary of each Byzantine node. The field Taps holds wrappers for nodes that the checkers still
	// treat as correct. Such a wrapper can count, modify or drop the node's messages, or inject bugs.
	Liars, Taps map[protocols.NodeID]protocols.Adversary
	// Readers lists the nodes that may fetch certified blocks.
	Readers protocols.Group
	// Keepers lists the nodes that may copy the cluster's state.
	Keepers protocols.Group
	// Inherited returns the state that the cluster resumes from.
	Inherited func() (protocols.State, protocols.Digest, error)
	// Replica replaces Entry.NewReplica.
	Replica func(*protocols.Config) []protocols.Node
}

// Shift is a client's start time and number of operations.
type Shift struct {
	Begin time.Duration
	Ops   int
}

// World is a simulated cluster.
type World struct {
	Setup
	Sim *netsim.Sim
	// Own holds the protocol-specific observers.
	Own []protocols.Observer
	// Nodes maps each replica to the lanes (event loops) of its current incarnation.
	Nodes map[protocols.NodeID][]protocols.Node
	// Samples holds the operations of all correct clients, in order of completion.
	Samples []protocols.Sample
}

// New builds a simulated cluster, with the simulated time at 0.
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
		_, err = w.Sim.AddNode(netsim.NodeSpec{ID: c.Self, Host: host, Adversary: w.adversaryOf(c.Self), New: func() []protocols.Node {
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
			return &limitedGenerator{g, shift.Ops}
		}}})
		require.NoError(t, err)
		id := protocols.FirstClient + protocols.NodeID(i)
		require.NoError(t, w.Sim.AddClients(netsim.ClientsSpec{
			Host: host, First: id, Count: 1, Load: &recordingLoad{closed, nil, shift.Begin, id, answers}, Adversary: w.adversaryOf(id),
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

func (w *World) adversaryOf(id protocols.NodeID) protocols.Adversary {
	if a := w.Liars[id]; a != nil {
		return a
	}
	return w.Taps[id]
}

// Want returns the total number of operations that correct clients invoke.
func (w *World) Want() (n int) {
	for i, s := range w.Plan {
		if w.Liars[protocols.FirstClient+protocols.NodeID(i)] == nil {
			n += s.Ops
		}
	}
	return n
}

// Run advances the simulation by d.
func (w *World) Run(t testing.TB, d time.Duration) {
	t.Helper()
	require.NoError(t, w.Sim.Run(w.Sim.Now().Add(d)))
}

// Answered runs the simulation until the number of completed operations reaches want, but for at most d. It reports
// whether that number was reached.
func (w *World) Answered(t testing.TB, d time.Duration, want int) bool {
	t.Helper()
	for end := w.Sim.Now().Add(d); len(w.Samples) < want && w.Sim.Now() < end; {
		before := w.Sim.Now()
		w.Run(t, 50*time.Millisecond)
		if w.Sim.Now() == before { // an observer has stopped the simulation
			break
		}
	}
	return len(w.Samples) >= want
}

// Finish runs the simulation until all operations of correct clients have completed, but for at most d. It fails the
// test if an operation is incomplete or an invariant was violated.
func (w *World) Finish(t testing.TB, d time.Duration) {
	t.Helper()
	w.Answered(t, d, w.Want())
	require.Empty(t, w.Sim.Finish())
	require.Len(t, w.Samples, w.Want())
}

// limitedGenerator stops after a fixed number of operations.
type limitedGenerator struct {
	load.Generator
	remainingOps int
}

func (l *limitedGenerator) Next(user int, now protocols.Time) (uint8, []byte, bool) {
	if l.remainingOps == 0 {
		return 0, nil, false
	}
	class, op, ok := l.Generator.Next(user, now)
	if ok {
		l.remainingOps--
	}
	return class, op, ok
}

// recordingLoad records one client's invocations and results in a history.
type recordingLoad struct {
	protocols.Load
	protocols.LoadEnv
	startDelay time.Duration
	id         protocols.NodeID
	history    *observe.History
}

func (r *recordingLoad) Start(env protocols.LoadEnv, clients int) {
	r.LoadEnv = env
	if r.startDelay == 0 {
		r.Load.Start(r, clients)
		return
	}
	env.WakeAt(env.Now().Add(r.startDelay))
}

func (r *recordingLoad) Wake(now protocols.Time) {
	if r.startDelay > 0 {
		r.startDelay = 0
		r.Load.Start(r, 1)
		return
	}
	r.Load.Wake(now)
}

func (r *recordingLoad) Invoke(client int, id uint64, op []byte) {
	r.history.Invoked(r.Now(), r.id, id, op)
	r.LoadEnv.Invoke(client, id, op)
}

func (r *recordingLoad) Completed(client int, c protocols.Completion) {
	r.history.Completed(r.Now(), r.id, c.ID, c.Result)
	r.Load.Completed(client, c)
}
