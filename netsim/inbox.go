// SPDX-License-Identifier: Apache-2.0

package netsim

// inboxItem is an input that waits for a lane to handle it.
type inboxItem struct {
	readyAt  int64
	key      uint64 // orders items with equal readyAt; see Sim.tieKey
	kind     itemKind
	flags    uint32
	endpoint int32  // receiving endpoint
	src      int32  // sending endpoint of a network message
	ref      uint32 // handle of the payload, local message, timer slot or signature check
	// generation has two uses. For a timer, it is the generation of the timer's slot. For a message, it locates the
	// stored verification results: their handle in eventSlabs.verdicts plus 1, or 0 if there are none.
	generation uint32
}

type itemKind uint8

const (
	itemMessage itemKind = iota + 1
	itemLocal
	itemTimer
	itemStart
	itemLoadTimer
	itemSignatureCheck
)

// inbox is the input queue of a lane. Invariant: its items are sorted by (readyAt, key).
type inbox struct {
	ring  []inboxItem // the length is zero or a power of two
	head  int
	count int
}

func (b *inbox) front() *inboxItem { return &b.ring[b.head] }

func (b *inbox) popFront() inboxItem {
	it := b.ring[b.head]
	b.head = (b.head + 1) & (len(b.ring) - 1)
	b.count--
	if b.count == 0 && len(b.ring) > 1<<12 {
		b.ring, b.head = nil, 0 // release the memory that a burst allocated
	}
	return it
}

// nth returns the item at index i, counted from the front.
func (b *inbox) nth(i int) *inboxItem {
	return &b.ring[(b.head+i)&(len(b.ring)-1)]
}

func (b *inbox) removeNth(i int) {
	for ; i+1 < b.count; i++ {
		*b.nth(i) = *b.nth(i + 1)
	}
	b.count--
}

// insert adds an item in sorted order. It searches from the back, where nearly all items belong.
func (b *inbox) insert(it inboxItem) {
	if b.count == len(b.ring) {
		bigger := make([]inboxItem, max(8, 2*len(b.ring)))
		for i := range b.count {
			bigger[i] = b.ring[(b.head+i)&(len(b.ring)-1)]
		}
		b.ring, b.head = bigger, 0
	}
	mask := len(b.ring) - 1
	i := b.count
	for i > 0 {
		before := &b.ring[(b.head+i-1)&mask]
		if before.readyAt < it.readyAt || before.readyAt == it.readyAt && before.key <= it.key {
			break
		}
		b.ring[(b.head+i)&mask] = *before
		i--
	}
	b.ring[(b.head+i)&mask] = it
	b.count++
}
