// SPDX-License-Identifier: Apache-2.0

package node

import (
	"encoding/binary"
	"sync"

	"github.com/edgebft/edgebft/protocols"
)

// BlockLength is the number of positions of the total order that one Block covers.
const BlockLength = 256

// Limits on the execution history that a replica keeps. The oldest entries are evicted first. The load generator, which
// compares the replicas' histories, polls often enough to miss no entry.
const (
	maxBlocks              = 1 << 15
	maxRoots               = 256
	maxViews               = 256
	maxTentativeExecutions = 1 << 16
)

// Block describes a replica's executions at the positions From+1 to To. Replicas that agree have equal blocks. The
// first block of an incarnation may begin in the middle of the other replicas' block.
type Block struct {
	From uint64 `json:"from"`
	To   uint64 `json:"to"`
	// Hash covers the requests and their positions. It is a sum, so subtracting the hash of a prefix gives the hash of
	// the rest.
	Hash uint64 `json:"hash"`
	// Life is the highest client incarnation with requests in the block. Sum is the order-independent sum of that
	// incarnation's request hashes.
	Life uint32 `json:"life"`
	Sum  uint64 `json:"sum"`
	// Late counts the requests that were executed after a request of a higher incarnation.
	Late uint64 `json:"late,omitempty"`
}

// add appends an execution to the block, at the position To+1.
func (b *Block) add(e execution) {
	b.To++
	b.Hash += mixBits(e.hash ^ mixBits(b.To))
	switch {
	case e.isReconfiguration:
	case e.incarnation > b.Life:
		b.Life, b.Sum = e.incarnation, e.hash
	case e.incarnation == b.Life:
		b.Sum += e.hash
	default:
		b.Late++
	}
}

// execution is an executed request, with its client's incarnation.
type execution struct {
	hash        uint64
	incarnation uint32
	// isReconfiguration marks a reconfiguration request, which is not part of any load.
	isReconfiguration bool
}

// LifeOf extracts the client's incarnation from a request's timestamp.
func LifeOf(timestamp uint64) uint32 { return uint32(timestamp >> 32) }

// Root is the state root at a position of the total order, in hexadecimal.
type Root struct {
	At   uint64 `json:"at"`
	Root string `json:"root"`
}

// blockHashVersion is the value of Order.Form that this release reports.
const blockHashVersion = 1

// View describes a view that a protocol instance has entered.
type View struct {
	Path string `json:"path"`
	View uint64 `json:"view"`
}

// Order is the execution order of a replica, served at /order.
type Order struct {
	// Began is the process's start time in Unix nanoseconds. The report excludes executions of earlier incarnations.
	Began int64 `json:"began"`
	// The field Form is the version of the block hash algorithm; only blocks of equal Form can be compared. Older
	// releases omit the field, so it reads as 0, and they compute different hashes.
	Form int `json:"form"`
	// Next is the serial number of the block that will follow the list Blocks. That list starts at the serial number that
	// the caller requested.
	Next   uint64  `json:"next"`
	Blocks []Block `json:"blocks"`
	// The field Open is the block being filled. After a restart or state transfer it may start between block boundaries,
	// because the replica has no record of the executions up to From.
	Open Block `json:"open"`
	// Tail holds the executions that come after the block Open and may still be rolled back. If Tail is not empty, the
	// field Ahead holds the executions of both Open and Tail, split at block boundaries.
	Tail  Block   `json:"tail"`
	Ahead []Block `json:"ahead,omitempty"`
	// Roots holds the latest state roots. Views holds the latest views, excluding the initial view.
	Roots []Root `json:"roots"`
	Views []View `json:"views"`
	// Switches are the latest instance switches of a composition. Releases up to 0.3 report none.
	Switches []Switch `json:"switches,omitempty"`
	// Breaches counts executions that skip or repeat a position. Breach describes the first such execution.
	Breaches uint64 `json:"breaches"`
	Breach   string `json:"breach,omitempty"`
	// Lost is true if blocks are missing because the speculative executions exceeded the number that the replica keeps
	// (maxTentativeExecutions).
	Lost bool `json:"lost"`
}

// RequestHash returns the value that one execution of a request adds to Block.Sum. It is not cryptographic: it detects
// bugs, not forgeries.
func RequestHash(client protocols.NodeID, timestamp uint64, digest protocols.Digest) uint64 {
	h := mixBits(uint64(uint32(client)) ^ 0x6f72646572)
	h = mixBits(h ^ timestamp)
	for i := 0; i+8 <= len(digest); i += 8 {
		h = mixBits(h ^ binary.LittleEndian.Uint64(digest[i:]))
	}
	return h
}

// mixBits is a bijection of 64 bits in which every input bit affects all output bits.
func mixBits(h uint64) uint64 {
	h ^= h >> 32
	h *= 0xd6e8feb86659fd93
	h ^= h >> 32
	h *= 0xd6e8feb86659fd93
	return h ^ h>>32
}

