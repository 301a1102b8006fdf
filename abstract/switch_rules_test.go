// SPDX-License-Identifier: Apache-2.0

package abstract_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/abstract"
)

func TestExtractRejectsInvalidSignedAborts(t *testing.T) {
	empty := emptyHistory(t)
	extract := func(i int, spoil func(*abstract.Abort)) error {
		proof := proofFor(2, empty)
		spoil(&proof[i])
		sign(&proof[i])
		_, err := abstract.Extract(authOf(1), "", proof, 4, 1)
		return err
	}
	require.NoError(t, extract(0, func(*abstract.Abort) {}))
	require.ErrorContains(t, extract(0, func(a *abstract.Abort) { a.Replica = -1 }), "not a replica")
	require.ErrorContains(t, extract(2, func(a *abstract.Abort) { a.Replica = c0 }), "not a replica")
	require.ErrorContains(t, extract(2, func(a *abstract.Abort) { a.Instance, a.Next = 2, 3 }), "ABORT of instance 2")
	require.ErrorContains(t, extract(0, func(a *abstract.Abort) { a.Next = 5 }), "with successor 5")
}

func TestBeginsRequiresProofForThatBackup(t *testing.T) {
	r, proof := startReplica(t), proofFor(3, emptyHistory(t))
	require.True(t, r.Begins(3, proof))
	require.False(t, r.Begins(3, nil))
	require.False(t, r.Begins(3, proof[:2]))
	require.False(t, r.Begins(6, proof))
}

func TestAbortReasonNeedsWeakQuorum(t *testing.T) {
	r, m := startReplica(t), hereWithProof(2, emptyHistory(t))
	m.Init[0].Reason = abstract.LowLoad
	sign(&m.Init[0])
	r.deliver(0, m)
	require.True(t, r.Reasoned(abstract.Panicked))
	require.False(t, r.Reasoned(abstract.LowLoad))
}

func TestPanicRequiresProofForItsInstance(t *testing.T) {
	r, proof := startReplica(t), proofFor(2, emptyHistory(t))
	require.Empty(t, r.deliver(c0, &abstract.Panic{Instance: 4, Timestamp: 1, Init: proof}).Sends)
	require.False(t, r.Stopped())
	onlySent[*abstract.Abort](t, r.deliver(c0, &abstract.Panic{Instance: 2, Timestamp: 1, Init: proof}))
}

func TestConditionalPanicAppliesToFastInstancesOnly(t *testing.T) {
	r := startReplica(t)
	r.deliver(0, hereWithProof(4, emptyHistory(t)))
	require.Empty(t, r.deliver(c0, &abstract.Panic{Instance: 0}).Sends)
	require.Empty(t, r.deliver(c0, &abstract.Panic{Instance: 3}).Sends)
	onlySent[*abstract.Here](t, r.deliver(c0, &abstract.Panic{Instance: 2}))
}

func TestPanicOfQueuedClientIsDeferred(t *testing.T) {
	start := hereWithProof(2, emptyHistory(t))
	for name, prepare := range map[string]func(*scriptedReplica){
		"recent stable checkpoint":         func(r *scriptedReplica) { r.deliver(0, start); r.stabilize() },
		"wasted requests before the start": func(r *scriptedReplica) { r.Stop(abstract.Panicked); r.deliverStaleRequest() },
	} {
		t.Run(name, func(t *testing.T) {
			r, m := startReplica(t), &abstract.Panic{Instance: 2, Timestamp: 3, Init: start.Init}
			prepare(r)
			require.Empty(t, r.deliver(c0, m).Sends)
			r.host.Advance(r, time.Second)
			onlySent[*abstract.Abort](t, r.deliver(c0, m))
		})
	}
}

func TestBackupEndsOnWeakQuorumOfAborts(t *testing.T) {
	empty := emptyHistory(t)
	r, valid, forged := startReplica(t), proofFor(4, empty), proofFor(4, empty)
	r.deliver(0, &valid[0])
	require.False(t, r.Stopped())
	r.deliver(2, &valid[1])
	require.EqualValues(t, 3, r.Number())
	require.Equal(t, empty, r.abortHistory())
	records := len(r.host.Records)
	r.deliver(3, &valid[2])
	require.Len(t, r.host.Records, records, "an instance stops once")

	forged[1].Signature[0] ^= 1
	for name, aborts := range map[string][]abstract.Abort{
		"invalid signature":   forged,
		"relayed ABORT":       {valid[0], valid[0]},
		"malformed history":   proofFor(4, abstract.History{}),
		"different histories": {valid[0], proofFor(4, startReplica(t).execute(1).abortHistory())[1]},
		"fast instance":       proofFor(2, empty),
	} {
		r := startReplica(t)
		r.deliver(0, &aborts[0])
		r.deliver(2, &aborts[1])
		require.False(t, r.Stopped(), name)
	}
}

func TestReplicaSignsNothingForMissedBackup(t *testing.T) {
	r := startReplica(t)
	r.Lose(3)
	require.True(t, r.Stopped())
	require.Empty(t, r.deliver(c0, &abstract.Panic{Instance: 3, Timestamp: 1}).Sends)
}

func TestClientOfEarlierInstanceGetsAbortAndRedirect(t *testing.T) {
	r := startReplica(t)
	r.deliver(0, hereWithProof(2, r.abortHistory()))
	h := r.deliver(c0, &abstract.Panic{Instance: 1, Timestamp: 1000, Again: true})
	onlySent[*abstract.Abort](t, h)
	require.EqualValues(t, 2, onlySent[*abstract.Here](t, h).Instance)
}
