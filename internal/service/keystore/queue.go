// SPDX-License-Identifier: Apache-2.0

package keystore

import (
	"hash/crc32"
	"io"

	"github.com/edgebft/edgebft/internal/system/disk"
)

// A full block ends with a link: the number of its queue's next block, and a checksum.
const linkSize = 4 + crc32.Size

// blocks allocates the space after the journal.
type blocks struct {
	file           disk.File
	base, capacity uint64 // capacity excludes the link
	count          uint32
	free           []uint32
}

func (b *blocks) offset(block uint32) uint64 { return b.base + uint64(block)*(b.capacity+linkSize) }

func (b *blocks) allocate() (block uint32) {
	if len(b.free) > 0 {
		block, b.free = b.free[0], b.free[1:]
		return block
	}
	b.count++
	return b.count - 1
}

// reserve marks the blocks of the queues as used, and all others as free.
func (b *blocks) reserve(queues []queue) {
	used := make(map[uint32]bool)
	for _, q := range queues {
		for _, block := range q.chain {
			used[block], b.count = true, max(b.count, block+1)
		}
	}
	for block := range b.count {
		if !used[block] {
			b.free = append(b.free, block)
		}
	}
}

// bounds delimit a queue's content within all bytes that were ever pushed.
type bounds struct {
	Start, End       uint64
	StartSum, EndSum uint32 // checksums of the bytes before these offsets
}

// queue is a FIFO of bytes in a linked list of blocks. Only flush writes to the file.
type queue struct {
	bounds
	blocks  *blocks
	chain   []uint32 // the last block is not full
	dropped uint64   // number of blocks that preceded chain
	tail    []byte   // not yet flushed
}

// loadQueue follows the links from the block that contains the start.
func loadQueue(b *blocks, at bounds, block uint32) (queue, error) {
	q := queue{bounds: at, blocks: b, chain: []uint32{block}, dropped: at.Start / b.capacity}
	link := make([]byte, linkSize)
	for end := (q.dropped + 1) * b.capacity; end <= q.End; end += b.capacity {
		if err := readFull(b.file, link, b.offset(block)+b.capacity); err != nil {
			return q, err
		} else if !isSealed(link, end) {
			return q, corrupt("invalid link in block %d", block)
		}
		block = bigEndian.Uint32(link)
		q.chain = append(q.chain, block)
	}
	if q.size() == 0 {
		return q, nil
	}
	_, err := q.ReadAt(link[:1], int64(q.End-1)) // detects truncation
	return q, err
}

func (q *queue) size() uint64 { return q.End - q.Start }

func (q *queue) push(data []byte) {
	q.tail = append(q.tail, data...)
	q.End, q.EndSum = q.End+uint64(len(data)), checksum(q.EndSum, data)
}

// pop removes data, which must be the first bytes of the queue.
func (q *queue) pop(data []byte) {
	q.Start, q.StartSum = q.Start+uint64(len(data)), checksum(q.StartSum, data)
}

func (q *queue) clear() { q.Start, q.StartSum = q.End, q.EndSum }

// locate returns the file offset of a queue offset, and the bytes from there to the block's link.
func (q *queue) locate(at uint64) (offset, room uint64) {
	capacity := q.blocks.capacity
	return q.blocks.offset(q.chain[at/capacity-q.dropped]) + at%capacity, capacity - at%capacity
}

// ReadAt implements io.ReaderAt.
func (q *queue) ReadAt(data []byte, from int64) (int, error) {
	at, rest, flushed := uint64(from), data, q.End-uint64(len(q.tail))
	if at < q.Start || at+uint64(len(data)) > q.End {
		return 0, corrupt("%d bytes at %d are outside their queue", len(data), at)
	}
	for len(rest) > 0 && at < flushed {
		offset, room := q.locate(at)
		n := min(room, flushed-at, uint64(len(rest)))
		if err := readFull(q.blocks.file, rest[:n], offset); err != nil {
			return 0, err
		}
		at, rest = at+n, rest[n:]
	}
	if len(rest) > 0 {
		copy(rest, q.tail[at-flushed:])
	}
	return len(data), nil
}

func (q *queue) readerFrom(at uint64) io.Reader {
	return io.NewSectionReader(q, int64(at), int64(q.End-at))
}

// scan passes the content to visit in pieces of up to 1 MiB, and then verifies its checksum.
func (q *queue) scan(visit func([]byte)) error {
	sum, piece := q.StartSum, make([]byte, min(q.size(), 1<<20))
	for at := q.Start; at < q.End; at += uint64(len(piece)) {
		piece = piece[:min(uint64(len(piece)), q.End-at)]
		if _, err := q.ReadAt(piece, int64(at)); err != nil {
			return err
		}
		sum = checksum(sum, piece)
		visit(piece)
	}
	if sum != q.EndSum {
		return corrupt("wrong checksum of the queue that starts in block %d", q.chain[0])
	}
	return nil
}

// flush writes the tail, and returns the blocks that the queue no longer needs. Earlier copies of q stay readable.
func (q *queue) flush() (unused []uint32, err error) {
	for len(q.tail) > 0 {
		at := q.End - uint64(len(q.tail))
		offset, room := q.locate(at)
		n := min(room, uint64(len(q.tail)))
		data := q.tail[:n:n]
		if n == room {
			next := q.blocks.allocate()
			q.chain = append(q.chain, next)
			data = append(data, seal(bigEndian.AppendUint32(nil, next), at+n)...)
		}
		if err := writePages(q.blocks.file, data, offset); err != nil {
			return nil, err
		}
		q.tail = q.tail[n:]
	}
	n := q.Start/q.blocks.capacity - q.dropped
	unused, q.chain, q.dropped, q.tail = q.chain[:n], q.chain[n:], q.dropped+n, nil
	return unused, nil
}
