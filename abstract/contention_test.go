// SPDX-License-Identifier: Apache-2.0

package abstract_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/protocols"
)

// Under contention the first Backup already has a quota of about the square of the number of clients, and in a large
// cluster few clients carry the proof.
func TestContentionCausesFewSwitches(t *testing.T) {
	carriers := make(map[protocols.NodeID]bool)
	w := newTestCluster(t, setup{
		Entry: quorumBackup(), F: 5, Clients: 16, PerClient: 8,
		Taps: adversaries{0: hook(func(_ protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			if _, ok := m.(*abstract.Abort); ok && to.IsClient() {
				carriers[to] = true
			}
			return m
		})},
	})
	w.finish(t, time.Minute)
	require.EqualValues(t, 2, w.replica(0).Number())
	require.LessOrEqual(t, len(carriers), 8)
}

// Replicas end a Quorum whose checkpoints differ, even if no PANIC reaches them.
func TestQuorumStopsAtDifferingCheckpoints(t *testing.T) {
	noPanic := hook(func(_ protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		if _, ok := m.(*abstract.Panic); ok {
			return nil
		}
		return m
	})
	w := newTestCluster(t, setup{
		Entry: quorumBackup(), Clients: 2, PerClient: 1, Options: map[string]int64{"checkpoint": 2}, Taps: adversaries{c0: noPanic, c0 + 1: noPanic},
		Config: faults(delayLinks(hop/2, nodes{c0}, nodes{2, 3}), delayLinks(hop/2, nodes{c0 + 1}, nodes{0, 1})),
	})
	w.Run(t, 10*hop)
	for id := range protocols.NodeID(w.N) {
		require.Contains(t, w.instanceEvents(id), "1 "+abstract.NoteStops+": panic")
	}
}
