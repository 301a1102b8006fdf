// SPDX-License-Identifier: Apache-2.0

package raft

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/zoo"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
	"github.com/edgebft/edgebft/test/cluster"
)

const hop = cluster.Hop

// world is a simulated cluster of etcd-raft.
type world struct {
	*cluster.World
	orderers map[protocols.NodeID]*Orderer
	replicas map[protocols.NodeID]*smr.Replica
}

type actors = map[protocols.NodeID]protocols.Adversary

type setup struct {
	n, clients int
	perClient  int // operations that each client invokes
	seed       uint64
	options    map[string]int64
	config     func(*netsim.Config)
	bug        func(*Orderer) zoo.Rule
	topology   *topology.Topology
	replyBytes int // bytes
	byzantine  actors
}

func newWorld(t testing.TB, s setup) *world {
	t.Helper()
	w := &world{orderers: make(map[protocols.NodeID]*Orderer), replicas: make(map[protocols.NodeID]*smr.Replica)}
	w.World = cluster.New(t, cluster.Setup{
		Entry: EtcdProtocol(), N: s.n, F: (s.n - 1) / 2, Clients: s.clients, PerClient: s.perClient, ReplyBytes: s.replyBytes, Seed: s.seed,
		Options: s.options, Topology: s.topology, Config: s.config, Liars: s.byzantine,
		Replica: func(c *protocols.Config) []protocols.Node {
			o := NewOrderer(Configure(c))
			x := smr.NewReplica(c, o, replicaOptions(c))
			w.orderers[c.Self], w.replicas[c.Self] = o, x
			if s.bug != nil {
				return o.injectBug(x, s.bug)
			}
			return []protocols.Node{x}
		},
	})
	return w
}

// finish runs for at most d. It requires that all operations are answered and no invariant is violated.
func (w *world) finish(t testing.TB, d time.Duration) {
	t.Helper()
	if !w.Answered(t, d, w.Want()) {
		t.Log(w.state())
	}
	w.Finish(t, 0)
}

// requireConverged requires that all replicas are members and reach the state of replica 0.
func (w *world) requireConverged(t testing.TB) {
	t.Helper()
	w.Run(t, 10*time.Second)
	for i := range protocols.NodeID(len(w.orderers)) {
		o := w.orderers[i]
		require.NoError(t, o.fatalErr)
		require.True(t, o.isMember(), w.state())
		require.Equal(t, w.orderers[0].deliveredSlot, o.deliveredSlot, w.state())
		require.Equal(t, w.replicas[0].Executor().Application().Root(), w.replicas[i].Executor().Application().Root())
	}
}

func (w *world) state() string {
	s := ""
	for i := range protocols.NodeID(len(w.orderers)) {
		o := w.orderers[i]
		s += fmt.Sprintf("replica %d: member %x of %x, term %d, leader %d, delivered %d applied %d log %d..%d durable %d dead %v; ", i, o.selfMemberID, o.members.Voters, o.term, o.leader, o.deliveredSlot, o.appliedIndex, o.log.prevIndex, o.log.lastIndex(), o.durableSlot, o.fatalErr)
	}
	return s
}
