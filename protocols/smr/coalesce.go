// SPDX-License-Identifier: Apache-2.0

package smr

import "github.com/edgebft/edgebft/protocols"

// With blocks of one request, a reader never waits for a block to fill, but every request costs a state root and a
// round of signatures. Coalescing avoids both the wait and that cost: the executed requests of one batch form one
// block. All replicas execute the same batches, so they agree on these blocks, and no block spans a checkpoint.
//
// A coalesced block always fits one BLOCK message. A reader takes its length from that message, and the Merkle root in
// the certificate authenticates it.

// coalescingApp is an application that reports whether the requests of a batch may be certified as one block. Block
// readers of earlier releases reject such blocks. The result must depend only on the replicated state. Types that wrap
// an application deliberately omit this method, because disseminating blocks by gossip requires a fixed block size.
type coalescingApp interface{ CoalescesBlocks() bool }

// batchRecorder is an application that passes requests on to another protocol, whose blocks follow the same batches. It
// must be Hasty and write no views, because fetched batches and extended snapshots have no batch boundaries.
type batchRecorder interface {
	Hasty
	BeginBatch()
}

// maxCoalescedRequests bounds the requests of a coalesced block. Like maxBlockPieceBytes, it must be the same on all
// replicas.
const maxCoalescedRequests = 64

// coalescedBlock accumulates the executed requests of the current batch that will form one block.
type coalescedBlock struct {
	tree                *merklePeak
	requestCount, bytes int
}

func (c *coalescedBlock) add(h protocols.Hasher, r *protocols.Request) {
	c.tree, c.requestCount, c.bytes = c.tree.appendLeaf(h, r.Known(h)), c.requestCount+1, c.bytes+len(r.Op)
}

// endBlockIfFull ends the coalesced block if r, which is executed next, does not fit. Duplicates are not part of
// blocks.
func (x *notary) endBlockIfFull(r *protocols.Request, replayed bool) {
	if x.coalescedBlock.bytes+len(r.Op) > maxBlockPieceBytes {
		if _, _, duplicate := x.exec.Lookup(r.Key()); !duplicate {
			x.endCoalescedBlock(replayed)
		}
	}
}

// extendBlock adds the request that was just executed to its block, and certifies the block if it ends there.
func (x *notary) extendBlock(r *protocols.Request, replayed bool) {
	x.signDueBackups()
	if x.opt.Block == 0 {
		return
	}
	if x.opt.Block > 1 {
		x.noOps.record(r.Op, x.exec.Executed())
		x.addToBlock(r, (x.exec.Executed()-1)%x.opt.Block == 0)
		if digest, end := x.exec.Block(); end {
			x.endBlock(digest, x.opt.Block, replayed)
		}
		return
	}
	x.addToBlock(r, x.coalescedBlock.requestCount == 0)
	x.coalescedBlock.add(x.env.Auth(), r)
	x.endBlockIfComplete(replayed)
}

// endBlockIfComplete ends the coalesced block if no further request may join it.
func (x *notary) endBlockIfComplete(replayed bool) {
	app, ok := x.exec.Application().(coalescingApp)
	coalesces := ok && app.CoalescesBlocks()
	if coalesces {
		x.certs.minVoteWindow = 2 * maxCoalescedRequests
	}
	if !coalesces || x.coalescedBlock.requestCount == maxCoalescedRequests || x.exec.Ended() {
		x.endCoalescedBlock(replayed)
	}
}

// endCoalescedBlock certifies the coalesced block, unless it is empty.
func (x *notary) endCoalescedBlock(replayed bool) {
	if c := x.coalescedBlock; c.requestCount > 0 {
		x.coalescedBlock = coalescedBlock{}
		x.endBlock(c.tree.root(x.env.Auth()), uint64(c.requestCount), replayed)
	}
}
