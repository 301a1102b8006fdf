// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"fmt"
	"math/bits"
	"slices"
)

// event is an entry of the event queue. It takes 32 bytes and has no pointers; its data is stored in slabs.
type event struct {
	at       int64
	key      uint64 // orders simultaneous events; see Sim.tieKey
	src, dst int32  // endpoints, lanes or indices, depending on the kind
	kind     uint32 // an ev constant in the low byte, flags in the higher bytes
	ref      uint32 // handle into a slab
}

// seq returns the sequence number in the event's tie key.
func (e *event) seq() uint32 { return uint32(e.key) & (1<<tieKeySeqBits - 1) }

// compare orders two events of one instant. Equal events are a kernel bug: they
// would make the order depend on insertion.
func (e *event) compare(o *event) int {
	switch {
	case e.key != o.key:
		if e.key < o.key {
			return -1
		}
		return 1
	case e.src != o.src:
		return int(e.src) - int(o.src)
	case e.dst != o.dst:
		return int(e.dst) - int(o.dst)
	case e.kind != o.kind:
		return int(e.kind) - int(o.kind)
	}
	panic(fmt.Sprintf("netsim: two events with one time and key: %+v %+v", *e, *o))
}

// queue is a monotone priority queue of events: pushing an event earlier than the last popped one panics.
type queue interface {
	push(e event)
	// peek returns the time of the next event. Earlier events may still be pushed afterwards.
	peek() (at int64, ok bool)
	pop() event
	len() int
}

// eventsPerPage makes a page of events about 4 KiB.
const eventsPerPage = 127

type eventPage struct {
	next   *eventPage
	count  int
	events [eventsPerPage]event
}

// radixHeap is a radix heap over monotone times, with four-bit digits. An event's level is the highest digit in which
// its time differs from lastPopTime, and its bucket is the value of that digit. Buckets are lists of pooled pages, so
// memory use is proportional to the number of pending events.
type radixHeap struct {
	count       int
	lastPopTime int64               // time of the last popped event
	levelMask   uint32              // bit set of the non-empty levels
	bucketMasks [radixLevels]uint16 // bit set of the non-empty buckets of each level
	buckets     [radixLevels][16]radixBucket
	// currentEvents holds the events at lastPopTime, sorted by tie key. head is the index of the next one.
	currentEvents []event
	head          int
	// pushedAfterSort is a binary heap of the events at lastPopTime that were pushed after currentEvents was sorted.
	pushedAfterSort []event
	freeList        *eventPage
	freePages       int
	totalPages      int
}

type radixBucket struct {
	pages   *eventPage
	minTime int64
}

func (q *radixHeap) len() int { return q.count }

func (q *radixHeap) push(e event) {
	if e.at < q.lastPopTime {
		panic(fmt.Sprintf("netsim: event at %d ns inserted before the current time %d ns: %+v", e.at, q.lastPopTime, e))
	}
	q.count++
	if e.at == q.lastPopTime {
		q.pushedAfterSort = heapPush(q.pushedAfterSort, e)
		return
	}
	q.addToBucket(&e)
}

const radixLevels = 16

func (q *radixHeap) addToBucket(e *event) {
	level := (bits.Len64(uint64(e.at^q.lastPopTime)) - 1) >> 2
	digit := uint64(e.at) >> (4 * level) & 15
	b := &q.buckets[level][digit]
	p := b.pages
	if p == nil || p.count == eventsPerPage {
		if p == nil {
			q.levelMask |= 1 << level
			q.bucketMasks[level] |= 1 << digit
			b.minTime = e.at
		}
		p = q.allocPage()
		p.next = b.pages
		b.pages = p
	}
	p.events[p.count] = *e
	p.count++
	if e.at < b.minTime {
		b.minTime = e.at
	}
}

func (q *radixHeap) allocPage() *eventPage {
	if p := q.freeList; p != nil {
		q.freeList = p.next
		q.freePages--
		p.count = 0
		return p
	}
	q.totalPages++
	return new(eventPage)
}

func (q *radixHeap) peek() (int64, bool) {
	if q.head < len(q.currentEvents) || len(q.pushedAfterSort) > 0 {
		return q.lastPopTime, true
	}
	if q.levelMask == 0 {
		return 0, false
	}
	level := bits.TrailingZeros32(q.levelMask)
	return q.buckets[level][bits.TrailingZeros16(q.bucketMasks[level])].minTime, true
}

