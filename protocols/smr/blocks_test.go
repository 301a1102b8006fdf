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

func TestBurstOfFinalBundlesIsRetainedUntilReadersCanHaveIt(t *testing.T) {
	n := newScriptedNotary(t, 1, 0, 1)
	n.blocks.maxBlocks, n.certs.maxCertificates = 1024, 1024
	finalize := func(count int) int {
		for range count {
			n.Apply(&protocols.Request{Client: clientID, Timestamp: n.exec.Executed() + 1, Op: fullBundle}, nil)
		}
		n.Flush()
		n.Final(n.exec.Executed())
		return len(n.blocks.completeBlocks)
	}
	require.Equal(t, 128, finalize(128), "one checkpoint interval")
	require.Equal(t, maxRecentBundleBytes/len(fullBundle), finalize(200))
	n.host.Now = n.host.Now.Add(voteTimeout)
	require.Equal(t, maxRetainedBundleBytes/len(fullBundle), finalize(1))
}

// All operations share one buffer, so the test needs no gigabytes of memory.
func TestLoggedBlocksOfLargeOperationsFitIntoALogRecord(t *testing.T) {
	const length, blocks = 64, 40
	x, op := newTestReplica(0, ReplicaOptions{Block: length, Certificates: 1024}), make([]byte, 1<<20)
	for position := uint64(1); position <= length*blocks; position++ {
		x.blocks.appendRequest(&protocols.Request{Op: op}, position, position%length == 1)
		if position%length == 0 {
			x.blocks.finishOpenBlock()
			x.blocks.setOwnVote(&Certify{Applied: position})
		}
	}
	logged := x.blocksUpTo(length*blocks, true)
	require.Len(t, logged, maxLoggedBlockBytes/len(op), "each piece has one operation")
	require.Zero(t, logged[0].From)
	require.EqualValues(t, length*blocks, logged[len(logged)-1].Certificate.Applied)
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
