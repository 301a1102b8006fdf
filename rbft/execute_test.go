// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// recordingShell records the slots that a masterProxy passes to its replica. It reports every checkpoint as saved.
type recordingShell struct {
	smr.Shell
	delivered, transfers []uint64
}

func (*recordingShell) Stable(uint64, protocols.Digest) bool { return true }

func (s *recordingShell) Deliver(slot, _ uint64, _ protocols.Digest, _ []protocols.Request) {
	s.delivered = append(s.delivered, slot)
}

func (s *recordingShell) Behind(slot uint64, _ protocols.Digest, _ []int) {
	s.transfers = append(s.transfers, slot)
}

// executionAtSlot1 returns an execution lane that has executed slot 1.
func executionAtSlot1(t *testing.T) (*testLane[*execution], *recordingShell) {
	l, shell := startLane(t, newExecution), new(recordingShell)
	l.post(&deliverPost{&OrderedRecord{Slot: 1}})
	l.node.replicaCallbacks = shell
	return l, shell
}

func TestExecutionTransfersStateOnlyIfItCannotReachTheCheckpoint(t *testing.T) {
	type posts = []protocols.Message
	queued := func(slot uint64) *deliverPost {
		return &deliverPost{&OrderedRecord{Slot: slot, Idents: distinctIdents(1)}}
	}
	for name, c := range map[string]struct {
		posts     posts
		transfers []uint64
	}{
		"proven and executed": {posts{&stateTransferPost{slot: 1}}, nil},
		"proven and diverged": {posts{&stateTransferPost{slot: 1, divergedAt: 1}}, []uint64{1}},
		"proven and missing":  {posts{&stateTransferPost{slot: 2}}, []uint64{2}},
		"stable and executed": {posts{&stableCheckpointPost{slot: 1}}, nil},
		"stable and missing":  {posts{&stableCheckpointPost{slot: 2}}, []uint64{2}},
		"stable and queued":   {posts{queued(2), &stableCheckpointPost{slot: 2}}, nil},
		"stable after a gap":  {posts{queued(3), &stableCheckpointPost{slot: 3}}, []uint64{3}},
	} {
		l, shell := executionAtSlot1(t)
		for _, m := range c.posts {
			l.post(m)
		}
		require.Equal(t, c.transfers, shell.transfers, name)
	}
}

func TestExecutionReportsEachSlotAndSnapshotOnce(t *testing.T) {
	l, _ := executionAtSlot1(t)
	l.post(&stableCheckpointPost{slot: 1})
	l.post(&stableCheckpointPost{slot: 1})
	require.Equal(t, []*executedPost{{slot: 1}}, postedTo[*executedPost](l.Host, lanePropagation))
	require.Equal(t, []*snapshotSavedPost{{1}}, postedTo[*snapshotSavedPost](l.Host, lanePropagation))
}

func TestExecutionResumesAfterTheTransferredSlot(t *testing.T) {
	l, shell := executionAtSlot1(t)
	l.post(&deliverPost{&OrderedRecord{Slot: 3}})
	l.post(&deliverPost{&OrderedRecord{Slot: 4}})
	require.Empty(t, shell.delivered)
	l.node.Jump(3, protocols.Digest{1})
	require.Equal(t, []uint64{4}, shell.delivered)
}

func TestExecutionFetchesForLaterBatchesUntilOneMessageIsFull(t *testing.T) {
	for _, first := range []int{maxRequestsPerPropagate - 1, maxRequestsPerPropagate} {
		l := startLane(t, newExecution)
		l.post(&deliverPost{&OrderedRecord{Slot: 1, Idents: distinctIdents(first)}})
		l.post(&deliverPost{&OrderedRecord{Slot: 2, Idents: []Ident{identOf(1)}}})
		l.Posts = nil
		l.Advance(l.node, 100*ms)
		require.Len(t, postedTo[*missingRequestsPost](l.Host, lanePropagation)[0].idents, maxRequestsPerPropagate)
	}
}
