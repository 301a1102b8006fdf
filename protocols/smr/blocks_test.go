// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

func TestBlockLogRetention(t *testing.T) {
	for name, c := range map[string]struct {
		blockSize, length uint64
		ends, want        []uint64
	}{
		"fixed size":     {8, 8, []uint64{8, 16, 24, 32, 40}, []uint64{16, 24, 32, 40}},
		"coalesced":      {1, 8, []uint64{8, 16, 24, 32, 40}, []uint64{24, 32, 40}},
		"executed again": {2, 2, []uint64{2, 4, 6, 4}, []uint64{2, 4}},
	} {
		b := blockLog{blockSize: c.blockSize, maxBlocks: 4}
		for _, end := range c.ends {
			for i := range c.length {
				b.appendRequest(request(0, 1), end-c.length+i+1, i == 0)
			}
			b.finishOpenBlock()
		}
		var got []uint64
		for _, k := range b.completeBlocks {
			got = append(got, k.endPosition)
		}
		require.Equal(t, c.want, got, name)
	}
}

func TestLargeBlockIsNotAllocatedInAdvance(t *testing.T) {
	b := blockLog{blockSize: 1 << 14}
	b.appendRequest(request(0, 1), 1, true)
	require.Less(t, cap(b.openBlock.requests), 1<<14)
}

func TestBurstOfFinalBlocksIsRetainedUpToTheRequestLimit(t *testing.T) {
	n := newScriptedNotary(t, 1, 0, 1)
	n.execute(100)
	n.Final(100)
	require.Len(t, n.blocks.completeBlocks, retainedRequestsPerBlock*n.blocks.maxBlocks)
}

func TestLoggedBlockIsServedIfCertifiedAfterARestart(t *testing.T) {
	x, votes := uncertifiedReplica(1, CertificatesKept)
	require.True(t, x.stabilize())
	x.restart()
	x.handle(1, votes[0])
	x.handle(2, certifyBy(2, *votes[0]))
	require.Len(t, x.handle(readerID, &FetchBlock{})[0].(*Block).Requests, 1)
}

func TestBlockPieceIsFilledToItsByteLimit(t *testing.T) {
	requests := []protocols.Request{*sizedRequest(1, 2), *sizedRequest(2, 2), *sizedRequest(3, 1)}
	for limit, want := range []int{1, 1, 1, 1, 2, 3, 3} {
		require.Equal(t, want, countRequestsThatFit(requests, limit), "limit %d", limit)
	}
}

type batchBlocksApp struct{ protocols.Application }

func (batchBlocksApp) CoalescesBlocks() bool { return true }

func TestCoalescedBlockIsFilledToItsByteLimit(t *testing.T) {
	for extra := range 2 {
		x := newTestReplica(0, ReplicaOptions{Block: 1})
		x.exec.app = batchBlocksApp{x.exec.app}
		batch := []protocols.Request{*sizedRequest(1, maxBlockPieceBytes-1), *sizedRequest(2, 1+extra)}
		x.Deliver(1, 0, digest(1), batch)
		require.Len(t, takeSent[*Certify](x.host), 1+extra)
	}
}

func TestCheckpointDigestIsCertifiedPeriodicallyAndForNewFollowers(t *testing.T) {
	for followers, want := range map[bool][]uint64{false: {stateCertInterval}, true: {1, stateCertInterval}} {
		x := newTestReplica(0, ReplicaOptions{Block: 1})
		x.Follow(&Changes{Epoch: 1, HasFollowers: followers})
		var got []uint64
		for i := range stateCertInterval + 2 {
			x.commit(request(0, i+1))
			if m := takeSent[*Certify](x.host)[0]; !m.State.IsZero() {
				got = append(got, m.Applied)
			}
		}
		require.Equal(t, want, got)
	}
}
