// SPDX-License-Identifier: Apache-2.0

package node

import (
	"encoding/binary"
	"sync"

	"github.com/edgebft/edgebft/protocols"
)

// BlockLength is the number of positions of the total order that one Block covers.
const BlockLength = 256

// Bounds on the records that a replica keeps. The oldest are evicted first; a load that compares replicas polls often
// enough to miss none.
const (
	maxBlocks    = 1 << 15
	maxRoots     = 256
	maxViews     = 256
	maxTentative = 1 << 16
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

// add puts an execution at the next position.
func (b *Block) add(e execution) {
	b.To++
	b.Hash += mix(e.hash ^ mix(b.To))
	switch {
	case e.administrative:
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
	// administrative marks a reconfiguration request, which is not part of any load.
	administrative bool
}

// LifeOf extracts the client's incarnation from a request's timestamp.
func LifeOf(timestamp uint64) uint32 { return uint32(timestamp >> 32) }

// Root is the state root at a position of the total order, in hexadecimal.
type Root struct {
	At   uint64 `json:"at"`
	Root string `json:"root"`
}

// orderForm is the Form of this release.
const orderForm = 1

// View is a view that an instance entered.
type View struct {
	Path string `json:"path"`
	View uint64 `json:"view"`
}

// Order is the execution order of a replica, served at /order.
type Order struct {
	// Began is the process's start time in Unix nanoseconds. The report excludes executions of earlier incarnations.
	Began int64 `json:"began"`
	// Form is the version of the hashes of blocks; only blocks of equal Form can be compared. It is 0 for
	// releases that had no such field, whose hashes differ.
	Form int `json:"form"`
	// Blocks starts at the requested serial number. Next is the serial number after the last block.
	Next   uint64  `json:"next"`
	Blocks []Block `json:"blocks"`
	// Open is the block being filled. After a restart or state transfer it may start between block boundaries, because
	// the replica has no record of the executions up to From.
	Open Block `json:"open"`
	// Tail holds the executions after Open that may still be rolled back. If there are any, Ahead holds Open and Tail
	// together, split into blocks.
	Tail  Block   `json:"tail"`
	Ahead []Block `json:"ahead,omitempty"`
	// Roots are the latest state roots, Views the latest views above the first.
	Roots []Root `json:"roots"`
	Views []View `json:"views"`
	// Switches are the latest instance switches of a composition. Releases up to 0.3 report none.
	Switches []Switch `json:"switches,omitempty"`
	// Breaches counts executions that skip or repeat a position; Breach describes the first.
	Breaches uint64 `json:"breaches"`
	Breach   string `json:"breach,omitempty"`
	// Lost is true if blocks are missing because the speculative executions exceeded the replica's bound.
	Lost bool `json:"lost"`
}

// RequestHash returns the value that one execution of a request adds to Block.Sum. It is not cryptographic: it detects
// bugs, not forgeries.
func RequestHash(client protocols.NodeID, timestamp uint64, digest protocols.Digest) uint64 {
	h := mix(uint64(uint32(client)) ^ 0x6f72646572)
	h = mix(h ^ timestamp)
	for i := 0; i+8 <= len(digest); i += 8 {
		h = mix(h ^ binary.LittleEndian.Uint64(digest[i:]))
	}
	return h
}

// mix is a bijection of 64 bits in which every input bit affects all output bits.
func mix(h uint64) uint64 {
	h ^= h >> 32
	h *= 0xd6e8feb86659fd93
	h ^= h >> 32
	h *= 0xd6e8feb86659fd93
	return h ^ h>>32
}

// order records the executions of a replica. Blocks are independent of each other, so that a replica that
// missed a part of the order can be compared in the rest.
type order struct {
	mu          sync.Mutex
	speculative bool
	last        uint64 // last executed position
	final       uint64 // last position that cannot be rolled back
	// tentative holds the executions after open, which are not final.
	tentative []execution
	open      Block
	blocks    []Block
	first     uint64 // serial number of blocks[0]
	breaches  uint64
	breach    string
	lost      bool
}

// executed records an execution.
func (o *order) executed(ev *protocols.Event) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if ev.Index != o.last+1 {
		if o.breaches++; o.breach == "" {
			o.breach = "executes position " + decimal(ev.Index) + " after " + decimal(o.last)
		}
		o.jump(max(ev.Index, 1) - 1)
	}
	o.last = ev.Index
	e := execution{RequestHash(ev.Client, ev.Timestamp, ev.Digest), LifeOf(ev.Timestamp), ev.Client >= FirstOperator}
	if !o.speculative {
		o.final = o.last
		o.appendFinal(e)
		return
	}
	if len(o.tentative) >= maxTentative {
		o.lost = true
		o.begin(o.open.To + maxTentative/2)
		o.tentative = append(o.tentative[:0], o.tentative[maxTentative/2:]...)
	}
	o.tentative = append(o.tentative, e)
}

// appendFinal puts the execution at the next position into its block.
func (o *order) appendFinal(e execution) {
	o.open.add(e)
	if o.open.To%BlockLength != 0 {
		return
	}
	if len(o.blocks) == maxBlocks {
		o.first += maxBlocks / 2
		o.blocks = append(o.blocks[:0], o.blocks[maxBlocks/2:]...)
	}
	o.blocks = append(o.blocks, o.open)
	o.begin(o.open.To)
}

// begin opens a new block after position at.
func (o *order) begin(at uint64) { o.open = Block{From: at, To: at} }

// rolledBack discards the executions after index. Rolling back a final execution counts as a breach.
func (o *order) rolledBack(index uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	switch {
	case index >= o.last:
	case index < o.final:
		if o.breaches++; o.breach == "" {
			o.breach = "rolls back to position " + decimal(index) + ", though " + decimal(o.final) + " is final"
		}
		o.jump(index)
	case index < o.open.To: // the target precedes the retained executions
		o.last, o.tentative = index, o.tentative[:0]
		o.begin(index)
	default:
		o.last, o.tentative = index, o.tentative[:index-o.open.To]
	}
}

// finalUpTo moves executions that have become final into blocks.
func (o *order) finalUpTo(index uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.final = max(o.final, min(index, o.last))
	n := 0
	for ; o.open.To < o.final; n++ {
		o.appendFinal(o.tentative[n])
	}
	o.tentative = append(o.tentative[:0], o.tentative[n:]...)
}

// transferred records a state transfer up to index.
func (o *order) transferred(index uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.jump(index)
}

func (o *order) jump(index uint64) {
	o.last, o.final, o.tentative = index, index, o.tentative[:0]
	o.begin(index)
}

// read returns the recorded order, starting at the block with serial number from.
func (o *order) read(from uint64) Order {
	o.mu.Lock()
	defer o.mu.Unlock()
	out := Order{Next: o.first + uint64(len(o.blocks)), Open: o.open, Breaches: o.breaches, Breach: o.breach, Lost: o.lost, Blocks: []Block{}}
	out.Tail = Block{From: o.open.To, To: o.open.To}
	ahead := o.open
	for i, e := range o.tentative {
		out.Tail.add(e)
		ahead.add(e)
		if ahead.To%BlockLength == 0 || i == len(o.tentative)-1 {
			out.Ahead = append(out.Ahead, ahead)
			ahead = Block{From: ahead.To, To: ahead.To}
		}
	}
	if from < out.Next {
		out.Blocks = append(out.Blocks, o.blocks[max(from, o.first)-o.first:]...)
	}
	return out
}
