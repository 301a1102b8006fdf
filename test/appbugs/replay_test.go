// SPDX-License-Identifier: Apache-2.0

package appbugs

import (
	"fmt"
	"testing"
	"time"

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

// The replica has no record of the panic. It either receives a later state, or executes the operation and reports that.
func TestReplicaThatMissedAPanicConvergesAfterTheFix(t *testing.T) {
	forEachProtocol(t, func(t *testing.T, e protocols.Entry) {
		for _, late := range []protocols.NodeID{0, 2} {
			for _, lostDisk := range []bool{false, true} {
				t.Run(fmt.Sprintf("%d/lostDisk=%t", late, lostDisk), func(t *testing.T) {
					plan := []cluster.Shift{{Ops: trigger + 1}, {Begin: time.Minute, Ops: 600}}
					w := newWorldOf(t, cluster.Setup{Entry: e, Plan: plan}, storeCounter,
						func(protocols.NodeID, *int) string { panic("bug") })
					if !lostDisk {
						require.NoError(t, w.Sim.Crash(late))
					}
					w.Run(t, 40*time.Second)
					require.Len(t, w.Samples, trigger+1)
					if lostDisk {
						require.NoError(t, w.Sim.Crash(late))
						delete(w.journals, late)
						w.Run(t, time.Second)
					}
					w.installed = nil
					require.NoError(t, w.Sim.Recover(!lostDisk, late))
					w.Run(t, 10*time.Second)
					differed := w.sum(late) == fmt.Sprint(trigger+1)

					w.requireAnswered()
					w.requireSum(w.Want() - 1)
					if differed {
						require.Equal(t, []protocols.NodeID{late}, w.reporters(protocols.NoteWrongState))
					}
					require.Equal(t, w.reporters(protocols.NoteWrongState), w.reporters(divergence.NoteResolved))
					require.NoError(t, w.restart(nil))
					w.requireSum(w.Want() - 1)
				})
			}
		}
	})
}
