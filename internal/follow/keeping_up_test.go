// SPDX-License-Identifier: Apache-2.0

package follow

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// Gossip misses every fourth block, as it does if one of four injectors is silent. That leaves two gaps per round trip.
func TestPatientFollowerClosesManyGapsPerPull(t *testing.T) {
	const patience = 500 * time.Millisecond
	w := newWorld(t)
	relay := w.relay()
	n := w.leaf(relay)
	n.SetPatience(patience)
	for range 6 * patience / step {
		w.publish(1, 1, relay)
		w.publish(3, 1, relay, n)
		w.run(step)
	}
	w.run(patience + 5*step)
	w.requireCurrent(n)
}

func TestPatientFollowerDoesNotWaitForMoreThanGossipCarries(t *testing.T) {
	const size = 64 << 10
	w := newWorld(t)
	relay := w.relay()
	n := w.add(Config{Retain: 1 << 20, Peers: func(*epoch.Record) (_, _ protocols.Group) {
		return protocols.Group{relay.id}, nil
	}}, "")
	n.SetPatience(time.Hour)
	w.run(tick)
	w.publish(1, size, relay, n)
	w.publish(3*maxAwaitedBytes/size/testBlock, 1, relay)
	w.run(2 * peekPeriod)
	require.InDelta(t, w.state.version, n.Status().Applied, maxAwaitedBytes/size)
}

// The relay delivers all blocks, but always just before the timeout, which grows with each slow reply.
func TestLeafLeavesARelayThatAnswersJustInTime(t *testing.T) {
	w := newWorld(t)
	slow, correct := w.relay(), w.relay()
	leaf := w.leaf(slow, correct)
	slow.down = true
	u := &leaf.upstream
	for range 30 {
		w.publish(1, 8, slow, correct)
		w.run(tick)
		if u.call.open() && u.peer == slow.id && leaf.since(u.call.sent) > u.timeout-tick {
			reply := slow.answerPull(u.request).(*Blocks)
			reply.Latest = slow.latest()
			leaf.Deliver(slow.id, reply)
		}
	}
	require.Equal(t, correct.id, u.peer)
	w.requireCurrent(leaf)
	require.Less(t, u.timeout, 2*minTimeout, "quick replies shorten the timeout again")
}

// The upstream and one more relay pretend that the ledger is idle. No random choice may keep a leaf with these two.
func TestLeavesFindTheRelayThatHasBlocksWithinOnePass(t *testing.T) {
	w := newWorld(t)
	upstream, accomplice, correct := w.relay(), w.relay(), w.relay()
	w.publish(1, 8, correct)
	var leaves []*testNode
	for range 30 {
		leaves = append(leaves, w.leaf(upstream, accomplice, correct))
	}
	w.run(witnessRotation/3 + 2*peekPeriod + defaultLagGrace + maxPark)
	for _, leaf := range leaves {
		w.requireCurrent(leaf)
	}
}
