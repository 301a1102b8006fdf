// SPDX-License-Identifier: Apache-2.0

package abstract_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/abstract/backup"
	"github.com/edgebft/edgebft/abstract/quorum"
	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/pbft"
)

// rejoiningReplica returns a replica that lost its disk while its peers were in instance 1. Odd instances are Quorum,
// and even ones are Backups whose total order the test supplies.
func rejoiningReplica(t *testing.T) *scriptedReplica {
	final := backup.Over(pbft.Protocol(), backup.DefaultQuota)
	final.NewInstance = func(*abstract.Replica) abstract.Instance { return abstract.Plain{} }
	r := wipedReplica(t, 0, 2, 3)
	r.entry = abstract.Compose("two", "", "", quorum.Kind(), final)
	r.restart()
	return r
}

// recovered reports whether the replica has announced its recovery.
func (r *scriptedReplica) recovered() bool { return len(r.host.Posts) > 0 }

// order delivers a request of client c0 with the proof of a Backup.
func (r *scriptedReplica) order(timestamp uint64, m *abstract.Here) {
	r.Ordered(r.Place()+1, &requestOf(c0, m.Instance, timestamp).Request, m.Instance, m.Init, func() uint64 { return 100 })
}

func fetchedWithFirstRequest() *abstract.Fetched {
	return &abstract.Fetched{Requests: []protocols.Request{requestOf(c0, 1, 1).Request}}
}

// replicaBeforeBackup returns a replica that has recovered by adopting the one-request init history of a Backup that
// has not started.
func replicaBeforeBackup(t *testing.T, instance uint64) (*scriptedReplica, *abstract.Here) {
	r, proof := rejoiningReplica(t), hereWithProof(instance, startReplica(t).execute(1).abortHistory())
	r.deliver(0, proof)
	require.False(t, r.recovered(), "a request is missing")
	r.deliver(0, fetchedWithFirstRequest())
	require.True(t, r.recovered())
	return r, proof
}

func TestRecoveryBeforeBackupIsDurable(t *testing.T) {
	for _, instance := range []uint64{2, 4} {
		for unwritten := range 3 { // lose up to two final records: the stop and the end of the recovery
			r, proof := replicaBeforeBackup(t, instance)
			r.host.Records = r.host.Records[:len(r.host.Records)-unwritten]
			r.restart()
			require.Equal(t, instance-1, r.Number())
			require.True(t, r.Stopped())
			require.EqualValues(t, 1, r.Length())
			require.Equal(t, proof, onlySent[*abstract.Here](t, r.deliver(0, &abstract.Where{})))
			require.Equal(t, unwritten > 0, r.recovered(), "only an incomplete recovery is reported after a restart")
		}
	}
}

func TestBackupMayStartWithAnotherHistoryThanTheAdoptedOne(t *testing.T) {
	r, _ := replicaBeforeBackup(t, 2)
	r.restart()
	for timestamp := range uint64(8) { // enough requests to compact the log
		r.order(timestamp+2, hereWithProof(2, emptyHistory(t)))
	}
	r.restart()
	require.EqualValues(t, 8, r.Length())
	r.deliver(0, &abstract.Where{})
	require.False(t, r.recovered(), "the summary must not bring back the barrier")
}

// The log of a recovered replica still replays after a downgrade. The test imitates the releases up to 0.2,
// which ignore the contents of an InitRecord of instance 1.
func TestRecoveryBeforeFirstBackupSurvivesDowngrade(t *testing.T) {
	r, proof := replicaBeforeBackup(t, 2)
	r.order(2, proof)
	for _, record := range r.host.Records {
		if m, ok := record.Message.(*abstract.InitRecord); ok && m.Instance == 1 {
			*m = abstract.InitRecord{Instance: 1}
		}
	}
	r.restart()
	require.EqualValues(t, 2, r.Length())
}

func TestLateAdoptionDoesNotReopenMissedBackup(t *testing.T) {
	history := startReplica(t).execute(1).abortHistory()
	fresh := func(t *testing.T) *scriptedReplica { return startReplica(t) }
	for name, c := range map[string]struct {
		start           func(*testing.T) *scriptedReplica
		adopted, missed uint64
	}{
		"recovery":         {rejoiningReplica, 2, 2},
		"earlier instance": {fresh, 2, 3},
		"same instance":    {fresh, 3, 3},
	} {
		t.Run(name, func(t *testing.T) {
			r, proof := c.start(t), hereWithProof(c.adopted, history)
			if len(r.deliver(0, proof).Sends) == 0 { // only the total order starts a Backup
				r.order(2, proof)
			}
			onlySent[*abstract.Fetch](t, r.host)
			r.Lose(c.missed)
			r.deliver(0, fetchedWithFirstRequest())
			r.order(3, hereWithProof(c.missed, history))
			require.Empty(t, scripted.Sent[*abstract.Resp](r.host), "the missed requests come first")
			require.False(t, r.recovered())
		})
	}
}

func TestRecoveryIgnoresInvalidAborts(t *testing.T) {
	valid := proofFor(2, emptyHistory(t))
	for name, spoil := range map[string]func(*abstract.Abort){
		"other signer":    func(m *abstract.Abort) { m.Replica = 2 },
		"other instance":  func(m *abstract.Abort) { m.Instance, m.Next = 3, 4 },
		"other successor": func(m *abstract.Abort) { m.Next = 3 },
		"no history":      func(m *abstract.Abort) { m.History = abstract.History{} },
	} {
		r, invalid := rejoiningReplica(t), valid[0]
		spoil(&invalid)
		sign(&invalid)
		r.deliver(0, &valid[0])
		r.deliver(0, &invalid)
		r.deliver(2, &valid[1])
		require.False(t, r.recovered(), name)
		r.deliver(3, &valid[2])
		require.True(t, r.recovered(), name)
	}
}

func TestRecoveryFollowsOnlyValidProofsOfLaterInstances(t *testing.T) {
	r, history := rejoiningReplica(t), startReplica(t).execute(1).abortHistory()
	onlySent[*abstract.Fetch](t, r.deliver(0, hereWithProof(4, history)))
	for name, m := range map[string]*abstract.Here{
		"earlier instance": hereWithProof(2, history),
		"same instance":    hereWithProof(4, history),
		"incomplete proof": {Instance: 6, Init: proofFor(6, history)[:2]},
	} {
		require.Empty(t, r.deliver(2, m).Sends, name)
	}
}

func TestPeerPanicIsAnsweredOnlyForValidInstance(t *testing.T) {
	r := startReplica(t)
	require.Empty(t, r.deliver(0, &abstract.Panic{}).Sends)
	require.Empty(t, r.deliver(4, &abstract.Panic{Instance: 1}).Sends, "the sender is not a member")
	require.False(t, r.Stopped())
	onlySent[*abstract.Abort](t, r.deliver(0, &abstract.Panic{Instance: 1}))
}
