// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/internal/harness/scripted"
)

func TestPoolAcceptsRequestsUpToEachLimit(t *testing.T) {
	const pendingMax = 100
	for name, c := range map[string]struct {
		fill                 func(*requestPool, int)
		fromClient, fromPeer int
	}{
		"requests": {
			func(p *requestPool, n int) { p.openCount = n }, pendingMax, 2*pendingMax + extraCapacityForPeerRequests,
		},
		"bytes":      {func(p *requestPool, n int) { p.openBytes = n }, maxOpenBytes, 2 * maxOpenBytes},
		"per client": {func(p *requestPool, n int) { p.openByClient[firstClient] = n }, clientWindow, 2 * clientWindow},
	} {
		for free := range 2 {
			l := startLane(t, newPropagation)
			l.node.intake.maxOpenRequests = pendingMax
			c.fill(&l.node.pool, c.fromClient-free)
			l.post(requestPostOf(1))
			require.Len(t, scripted.Sent[*probe.Busy](l.Host), 1-free, "REQUEST: %s", name)
			c.fill(&l.node.pool, c.fromPeer-free)
			l.receive(1, propagateOf(2))
			require.Len(t, postedTo[*readyPost](l.Host, laneMonitor), free, "PROPAGATE: %s", name)
		}
	}
}

func TestIntakeOnABusyLinkKeepsOnlyTheTargetNumberOfRequestsOpen(t *testing.T) {
	l := startLane(t, newPropagation)
	l.node.env, l.node.intake.targetOpenRequests = withQueueDelay(l.node.env, time.Second), 1
	l.Advance(l.node, time.Second)
	for timestamp := range uint64(3) {
		l.post(requestPostOf(1 + timestamp))
	}
	for slot := uint64(1); slot <= 3; slot++ {
		l.Advance(l.node, 50*ms)
		require.Equal(t, []*Propagate{propagateOf(slot)}, scripted.Sent[*Propagate](l.Host))
		l.Sends = nil
		l.post(&executedPost{slot, []Ident{identOf(slot)}})
	}
}

func TestIntakeIsThrottledWhileExecutionLagsByMoreThanHalfACheckpointInterval(t *testing.T) {
	l := startLane(t, newMonitor)
	l.post(&orderedPost{slot: 64})
	require.Empty(t, l.Posts)
	l.post(&orderedPost{slot: 65})
	l.post(&executedPost{slot: 1})
	require.Equal(t, []*throttlePost{{true}, {false}}, postedTo[*throttlePost](l.Host, lanePropagation))
}
