// SPDX-License-Identifier: Apache-2.0

package appbugs

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/experiments/catalog"
	"github.com/edgebft/edgebft/internal/consensus/divergence"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/pbft"
	"github.com/edgebft/edgebft/test/cluster"
	"github.com/edgebft/edgebft/xpaxos"
)

// twoClientPlan returns a load of two clients. The second client keeps sending while the first waits for matching
// results.
func twoClientPlan() []cluster.Shift {
	return []cluster.Shift{{Ops: 300}, {Begin: 3 * time.Second, Ops: 700}}
}

func TestDivergedClusterReportsItAndResumesAfterTheFix(t *testing.T) {
	testenv.Slow(t)
	for name, b := range map[string]bug{
		"states":  func(r protocols.NodeID, sum *int) string { *sum += 1 + int(r); return "ok" },
		"results": func(r protocols.NodeID, _ *int) string { return fmt.Sprint(r) },
	} {
		t.Run(name, func(t *testing.T) {
			forEachProtocol(t, func(t *testing.T, e protocols.Entry) {
				w := newWorld(t, cluster.Setup{Entry: e, Plan: twoClientPlan(), Options: map[string]int64{"snapshot_every": 256}}, b)
				w.Run(t, 20*time.Second)
				require.Less(t, len(w.Samples), w.Want())
				require.NotEmpty(t, w.replicasReporting(protocols.NoteWrongState))
				require.Empty(t, w.replicasReporting(divergence.NoteResolved))

				require.NoError(t, w.restart(b))
				w.Run(t, 20*time.Second)
				require.NotEmpty(t, w.replicasReporting(protocols.NoteWrongState), "a restart must not hide the divergence")

				require.NoError(t, w.restart(nil))
				w.requireAnswered()
				w.requireSum(w.Want())
				require.Empty(t, w.replicasReporting(protocols.NoteWrongState))
				require.NoError(t, w.restart(nil))
			})
		})
	}
}

func TestOneDivergedReplicaReportsItAndFetchesTheState(t *testing.T) {
	testenv.Slow(t)
	forEachProtocol(t, func(t *testing.T, e protocols.Entry) {
		for _, faulty := range protocols.Replicas(e.Replicas(1)) {
			t.Run(fmt.Sprint(faulty), func(t *testing.T) {
				w := newWorld(t, cluster.Setup{Entry: e, Plan: twoClientPlan()}, func(r protocols.NodeID, sum *int) string {
					if r == faulty {
						*sum += 100
					}
					return "ok"
				})
				w.requireAnswered()
				require.Equal(t, []protocols.NodeID{faulty}, w.replicasReporting(protocols.NoteWrongState))
				require.Equal(t, []protocols.NodeID{faulty}, w.replicasReporting(divergence.NoteResolved))
				w.requireSum(w.Want())
				require.NoError(t, w.restart(w.installedBug))
			})
		}
	})
}

// Only f+1 replicas execute the faulty request before the cluster switches from the Quorum protocol to the next
// instance. The other replicas execute it later, from the history that initializes that instance. They must still
// report that their states diverge.
func TestDivergenceIsReportedAcrossASwitch(t *testing.T) {
	quorum, err := catalog.Protocols().Lookup("quorum")
	require.NoError(t, err)
	var w *world
	skipTwo := cluster.Hook(func(_ protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		if to >= 2 && len(w.Samples) > 0 && w.sum(to) == fmt.Sprint(triggerOpNumber-1) {
			return nil
		}
		return m
	})
	noAbort := cluster.Hook(func(_ protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		// Without this replica's ABORT, the abort proof must include the histories of both replicas that executed the
		// request.
		if _, ok := m.(*abstract.Abort); ok {
			return nil
		}
		return m
	})
	w = newWorld(t, cluster.Setup{
		Entry: *quorum, Clients: 1, PerClient: triggerOpNumber, Options: map[string]int64{"checkpoint": 2, "switching": 1},
		Taps: map[protocols.NodeID]protocols.Adversary{protocols.FirstClient: skipTwo, 3: noAbort},
	}, func(r protocols.NodeID, sum *int) string { *sum += 1 + int(r); return "ok" })
	w.Run(t, 20*time.Second)
	require.Subset(t, w.replicasReporting(protocols.NoteWrongState), []protocols.NodeID{2, 3})
}

// Three clients send concurrently, so even correct speculative replicas reach checkpoints with different histories.
// Neither this nor a forged checkpoint may be reported as a divergence.
func TestForgedCheckpointsAndSpeculationRaiseNoAlarm(t *testing.T) {
	forEachProtocol(t, func(t *testing.T, e protocols.Entry) {
		forged := byte(0)
		forge := cluster.Hook(func(_ protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			wrong := protocols.Digest{forged}
			switch c := m.(type) {
			case *abstract.Checkpoint:
				changed := *c
				changed.Mark.State, m = wrong, &changed
			case *pbft.Checkpoint:
				m = &pbft.Checkpoint{Seq: c.Seq, Digest: wrong}
			case *xpaxos.PreCheck:
				m = &xpaxos.PreCheck{View: c.View, Seq: c.Seq, Digest: wrong}
			default:
				return m
			}
			forged = forged%200 + 1
			return m
		})
		w := newWorld(t, cluster.Setup{
			Entry: e, Clients: 3, PerClient: 100, Options: map[string]int64{"checkpoint": 2},
			Liars: map[protocols.NodeID]protocols.Adversary{1: forge},
		}, nil)
		w.requireAnswered()
		require.NotZero(t, forged)
		require.Empty(t, w.replicasReporting(protocols.NoteWrongState))
		require.NoError(t, w.restart(nil))
	})
}
