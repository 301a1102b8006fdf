// SPDX-License-Identifier: Apache-2.0

package keystore

import (
	"hash/crc32"
	"io"

	"github.com/edgebft/edgebft/internal/base/disk"
)

// A full block ends with a link: the number of its queue's next block, and a checksum.
const blockLinkSize = 4 + crc32.Size

// blockAllocator manages the fixed-size blocks that follow the journal in the file.
type blockAllocator struct {
	file                            disk.File
	firstBlockOffset, blockCapacity uint64 // capacity excludes the link
	blockCount                      uint32
	free                            []uint32
}

func (b *blockAllocator) offset(block uint32) uint64 {
	return b.firstBlockOffset + uint64(block)*(b.blockCapacity+blockLinkSize)
}

func (b *blockAllocator) allocate() (block uint32) {
	if len(b.free) > 0 {
		block, b.free = b.free[0], b.free[1:]
		return block
	}
	b.blockCount++
	return b.blockCount - 1
}

// reserve marks the blocks of the queues as used, and all others as free.
func (b *blockAllocator) reserve(queues []queue) {
	used := make(map[uint32]bool)
	for _, q := range queues {
		for _, block := range q.blockNumbers {
			used[block], b.blockCount = true, max(b.blockCount, block+1)
		}
	}
	for block := range b.blockCount {
		if !used[block] {
			b.free = append(b.free, block)
		}
	}
}

// bounds holds the start and end of a queue's content. Both are offsets into the sequence of all bytes ever pushed.
type bounds struct {
	Start, End       uint64
	StartSum, EndSum uint32 // checksums of the bytes before these offsets
}

// queue is a FIFO of bytes in a linked list of blocks. Only flush writes to the file.
type queue struct {
	bounds
	allocator         *blockAllocator
	blockNumbers      []uint32 // the queue's block numbers, in order; the last block is never full
	droppedBlockCount uint64   // number of blocks removed from the front of the chain
	tail              []byte   // not yet flushed
}

// loadQueue rebuilds a queue's list of blocks by following their links, beginning at the queue's first block.
func loadQueue(b *blockAllocator, at bounds, block uint32) (queue, error) {
	q := queue{bounds: at, allocator: b, blockNumbers: []uint32{block}, droppedBlockCount: at.Start / b.blockCapacity}
	link := make([]byte, blockLinkSize)
	for end := (q.droppedBlockCount + 1) * b.blockCapacity; end <= q.End; end += b.blockCapacity {
		if err := readFull(b.file, link, b.offset(block)+b.blockCapacity); err != nil {
			return q, err
		} else if !hasValidChecksum(link, end) {
			return q, corruptionErrorf("invalid link in block %d", block)
		}
		block = bigEndian.Uint32(link)
		q.blockNumbers = append(q.blockNumbers, block)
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

// locate maps a queue offset to a file offset. It also returns the number of data bytes that remain in that block.
func (q *queue) locate(at uint64) (offset, room uint64) {
	capacity := q.allocator.blockCapacity
	return q.allocator.offset(q.blockNumbers[at/capacity-q.droppedBlockCount]) + at%capacity, capacity - at%capacity
}

// ReadAt implements io.ReaderAt.
func (q *queue) ReadAt(data []byte, from int64) (int, error) {
	at, rest, flushed := uint64(from), data, q.End-uint64(len(q.tail))
	if at < q.Start || at+uint64(len(data)) > q.End {
		return 0, corruptionErrorf("%d bytes at %d are outside their queue", len(data), at)
	}
	for len(rest) > 0 && at < flushed {
		offset, room := q.locate(at)
		n := min(room, flushed-at, uint64(len(rest)))
		if err := readFull(q.allocator.file, rest[:n], offset); err != nil {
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
		return corruptionErrorf("wrong checksum of the queue that starts in block %d", q.blockNumbers[0])
	}
	return nil
}

// flush writes the buffered bytes (q.tail) to the file, and returns the blocks that the queue no longer needs. Copies
// of q that were made before the call stay readable.
func (q *queue) flush() (unused []uint32, err error) {
	for len(q.tail) > 0 {
		at := q.End - uint64(len(q.tail))
		offset, room := q.locate(at)
		n := min(room, uint64(len(q.tail)))
		data := q.tail[:n:n]
		if n == room {
			next := q.allocator.allocate()
			q.blockNumbers = append(q.blockNumbers, next)
			data = append(data, appendChecksum(bigEndian.AppendUint32(nil, next), at+n)...)
		}
		if err := writePages(q.allocator.file, data, offset); err != nil {
			return nil, err
		}
		q.tail = q.tail[n:]
	}
	n := q.Start/q.allocator.blockCapacity - q.droppedBlockCount
	unused, q.blockNumbers, q.droppedBlockCount, q.tail = q.blockNumbers[:n], q.blockNumbers[n:], q.droppedBlockCount+n, nil
	return unused, nil
}
