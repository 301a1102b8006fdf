// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
)

func TestDiskLossIsDurableUntilAllInstancesHaveLoggedIt(t *testing.T) {
	for logged, lost := range []bool{true, true, false} {
		l := startLane(t, newExecution)
		l.boot(protocols.Boot{Kind: protocols.Wiped})
		for k := range logged {
			l.post(&lossLoggedPost{k})
		}
		l.restart()
		require.Equal(t, []*resumePost{{lost}}, postedTo[*resumePost](l.Host, laneFirstInstance), "%d instances", logged)
	}
}

func TestExecutionSkipsSlotsThatAreDeliveredAgain(t *testing.T) {
	l := startLane(t, newExecution)
	order := func(slots ...uint64) {
		for _, slot := range slots {
			l.post(&deliverPost{&OrderedRecord{Slot: slot, Idents: []Ident{identOf(slot)}}})
		}
	}
	supply := func(slot uint64) {
		r := signedRequest(firstClient, slot)
		l.post(&readyPost{[]Ident{identOf(slot)}, []*protocols.Request{&r}})
	}
	order(1, 1, 2)
	supply(1)
	supply(2)
	require.Len(t, scripted.Sent[*protocols.Reply](l.Host), 2, "repeated while it waits for its body")
	order(2, 3)
	supply(3)
	require.Len(t, scripted.Sent[*protocols.Reply](l.Host), 3, "repeated after its execution")
}

func TestBackupInstanceResumesAtItsStableCheckpoint(t *testing.T) {
	l := startInstance(t, 1)
	require.True(t, l.node.Stable(l.node.checkpointInterval, protocols.Digest{1}))
	l.restart()
	l.post(&resumePost{})
	require.Equal(t, l.node.checkpointInterval+1, l.node.orderer.Least())
	require.Equal(t, protocols.Digest{1}, l.node.orderDigest)
}

func TestMasterReplaysOnlyTheOrderAfterTheSavedState(t *testing.T) {
	l := startInstance(t, 0)
	for slot := uint64(1); slot <= 2; slot++ {
		l.node.Deliver(slot, 0, protocols.Digest{}, []protocols.Request{identOf(slot).request()})
	}
	l.node.Stable(2, protocols.Digest{1})
	l.post(&snapshotSavedPost{1})
	l.restart()
	l.post(&resumePost{})
	want := &OrderedRecord{Slot: 2, Idents: []Ident{identOf(2)}}
	require.Equal(t, []*deliverPost{{want}}, postedTo[*deliverPost](l.Host, laneExecution))
}

func TestCompactionKeepsExactlyTheBodiesAfterTheSavedState(t *testing.T) {
	const open = maxRequestsPerRecord + 1 // too many requests for a single log record
	l, m := startLane(t, newPropagation), propagateOf(1)
	for i := range open {
		m.Requests = append(m.Requests, signedRequest(firstClient+1+protocols.NodeID(i/clientWindow), uint64(i)))
	}
	for part := range slices.Chunk(m.Requests, maxRequestsPerPropagate) {
		l.receive(1, &Propagate{Requests: part})
	}
	l.post(&executedPost{1, []Ident{identOf(1)}})
	l.post(&snapshotSavedPost{1})
	l.restart()
	l.post(&restoredPost{slot: 1})
	recovered := postedTo[*readyPost](l.Host, laneExecution)[0].idents
	require.Equal(t, open, len(recovered))
	require.False(t, slices.Contains(recovered, identOf(1)))
}

func TestCompactionSplitsRecordsAtTheirLimits(t *testing.T) {
	op := make([]byte, maxRecordBytes)
	for _, c := range []struct{ requests, size, records int }{
		{maxRequestsPerRecord, 1, 1},
		{maxRequestsPerRecord + 1, 1, 2},
		{8, maxRecordBytes / 8, 1},
		{8, maxRecordBytes/8 + 1, 2},
	} {
		l := startLane(t, newPropagation)
		for _, id := range distinctIdents(c.requests) {
			q := l.node.pool.add(id)
			q.ready, q.body = true, &protocols.Request{Client: id.Client, Timestamp: id.Timestamp, Op: op[:c.size]}
		}
		l.post(&snapshotSavedPost{1})
		require.Equal(t, c.records, len(l.Records), "%+v", c)
	}
}

func TestBodiesAreReleasedRelativeToAnOlderTransferredState(t *testing.T) {
	for restored, released := range map[uint64]int{1: 1, 9: 0} {
		l := startLane(t, newPropagation)
		l.receive(1, propagateOf(1))
		l.post(&executedPost{5, []Ident{identOf(1)}})
		l.post(&restoredPost{slot: restored})
		l.post(&stableCheckpointPost{slot: 1})
		l.post(&stableCheckpointPost{slot: 2})
		require.Len(t, postedTo[*prunePost](l.Host, laneExecution), released, "restored slot %d", restored)
	}
}
