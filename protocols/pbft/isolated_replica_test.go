// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/test/cluster"
)

// A replica that is partitioned while a request is pending leaves the view alone. The others continue without it at
// first, and later follow it so that it can vote again.
func TestClusterFollowsIsolatedReplicaIntoNextView(t *testing.T) {
	testenv.Campaign(t)
	options := fastOptions()
	options["view_change_timeout_max"] = int64(300 * time.Millisecond)
	for isolated := range protocols.NodeID(4) {
		w := newSimCluster(t, clusterSetup{n: 4, f: 1, clients: 4, opsPerClient: 2000, options: options, config: func(c *netsim.Config) {
			others := []protocols.NodeID{0, 1, 2, 3}
			others = append(others[:isolated:isolated], others[isolated+1:]...)
			c.Faults = append(c.Faults, netsim.Fault{Kind: netsim.FaultPartition, At: protocols.Time(30 * time.Millisecond), For: 200 * time.Millisecond, Groups: [][]protocols.NodeID{{isolated}, others}})
		}})
		w.Run(t, 230*time.Millisecond)
		alone := w.orderers[isolated]
		require.False(t, alone.active, w.describeState())
		w.finish(t, time.Minute)
		for _, o := range w.orderers {
			require.True(t, o.active, w.describeState())
			require.Equal(t, alone.view, o.view, w.describeState())
		}
	}
}

// The cluster changes views for a replica that waits alone in the next view. The backoff between such view changes
// stops growing at maxIsolationBackoff.
func TestBackoffForIsolatedReplicaIsCapped(t *testing.T) {
	const isolated = 3
	w := newSimCluster(t, clusterSetup{n: 4, f: 1, clients: 4, opsPerClient: 1000, options: fastOptions(), config: func(c *netsim.Config) {
		c.Faults = append(c.Faults, isolate(30*time.Millisecond, 200*time.Millisecond, isolated, 0, 1, 2))
	}})
	w.Run(t, 230*time.Millisecond)
	require.False(t, w.orderers[isolated].active, w.describeState())
	for id, o := range w.orderers {
		if l := &o.peers.isolated[isolated]; id != isolated {
			require.Zero(t, o.view, w.describeState())
			l.viewChangeCount, l.lastViewChangeAt = 30, w.Sim.Now().Add(-maxIsolationBackoff)
		}
	}
	w.finish(t, time.Minute)
	for _, o := range w.orderers {
		require.Positive(t, o.view, w.describeState())
	}
}

// A Byzantine replica that feigns isolation causes only a few view changes.
func TestFeignedIsolationCausesFewViewChanges(t *testing.T) {
	testenv.Campaign(t)
	options := fastOptions()
	options["view_change_timeout_max"] = int64(300 * time.Millisecond)
	var w *simCluster
	w = newSimCluster(t, clusterSetup{n: 4, f: 1, clients: 4, opsPerClient: 5000, options: options, adversaries: map[protocols.NodeID]protocols.Adversary{
		3: cluster.Hook(func(env protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			if c, ok := m.(*Commit); ok && to.IsReplica() {
				env.Send(to, w.orderers[3].viewChangeMessage(c.View+1))
				env.Send(to, &Status{View: c.View + 1})
			}
			if _, ok := m.(*Status); ok {
				return nil // the real STATUS would reveal that the replica is active
			}
			return m
		}),
	}})
	w.finish(t, time.Minute)
	require.Greater(t, time.Duration(w.Sim.Now()), 30*w.orderers[0].cfg.MaxTimeout)
	require.Positive(t, w.orderers[0].view)
	require.LessOrEqual(t, w.orderers[0].view, uint64(12))
}
