// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

func TestSelectLogPrefersACommitToAPrepareOfTheSameView(t *testing.T) {
	committed := &ViewChange{Log: []Entry{{View: 3, Seq: 1, Digest: protocols.Digest{2}}}}
	prepared := &ViewChange{Pre: 3, Prepares: []Chosen{{Seq: 1, Digest: protocols.Digest{1}}}}
	for _, set := range [][]*ViewChange{{committed, prepared}, {prepared, committed}} {
		require.Equal(t, []protocols.Digest{{2}}, selectLog(set).batchDigests)
	}
}

func TestStoreBatchRetainsABatchUntilItsHighestSlot(t *testing.T) {
	d := protocols.Digest{1}
	x := &Replica{log: slotLog{batches: map[protocols.Digest]*storedBatch{d: {highestSlot: 5}}}}
	x.storeBatch(d, nil, 9)
	x.storeBatch(d, nil, 7)
	require.EqualValues(t, 9, x.log.batches[d].highestSlot)
}

func TestWipedReplicaAbstainsBeyondTheHighestReportedView(t *testing.T) {
	l := diskLoss{recalls: []*Recall{{Last: 6}, {Last: 4}, nil}}
	view, sure := l.lastPossibleView(&Group{View: 4, Members: protocols.Group{0, 1}}, viewOrder{}, 3)
	require.EqualValues(t, 7, view)
	require.False(t, sure)
}

func TestSelectLogPrefersTheHighestCheckpointThenTheHighestView(t *testing.T) {
	best := Proof{Seq: 4, View: 2}
	for _, other := range []Proof{{Seq: 2, View: 3}, {Seq: 4, View: 1}} {
		require.Equal(t, best, selectLog([]*ViewChange{{Stable: best}, {Stable: other}}).checkpoint)
		require.Equal(t, best, selectLog([]*ViewChange{{Stable: other}, {Stable: best}}).checkpoint)
	}
}

func TestViewChangeCarriesEntriesUpToTwiceTheLargestWindow(t *testing.T) {
	for seq, selected := range map[uint64]int{2 * MaxWindow: 2 * MaxWindow, 2*MaxWindow + 1: 0} {
		m := viewChangeOf(0, 1, committedEntryAt(seq))
		require.Equal(t, selected > 0, m.valid(groupsOf(1)))
		require.Equal(t, selected, len(selectLog([]*ViewChange{m}).batchDigests))
	}
}
