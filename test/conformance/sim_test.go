// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/netsim/profile"
	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/protocols"
)

// simHost runs a cluster in the simulator: one machine per process, 200 us apart, with disks
// that take 300 us to sync.
type simHost struct {
	c   *cluster
	sim *netsim.Sim
}

func newSimHost(c *cluster) host {
	h := &simHost{c: c}
	var err error
	h.sim, err = netsim.New(netsim.Config{
		Seed: 5, Cluster: 7, Table: c.entry.Messages(), Interactive: true, Observers: []protocols.Observer{c.verifier}, BoundsEvery: 1, Wire: true,
		Topology: &topology.Topology{Places: []topology.Place{{Name: "here"}}, Paths: [][]topology.Path{{{Floor: int64(200 * time.Microsecond)}}}},
		Profile:  &profile.Profile{Fsync: 300_000_000},
	})
	require.NoError(c.t, err)
	c.verifier.now = h.sim.Now
	c.verifier.boundsChecked = 1 // the simulator checks the bounds itself; see Config.BoundsEvery
	return h
}

func (h *simHost) addMachine() netsim.HostID {
	id, err := h.sim.AddHost(netsim.HostSpec{})
	require.NoError(h.c.t, err)
	return id
}

func (h *simHost) start() {
	for i := range h.c.n {
		id := protocols.NodeID(i)
		_, err := h.sim.AddNode(netsim.NodeSpec{
			ID: id, Host: h.addMachine(), Adversary: h.c.adversary(id),
			New: func() []protocols.Node { return h.c.entry.NewReplica(h.c.config(id)) },
		})
		require.NoError(h.c.t, err)
	}
	newClient := func(id protocols.NodeID) protocols.Client { return h.c.entry.NewClient(h.c.config(id)) }
	require.NoError(h.c.t, h.sim.AddClients(netsim.ClientsSpec{
		Host: h.addMachine(), First: firstClient, Count: h.c.clients, New: newClient, Load: h.c.clientLoad, Outstanding: h.c.entry.Outstanding,
	}))
	h.addRogueClient()
	h.advance(1)
}

func (h *simHost) addRogueClient() {
	require.NoError(h.c.t, h.sim.AddClients(netsim.ClientsSpec{
		Host: h.addMachine(), First: rogueClient, Count: 1, Load: &h.c.rogueLoad,
		New: func(id protocols.NodeID) protocols.Client { return h.c.newRogueClient(h.c.config(id)) },
	}))
}

// inject applies a fault immediately.
func (h *simHost) inject(f netsim.Fault) {
	f.At = h.sim.Now()
	require.NoError(h.c.t, h.sim.Inject(f))
	h.advance(1)
}

func toNodeIDs(replicas ...int) (ids []protocols.NodeID) {
	for _, i := range replicas {
		ids = append(ids, protocols.NodeID(i))
	}
	return ids
}

func (h *simHost) kill(replicas ...int) {
	h.inject(netsim.Fault{Kind: netsim.FaultCrash, Nodes: toNodeIDs(replicas...)})
}

// stop crashes the replica, because the simulator has no graceful shutdown.
func (h *simHost) stop(replica int) { h.kill(replica) }

func (h *simHost) restart(replica int, wipe bool) {
	h.inject(netsim.Fault{Kind: netsim.FaultRecover, Nodes: toNodeIDs(replica), Wipe: wipe})
}

func (h *simHost) pause(replica int) {
	h.inject(netsim.Fault{Kind: netsim.FaultPause, Nodes: toNodeIDs(replica)})
}

func (h *simHost) resume(replica int) {
	h.inject(netsim.Fault{Kind: netsim.FaultResume, Nodes: toNodeIDs(replica)})
}

func (h *simHost) partition(a, b []protocols.NodeID, oneWay bool) {
	h.inject(netsim.Fault{Kind: netsim.FaultPartition, Nodes: a, Peers: b, OneWay: oneWay})
}

func (h *simHost) heal() {
	h.sim.Heal()
	h.advance(1)
}

func (h *simHost) corrupt(replica int) {
	h.inject(netsim.Fault{Kind: netsim.FaultCorrupt, Nodes: toNodeIDs(replica), PPM: 1_000_000, For: 5 * time.Millisecond})
}

func (h *simHost) restartClients() {
	h.inject(netsim.Fault{Kind: netsim.FaultCrash, Nodes: []protocols.NodeID{firstClient}})
	h.inject(netsim.Fault{Kind: netsim.FaultRecover, Nodes: []protocols.NodeID{firstClient}})
}

func (h *simHost) wakeLoad() {
	for _, env := range []protocols.LoadEnv{h.c.clientLoad.env, h.c.rogueLoad.env} {
		env.WakeAt(h.sim.Now())
	}
}

func (h *simHost) wait(what string, cond func() bool) {
	h.c.t.Helper()
	for end := h.sim.Now().Add(2 * time.Minute); !cond(); h.advance(time.Millisecond) {
		require.Less(h.c.t, h.sim.Now(), end, "timed out waiting until %s", what)
	}
}

func (h *simHost) advance(d time.Duration) { require.NoError(h.c.t, h.sim.Run(h.sim.Now().Add(d))) }
