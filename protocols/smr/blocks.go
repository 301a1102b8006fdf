// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"errors"
	"sort"

	"github.com/edgebft/edgebft/internal/consensus/budget"
	"github.com/edgebft/edgebft/internal/consensus/padding"
	"github.com/edgebft/edgebft/protocols"
)

// maxPieceBytes bounds the total size of the operations in one BLOCK or BatchesRecord. A single larger operation is
// sent alone.
const maxPieceBytes = 256 << 10

// blockLog retains the requests of recent blocks for readers: one block per retained certificate, plus the blocks that
// may still be certified. It holds at most maxBlocks complete blocks and one open block.
type blockLog struct {
	blockSize uint64 // requests per block; 0 disables blocks
	maxBlocks int    // maximum length of kept
	disabled  bool
	kept      []keptBlock // complete blocks, oldest first
	open      keptBlock   // the unfinished block
}

type keptBlock struct {
	end      uint64 // position of the block's last request in the history
	requests []protocols.Request
	ownVote  *Certify // this replica's CERTIFY; nil if the block was restored with a certificate
}

// extend appends a request to the open block, or opens a block with its first request. A block that a state transfer
// has interrupted is not kept; another replica has it.
func (b *blockLog) extend(r *protocols.Request, executed uint64, first bool) {
	if first && !b.disabled {
		b.open = keptBlock{end: executed - 1, requests: make([]protocols.Request, 0, min(b.blockSize, 1024))}
	}
	if b.open.requests == nil || b.open.end+1 != executed {
		b.open = keptBlock{}
		return
	}
	plain := *r
	plain.Signed, plain.Auth = false, nil
	b.open.requests, b.open.end = append(b.open.requests, plain), executed
}

// retainedRequestsPerBlock limits the retained coalesced blocks to this many requests per block of blockLog.maxBlocks,
// because they are logged with every snapshot.
const retainedRequestsPerBlock = 4

// finish moves the open block, if there is one, to the complete blocks.
func (b *blockLog) finish() {
	if b.open.requests == nil {
		return
	}
	// After a state transfer a replica may execute blocks again. Drop their earlier copies.
	n := len(b.kept)
	for n > 0 && b.kept[n-1].end >= b.open.end {
		n--
	}
	clear(b.kept[n:])
	b.kept = appendBounded(b.kept[:n], b.maxBlocks, b.open)
	for uint64(len(b.open.requests)) > b.blockSize && b.open.end-b.kept[0].end > retainedRequestsPerBlock*uint64(b.maxBlocks) {
		b.kept[0], b.kept = keptBlock{}, b.kept[1:]
	}
	b.open = keptBlock{}
}

// setOwnVote stores this replica's CERTIFY with the block that has just ended.
func (b *blockLog) setOwnVote(m *Certify) {
	if n := len(b.kept); n > 0 && b.kept[n-1].end == m.Applied {
		b.kept[n-1].ownVote = m
	}
}

func (b *blockLog) endingAt(end uint64) []protocols.Request {
	if i := sort.Search(len(b.kept), func(i int) bool { return b.kept[i].end >= end }); i < len(b.kept) &&
		b.kept[i].end == end {
		return b.kept[i].requests
	}
	return nil
}

// blocksUpTo returns the blocks to log with the state at index: the certified blocks up to index, and the partial block
// that contains it. At the end of an epoch, the votes for the last blocks arrive too late. With withUnsigned, such
// blocks are included with a certificate without signers, so that the next epoch's members can sign them.
func (x *notary) blocksUpTo(index uint64, withUnsigned bool) (list []Block) {
	add := func(c Certificate, requests []protocols.Request) {
		for from := 0; from < len(requests); {
			n := countFitting(requests[from:], maxPieceBytes)
			list = append(list, Block{Certificate: c, From: uint32(from), Requests: requests[from : from+n]})
			from += n
		}
	}
	b := &x.blocks
	for _, k := range append(b.kept[:len(b.kept):len(b.kept)], b.open) {
		begin := k.end - uint64(len(k.requests))
		if c := x.certs.at(k.end); k.end <= index && c != nil {
			add(*c, k.requests)
		} else if m := k.ownVote; withUnsigned && m != nil && k.end <= index && k.end > x.certs.lastCertified() {
			add(Certificate{Applied: m.Applied, Block: m.Block, Root: m.Root, State: m.State}, k.requests)
		} else if begin < index && index < k.end || k.end == index {
			add(Certificate{}, k.requests[:index-begin])
		}
	}
	return list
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
			b.open = keptBlock{}
		}
		b.open.requests = append(b.open.requests, m.Requests...)
		c := m.Certificate
		if c.Applied == 0 {
			b.open.end = x.exec.Executed()
		} else if b.open.end = c.Applied; uint64(len(b.open.requests)) >= b.blockSize {
			b.kept, b.open = append(b.kept, b.open), keptBlock{}
			if len(c.Signers) > 0 {
				x.certs.kept = append(x.certs.kept, c)
				continue
			}
			m := &Certify{Applied: c.Applied, Block: c.Block, Root: c.Root, State: c.State}
			b.setOwnVote(m)
			x.replayed = appendBounded(x.replayed, int(x.certs.voteWindow()), m)
		}
	}
	if n := uint64(len(b.open.requests)); n > 0 && n >= b.blockSize { // complete, without a certificate yet
		b.kept, b.open = append(b.kept, b.open), keptBlock{}
	}
}

