// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

// soloReplica is the only running replica of four; the test sends for the others. The checkpoint interval is 4, the
// window 8.
type soloReplica struct{ *scriptedReplica }

func newSoloReplica(t *testing.T, id protocols.NodeID) soloReplica {
	return soloReplica{newScript(t, 4, 1, map[string]int64{"batch_bytes": 1}, replicasExcept(4, id)...).replicas[id]}
}

// receive discards the earlier output and passes m to the orderer once for each sender.
func (r soloReplica) receive(m protocols.WireMessage, from ...protocols.NodeID) {
	r.cluster.queue = nil
	for _, id := range from {
		r.orderer.Receive(&protocols.Envelope{From: id, To: r.id}, m, protocols.Verdicts{})
	}
}

// wait advances the clock without firing timers.
func (r soloReplica) wait(d time.Duration) { r.cluster.now = r.cluster.now.Add(d) }

// enterView makes replica 3 accept a NEW-VIEW because replicas 1 and 2 vouch for it.
func (r soloReplica) enterView(m *NewView) {
	m.ViewChanges = []ViewChangeRef{{Replica: 1}, {Replica: 2}, {Replica: 3}}
	r.receive(&Status{View: m.View, Active: true, NewView: r.orderer.digestOf(m)}, 1, 2)
	r.receive(m, r.orderer.cfg.Primary(m.View))
	require.True(r.cluster.t, r.orderer.Active())
	require.Equal(r.cluster.t, m.View, r.orderer.View())
}

// emptyViewChange returns the VIEW-CHANGE of a replica with an empty log.
func emptyViewChange(view uint64, from protocols.NodeID) *ViewChange {
	return &ViewChange{View: view, Replica: from, Checkpoints: []CheckpointEntry{{}}}
}

// hasSent reports whether the replica has sent a message of type M since the last call of receive.
func hasSent[M protocols.WireMessage](r soloReplica) bool {
	return len(sentMessages[M](r.cluster, r.id)) > 0
}
