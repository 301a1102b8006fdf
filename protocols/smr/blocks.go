// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"errors"
	"sort"

	"github.com/edgebft/edgebft/internal/consensus/budget"
	"github.com/edgebft/edgebft/internal/consensus/padding"
	"github.com/edgebft/edgebft/protocols"
)

// pieceBytes is how much of operations a BLOCK has, but for the last one of them.
const pieceBytes = 256 << 10

// blockLog keeps the requests of the last blocks for readers: as many as a replica keeps
// certificates, and those that may still get one. Memory: the requests of at most that many blocks
// and of one that is not finished.
type blockLog struct {
	every uint64 // requests per block; 0 is none
	most  int    // complete blocks kept
	off   bool
	kept  []keptBlock // ascending
	open  keptBlock   // not finished; end is how far it goes
}

type keptBlock struct {
	end      uint64 // number of requests of the history up to here
	requests []protocols.Request
	said     *Certify // by this replica, at the end of the block; nil if it got the block with a certificate
}

// extend appends a request to the open block, or opens a block with its first request. A block that a state transfer has
// interrupted is not kept; another replica has it.
func (b *blockLog) extend(r *protocols.Request, executed uint64, first bool) {
	if first && !b.off {
		b.open = keptBlock{end: executed - 1, requests: make([]protocols.Request, 0, min(b.every, 1024))}
	}
	if b.open.requests == nil || b.open.end+1 != executed {
		b.open = keptBlock{}
		return
	}
	plain := *r
	plain.Signed, plain.Auth = false, nil
	b.open.requests, b.open.end = append(b.open.requests, plain), executed
}

// keptPerBlock limits the history of coalesced blocks, which is logged with every snapshot, to so many requests for each
// block that may be kept.
const keptPerBlock = 4

// finish keeps the open block, if there is one.
func (b *blockLog) finish() {
	if b.open.requests == nil {
		return
	}
	// After a transfer a replica may execute once more what it had executed.
	n := len(b.kept)
	for n > 0 && b.kept[n-1].end >= b.open.end {
		n--
	}
	clear(b.kept[n:])
	b.kept = pushOut(b.kept[:n], b.most, b.open)
	for uint64(len(b.open.requests)) > b.every && b.open.end-b.kept[0].end > keptPerBlock*uint64(b.most) {
		b.kept[0], b.kept = keptBlock{}, b.kept[1:]
	}
	b.open = keptBlock{}
}

// note keeps what this replica says of the block that has just ended.
func (b *blockLog) note(m *Certify) {
	if n := len(b.kept); n > 0 && b.kept[n-1].end == m.Applied {
		b.kept[n-1].said = m
	}
}

func (b *blockLog) at(end uint64) []protocols.Request {
	if i := sort.Search(len(b.kept), func(i int) bool { return b.kept[i].end >= end }); i < len(b.kept) && b.kept[i].end == end {
		return b.kept[i].requests
	}
	return nil
}

// blocksUpTo returns the certified blocks up to an index of the history, and the requests of the one
// that it is in, to be logged. Where an epoch ends, the votes for its last blocks come too late. Those blocks have a certificate without
// signers then, and the members of the next epoch sign them.
func (x *notary) blocksUpTo(index uint64, ends bool) (list []Block) {
	add := func(c Certificate, requests []protocols.Request) {
		for from := 0; from < len(requests); {
			n := fitting(requests[from:], pieceBytes)
			list = append(list, Block{Certificate: c, From: uint32(from), Requests: requests[from : from+n]})
			from += n
		}
	}
	b := &x.blocks
	for _, k := range append(b.kept[:len(b.kept):len(b.kept)], b.open) {
		begin := k.end - uint64(len(k.requests))
		if c := x.certs.at(k.end); k.end <= index && c != nil {
			add(*c, k.requests)
		} else if m := k.said; ends && m != nil && k.end <= index && k.end > x.certs.last() {
			add(Certificate{Applied: m.Applied, Block: m.Block, Root: m.Root, State: m.State}, k.requests)
		} else if begin < index && index < k.end || k.end == index {
			add(Certificate{}, k.requests[:index-begin])
		}
	}
	return list
}

