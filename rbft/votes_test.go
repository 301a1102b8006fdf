// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
)

func (s *monitorCluster) monitor(node protocols.NodeID) *monitor {
	return s.Nodes[node][laneMonitor].(*monitor)
}

// silentMonitor returns a stub monitor that sends nothing.
func silentMonitor() *stubLane { return &stubLane{} }

// A client with one request per second fills a latency window only every ten seconds, and the nodes' windows need not
// be aligned. Their votes against an unfair master must still form a quorum.
func TestVoteLastsUntilNextLatencyWindow(t *testing.T) {
	const slow = firstClient + 7
	s := newMonitorCluster(t, loadScript{
		arrivalCount: constantRate(1), clients: 1000, options: map[string]int64{"omega_ratio": 2000},
		orderingDelay: func(k int, view uint64, id Ident) time.Duration {
			if k == 0 && view == 0 && id.Client == slow {
				return 3 * ms
			}
			return 0
		},
	}, nil, map[int]*stubLane{0: silentMonitor()})
	for node := range protocols.NodeID(3) {
		s.Run(t, 3500*ms)
		if node > 0 {
			delete(s.monitor(node).clientLatency, slow) // reset the latency window, as a restart would
		}
	}
	s.Run(t, 20*time.Second)
	require.Positive(t, s.reasons[reasonUnfairMaster])
	for node := range protocols.NodeID(3) {
		require.Len(t, s.instanceChanges[node+1], 1, "node %d; votes %v", node+1, s.votes)
	}
}

// A vote for leaving a view that this node has not reached is withdrawn like any other.
func TestWithdrawnVotesForLaterViews(t *testing.T) {
	fickle := func(from time.Duration) *stubLane {
		return &stubLane{start: func(p *stubLane) {
			everyMillisecond(p, func(at time.Duration) {
				if at == from || at == from+100*ms {
					p.env.Multicast(protocols.Replicas(4), &InstanceChange{CPI: 1, Stays: at != from})
				}
			})
		}}
	}
	s := newMonitorCluster(t, loadScript{}, nil, map[int]*stubLane{1: fickle(100 * ms), 2: fickle(300 * ms), 3: fickle(500 * ms)})
	s.Run(t, time.Second)
	require.Empty(t, s.instanceChanges)
}

// A node may count a vote whose withdrawal is in flight, and leave the view. The others must follow: that node cannot
// return, so one more crash would stop the cluster.
func TestWithdrawnVoteIsReinstatedWhenPeerChangesView(t *testing.T) {
	s := newMonitorCluster(t, loadScript{
		arrivalCount: constantRate(1), clients: 20,
		suspectAt: map[protocols.NodeID]time.Duration{1: 500 * ms, 2: 2900 * ms, 3: 3100 * ms},
	}, nil, nil)
	late := netsim.Fault{Kind: netsim.FaultDelay, Nodes: []protocols.NodeID{1}, Peers: []protocols.NodeID{3}, OneWay: true, Delay: 200 * ms}
	require.NoError(t, s.Sim.Inject(late))
	s.Run(t, 3101*ms)
	require.Len(t, s.instanceChanges, 1, "node 3 changes view before node 1's withdrawal arrives")
	s.Run(t, time.Second)
	for node := range protocols.NodeID(4) {
		require.EqualValues(t, 1, s.monitor(node).votes.view, "node %d", node)
	}
}

// Nodes join f+1 persistent voters at different times. They keep their votes until a quorum forms, although the master
// passes their own tests.
func TestNodeKeepsSupportingPersistentVoters(t *testing.T) {
	insists := func() *stubLane { return votingMonitorForNodes(7, 0, forever, 0) }
	s := newMonitorCluster(t, loadScript{maxFaulty: 2, arrivalCount: constantRate(1), clients: 20}, nil,
		map[int]*stubLane{2: silentMonitor(), 3: silentMonitor(), 4: insists(), 5: insists(), 6: insists()})
	s.Run(t, ms)
	s.monitor(1).votes.joinBackoff.count, s.monitor(1).votes.joinBackoff.lastJoinAt = 3, 0 // lengthen its join timeout
	s.Run(t, 17*time.Second)
	for node := range protocols.NodeID(2) {
		require.Len(t, s.instanceChanges[node], 1, "node %d; votes %v", node, s.votes)
	}
}
