// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/padding"
	"github.com/edgebft/edgebft/protocols"
)

func TestRootProvesAStateWithoutACheckpointDigest(t *testing.T) {
	serve := func(op string) (*testReplica, *Block, *StateChunk) {
		x := newTestReplica(0, ReplicaOptions{Block: 2})
		for i := range uint64(7) {
			x.commit(&protocols.Request{Client: clientID, Timestamp: i + 1, Op: []byte(op)})
			for _, m := range takeSent[*Certify](x.host) {
				x.handle(1, certifyBy(1, *m))
			}
		}
		x.releaseUndoAndSnapshots(7)
		answer := x.handle(readerID, &FetchState{Slot: 3})
		require.Len(t, answer, 2)
		return x, answer[0].(*Block), answer[1].(*StateChunk)
	}
	source, offer, valid := serve("op")
	_, _, forged := serve("other")
	forged.Digest = valid.Digest
	for chunk, want := range map[*StateChunk]uint64{valid: 6, forged: 2} {
		r := newTestReader()
		r.Restore = func(c *Certificate, app protocols.Application) { require.Equal(t, c.Root, app.Root()) }
		r.reportGap(source.blockAfter(4, 0))
		r.OnBlock(0, offer)
		r.OnState(0, chunk)
		require.Equal(t, want, r.After())
	}
}

func TestOnlyABlockWithOperationsNeedsPadding(t *testing.T) {
	x := newTestReplica(0, ReplicaOptions{Block: 4})
	for i, step := range []struct {
		op      string
		missing uint32
	}{{"op", 3}, {padding.NoOp, 2}, {padding.NoOp, 1}, {padding.NoOp, 0}, {padding.NoOp, 0}, {"op", 2}} {
		x.commit(&protocols.Request{Client: clientID, Timestamp: uint64(i + 1), Op: []byte(step.op)})
		x.host.Sends = nil
		var missing uint32
		for _, m := range x.handle(readerID, &FetchBlock{After: padding.Query}) {
			missing = m.(*Block).From
		}
		require.Equal(t, step.missing, missing, "operation %d", i+1)
	}
}

func TestReplicaWithoutAWholeBlockNeedsPadding(t *testing.T) {
	x := certifiedReplica()
	x.blocks.completeBlocks = nil
	answer := x.handle(readerID, &FetchBlock{After: padding.Query})
	require.Len(t, answer, 1)
	require.Equal(t, &Block{From: 2}, answer[0])
}

func TestNoOpsThatBeginABlockNeedNoPadding(t *testing.T) {
	for _, op := range []string{padding.NoOp, "op"} {
		x := certifiedReplica()
		x.commit(&protocols.Request{Client: clientID + 1, Timestamp: 1, Op: []byte(op)})
		require.Equal(t, op == "op", len(x.handle(readerID, &FetchBlock{After: padding.Query})) > 0)
	}
}

func TestBlocksOfOneRequestNeedNoPadding(t *testing.T) {
	x := streamingReplica(1)
	x.blocks.completeBlocks = nil
	require.Empty(t, x.handle(readerID, &FetchBlock{After: padding.Query}))
}
