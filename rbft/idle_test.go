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

// In an idle cluster, nodes that lose their disks in sequence rejoin all instances, whether or not they were primaries.
func TestWipedNodesRejoinIdleCluster(t *testing.T) {
	for first := range protocols.NodeID(4) {
		w, _ := newCluster(t, cluster.Setup{Clients: 2, PerClient: 20, Options: map[string]int64{"checkpoint": 8}, Seed: uint64(first)})
		w.Finish(t, time.Minute)
		for i := range protocols.NodeID(4) {
			who := (first + i) % 4
			require.NoError(t, w.Sim.Inject(netsim.Fault{Kind: netsim.FaultCrash, At: w.Sim.Now(), For: 50 * ms, Nodes: []protocols.NodeID{who}, Wipe: true}))
			w.Run(t, 20*time.Second)
			for node := range protocols.NodeID(4) {
				for k := range 2 {
					o := w.Nodes[node][laneFirstInstance+k].(*instance).orderer
					require.True(t, o.Active(), "node %d, instance %d, view %d, after node %d lost its disk", node, k, o.View(), who)
				}
			}
		}
		require.Empty(t, w.Sim.Finish())
	}
}

// triggeredVoter is a monitor that votes for an instance change on the first message after the test has set *trigger.
type triggeredVoter struct {
	*monitor
	trigger *bool
	voted   bool
}

func (d *triggeredVoter) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	d.monitor.Receive(e, m, v)
	if *d.trigger && !d.voted {
		d.voted = true
		d.vote("triggered by the test")
	}
}

// The nodes change to a view in which a primary has just lost its disk. That primary sends no NEW-VIEW, but must still
// rejoin all instances.
func TestWipedPrimaryOfNextViewRejoins(t *testing.T) {
	for _, who := range testenv.Sample([]protocols.NodeID{1, 2}, 1) { // the primaries of view 1
		wants := false
		w, _ := newCluster(t, cluster.Setup{Clients: 2, PerClient: 1000, Options: map[string]int64{"checkpoint": 8}, Replica: func(cfg *protocols.Config) []protocols.Node {
			lanes := newReplica(cfg)
			lanes[laneMonitor] = &triggeredVoter{monitor: lanes[laneMonitor].(*monitor), trigger: &wants, voted: cfg.Self == who}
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
				o := w.Nodes[node][laneFirstInstance+k].(*instance).orderer
				require.True(t, o.Active(), "node %d, instance %d, view %d, after node %d lost its disk", node, k, o.View(), who)
			}
		}
		require.Empty(t, w.Sim.Finish())
	}
}
