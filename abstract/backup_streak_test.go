// SPDX-License-Identifier: Apache-2.0

package abstract_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/abstract/backup"
	"github.com/edgebft/edgebft/abstract/chain"
	"github.com/edgebft/edgebft/abstract/quorum"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/pbft"
)

// corruptFastReplies forges Quorum's replies and drops Chain's. Other messages pass, so checkpoints become stable
// although no client commits.
var corruptFastReplies = hook(func(_ protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
	switch m := m.(type) {
	case *abstract.Resp:
		if m.Instance%3 != 0 {
			c := *m
			c.Result = append([]byte("not "), m.Result...)
			return &c
		}
	case *chain.Resp:
		return nil
	}
	return m
})

// A Byzantine replica cannot keep Backups short by confirming checkpoints. The quota doubles as if it had crashed.
func TestCheckpointsWithoutRepliesDoNotResetQuota(t *testing.T) {
	w := newTestCluster(t, setup{Entry: aliph(), Clients: 3, PerClient: 60, Options: map[string]int64{"checkpoint": 1}, Liars: adversaries{3: corruptFastReplies}})
	w.finish(t, 10*time.Minute)
	k := w.backupLengths(0)
	require.Greater(t, len(k), 3)
	for i := range k {
		require.EqualValues(t, 1<<i, k[i])
	}
	for instance := range w.commitsByInstance() {
		require.Zero(t, instance%3, "instance %d committed something", instance)
	}
}

// One client's requests never reach a Backup directly. They are in its init history, so the client gets its replies in
// a later instance.
func TestClientThatMissesEveryBackupStillCommits(t *testing.T) {
	late := hook(func(_ protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		if r, ok := m.(*protocols.Request); ok && r.Client == c0+1 {
			return nil // the inner protocol never receives this client's requests
		}
		return m
	})
	w := newTestCluster(t, setup{Entry: aliph(), Plan: []clientPlan{{Ops: 300}, {Ops: 3}}, Options: map[string]int64{"checkpoint": 1}, Liars: adversaries{3: corruptFastReplies}, Taps: adversaries{c0 + 1: late}})
	w.finish(t, 10*time.Minute)
}

// An otherwise correct replica keeps sending all nodes HERE for later instances. One report is not enough, so instance
// 1 continues.
func TestForgedHereDoesNotAbortInstance(t *testing.T) {
	for _, entry := range []protocols.Entry{aliph(), azyzzyva(), chainBackup()} {
		for attacker := range protocols.NodeID(4) {
			w := newTestCluster(t, setup{Entry: entry, Clients: 1, PerClient: 50, Liars: adversaries{attacker: hook(
				func(env protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
					for _, id := range []protocols.NodeID{c0, 0, 1, 2, 3} {
						if id != attacker {
							env.Send(id, &abstract.Here{Instance: 2})
							env.Send(id, &abstract.Here{Instance: 1001, Init: []abstract.Abort{{Instance: 1000, Next: 1001}}})
						}
					}
					return m
				})}})
			w.finish(t, time.Minute)
			require.Equal(t, map[uint64]int{1: 50}, w.commitsByInstance(), "%s, attacker %d", entry.Name, attacker)
		}
	}
}

// Chain serves one client while the other's requests are lost. The quota grows as long as that client keeps panicking,
// so that a Backup eventually has room for it.
func TestQuotaGrowsWhileAClientIsStarved(t *testing.T) {
	unheard := hook(func(env protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		switch m.(type) {
		case *abstract.Req, *protocols.Request:
			if env.Now() < protocols.Time(2*time.Second) {
				return nil
			}
		}
		return m
	})
	w := newTestCluster(t, setup{
		Entry: chainBackup(), Plan: []clientPlan{{Ops: 1000}, {Ops: 3}}, Taps: adversaries{c0 + 1: unheard},
		Options: map[string]int64{"checkpoint": 1, "delta": int64(10 * time.Millisecond)},
	})
	w.finish(t, 10*time.Minute)
	k := w.backupLengths(0)
	require.Greater(t, len(k), 3)
	require.Equal(t, []uint64{1, 2, 4, 8}, k[:4])
	require.Greater(t, w.commitsByInstance()[1]+w.commitsByInstance()[3], 5, "Chain commits the other client's requests")
}

// After Chain aborts for low load, the Backup commits one request, regardless of its quota. The sole client's PANIC
// must not count as a second waiting client.
func TestBackupAfterLowLoadCommitsOneRequest(t *testing.T) {
	w := newTestCluster(t, setup{
		Entry: abstract.Compose("quorum-chain-backup", "", "", quorum.Kind(), chain.Kind(100*time.Millisecond), backup.Over(pbft.Protocol(), backup.Quota{First: 16, Growth: 1, Cap: 16})),
		Plan:  []clientPlan{{Ops: 1000}, {Ops: 10}},
	})
	w.finish(t, time.Minute)
	require.Contains(t, w.instanceEvents(0), "2 stops: low load")
	require.Equal(t, []uint64{1}, w.backupLengths(0))
	require.Positive(t, w.commitsByInstance()[4], "%v", w.instanceEvents(0))
}
