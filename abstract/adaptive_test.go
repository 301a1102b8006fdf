// SPDX-License-Identifier: Apache-2.0

package abstract_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/abstract/backup"
	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/pbft"
	"github.com/edgebft/edgebft/protocols/smr"
	"github.com/edgebft/edgebft/test/cluster"
)

// This test repeats, with adaptive switching, the scenarios that do not depend on the switching rule.
func TestAdaptiveScenarios(t *testing.T) {
	for name, test := range map[string]func(*testing.T){
		"contention": TestContentionMovesToChain, "garbage histories": TestForgedAbortHistoriesAreTolerated, "forged reply": TestClientRejectsForgedReplyOfTail,
		"head crashes": TestRequestCommitsAfterHeadCrashesBeforeForwarding, "silent primary": TestBackupReplacesSilentPrimary, "repair": TestQuotaResetsAfterReplicaRecovers,
		"low load": TestLoadDecidesTheInstance, "equivocation": TestZLightAbortsWhenPrimaryEquivocates, "stalled primary": TestZLightAbortsWhenPrimaryStalls,
		"censorship": TestBusyDoesNotHideCensorship, "slow network": TestClientsMeasureASlowNetwork,
		"unexecuted requests": TestUnexecutedRequestsSurviveStopsAndCrashes, "random": TestRandomSchedules,
		"sleeping devices": TestSleepingDeviceFindsTheInstance,
	} {
		t.Run(name, test)
	}
}

// oneShotClientPlans returns plans for n clients that each wake up once, one per interval.
func oneShotClientPlans(n int, interval time.Duration) (plan []clientPlan) {
	for i := range n {
		plan = append(plan, clientPlan{Begin: time.Duration(i+1) * interval, Ops: 1})
	}
	return plan
}

// maxLatency returns the highest latency of the requests sent after a time.
func (w *testCluster) maxLatency(after time.Duration) (d time.Duration) {
	for _, s := range w.Samples {
		if time.Duration(s.Sent) > after {
			d = max(d, s.Finished.Sub(s.Sent))
		}
	}
	return d
}

// Each device starts in instance 1, whose leader is down, while the other devices keep the Backup busy.
func TestSleepingDeviceFindsTheInstance(t *testing.T) {
	for _, e := range []protocols.Entry{chainBackup(), azyzzyva()} {
		w := newTestCluster(t, setup{
			Entry: e, Plan: oneShotClientPlans(300, 50*time.Millisecond), Config: crash(time.Second, 0, 0),
		})
		w.finish(t, time.Minute)
		require.Less(t, w.maxLatency(8*time.Second), 2*time.Second, e.Name)
	}
}

func TestAdaptiveBackupLastsWhileAReplicaIsDown(t *testing.T) {
	for _, e := range []protocols.Entry{chainBackup(), quorumBackup(), aliph()} {
		for _, down := range []nodes{{0}, {2}, {0, 1}, {3, 6}}[:testenv.Size(1, 4)] {
			t.Run(fmt.Sprint(e.Name, down), func(t *testing.T) {
				w := newTestCluster(t, setup{
					Entry: e, F: len(down), Plan: oneShotClientPlans(200, 200*time.Millisecond),
					Config: crash(time.Second, 29*time.Second, down...),
				})
				w.Run(t, 30*time.Second)
				backup, up := uint64(len(e.Instances)), protocols.NodeID(w.N-3)
				require.Equal(t, backup, w.replica(up).Number())
				w.finish(t, time.Minute)
				require.Greater(t, w.commitsByInstance()[backup+1]+w.commitsByInstance()[backup+2], 25, "fast commits among the last 50 requests")
				require.Less(t, w.replica(up).Number(), 2*backup)
			})
		}
	}
}

func TestAdaptiveBackupLastsWhileContentionDoes(t *testing.T) {
	plan := append(slices.Repeat([]clientPlan{{Ops: 600}}, 4), clientPlan{Ops: 1200})
	w := newTestCluster(t, setup{Entry: quorumBackup(), Plan: plan})
	w.finish(t, time.Minute)
	require.EqualValues(t, 3, w.replica(0).Number())
	require.GreaterOrEqual(t, w.commitsByInstance()[2], 5*590)
	require.Positive(t, w.commitsByInstance()[3])
}

// Replica 2 takes part in every Backup, and blocks every Chain.
func TestAdaptiveHoldTimeLimitsForcedSwitches(t *testing.T) {
	blocks := hook(func(_ protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		if _, ok := m.(abstract.Carrier); ok {
			return nil
		}
		return m
	})
	w := newTestCluster(t, setup{
		Entry: chainBackup(), Plan: oneShotClientPlans(600, 200*time.Millisecond), Liars: adversaries{2: blocks},
	})
	w.finish(t, 3*time.Minute)
	require.EqualValues(t, 2*9, w.replica(0).Number(), "Backups of at least 0.8, 1.6, 3.2, 6.4, 12.8 and then 24 s")
	require.Less(t, w.maxLatency(0), 2*time.Second)
}

