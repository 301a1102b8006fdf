// SPDX-License-Identifier: Apache-2.0

package appbugs

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/divergence"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/pbft"
	"github.com/edgebft/edgebft/protocols/raft"
	"github.com/edgebft/edgebft/protocols/tendermint"
	"github.com/edgebft/edgebft/test/cluster"
)

func baselines() []protocols.Entry {
	return []protocols.Entry{pbft.Protocol(), tendermint.Protocol(), raft.EtcdProtocol()}
}

func TestReplicaRefusesAReplayThatDiffersFromItsCheckpoint(t *testing.T) {
	forEachProtocol(t, func(t *testing.T, e protocols.Entry) {
		for _, clients := range []int{1, 3} { // contention keeps Quorum in its Backup
			w := newWorld(t, cluster.Setup{Entry: e, Clients: clients, PerClient: 300}, nil)
			w.requireAnswered()
			require.NoError(t, w.restart(nil))
			err := w.restart(func(_ protocols.NodeID, sum *int) string { *sum += 100; return "ok" })
			require.ErrorContains(t, err, "does not match its checkpoint")
		}
	}, baselines()...)
}

func TestOperationThatPanickedStaysWithoutEffect(t *testing.T) {
	forEachProtocol(t, func(t *testing.T, e protocols.Entry) {
		for _, ops := range []int{trigger + 1, 300} { // without and with a later checkpoint
			w := newWorld(t, cluster.Setup{Entry: e, Clients: 1, PerClient: ops},
				func(protocols.NodeID, *int) string { panic("bug") })
			w.requireAnswered()
			require.NoError(t, w.restart(nil))
			w.requireSum(ops - 1)
		}
	}, baselines()...)
}

func TestStoreOperationThatPanickedStaysWithoutEffect(t *testing.T) {
	forEachProtocol(t, func(t *testing.T, e protocols.Entry) {
		w := newWorldOf(t, cluster.Setup{Entry: e, Clients: 1, PerClient: 300}, storeCounter,
			func(protocols.NodeID, *int) string { panic("bug") })
		w.requireAnswered()
		require.NoError(t, w.restart(nil))
		w.requireSum(w.Want() - 1)
	})
}

func TestResultThatQuotesAPanicKeepsItsEffect(t *testing.T) {
	w := newWorld(t, cluster.Setup{Entry: pbft.Protocol(), Clients: 1, PerClient: trigger},
		func(protocols.NodeID, *int) string { return divergence.PanicResult })
	w.requireAnswered()
	require.NoError(t, w.restart(w.installed))
	w.requireSum(trigger)
}
