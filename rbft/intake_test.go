// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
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

// A full node admits no request, so it never reaches the checkpoint that would prune these bodies.
func TestBodiesThatWillNeverBeExecutedLeaveRoomForOtherClients(t *testing.T) {
	const pendingMax = 8
	laterRequests := make([]Ident, clientWindow)
	for i := range laterRequests {
		laterRequests[i] = identOf(1000 + uint64(i))
	}
	for name, c := range map[string]struct {
		body     func(i int) *protocols.Request
		executed []Ident
	}{
		"further bodies for one timestamp": {
			func(i int) *protocols.Request { return requestOfSize(1, 100+i) }, []Ident{identOf(1)},
		},
		"obsolete timestamps": {
			func(i int) *protocols.Request { return requestOfSize(1+uint64(i), 100) }, laterRequests,
		},
	} {
		t.Run(name, func(t *testing.T) {
			l := startLane(t, newPropagation)
			l.node.intake.maxOpenRequests = pendingMax
			for i := range pendingMax {
				l.post(&requestPost{c.body(i)})
			}
			l.post(&executedPost{1, c.executed})

			correct := signedRequest(firstClient+1, 1)
			l.post(&requestPost{&correct})
			require.Empty(t, scripted.Sent[*probe.Busy](l.Host))
			require.Equal(t, 1, l.node.pool.openCount)
			require.Len(t, postedTo[*prunePost](l.Host, laneExecution)[0].idents, pendingMax)

			again := c.body(0)
			id := ident(again, authOf(firstClient))
			l.post(&requestPost{again})
			l.receive(1, &Propagate{Requests: []protocols.Request{*again}})
			l.receive(1, &Have{Idents: []Ident{id}})
			require.Equal(t, 1, l.node.pool.openCount, "the bodies are not admitted again")
			require.Empty(t, scripted.Sent[*Fetch](l.Host))

			l.Posts = nil
			l.post(&missingRequestsPost{idents: []Ident{id}})
			require.Equal(t, []*prunePost{{[]Ident{id}}}, postedTo[*prunePost](l.Host, laneFirstInstance+1),
				"a backup instance that has proposed such a body does not wait for it")
		})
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
