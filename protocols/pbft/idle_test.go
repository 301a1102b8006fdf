// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
)

// A replica that was cut off while requests were served catches up when it is
// reachable again, although nobody asks for anything any more.
func TestIdleClusterBringsAStragglerUp(t *testing.T) {
	for _, alone := range []protocols.NodeID{0, 3} {
		w := newWorld(t, setup{n: 4, f: 1, clients: 2, perClient: 40, options: quick(), config: func(c *netsim.Config) {
			c.Faults = append(c.Faults, isolate(20*time.Millisecond, 5*time.Second, alone, 0, 1, 2, 3))
			c.Faults[0].Groups[1] = protocols.Replicas(4).Without(alone)
		}})
		w.finish(t, 4*time.Second)
		w.Run(t, 15*time.Second)
		for i := range protocols.NodeID(4) {
			require.Equal(t, w.orderers[1].delivered, w.orderers[i].delivered, w.state())
		}
	}
}

// The others answer one STATUS in half a resend period. A replica that fetches two states within that time
// asks in vain for what came after the second, and its tick may come too soon as well.
func TestAskingOutlastsTheLimitOfAnswers(t *testing.T) {
	s := behind(t, 10, nil)
	s.o(3).ask()
	s.o(3).armResend()
	resend := s.o(3).cfg.Resend
	s.pass(2*resend - time.Millisecond) // just before its second tick
	require.Equal(t, uint64(10), s.o(3).delivered)
	s.o(3).sendStatus()
	s.run()

	s.lost = func(p packet) bool { return p.to == 3 || p.from == 3 }
	for ts := range uint64(9) {
		s.ask(request(1, 11+ts, 4), 0)
		s.run()
	}
	s.lost = nil
	for from := range protocols.NodeID(3) {
		s.send(from, &Checkpoint{18, s.o(0).hDigest}, 3)
	}
	s.run()
	require.Equal(t, uint64(18), s.o(3).delivered)
	s.pass(20 * time.Second)
	require.Equal(t, uint64(19), s.o(3).delivered)
}

// With one replica down, a lagging replica needs the COMMIT of every other one. Replica 2 executed the slot in view 0, so
// it has no reason of its own to ask for the PREPAREs that it lost in view 1.
func TestLaggingReplicaGetsCommitsOfReplicasThatExecutedEarlier(t *testing.T) {
	s := newScript(t, 4, 1, nil)
	s.lost = func(p packet) bool { return p.to == 3 && p.m.Tag() == TagCommit }
	s.ask(request(1, 1, 4), 0)
	s.run()
	s.crash(0)
	s.lost = func(p packet) bool { return p.to == 2 && p.m.Tag() == TagPrepare }
	s.suspect(1, 2, 3)
	s.run()
	require.Zero(t, s.o(3).delivered)

	s.lost = nil
	s.pass(10 * time.Second)
	require.Equal(t, uint64(1), s.o(3).delivered)
	require.Equal(t, uint64(1), s.o(3).View())
}
