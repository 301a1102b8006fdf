// SPDX-License-Identifier: Apache-2.0

package abstract_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

func TestReplicaExecutesOnlyValidRequests(t *testing.T) {
	reconfigurable := func(r *scriptedReplica) {
		r.changes = &smr.Changes{Judge: func(op []byte) (answer, next []byte) {
			if string(op) == "reconfigure" {
				answer = []byte("done")
			}
			return answer, nil
		}}
	}
	valid, forged := requestOf(c0, 1, 1), requestOf(c0, 1, 1)
	forged.Auth[protocols.MACSize] ^= 1
	onlySent[*abstract.Resp](t, startReplica(t, reconfigurable).deliver(c0, valid))
	for name, m := range map[string]*abstract.Req{
		"invalid MAC":               forged,
		"request of another client": requestOf(c0+1, 1, 1),
		"identifier form":           authenticatedReq(1, identifierOf(valid.Request)),
		"reconfiguration outside a Backup": authenticatedReq(1,
			protocols.Request{Client: c0, Timestamp: 1, Op: []byte("reconfigure")}),
	} {
		r := startReplica(t, reconfigurable)
		require.Empty(t, r.deliver(c0, m).Sends, name)
		require.Zero(t, r.Length(), name)
	}
}

func TestFreshRejectsRepeatedRequests(t *testing.T) {
	r := startReplica(t).execute(1)
	fresh := func(a, b uint64) bool { return r.Fresh([]abstract.Req{*requestOf(c0, 1, a), *requestOf(c0, 1, b)}) }
	require.True(t, fresh(2, 3))
	require.False(t, fresh(1, 2), "already executed")
	require.False(t, fresh(2, 2), "twice in the batch")
	require.False(t, fresh(3, 2), "descending timestamps")
}

func TestAppendIgnoresEmptyBatch(t *testing.T) {
	r := startReplica(t)
	records := len(r.host.Records)
	r.Append(nil, nil)
	require.Len(t, r.host.Records, records)
	require.Zero(t, r.History())
}

func TestCheckpointNeedsAllReplicasInTheSameInstance(t *testing.T) {
	r := startReplica(t).execute(2)
	m := onlySent[*abstract.Checkpoint](t, r.host)
	r.deliver(0, m)
	r.deliver(2, m)
	r.deliver(3, &abstract.Checkpoint{Instance: 2, Mark: m.Mark})
	require.Zero(t, r.Stable())
	r.deliver(3, m)
	require.EqualValues(t, 2, r.Stable())
}

func TestCheckpointBetweenIntervalsIsNotStored(t *testing.T) {
	r := startReplica(t)
	before := r.Bounds(nil)
	r.deliver(0, &abstract.Checkpoint{Instance: 1, Mark: abstract.Mark{Position: 3}})
	require.Equal(t, before, r.Bounds(nil))
	r.deliver(0, &abstract.Checkpoint{Instance: 1, Mark: abstract.Mark{Position: 4}})
	require.NotEqual(t, before, r.Bounds(nil))
}

func TestRequestCommittedByBackupIsAnsweredInLaterInstances(t *testing.T) {
	r := startReplica(t).execute(1)
	r.deliver(0, hereWithProof(4, r.abortHistory()))
	require.EqualValues(t, 3, onlySent[*abstract.Resp](t, r.deliver(c0, &abstract.Panic{Instance: 4, Timestamp: 1})).Instance)
	require.False(t, r.Stopped(), "the reply makes the abort unnecessary")
	require.EqualValues(t, 3, onlySent[*abstract.Resp](t, r.deliver(c0, &probe.Probe{Timestamp: 1})).Instance)
}

// constantReplyApp is an application that returns the same result for every operation.
type constantReplyApp struct {
	protocols.Application
	result []byte
}

func (a constantReplyApp) Apply(op []byte, verify protocols.Verify) []byte {
	a.Application.Apply(op, verify)
	return a.result
}

func TestEvictedReplyIsNotResent(t *testing.T) {
	r := startReplica(t, func(r *scriptedReplica) {
		app := constantReplyApp{r.config.NewApplication(), make([]byte, protocols.MaxOperation)}
		r.config.NewApplication = func() protocols.Application { return app }
	}).execute(1)
	r.deliver(0, hereWithProof(4, r.abortHistory()))
	onlySent[*abstract.Resp](t, r.deliver(c0, requestOf(c0, 1, 1)))
	for i := range protocols.NodeID(smr.MaxReplies / protocols.MaxOperation) {
		r.Executor().Apply(&requestOf(c0+1+i, 4, 1).Request, nil)
	}
	require.Empty(t, scripted.Sent[*abstract.Resp](r.deliver(c0, requestOf(c0, 1, 1))))
}

// reportsStalled probes the replica for an unexecuted request, and returns the Stalled flag of its reply.
func (r *scriptedReplica) reportsStalled(client protocols.NodeID) bool {
	return onlySent[*probe.Busy](r.t, r.deliver(client, &probe.Probe{Timestamp: 1, Waited: int64(time.Millisecond)})).Stalled
}

// deliverStaleRequest delivers a request for the stopped instance 1 that is large enough to occupy the link for twice
// delta.
func (r *scriptedReplica) deliverStaleRequest() {
	r.deliver(c0+1, authenticatedReq(1, protocols.Request{Client: c0 + 1, Timestamp: 1, Op: make([]byte, 200_000)}))
}

func TestProbeReportsProgressToClientAwaitingAdmission(t *testing.T) {
	const admitted = 32
	r := startReplica(t)
	r.deliver(0, hereWithProof(4, emptyHistory(t)))
	for client := c0; client <= c0+admitted; client++ {
		r.deliver(client, &abstract.Panic{Instance: 1, Timestamp: 1})
	}
	require.True(t, r.reportsStalled(c0))
	require.False(t, r.reportsStalled(c0+admitted))
}

func TestProbeReportsProgressAfterStaleRequests(t *testing.T) {
	r := startReplica(t)
	r.deliver(0, hereWithProof(4, emptyHistory(t)))
	require.True(t, r.reportsStalled(c0))
	r.deliverStaleRequest()
	require.False(t, r.reportsStalled(c0))
}

func TestLongAbortHistoryGoesToFirstClientsOnly(t *testing.T) {
	const carriers = 8
	r, m := startReplica(t).execute(256), &abstract.Panic{Instance: 1, Timestamp: 1}
	for client := c0 + 1; client <= c0+carriers; client++ {
		onlySent[*abstract.Abort](t, r.deliver(client, m))
	}
	require.Empty(t, r.deliver(c0+carriers+1, m).Sends)
	require.False(t, r.reportsStalled(c0+carriers+1), "the client is queued for the history")
	require.True(t, r.reportsStalled(c0+1))
	onlySent[*abstract.Abort](t, r.deliver(c0+1, m)) // the ABORT is resent in case it was lost
}
