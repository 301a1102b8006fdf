// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"errors"
	"sort"

	"github.com/edgebft/edgebft/internal/consensus/budget"
	"github.com/edgebft/edgebft/internal/consensus/padding"
	"github.com/edgebft/edgebft/protocols"
)

// maxBlockPieceBytes bounds the total size of the operations in one BLOCK or BatchesRecord. A single larger operation
// is sent alone.
const maxBlockPieceBytes = 256 << 10

// blockLog retains the requests of recent blocks for readers: one block per retained certificate, plus the blocks that
// may still be certified. It holds at most maxBlocks+surplus complete blocks and one open block.
type blockLog struct {
	blockSize uint64 // requests per block; 0 disables blocks
	// maxBlocks is the maximum number of complete blocks that are retained.
	maxBlocks int
	// surplus is the number of recent blocks that do not count towards maxBlocks; see notary.retainRecentBlocks.
	surplus        int
	disabled       bool
	completeBlocks []keptBlock // complete blocks, oldest first
	openBlock      keptBlock   // the unfinished block
	bundleBytes    int64       // of all complete blocks so far, including evicted ones
}

type keptBlock struct {
	endPosition uint64 // position of the block's last request in the history
	requests    []protocols.Request
	ownVote     *Certify // this replica's CERTIFY; nil if the block was restored with a certificate, until signedVote
	voteRenewed bool     // by renewVote
	// voteDeadline is voteTimeout after this incarnation signed the block, or 0.
	voteDeadline protocols.Time
	// answerDeadline is when streams stop waiting for the answers to the first WANT-VOTES for a reader, or 0.
	answerDeadline protocols.Time
	bundleOffset   int64 // blockLog.bundleBytes before this block
}

func (k *keptBlock) signedAt() protocols.Time { return k.voteDeadline.Add(-voteTimeout) }

// appendRequest appends a request to the open block, or opens a block with its first request. A block that a state
// transfer has interrupted is not kept; another replica has it.
func (b *blockLog) appendRequest(r *protocols.Request, executed uint64, first bool) {
	if first && !b.disabled {
		b.openBlock = keptBlock{endPosition: executed - 1, requests: make([]protocols.Request, 0, min(b.blockSize, 1024))}
	}
	if b.openBlock.requests == nil || b.openBlock.endPosition+1 != executed {
		b.openBlock = keptBlock{}
		return
	}
	plain := *r
	plain.Signed, plain.Auth = false, nil
	b.openBlock.requests, b.openBlock.endPosition = append(b.openBlock.requests, plain), executed
}

// retainedRequestsPerBlock limits the retained blocks when their sizes vary (see coalesce.go): their total number of
// requests is limited to this many times blockLog.maxBlocks. The limit is needed because all retained blocks are logged
// with every snapshot.
const retainedRequestsPerBlock = 4

// finishOpenBlock moves the open block, if there is one, to the complete blocks.
func (b *blockLog) finishOpenBlock() {
	if b.openBlock.requests == nil {
		return
	}
	// After a state transfer a replica may execute blocks again. Drop their earlier copies.
	n := len(b.completeBlocks)
	for n > 0 && b.completeBlocks[n-1].endPosition >= b.openBlock.endPosition {
		n--
	}
	clear(b.completeBlocks[n:])
	b.completeBlocks = appendBounded(b.completeBlocks[:n], b.maxBlocks+b.surplus, b.openBlock)
	b.limitBundles()
	for (uint64(len(b.openBlock.requests)) > b.blockSize || len(b.completeBlocks) > b.maxBlocks) &&
		b.openBlock.endPosition-b.completeBlocks[0].endPosition > retainedRequestsPerBlock*uint64(b.maxBlocks) {
		b.completeBlocks[0], b.completeBlocks = keptBlock{}, b.completeBlocks[1:]
	}
	b.openBlock = keptBlock{}
}

// retainRecentBlocks exempts the blocks signed within voteTimeout from the limits on the number of blocks and
// certificates. Quorum has a block for each request, and thousands of them can become final at once. They would be
// pruned before any reader had them. The limit on the retained requests still applies.
func (x *notary) retainRecentBlocks() {
	b, now := &x.blocks, x.env.Now()
	old := sort.Search(len(b.completeBlocks), func(i int) bool { return b.completeBlocks[i].voteDeadline > now })
	b.surplus = min(len(b.completeBlocks)-old, x.maxSurplus())
	x.certs.surplus = b.surplus
}

func (x *notary) maxSurplus() int {
	if !x.speculative || x.blocks.disabled || x.blocks.blockSize != 1 {
		return 0
	}
	const maxLoggedBlocks = 1 << 15 // half of what the decoder of a BlocksRecord accepts
	return max(min(retainedRequestsPerBlock*x.blocks.maxBlocks, maxLoggedBlocks)-x.blocks.maxBlocks, 0)
}

