// SPDX-License-Identifier: Apache-2.0

package relay

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/follow"
	"github.com/edgebft/edgebft/protocols"
)

// Requests from nodes other than followers must be ignored, because a single client process or replica owns enough ids
// to fill a follower's table of peers.
func TestOnlyFollowersAreServed(t *testing.T) {
	w := newWorld(t, setup{relays: 1})
	leaf := protocols.FirstClient + 7
	w.config.IsLeaf = func(id protocols.NodeID) bool { return id == leaf }
	w.runTo(0, 2)
	admitted := map[protocols.NodeID]int{}
	flood := func(id protocols.NodeID, n protocols.Node, f *follow.Follower) {
		w.actions[id] = func() {
			before := f.Status().Peers
			for i := range protocols.NodeID(100) {
				e := &protocols.Envelope{From: protocols.FirstClient + i, To: id, Path: follow.Path}
				n.Receive(e, &follow.Pull{ID: 1, After: 1 << 40, Wait: true}, protocols.Verdicts{})
			}
			admitted[id] = f.Status().Peers - before
		}
	}
	flood(agentID(0), w.source[0], w.source[0].follower)
	flood(relayID(0), w.relay[0], w.relay[0].follower)
	w.runTo(0, 3)
	require.Equal(t, map[protocols.NodeID]int{agentID(0): 0, relayID(0): 1}, admitted)
}