// recallBlocks takes back what was logged.
func (x *notary) recallBlocks(list []Block) {
	b := &x.blocks
	if b.off {
		return
	}
	*b = blockLog{every: b.every, most: b.most}
	for i := range list {
		m := &list[i]
		if m.From == 0 {
			b.open = keptBlock{}
		}
		b.open.requests = append(b.open.requests, m.Requests...)
		c := m.Certificate
		if c.Applied == 0 {
			b.open.end = x.exec.Executed()
		} else if b.open.end = c.Applied; uint64(len(b.open.requests)) >= b.every {
			b.kept, b.open = append(b.kept, b.open), keptBlock{}
			if len(c.Signers) > 0 {
				x.certs.kept = append(x.certs.kept, c)
				continue
			}
			m := &Certify{Applied: c.Applied, Block: c.Block, Root: c.Root, State: c.State}
			b.note(m)
			x.replayed = pushOut(x.replayed, int(x.certs.span()), m)
		}
	}
	if n := uint64(len(b.open.requests)); n > 0 && n >= b.every { // complete, without a certificate yet
		b.kept, b.open = append(b.kept, b.open), keptBlock{}
	}
}

// onFetchBlock answers a reader with the oldest block in question that this replica has together
// with its certificate. If it has the certificate only, it sends that, so that the reader asks another
// replica. If nothing is certified it does not answer. A client that reads gets the blocks behind that one, too, as soon as
// they are certified: somebody waits for the transactions in them.
func (x *notary) onFetchBlock(from protocols.NodeID, m *FetchBlock) {
	i := x.cfg.Readers.Index(from)
	switch {
	case i < 0:
	case m.After == padding.Query:
		x.onPaddingQuery(from)
	case from.IsClient() && m.From == 0:
		x.streams[i] = stream{sent: m.After, most: m.After + streamAhead*x.opt.Block}
		x.stream(i)
	default:
		if answer := x.blockAfter(m.After, m.From); answer.Certificate.Applied > 0 {
			x.sendBlock(from, &answer)
		}
	}
}

// sendBlock sends a piece of a block if the budget of the reader allows it, and reports whether it did. Pieces that
// begin close to each other count as the same item.
func (x *notary) sendBlock(to protocols.NodeID, m *Block) bool {
	requests, offset := x.blocks.at(m.Certificate.Applied), 0
	for i := range min(uint64(m.From), uint64(len(requests))) {
		offset += len(requests[i].Op)
	}
	item := budget.Item{Tag: TagBlock, A: m.Certificate.Applied, B: uint64(offset / (pieceBytes / 2))}
	ok := x.budget.AllowReader(to, item, m.Msgsize())
	if ok {
		x.env.Send(to, m)
	}
	return ok
}

// blockAfter returns the oldest block that ends after so many requests, from one of its requests on, or a certificate without
// requests, or nothing.
func (x *notary) blockAfter(after uint64, from uint32) (answer Block) {
	kept := x.certs.kept
	for i := sort.Search(len(kept), func(i int) bool { return kept[i].Applied > after }); i < len(kept); i++ {
		c := &kept[i]
		requests := x.blocks.at(c.Applied)
		if requests == nil {
			answer.Certificate = *c
			continue
		}
		answer = Block{Certificate: *c, From: from}
		if int64(from) < int64(len(requests)) {
			answer.Requests = requests[from:]
			answer.Requests = answer.Requests[:fitting(answer.Requests, pieceBytes)]
		}
		break
	}
	return answer
}

// stream is what a client that reads is still to get.
type stream struct {
	sent, most uint64 // requests of the history
}

// streamAhead is how many blocks a client gets before it has to ask again.
const streamAhead = 256

// stream sends a client the blocks that have been certified.
func (x *notary) stream(i int) {
	for s := &x.streams[i]; s.sent < s.most; {
		b := x.blockAfter(s.sent, 0)
		at := b.Certificate.Applied
		if at == 0 || len(b.Requests) == 0 && at > x.final() {
			return // until there is more
		}
		if !x.sendBlock(x.cfg.Readers[i], &b) {
			return // the next certificate or question resumes the stream
		}
		if uint64(len(b.Requests)) < x.opt.Block { // it asks for the rest, or another replica
			s.most = 0
		}
		s.sent = at
	}
}

// streamAll tells all clients that read of a new certificate.
func (x *notary) streamAll() {
	for i := range x.streams {
		x.stream(i)
	}
}

// fitting is how many of the requests, one at least, have no more than so many bytes of
// operations.
func fitting(requests []protocols.Request, limit int) int {
	n := 0
	for size := 0; n < len(requests); n++ {
		if size += len(requests[n].Op); size > limit && n > 0 {
			break
		}
	}
	return n
}

var errOtherBlock = errors.New("block: its requests do not match the certificate")

// RequestDigests returns the leaves of a BlockTree. A forged request that could have the digest of an inner node gets
// a leaf that is in no block.
func RequestDigests(h protocols.Hasher, requests []protocols.Request) []protocols.Digest {
	leaves := make([]protocols.Digest, len(requests))
	for i := range requests {
		leaves[i] = requests[i].Digest(h)
		if requests[i].Client == blockDomainClient {
			leaves[i] = blockNode(h, new(protocols.Digest), &leaves[i])
		}
	}
	return leaves
}