// setOwnVote stores this replica's CERTIFY with the block that has just ended.
func (b *blockLog) setOwnVote(m *Certify) {
	if n := len(b.completeBlocks); n > 0 && b.completeBlocks[n-1].endPosition == m.Applied {
		b.completeBlocks[n-1].ownVote = m
	}
}

// firstEndingFrom returns the oldest complete block that ends at or after a position, or nil.
func (b *blockLog) firstEndingFrom(position uint64) *keptBlock {
	i := sort.Search(len(b.completeBlocks), func(i int) bool { return b.completeBlocks[i].endPosition >= position })
	if i == len(b.completeBlocks) {
		return nil
	}
	return &b.completeBlocks[i]
}

// endingAfter returns the complete blocks that end after a position.
func (b *blockLog) endingAfter(position uint64) []keptBlock {
	i := sort.Search(len(b.completeBlocks), func(i int) bool { return b.completeBlocks[i].endPosition > position })
	return b.completeBlocks[i:]
}

func (b *blockLog) requestsEndingAt(end uint64) []protocols.Request {
	if k := b.firstEndingFrom(end); k != nil && k.endPosition == end {
		return k.requests
	}
	return nil
}

// maxSpan returns a bound on the requests in the complete blocks, in multiples of the block size.
func (b *blockLog) maxSpan() uint64 {
	switch {
	case b.disabled:
		return 0
	case b.blockSize == 1: // blocks of one request may follow coalesced blocks that have reached their limit
		return (retainedRequestsPerBlock + 1) * uint64(b.maxBlocks)
	}
	return uint64(b.maxBlocks)
}

// blocksUpTo returns the blocks to log with the state after index requests: the certified blocks up to that point, and
// the beginning of the block in progress there.
//
// If withUnsigned is true, it also returns the complete blocks that still await votes, with an empty list of signers.
// An epoch ends before the votes for its last blocks arrive, so the next epoch's members must sign those blocks.
// A faulty distributor can also leave a block without a certificate at most replicas for a while.
func (x *notary) blocksUpTo(index uint64, withUnsigned bool) (list []Block) {
	add := func(c Certificate, requests []protocols.Request) {
		for from := 0; from < len(requests); {
			n := countRequestsThatFit(requests[from:], maxBlockPieceBytes)
			list = append(list, Block{Certificate: c, From: uint32(from), Requests: requests[from : from+n]})
			from += n
		}
	}
	b := &x.blocks
	for _, k := range append(b.completeBlocks[:len(b.completeBlocks):len(b.completeBlocks)], b.openBlock) {
		begin := k.endPosition - uint64(len(k.requests))
		if c := x.certs.certificateAt(k.endPosition); k.endPosition <= index && c != nil {
			add(*c, k.requests)
		} else if m := k.ownVote; withUnsigned && m != nil && k.endPosition <= index && x.certs.lacks(k.endPosition) {
			add(Certificate{Applied: m.Applied, Block: m.Block, Root: m.Root, State: m.State}, k.requests)
		} else if begin < index && index < k.endPosition || k.endPosition == index {
			add(Certificate{}, k.requests[:index-begin])
		}
	}
	return newestBlocksWithin(list, maxLoggedBlockBytes)
}

// maxLoggedBlockBytes limits the operations of the blocks in one log record. The log rejects a record of 2 GiB, which
// long blocks of large operations could reach. A reader that needs an omitted block fetches the state instead.
const maxLoggedBlockBytes = 256 << 20

// newestBlocksWithin shortens a list of pieces to the newest whole blocks whose operations fit into limit bytes.
func newestBlocksWithin(pieces []Block, limit int64) []Block {
	first := len(pieces)
	for i := len(pieces) - 1; i >= 0; i-- {
		for _, r := range pieces[i].Requests {
			limit -= int64(len(r.Op))
		}
		if limit < 0 {
			break
		}
		if pieces[i].From == 0 {
			first = i
		}
	}
	clear(pieces[:first])
	return pieces[first:]
}

