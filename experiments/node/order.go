// SPDX-License-Identifier: Apache-2.0

package node

import (
	"encoding/binary"
	"sync"

	"github.com/edgebft/edgebft/protocols"
)

// BlockLength is how many positions of the total order one Block covers.
const BlockLength = 256

// Bounds on the part of its order that a replica remembers. The oldest records go first; a load that compares
// replicas reads them often enough.
const (
	maxBlocks    = 1 << 15
	maxRoots     = 256
	maxViews     = 256
	maxTentative = 1 << 16
)

// Block describes the executions of a replica at the positions From+1 to To. Replicas that agree have equal
// blocks. The first block of a life may begin in the middle of a block of the others.
type Block struct {
	From uint64 `json:"from"`
	To   uint64 `json:"to"`
	// Hash of the requests and their positions. It is a sum, so that for two blocks with a common beginning,
	// the difference is the hash of the part that only the longer one has.
	Hash uint64 `json:"hash"`
	// Life is the latest life of clients with requests in the block. Sum adds the hashes of the requests of
	// that life, whatever their order.
	Life uint32 `json:"life"`
	Sum  uint64 `json:"sum"`
	// Late counts requests of earlier lives that were executed after one of a later life.
	Late uint64 `json:"late,omitempty"`
}

// add puts an execution at the next position.
func (b *Block) add(e execution) {
	b.To++
	b.Hash += mix(e.hash ^ mix(b.To))
	switch {
	case e.beside:
	case e.life > b.Life:
		b.Life, b.Sum = e.life, e.hash
	case e.life == b.Life:
		b.Sum += e.hash
	default:
		b.Late++
	}
}

// execution of a request of a life of its client.
type execution struct {
	hash uint64
	life uint32
	// beside: it is a change of the members, which no load asks for.
	beside bool
}

// LifeOf returns the life of the client that made a request, by the timestamp of the request.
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
	// Began is when the process began, in ns since 1970. A process does not know what an earlier one executed.
	Began int64 `json:"began"`
	// Form is the version of the hashes of blocks; only blocks of equal Form can be compared. It is 0 for
	// releases that had no such field, whose hashes differ.
	Form int `json:"form"`
	// Blocks from the serial number that was asked for; Next is the one after the last.
	Next   uint64  `json:"next"`
	Blocks []Block `json:"blocks"`
	// Open is the block that is being filled. After a restart or a transfer of state it begins in the middle:
	// the replica does not know what was executed up to From.
	Open Block `json:"open"`
	// Tail holds the executions above Open that may still be taken back. If there are any, Ahead is Open and
	// Tail together, in blocks.
	Tail  Block   `json:"tail"`
	Ahead []Block `json:"ahead,omitempty"`
	// Roots are the latest state roots, Views the latest views above the first.
	Roots []Root `json:"roots"`
	Views []View `json:"views"`
	// Switches are the latest instance switches of a composition. Releases up to 306e23b5 report none.
	Switches []Switch `json:"switches,omitempty"`
	// Breaches counts executions that skip or repeat a position; Breach describes the first.
	Breaches uint64 `json:"breaches"`
	Breach   string `json:"breach,omitempty"`
	// Lost says that more executions were speculative than a replica remembers, so that blocks are missing.
	Lost bool `json:"lost"`
}

// RequestHash is what one execution of a request adds to Block.Sum. It is not a cryptographic hash: it finds
// faults of programs, and no forgeries.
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
	last        uint64 // executed
	final       uint64 // of them, those that cannot be taken back
	// tentative is what was executed above open and is not final.
	tentative []execution
	open      Block
	blocks    []Block
	first     uint64 // serial number of blocks[0]
	breaches  uint64
	breach    string
	lost      bool
}

// executed notes an execution.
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
		o.settle(e)
		return
	}
	if len(o.tentative) >= maxTentative {
		o.lost = true
		o.begin(o.open.To + maxTentative/2)
		o.tentative = append(o.tentative[:0], o.tentative[maxTentative/2:]...)
	}
	o.tentative = append(o.tentative, e)
}

// settle puts the execution at the next position into its block.
func (o *order) settle(e execution) {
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

// begin begins a block behind a position.
func (o *order) begin(at uint64) { o.open = Block{From: at, To: at} }

// rolledBack takes back everything above a position. Where execution is final that is a
// breach.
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
	case index < o.open.To: // further back than it remembers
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
		o.settle(o.tentative[n])
	}
	o.tentative = append(o.tentative[:0], o.tentative[n:]...)
}

// transferred continues behind a state that was taken over from others.
func (o *order) transferred(index uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.jump(index)
}

func (o *order) jump(index uint64) {
	o.last, o.final, o.tentative = index, index, o.tentative[:0]
	o.begin(index)
}

// read returns what is known from a serial number of a block on.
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
