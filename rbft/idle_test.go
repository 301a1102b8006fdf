// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/test/cluster"
)

// Nodes that lose their disks one after the other take part again in all instances, whoever led them,
// although nobody asks for anything.
func TestIdleClusterTakesNodesBack(t *testing.T) {
	for first := range protocols.NodeID(4) {
		w, _ := play(t, cluster.Setup{Clients: 2, PerClient: 20, Options: map[string]int64{"checkpoint": 8}, Seed: uint64(first)})
		w.Finish(t, time.Minute)
		for i := range protocols.NodeID(4) {
			who := (first + i) % 4
			require.NoError(t, w.Sim.Inject(netsim.Fault{Kind: netsim.FaultCrash, At: w.Sim.Now(), For: 50 * ms, Nodes: []protocols.NodeID{who}, Wipe: true}))
			w.Run(t, 20*time.Second)
			for node := range protocols.NodeID(4) {
				for k := range 2 {
					o := w.Nodes[node][laneInstances+k].(*instance).orderer
					require.True(t, o.Active(), "node %d, instance %d, view %d, after node %d lost its disk", node, k, o.View(), who)
				}
			}
		}
		require.Empty(t, w.Sim.Finish())
	}
}

// doubter is a monitor that wants to leave its view once the test says so, with the next message that it gets.
type doubter struct {
	*monitor
	wants *bool
	did   bool
}

func (d *doubter) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	d.monitor.Receive(e, m, v)
	if *d.wants && !d.did {
		d.did = true
		d.vote("the test wants to")
	}
}

// The nodes change to a view in which one leads that lost its disk a moment ago, when it led nobody. It sends no
// NEW-VIEW, and takes part again all the same.
func TestNodeThatLearnsIsLeftLater(t *testing.T) {
	for _, who := range testenv.Sample([]protocols.NodeID{1, 2}, 1) { // they lead the master and the other instance in view 1
		wants := false
		w, _ := play(t, cluster.Setup{Clients: 2, PerClient: 1000, Options: map[string]int64{"checkpoint": 8}, Replica: func(cfg *protocols.Config) []protocols.Node {
			lanes := newReplica(cfg)
			lanes[laneMonitor] = &doubter{monitor: lanes[laneMonitor].(*monitor), wants: &wants, did: cfg.Self == who}
			return lanes
		}})
		w.Run(t, 10*ms)
		require.NoError(t, w.Sim.Inject(netsim.Fault{Kind: netsim.FaultCrash, At: w.Sim.Now(), For: 20 * ms, Nodes: []protocols.NodeID{who}, Wipe: true}))
		w.Run(t, 21*ms)
		wants = true
		w.Finish(t, time.Minute)
		w.Run(t, 20*time.Second)
		for node := range protocols.NodeID(4) {
			for k := range 2 {
				o := w.Nodes[node][laneInstances+k].(*instance).orderer
				require.True(t, o.Active(), "node %d, instance %d, view %d, after node %d lost its disk", node, k, o.View(), who)
			}
		}
		require.Empty(t, w.Sim.Finish())
	}
}