// restoreBlocks reloads the blocks and certificates that blocksUpTo returned for the log.
func (x *notary) restoreBlocks(list []Block) {
	b := &x.blocks
	if b.disabled {
		return
	}
	*b = blockLog{blockSize: b.blockSize, maxBlocks: b.maxBlocks}
	for i := range list {
		m := &list[i]
		if m.From == 0 {
			b.openBlock = keptBlock{}
		}
		b.openBlock.requests = append(b.openBlock.requests, m.Requests...)
		c := m.Certificate
		if c.Applied == 0 {
			b.openBlock.endPosition = x.exec.Executed()
			continue
		}
		b.openBlock.endPosition = c.Applied
		if uint64(len(b.openBlock.requests)) >= b.blockSize {
			b.completeBlocks, b.openBlock = append(b.completeBlocks, b.openBlock), keptBlock{}
			b.limitBundles()
			if len(c.Signers) > 0 {
				x.certs.retainedCerts = appendBounded(x.certs.retainedCerts, x.certs.capacity()+x.maxSurplus(), c)
				continue
			}
			m := &Certify{Applied: c.Applied, Block: c.Block, Root: c.Root, State: c.State}
			b.setOwnVote(m)
			x.unsignedReplayedVotes = appendBounded(x.unsignedReplayedVotes, int(x.certs.voteWindow()), m)
		}
	}
	if n := uint64(len(b.openBlock.requests)); n > 0 && n >= b.blockSize {
		// The last block is complete but has no certificate yet.
		b.completeBlocks, b.openBlock = append(b.completeBlocks, b.openBlock), keptBlock{}
		b.limitBundles()
	}
}

// onFetchBlock handles FETCH-BLOCK. It sends the oldest certified block after the requested position. If this replica
// has only a certificate, it sends that, so that the reader tries another replica. If no later block is certified, it
// does not respond. A request for the beginning of a block also subscribes the reader to the following blocks.
func (x *notary) onFetchBlock(from protocols.NodeID, m *FetchBlock) {
	i := x.cfg.Readers.Index(from)
	switch {
	case i < 0:
	case m.After == padding.Query:
		x.onPaddingQuery(from)
	case m.From == 0:
		x.subscribe(i, m.After)
		x.wantVotesForReader(m.After)
	default:
		if answer := x.blockAfter(m.After, m.From); answer.Certificate.Applied > 0 {
			x.sendBlock(from, &answer, x.budget.AllowReader)
		}
		x.wantVotesForReader(m.After)
	}
}

// rateLimit is a method of budget.Budget.
type rateLimit func(to protocols.NodeID, item budget.Item, size int) bool

// sendBlock sends a piece of a block if the reader's rate limit allows it, and reports whether it did. The piece's
// offset is rounded for that limit, so that a reader cannot disguise repeated requests by varying the offset slightly.
func (x *notary) sendBlock(to protocols.NodeID, m *Block, allow rateLimit) bool {
	requests, offset := x.blocks.requestsEndingAt(m.Certificate.Applied), 0
	for i := range min(uint64(m.From), uint64(len(requests))) {
		offset += len(requests[i].Op)
	}
	item := budget.Item{Tag: TagBlock, A: m.Certificate.Applied, B: uint64(offset / (maxBlockPieceBytes / 2))}
	if len(m.Requests) == 0 { // a certificate alone is not a copy of its block
		item.B = probeOffset
	}
	ok := allow(to, item, m.Msgsize())
	if ok {
		x.env.Send(to, m)
	}
	return ok
}

// blockAfter returns a piece of the oldest certified block that ends after the given position, starting at request
// from. If no such block is retained, it returns only a certificate, or the zero value if there is none.
func (x *notary) blockAfter(after uint64, from uint32) (answer Block) {
	kept := x.certs.retainedCerts
	for i := sort.Search(len(kept), func(i int) bool { return kept[i].Applied > after }); i < len(kept); i++ {
		c := &kept[i]
		requests := x.blocks.requestsEndingAt(c.Applied)
		if requests == nil {
			answer.Certificate = *c
			continue
		}
		answer = Block{Certificate: *c, From: from}
		if int64(from) < int64(len(requests)) {
			answer.Requests = requests[from:]
			answer.Requests = answer.Requests[:countRequestsThatFit(answer.Requests, maxBlockPieceBytes)]
		}
		break
	}
	return answer
}

// countRequestsThatFit returns the length of the longest prefix of requests whose operations fit in limit bytes. The
// first request always counts.
func countRequestsThatFit(requests []protocols.Request, limit int) int {
	n := 0
	for size := 0; n < len(requests); n++ {
		size += len(requests[n].Op)
		if size > limit && n > 0 {
			break
		}
	}
	return n
}

var errBlockMismatch = errors.New("block: its requests do not match the certificate")

// RequestDigests returns the leaves of a BlockTree. A forged request could be crafted to have the digest of an inner
// node. Such a request is mapped to a leaf that occurs in no block, so its proof fails.
func RequestDigests(h protocols.Hasher, requests []protocols.Request) []protocols.Digest {
	leaves := make([]protocols.Digest, len(requests))
	for i := range requests {
		leaves[i] = requests[i].Digest(h)
		if requests[i].Client == hashPrefixAsClientID {
			leaves[i] = hashInnerNode(h, new(protocols.Digest), &leaves[i])
		}
	}
	return leaves
}