// Replica 3 misses more requests than the order log retains. After it has joined, replica 2 crashes and replica 1's
// RESPs are lost, so clients depend on replica 3.
func TestAdaptiveReplicaJoinsALongBackup(t *testing.T) {
	alone := abstract.Compose("backup", "", "", backup.Over(pbft.Protocol(), backup.DefaultQuota))
	for name, c := range map[string]struct {
		entry protocols.Entry
		wipe  bool
		ops   int
	}{
		"idle": {chainBackup(), false, 100}, "busy": {chainBackup(), false, 500}, "wiped": {chainBackup(), true, 100},
		"first instance": {alone, false, 100}, "first instance, wiped": {alone, true, 10},
	} {
		t.Run(name, func(t *testing.T) {
			const late = 20 * time.Second
			mute := hook(func(env protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
				reply, ok := m.(*protocols.Reply)
				if ok && time.Duration(env.Now()) > late {
					empty := *reply
					empty.Result = nil
					return &empty
				}
				if m.Tag() == new(abstract.Ready).Tag() || m.Tag() == abstract.TagResp {
					return nil
				}
				return m
			})
			w := newTestCluster(t, setup{
				Entry: c.entry, Plan: append(slices.Repeat([]clientPlan{{Ops: c.ops}}, 64), clientPlan{Begin: late, Ops: 3}),
				Taps: adversaries{1: mute}, Options: map[string]int64{"pbft_checkpoint": 8},
				Config: faults(
					netsim.Fault{Kind: netsim.FaultCrash, For: 2 * time.Second, Nodes: nodes{3}, Wipe: c.wipe},
					cluster.Crash(15*time.Second, time.Second, 0, 1, 2, 3), cluster.Crash(19*time.Second, 0, 2),
				),
			})
			w.Run(t, 14*time.Second)
			for _, b := range w.replica(0).Bounds(nil) {
				if b.Quantity == "retained requests of the local history" {
					require.LessOrEqual(t, b.Value, uint64(2048+128))
				}
			}
			w.finish(t, time.Minute)
			require.EqualValues(t, len(c.entry.Instances), w.replica(3).Number())
			require.Equal(t, w.replica(0).History(), w.replica(3).History())
		})
	}
}

func TestAdaptiveBackupOrdersTheLargestOperation(t *testing.T) {
	w := newTestCluster(t, setup{
		Entry: quorumBackup(), Clients: 2, PerClient: 2, OpBytes: protocols.MaxOperation,
		Config: func(c *netsim.Config) { c.Wire = true; crash(0, 0, 3)(c) },
	})
	w.finish(t, time.Minute)
}

// The block of the only request is certified although replica 1 withholds CONFIRM and no further request arrives. Each
// fast instance delays the certificate by client_timeout_max before it is stopped.
func TestAdaptiveBlockIsCertifiedWithoutFurtherRequests(t *testing.T) {
	unconfirming := hook(func(_ protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		if _, ok := m.(*smr.Confirm); ok {
			return nil
		}
		return m
	})
	for _, e := range []protocols.Entry{quorumBackup(), chainBackup(), aliph()} {
		w := newTestCluster(t, setup{
			Entry: e, Clients: 1, PerClient: 1, Options: map[string]int64{"block": 1}, Readers: cluster.AgentsOf(4),
			Liars: adversaries{1: unconfirming},
		})
		readers := w.Read(t, 1)
		w.Run(t, time.Duration(len(e.Instances)-1)*8*time.Second+2*time.Second)
		require.Len(t, readers[0].Blocks, 1, e.Name)
	}
}

// Replicas 0 and 1 are down, so the Backup needs two view changes. The client, whose timeout is 800 ms, sends one PROBE
// and no PANIC meanwhile. It then sends its request directly to the new primary.
func TestAdaptiveFailoverCostsAClientOneProbe(t *testing.T) {
	sent := make(map[protocols.Tag]int)
	count := hook(func(_ protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		if to == 2 {
			sent[m.Tag()]++
		}
		return m
	})
	w := newTestCluster(t, setup{Entry: chainBackup(), F: 2, Clients: 1, PerClient: 1, Taps: adversaries{c0: count}, Config: crash(0, 0, 0, 1)})
	w.Run(t, 450*time.Millisecond)
	require.True(t, w.replica(2).Stopped())
	w.finish(t, time.Minute)
	require.Equal(t, map[protocols.Tag]int{probe.TagProbe: 1, protocols.TagRequest: 1}, sent)
}

func TestAdaptiveSwitchCompletesSoonAfterAPartitionHeals(t *testing.T) {
	const heals = 14 * time.Second
	partition := func(env protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		if to.IsReplica() && to/2 != env.Self()/2 && time.Duration(env.Now()) < heals {
			return nil
		}
		return m
	}
	taps := adversaries{0: hook(partition), 1: hook(partition), 2: hook(partition), 3: hook(partition)}
	w := newTestCluster(t, setup{Entry: chainBackup(), Clients: 2, PerClient: 1, Taps: taps})
	w.finish(t, time.Minute)
	require.Less(t, w.maxLatency(-1), heals+time.Second/2)
}