// executionOrderLog records the executions of a replica as blocks. Each block's hash is independent of the other
// blocks, so a replica that missed part of the order can still be compared on the remaining blocks.
type executionOrderLog struct {
	mu            sync.Mutex
	speculative   bool
	lastPosition  uint64 // last executed position
	finalPosition uint64 // last position that cannot be rolled back
	// tentative holds the executions that come after openBlock and may still be rolled back.
	tentative           []execution
	openBlock           Block
	blocks              []Block
	firstBlockSerial    uint64 // serial number of blocks[0]
	orderViolationCount uint64
	firstOrderViolation string
	hasLostBlocks       bool
}

// recordExecution records an execution.
func (o *executionOrderLog) recordExecution(ev *protocols.Event) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if ev.Index != o.lastPosition+1 {
		if o.orderViolationCount++; o.firstOrderViolation == "" {
			o.firstOrderViolation = "executes position " + formatDecimal(ev.Index) + " after " + formatDecimal(o.lastPosition)
		}
		o.skipTo(max(ev.Index, 1) - 1)
	}
	o.lastPosition = ev.Index
	e := execution{RequestHash(ev.Client, ev.Timestamp, ev.Digest), LifeOf(ev.Timestamp), ev.Client >= FirstOperator}
	if !o.speculative {
		o.finalPosition = o.lastPosition
		o.appendFinal(e)
		return
	}
	if len(o.tentative) >= maxTentativeExecutions {
		o.hasLostBlocks = true
		o.beginBlock(o.openBlock.To + maxTentativeExecutions/2)
		o.tentative = append(o.tentative[:0], o.tentative[maxTentativeExecutions/2:]...)
	}
	o.tentative = append(o.tentative, e)
}

// appendFinal appends the next final execution to the open block.
func (o *executionOrderLog) appendFinal(e execution) {
	o.openBlock.add(e)
	if o.openBlock.To%BlockLength != 0 {
		return
	}
	if len(o.blocks) == maxBlocks {
		o.firstBlockSerial += maxBlocks / 2
		o.blocks = append(o.blocks[:0], o.blocks[maxBlocks/2:]...)
	}
	o.blocks = append(o.blocks, o.openBlock)
	o.beginBlock(o.openBlock.To)
}

// beginBlock opens a new block after the given position.
func (o *executionOrderLog) beginBlock(at uint64) { o.openBlock = Block{From: at, To: at} }

// rollBackTo discards the executions after index. Rolling back a final execution is recorded as an order violation.
func (o *executionOrderLog) rollBackTo(index uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	switch {
	case index >= o.lastPosition:
	case index < o.finalPosition:
		if o.orderViolationCount++; o.firstOrderViolation == "" {
			o.firstOrderViolation = "rolls back to position " + formatDecimal(index) + ", though " + formatDecimal(o.finalPosition) + " is final"
		}
		o.skipTo(index)
	case index < o.openBlock.To: // the rollback goes further back than the retained executions
		o.lastPosition, o.tentative = index, o.tentative[:0]
		o.beginBlock(index)
	default:
		o.lastPosition, o.tentative = index, o.tentative[:index-o.openBlock.To]
	}
}

// finalizeUpTo moves executions that have become final into blocks.
func (o *executionOrderLog) finalizeUpTo(index uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.finalPosition = max(o.finalPosition, min(index, o.lastPosition))
	n := 0
	for ; o.openBlock.To < o.finalPosition; n++ {
		o.appendFinal(o.tentative[n])
	}
	o.tentative = append(o.tentative[:0], o.tentative[n:]...)
}

// recordTransfer records a state transfer up to index.
func (o *executionOrderLog) recordTransfer(index uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.skipTo(index)
}

func (o *executionOrderLog) skipTo(index uint64) {
	o.lastPosition, o.finalPosition, o.tentative = index, index, o.tentative[:0]
	o.beginBlock(index)
}

// read returns the recorded order, starting at the block with the given serial number.
func (o *executionOrderLog) read(from uint64) Order {
	o.mu.Lock()
	defer o.mu.Unlock()
	out := Order{
		Next: o.firstBlockSerial + uint64(len(o.blocks)), Open: o.openBlock, Breaches: o.orderViolationCount,
		Breach: o.firstOrderViolation, Lost: o.hasLostBlocks, Blocks: []Block{},
	}
	out.Tail = Block{From: o.openBlock.To, To: o.openBlock.To}
	ahead := o.openBlock
	for i, e := range o.tentative {
		out.Tail.add(e)
		ahead.add(e)
		if ahead.To%BlockLength == 0 || i == len(o.tentative)-1 {
			out.Ahead = append(out.Ahead, ahead)
			ahead = Block{From: ahead.To, To: ahead.To}
		}
	}
	if from < out.Next {
		out.Blocks = append(out.Blocks, o.blocks[max(from, o.firstBlockSerial)-o.firstBlockSerial:]...)
	}
	return out
}
