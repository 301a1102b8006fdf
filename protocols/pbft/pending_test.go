// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/micro"
)

// signedOpsApp is an application whose every operation carries a signature.
type signedOpsApp struct{ protocols.Application }

func (signedOpsApp) Checks(dst []protocols.SigCheck, op []byte) []protocols.SigCheck {
	return append(dst, protocols.SigCheck{Message: op})
}

func withSignedOps(s *scriptedCluster) *scriptedCluster {
	s.newApp = func() protocols.Application { return signedOpsApp{micro.New(micro.Config{ReplyBytes: 8})} }
	for _, a := range s.replicas {
		a.start(protocols.Fresh)
	}
	return s
}

// A request is retransmitted after it was decided, while its signatures are still being verified. Replicas must not
// wait for it to be ordered, because no later slot will contain it.
func TestRetransmissionBeforeExecution(t *testing.T) {
	for _, replica := range []protocols.NodeID{0, 2} { // primary, backup
		s := withSignedOps(newScript(t, 4, 1, nil))
		r := request(1, 1, 4)
		s.submit(r, 0)
		s.run()
		for _, a := range s.replicas {
			require.Len(t, a.decidedDigests, 1)
			require.Empty(t, a.executed)
		}
		s.submit(withSignature(r), replica)
		s.run()
		s.completeChecks(0, 1, 2, 3)
		s.advance(30 * time.Second)
		for _, a := range s.replicas {
			require.Len(t, a.executed, 1)
			require.Len(t, a.decidedDigests, 1, "ordered twice")
			require.Empty(t, a.viewChangeTimes, "replica %d suspects a correct primary", a.id)
		}
	}
}

// A request is retransmitted after a restart, while the replayed requests await signature verification. The replica
// must not wait for it to be ordered again.
func TestRetransmissionDuringReplay(t *testing.T) {
	s := withSignedOps(newScript(t, 4, 1, nil))
	r := request(1, 1, 4)
	s.submit(r, 0)
	s.run()
	s.completeChecks(0, 1, 2, 3)
	s.run()
	s.crash(2)
	s.restart(protocols.Recovered, 2)
	require.NotEmpty(t, s.replicas[2].pendingChecks)
	s.submit(withSignature(r), 2)
	s.completeChecks(2)
	s.advance(30 * time.Second)
	require.Len(t, s.replicas[2].executed, 1)
	require.Zero(t, s.orderer(2).normal.pending.Len())
	require.Zero(t, s.orderer(0).view)
	require.Empty(t, s.replicas[2].viewChangeTimes)
}

// A replica stops waiting for a pending request once a later request of the same client has been executed.
func TestSupersededRequestIsDropped(t *testing.T) {
	s := newScript(t, 4, 1, nil)
	s.drop = func(p packet) bool { _, ok := p.msg.(*protocols.Request); return ok } // drop relayed requests
	s.submit(withSignature(request(1, 1, 4)), 2, 3)
	s.run()
	s.drop = nil
	s.submit(withSignature(request(1, 2, 4)), 0)
	s.advance(30 * time.Second)
	require.Zero(t, s.orderer(2).normal.pending.Len())
	for _, a := range s.replicas {
		require.Empty(t, a.viewChangeTimes, "replica %d suspects a correct primary", a.id)
	}
}

// A client whose MACs are valid at the backups but not at the primary cannot get the primary suspected, however often
// it retries. Only a signed request starts the backups' timers.
func TestInvalidMACAtPrimaryCausesNoViewChange(t *testing.T) {
	s := newScript(t, 4, 1, nil)
	for ts := range uint64(5) {
		s.submit(request(1, ts+1, 4, 0), 1, 2, 3)
		s.submit(request(2, ts+1, 4), 0) // another client is served meanwhile
		s.advance(10 * time.Second)
	}
	for _, a := range s.replicas {
		require.Empty(t, a.viewChangeTimes, "replica %d", a.id)
		require.Len(t, a.executed, 5)
	}
	// The unsigned request stays queued, but causes no traffic.
	s.transcript.Reset()
	s.advance(10 * time.Second)
	require.Empty(t, s.transcript.String())

	// The last request, now signed and sent to only one backup, reaches the primary.
	s.submit(withSignature(request(1, 5, 4)), 3)
	s.advance(100 * time.Millisecond)
	require.Len(t, s.replicas[0].executed, 6)
	// A primary that does not propose a signed request is replaced after the timeout.
	s.drop = func(p packet) bool { return p.to == 0 }
	s.submit(withSignature(request(1, 6, 4)), 1, 2, 3)
	s.advance(5 * time.Second)
	for _, id := range []protocols.NodeID{1, 2, 3} {
		require.Len(t, s.replicas[id].executed, 7)
		require.Equal(t, uint64(1), s.orderer(id).view)
	}
}

// Under load, a new primary gets the full fairness period for a request that the previous primary skipped.
func TestFairnessDeadlineRestartsInNewView(t *testing.T) {
	s := newScript(t, 4, 1, nil)
	s.drop = func(p packet) bool {
		r, ok := p.msg.(*protocols.Request)
		return ok && r.Client == protocols.FirstClient+1
	}
	s.submit(withSignature(request(1, 1, 4)), 2, 3) // the relayed copies are dropped
	load := func(seconds int) {
		for range 4 * seconds {
			s.submit(request(2, uint64(s.now)+1, 4), s.orderer(2).Primary())
			s.advance(time.Second / 4)
		}
	}
	load(7)
	require.Equal(t, uint64(0), s.orderer(2).view)
	load(2) // 8 timeouts have passed
	require.Equal(t, uint64(1), s.orderer(2).view)
	load(5)
	require.Equal(t, uint64(1), s.orderer(2).view, "the new primary also gets 8 timeouts")
	s.submit(withSignature(request(1, 1, 4)), 1)
	s.advance(time.Second)
	require.Contains(t, s.replicas[2].executed, protocols.RequestKey{Client: protocols.FirstClient + 1, Timestamp: 1})
}
