// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
)

func TestAbortThrottlePicksClientsOfDifferentHosts(t *testing.T) {
	const hosts, perHost = 64, 128
	c := abortThrottle{waitingClients: make(map[protocols.NodeID]struct{})}
	for i := range protocols.NodeID(hosts * perHost) {
		c.waitingClients[protocols.FirstClient+i] = struct{}{}
	}
	seen := make(map[protocols.NodeID]bool)
	for _, id := range c.takeWaitingClients(minInitialProofCarriers) {
		seen[id/perHost] = true
	}
	require.Len(t, seen, minInitialProofCarriers)
}

// clientsByRank returns n clients, the lowest rank first.
func clientsByRank(n protocols.NodeID) (clients protocols.Group) {
	for i := range n {
		clients = append(clients, firstClient+i)
	}
	slices.SortFunc(clients, compareClientRank)
	return clients
}

// stopWithHistory stops the instance with a history in which the clients take turns.
func (r *stubbedReplica) stopWithHistory(length int, clients protocols.Group) {
	h := r.history.export(0)
	for i := range length {
		h.Entries = append(h.Entries, Entry{Client: clients[i%len(clients)], Timestamp: uint64(i + 1)})
	}
	r.recordStop(&StoppedRecord{StoppedInstance: r.abortContents(h, Panicked)})
}

// countCarriers has the clients panic in sequence, and counts those that get the ABORT immediately.
func (r *stubbedReplica) countCarriers(clients protocols.Group) (n int) {
	for _, client := range clients {
		n += len(scripted.Sent[*Abort](r.deliver(client, &Panic{Instance: 1, Timestamp: 1})))
	}
	return n
}

func TestAbortThrottleScalesFirstGroup(t *testing.T) {
	clients := clientsByRank(50)
	for _, c := range []struct{ replicas, entries, carriers int }{{4, 63, 32}, {4, 500, 8}, {7, 500, 2}, {16, 500, 1}} {
		r := startStubbed(t, stubSetup{})
		r.cfg.N = c.replicas
		r.stopWithHistory(c.entries, clients[:1])
		require.Equal(t, c.carriers, r.countCarriers(clients), "%+v", c)
	}
}

func TestAbortThrottleDoublesLaterGroups(t *testing.T) {
	r, clients := startStubbed(t, stubSetup{}), clientsByRank(70)
	r.stopWithHistory(500, clients[:1])
	require.Equal(t, 8, r.countCarriers(clients))
	require.Equal(t, []int{8, 16, 32, 6}, receiverCounts(r.advance(time.Minute), TagAbort))
}

func TestAbortThrottleWaitsForSlowLink(t *testing.T) {
	r, clients := startStubbed(t, stubSetup{}), clientsByRank(8)
	r.stopWithHistory(8, clients)
	r.link.delay = time.Second
	require.Equal(t, maxPreferredClientsOnSlowLink, r.countCarriers(clients))
	require.False(t, hasSent(r.advance(time.Second), TagAbort))
	r.link.delay = 0
	require.Equal(t, []int{1}, receiverCounts(r.advance(time.Second), TagAbort))
}

func TestAbortThrottleLimitsClientsThatAskInDescendingRank(t *testing.T) {
	r, clients := startStubbed(t, stubSetup{}), clientsByRank(100)
	slices.Reverse(clients)
	r.stopWithHistory(500, clients[:1])
	require.Equal(t, maxClientsPrioritizedByRank, r.countCarriers(clients))
}

func TestFullAbortThrottleAnswersImmediately(t *testing.T) {
	r, clients := startStubbed(t, stubSetup{}), clientsByRank(10)
	r.stopWithHistory(500, clients[:1])
	for i := range protocols.NodeID(maxTrackedClients - 9) {
		r.stoppedInstances[0].clientThrottle.waitingClients[firstClient+10+i] = struct{}{}
	}
	require.Equal(t, 8, r.countCarriers(clients[:9]), "the ninth client takes the last entry")
	require.Equal(t, 1, r.countCarriers(clients[9:]))
}