func (q *radixHeap) pop() event {
	if q.head == len(q.currentEvents) && len(q.pushedAfterSort) == 0 {
		q.refill()
	}
	q.count--
	if len(q.pushedAfterSort) > 0 && (q.head == len(q.currentEvents) ||
		q.pushedAfterSort[0].compare(&q.currentEvents[q.head]) < 0) {
		var e event
		e, q.pushedAfterSort = heapPop(q.pushedAfterSort)
		return e
	}
	e := q.currentEvents[q.head]
	q.head++
	return e
}

// refill advances lastPopTime to the earliest pending time, and redistributes the events of that bucket.
func (q *radixHeap) refill() {
	if q.levelMask == 0 {
		panic("netsim: pop of an empty queue")
	}
	level := bits.TrailingZeros32(q.levelMask)
	digit := bits.TrailingZeros16(q.bucketMasks[level])
	b := &q.buckets[level][digit]
	q.lastPopTime = b.minTime
	q.bucketMasks[level] &^= 1 << digit
	if q.bucketMasks[level] == 0 {
		q.levelMask &^= 1 << level
	}
	if cap(q.currentEvents) > 1<<14 && len(q.currentEvents) < cap(q.currentEvents)/4 {
		q.currentEvents = nil // release the memory that a burst allocated
	}
	if cap(q.pushedAfterSort) > 1<<14 {
		q.pushedAfterSort = nil
	}
	q.currentEvents, q.head = q.currentEvents[:0], 0
	for p := b.pages; p != nil; {
		for k := range p.events[:p.count] {
			e := &p.events[k]
			if e.at == q.lastPopTime {
				q.currentEvents = append(q.currentEvents, *e)
			} else {
				q.addToBucket(e)
			}
		}
		next := p.next
		q.freePage(p)
		p = next
	}
	b.pages = nil
	if n := len(q.currentEvents); n > 1 {
		if n < 12 {
			insertionSort(q.currentEvents)
		} else {
			slices.SortFunc(q.currentEvents, func(a, b event) int { return a.compare(&b) })
		}
	}
}

// freePage puts a page on the free list. If that list already has more than 64 pages and more than half of all pages,
// the page is left to the garbage collector instead.
func (q *radixHeap) freePage(p *eventPage) {
	if q.freePages > 64 && q.freePages > q.totalPages-q.freePages {
		q.totalPages--
		return
	}
	p.next = q.freeList
	q.freeList = p
	q.freePages++
}

func insertionSort(s []event) {
	for i := 1; i < len(s); i++ {
		for j := i; j > 0 && s[j].compare(&s[j-1]) < 0; j-- {
			s[j], s[j-1] = s[j-1], s[j]
		}
	}
}

func heapPush(h []event, e event) []event {
	h = append(h, e)
	i := len(h) - 1
	for i > 0 {
		up := (i - 1) / 2
		if !eventPrecedes(&h[i], &h[up]) {
			break
		}
		h[i], h[up] = h[up], h[i]
		i = up
	}
	return h
}

func heapPop(h []event) (event, []event) {
	top := h[0]
	n := len(h) - 1
	h[0] = h[n]
	h = h[:n]
	for i := 0; ; {
		c := 2*i + 1
		if c >= n {
			return top, h
		}
		if c+1 < n && eventPrecedes(&h[c+1], &h[c]) {
			c++
		}
		if !eventPrecedes(&h[c], &h[i]) {
			return top, h
		}
		h[i], h[c] = h[c], h[i]
		i = c
	}
}

func eventPrecedes(a, b *event) bool {
	if a.at != b.at {
		return a.at < b.at
	}
	return a.compare(b) < 0
}

// binaryHeap is the reference queue against which the radix heap is tested (Config.useBinaryHeap).
type binaryHeap struct {
	events      []event
	lastPopTime int64
}

func (q *binaryHeap) len() int { return len(q.events) }

func (q *binaryHeap) push(e event) {
	if e.at < q.lastPopTime {
		panic(fmt.Sprintf("netsim: event at %d ns inserted before the current time %d ns: %+v", e.at, q.lastPopTime, e))
	}
	q.events = heapPush(q.events, e)
}

func (q *binaryHeap) peek() (int64, bool) {
	if len(q.events) == 0 {
		return 0, false
	}
	return q.events[0].at, true
}

func (q *binaryHeap) pop() event {
	var e event
	e, q.events = heapPop(q.events)
	q.lastPopTime = e.at
	return e
}