// onFetchBlock handles FETCH-BLOCK. It sends the oldest certified block after the requested position. If this replica
// has only a certificate, it sends that, so that the reader tries another replica. If no later block is certified, it
// does not respond. A reader that is a client is also sent the following blocks as soon as they are certified, because
// its users are waiting for their transactions.
func (x *notary) onFetchBlock(from protocols.NodeID, m *FetchBlock) {
	i := x.cfg.Readers.Index(from)
	switch {
	case i < 0:
	case m.After == padding.Query:
		x.onPaddingQuery(from)
	case from.IsClient() && m.From == 0:
		x.streams[i] = blockStream{sentUpTo: m.After, limit: m.After + streamAhead*x.opt.Block}
		x.pushBlocks(i)
	default:
		if answer := x.blockAfter(m.After, m.From); answer.Certificate.Applied > 0 {
			x.sendBlock(from, &answer)
		}
	}
}

// sendBlock sends a piece of a block if the reader's budget allows it, and reports whether it did. The budget treats
// pieces with nearby offsets as repeats of one piece.
func (x *notary) sendBlock(to protocols.NodeID, m *Block) bool {
	requests, offset := x.blocks.endingAt(m.Certificate.Applied), 0
	for i := range min(uint64(m.From), uint64(len(requests))) {
		offset += len(requests[i].Op)
	}
	item := budget.Item{Tag: TagBlock, A: m.Certificate.Applied, B: uint64(offset / (maxPieceBytes / 2))}
	ok := x.budget.AllowReader(to, item, m.Msgsize())
	if ok {
		x.env.Send(to, m)
	}
	return ok
}

// blockAfter returns a piece of the oldest certified block that ends after the given position, starting at request
// from. If no such block is retained, it returns only a certificate, or the zero value if there is none.
func (x *notary) blockAfter(after uint64, from uint32) (answer Block) {
	kept := x.certs.kept
	for i := sort.Search(len(kept), func(i int) bool { return kept[i].Applied > after }); i < len(kept); i++ {
		c := &kept[i]
		requests := x.blocks.endingAt(c.Applied)
		if requests == nil {
			answer.Certificate = *c
			continue
		}
		answer = Block{Certificate: *c, From: from}
		if int64(from) < int64(len(requests)) {
			answer.Requests = requests[from:]
			answer.Requests = answer.Requests[:countFitting(answer.Requests, maxPieceBytes)]
		}
		break
	}
	return answer
}

// blockStream is a reading client's subscription to newly certified blocks.
type blockStream struct {
	sentUpTo, limit uint64 // positions in the history
}

// streamAhead is the number of blocks that are pushed to a client per FETCH-BLOCK.
const streamAhead = 256

// pushBlocks sends newly certified blocks to reader i.
func (x *notary) pushBlocks(i int) {
	for s := &x.streams[i]; s.sentUpTo < s.limit; {
		b := x.blockAfter(s.sentUpTo, 0)
		at := b.Certificate.Applied
		if at == 0 || len(b.Requests) == 0 && at > x.finalCount() {
			return // the next block is not available yet
		}
		if !x.sendBlock(x.cfg.Readers[i], &b) {
			return // the next certificate or FETCH-BLOCK resumes the stream
		}
		if uint64(len(b.Requests)) < x.opt.Block { // the reader must fetch the rest of this block itself
			s.limit = 0
		}
		s.sentUpTo = at
	}
}

// pushBlocksToAll sends newly certified blocks to all subscribed readers.
func (x *notary) pushBlocksToAll() {
	for i := range x.streams {
		x.pushBlocks(i)
	}
}

// countFitting returns the length of the longest prefix of requests whose operations fit in limit bytes. The first
// request always counts.
func countFitting(requests []protocols.Request, limit int) int {
	n := 0
	for size := 0; n < len(requests); n++ {
		if size += len(requests[n].Op); size > limit && n > 0 {
			break
		}
	}
	return n
}

var errBlockMismatch = errors.New("block: its requests do not match the certificate")

// RequestDigests returns the leaves of a BlockTree. A forged request that could have the digest of an inner node gets
// a leaf that is in no block.
func RequestDigests(h protocols.Hasher, requests []protocols.Request) []protocols.Digest {
	leaves := make([]protocols.Digest, len(requests))
	for i := range requests {
		leaves[i] = requests[i].Digest(h)
		if requests[i].Client == blockDomainClient {
			leaves[i] = hashInnerNode(h, new(protocols.Digest), &leaves[i])
		}
	}
	return leaves
}
