// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
)

// A replica that was partitioned while requests were ordered catches up after the partition heals, even if the cluster
// is idle by then.
func TestLaggingReplicaCatchesUpInIdleCluster(t *testing.T) {
	for _, alone := range []protocols.NodeID{0, 3} {
		w := newSimCluster(t, clusterSetup{n: 4, f: 1, clients: 2, opsPerClient: 40, options: fastOptions(), config: func(c *netsim.Config) {
			c.Faults = append(c.Faults, isolate(20*time.Millisecond, 5*time.Second, alone, 0, 1, 2, 3))
			c.Faults[0].Groups[1] = protocols.Replicas(4).Without(alone)
		}})
		w.finish(t, 4*time.Second)
		w.Run(t, 15*time.Second)
		for i := range protocols.NodeID(4) {
			require.Equal(t, w.orderers[1].deliveredSlot, w.orderers[i].deliveredSlot, w.describeState())
		}
	}
}

// Peers answer at most one STATUS per half resend period. If a replica fetches two states within that time, its STATUS
// after the second is ignored, and its next periodic STATUS may be too. It must keep retrying.
func TestStatusIsRetriedAfterRateLimit(t *testing.T) {
	s := newLaggingScript(t, 10, nil)
	s.orderer(3).forceStatus()
	s.orderer(3).armResendTimer()
	resend := s.orderer(3).cfg.Resend
	s.advance(2*resend - time.Millisecond) // just before replica 3's second resend timeout
	require.Equal(t, uint64(10), s.orderer(3).deliveredSlot)
	s.orderer(3).sendStatus()
	s.run()

	s.drop = func(p packet) bool { return p.to == 3 || p.from == 3 }
	for ts := range uint64(9) {
		s.submit(request(1, 11+ts, 4), 0)
		s.run()
	}
	s.drop = nil
	for from := range protocols.NodeID(3) {
		s.send(from, &Checkpoint{18, s.orderer(0).stableDigest}, 3)
	}
	s.run()
	require.Equal(t, uint64(18), s.orderer(3).deliveredSlot)
	s.advance(20 * time.Second)
	require.Equal(t, uint64(19), s.orderer(3).deliveredSlot)
}

// With one replica down, a lagging replica needs the COMMIT of every other one. Replica 2 executed the slot in view 0,
// so it has no reason of its own to ask for the PREPAREs that it lost in view 1.
func TestLaggingReplicaGetsCommitsOfReplicasThatExecutedEarlier(t *testing.T) {
	s := newScript(t, 4, 1, nil)
	s.drop = func(p packet) bool { return p.to == 3 && p.msg.Tag() == TagCommit }
	s.submit(request(1, 1, 4), 0)
	s.run()
	s.crash(0)
	s.drop = func(p packet) bool { return p.to == 2 && p.msg.Tag() == TagPrepare }
	s.suspectPrimary(1, 2, 3)
	s.run()
	require.Zero(t, s.orderer(3).deliveredSlot)

	s.drop = nil
	s.advance(10 * time.Second)
	require.Equal(t, uint64(1), s.orderer(3).deliveredSlot)
	require.Equal(t, uint64(1), s.orderer(3).View())
}
