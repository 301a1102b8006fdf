// SPDX-License-Identifier: Apache-2.0

package follow

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// Gossip misses every fourth block, as happens if one of four validators injects no blocks. Two gaps then arise per
// round trip, so one PULL must close several gaps.
func TestPatientFollowerClosesManyGapsPerPull(t *testing.T) {
	const patience = 500 * time.Millisecond
	w := newWorld(t)
	relay := w.addRelay()
	n := w.addLeaf(relay)
	n.SetPatience(patience)
	for range 6 * patience / timeStep {
		w.publish(1, 1, relay)
		w.publish(3, 1, relay, n)
		w.run(timeStep)
	}
	w.run(patience + 5*timeStep)
	w.requireCaughtUp(n)
}

func TestPatientFollowerDoesNotWaitForMoreThanGossipCarries(t *testing.T) {
	const size = 64 << 10
	w := newWorld(t)
	relay := w.addRelay()
	n := w.add(Config{Retain: 1 << 20, Peers: func(*epoch.Record) (_, _ protocols.Group) {
		return protocols.Group{relay.id}, nil
	}}, "")
	n.SetPatience(time.Hour)
	w.run(tickPeriod)
	w.publish(1, size, relay, n)
	w.publish(3*maxAwaitedBytes/size/testBlockLength, 1, relay)
	w.run(2 * peekPeriod)
	require.InDelta(t, w.state.version, n.Status().Applied, maxAwaitedBytes/size)
}

// A slow relay delivers every block just before the timeout, so each reply raises the timeout further. A follower must
// still switch to another relay.
func TestLeafLeavesARelayThatAnswersJustInTime(t *testing.T) {
	w := newWorld(t)
	slow, correct := w.addRelay(), w.addRelay()
	leaf := w.addLeaf(slow, correct)
	slow.down = true
	u := &leaf.upstream
	for range 30 {
		w.publish(1, 8, slow, correct)
		w.run(tickPeriod)
		if u.call.isOpen() && u.peer == slow.id && leaf.since(u.call.sentAt) > u.timeout-tickPeriod {
			reply := slow.answerPull(u.request).(*Blocks)
			reply.Latest = slow.latestCertificate()
			leaf.Deliver(slow.id, reply)
		}
	}
	require.Equal(t, correct.id, u.peer)
	w.requireCaughtUp(leaf)
	require.Less(t, u.timeout, 2*minTimeout, "quick replies shorten the timeout again")
}

// The upstream and one other relay pretend that the ledger is idle. Whatever its random choices, a leaf must get past
// these two and find the relay that has blocks.
func TestLeavesFindTheRelayThatHasBlocksWithinOnePass(t *testing.T) {
	w := newWorld(t)
	upstream, accomplice, correct := w.addRelay(), w.addRelay(), w.addRelay()
	w.publish(1, 8, correct)
	var leaves []*testNode
	for range 30 {
		leaves = append(leaves, w.addLeaf(upstream, accomplice, correct))
	}
	w.run(maxWitnessTime/3 + 2*peekPeriod + defaultLagGrace + maxPullWait)
	for _, leaf := range leaves {
		w.requireCaughtUp(leaf)
	}
}
