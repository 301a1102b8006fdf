// SPDX-License-Identifier: Apache-2.0

package appbugs

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/divergence"
	"github.com/edgebft/edgebft/internal/harness/testenv"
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
	testenv.Slow(t)
	forEachProtocol(t, func(t *testing.T, e protocols.Entry) {
		for _, clients := range []int{1, 3} { // with 3 clients, contention keeps Quorum in its Backup instance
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
		for _, ops := range []int{triggerOpNumber + 1, 300} { // without and with a later checkpoint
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
		w := newWorldWithApp(t, cluster.Setup{Entry: e, Clients: 1, PerClient: 300}, newStoreCounter,
			func(protocols.NodeID, *int) string { panic("bug") })
		w.requireAnswered()
		require.NoError(t, w.restart(nil))
		w.requireSum(w.Want() - 1)
	})
}

func TestResultThatQuotesAPanicKeepsItsEffect(t *testing.T) {
	w := newWorld(t, cluster.Setup{Entry: pbft.Protocol(), Clients: 1, PerClient: triggerOpNumber},
		func(protocols.NodeID, *int) string { return divergence.PanicResult })
	w.requireAnswered()
	require.NoError(t, w.restart(w.installedBug))
	w.requireSum(triggerOpNumber)
}

// A replica that missed the application's panic has no record of it. After the fix, the replica either receives a later
// state, or executes the operation and reports the difference.
func TestReplicaThatMissedAPanicConvergesAfterTheFix(t *testing.T) {
	testenv.Slow(t)
	forEachProtocol(t, func(t *testing.T, e protocols.Entry) {
		for _, late := range []protocols.NodeID{0, 2} {
			for _, lostDisk := range []bool{false, true} {
				t.Run(fmt.Sprintf("%d/lostDisk=%t", late, lostDisk), func(t *testing.T) {
					plan := []cluster.Shift{{Ops: triggerOpNumber + 1}, {Begin: time.Minute, Ops: 600}}
					w := newWorldWithApp(t, cluster.Setup{Entry: e, Plan: plan}, newStoreCounter,
						func(protocols.NodeID, *int) string { panic("bug") })
					if !lostDisk {
						require.NoError(t, w.Sim.Crash(late))
					}
					w.Run(t, 40*time.Second)
					require.Len(t, w.Samples, triggerOpNumber+1)
					if lostDisk {
						require.NoError(t, w.Sim.Crash(late))
						delete(w.journalDirs, late)
						w.Run(t, time.Second)
					}
					w.installedBug = nil
					require.NoError(t, w.Sim.Recover(!lostDisk, late))
					w.Run(t, 10*time.Second)
					differed := w.sum(late) == fmt.Sprint(triggerOpNumber+1)

					w.requireAnswered()
					w.requireSum(w.Want() - 1)
					if differed {
						require.Equal(t, []protocols.NodeID{late}, w.replicasReporting(protocols.NoteWrongState))
					}
					require.Equal(t, w.replicasReporting(protocols.NoteWrongState), w.replicasReporting(divergence.NoteResolved))
					require.NoError(t, w.restart(nil))
					w.requireSum(w.Want() - 1)
				})
			}
		}
	})
}
