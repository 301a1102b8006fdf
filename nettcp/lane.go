// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"container/heap"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
)

// The queues of an inbox, in descending priority.
const (
	queueLocal = iota
	queueOrder
	queueGossip
	queueClient
	queueBulk
	numQueues
)

var queueOf = [protocols.NumClasses]int{
	protocols.ClassClient: queueClient, protocols.ClassOrder: queueOrder,
	protocols.ClassBulk: queueBulk, protocols.ClassGossip: queueGossip,
}

// itemsPerTurn is the maximum number of items handled from one queue before higher-priority queues are checked again.
const itemsPerTurn = 64

type itemKind uint8

const (
	itemMessage itemKind = iota // from another node, or from this one to itself
	itemLocal                   // a post, or a notification from the host
	itemCall                    // a function that the host runs on the lane
)

// item is an entry in a lane's inbox.
type item struct {
	kind itemKind
	// sub selects the destination among the lane's nodes: 0, or the index of a client.
	sub      int32
	from     protocols.NodeID
	fromLane int32
	size     int32
	path     string
	mt       *protocols.MessageType
	msg      protocols.Message
	v        protocols.Verdicts
	credit   *credit
	call     func()
}

// lane is an event loop: the only goroutine that calls its nodes.
type lane struct {
	h   *Host
	idx int

	mu     sync.Mutex
	queues [numQueues][]item
	asleep bool
	ended  bool
	wake   chan struct{}

	// State owned by the event loop.
	self   protocols.NodeID // the id of node
	node   protocols.Node   // the replica or agent; clients are in pool
	group  []*lane          // all lanes of the node
	outer  protocols.Env
	pool   *clientPool
	time   protocols.Time
	timers timerHeap
	byID   map[protocols.TimerID]*timer
	lastID protocols.TimerID
	env    protocols.Envelope
	charge auth.Charge
	needed uint64 // last record that outputs wait for
	kicked uint64 // the value of needed when a sync was last requested
	dirty  []*link
	record []byte      // scratch buffer for encoding a record
	unfit  atomic.Bool // the node cannot continue, and may not have read all its stored data
	done   []executed  // requests executed in this turn
	// pending is the node's number of pending requests, and counts is true if the node reports it; see countPending.
	pending atomic.Int64
	counts  atomic.Bool
	taken   [numQueues]takenItems

	control *Controller // nil unless a test controls the host

	// Outputs that wait for the disk, in order.
	heldMu sync.Mutex
	held   []output
	heldAt int
}

func newLane(h *Host, idx int, self protocols.NodeID) *lane {
	l := &lane{h: h, charge: h.count.charge(), idx: idx, self: self, wake: make(chan struct{}, 1), byID: make(map[protocols.TimerID]*timer), control: h.cfg.Control}
	l.control.join(l)
	return l
}

// push puts an item into the inbox.
func (l *lane) push(queue int, it item) {
	l.control.add(1)
	l.mu.Lock()
	l.queues[queue] = append(l.queues[queue], it)
	asleep := l.asleep
	l.asleep = false
	l.mu.Unlock()
	if asleep {
		l.wake <- struct{}{}
	}
}

// pushAll puts several items of one queue into the inbox.
func (l *lane) pushAll(queue int, its []item) {
	if l.control != nil {
		l.control.hold(l, queue, its)
		return
	}
	l.mu.Lock()
	l.queues[queue] = append(l.queues[queue], its...)
	asleep := l.asleep
	l.asleep = false
	l.mu.Unlock()
	if asleep {
		l.wake <- struct{}{}
	}
}

// end makes the loop return.
func (l *lane) end() {
	l.mu.Lock()
	l.ended = true
	asleep := l.asleep
	l.asleep = false
	l.mu.Unlock()
	if asleep {
		l.wake <- struct{}{}
	}
}

// takenItems holds the items that the loop has taken from one queue, and the index of the next item to handle. The loop
// takes a whole queue by swapping it with the previous, drained slice.
type takenItems struct {
	items []item
	next  int
}

// take refills each drained takenItems from its queue. It returns false if no items are waiting.
func (l *lane) take() bool {
	any := false
	for q := range l.queues {
		t := &l.taken[q]
		if t.next == len(t.items) && len(l.queues[q]) > 0 {
			t.items, l.queues[q], t.next = l.queues[q], t.items[:0], 0
		}
		any = any || t.next < len(t.items)
	}
	return any
}

// run handles items and timers until the lane is ended.
func (l *lane) run() {
	alarm := newLaneTimer(l.pool != nil)
	defer alarm.close()
	for {
		l.mu.Lock()
		any := l.take()
		if l.ended {
			l.mu.Unlock()
			return
		}
		if !any {
			l.time = l.h.now()
			if l.control == nil && len(l.timers) > 0 && l.timers[0].at <= l.time {
				l.mu.Unlock()
				l.fire()
				l.flush()
				continue
			}
			l.asleep = true
			l.mu.Unlock()
			var due <-chan time.Time
			if l.control == nil && len(l.timers) > 0 {
				alarm.set(l.time, l.timers[0].at)
				due = alarm.fired
			}
			select {
			case <-l.wake:
			case <-due:
				l.mu.Lock()
				woken := !l.asleep
				l.asleep = false
				l.mu.Unlock()
				if woken { // another goroutine has sent on wake, or is about to
					<-l.wake
				}
			}
			continue
		}
		l.mu.Unlock()
		handled, more := 0, false
		var owed debt
		for q := range l.taken {
			t := &l.taken[q]
			n := min(len(t.items)-t.next, itemsPerTurn)
			handled += n
			for range n {
				it := &t.items[t.next]
				t.next++
				l.time = l.h.now()
				l.handle(it)
				owed.add(it.credit, int(it.size))
				*it = item{}
			}
			more = more || t.next < len(t.items)
		}
		owed.pay()
		if l.control == nil {
			l.fire()
		}
		l.flush()
		if more {
			runtime.Gosched() // let the link writers run; their queued messages are work for other nodes
		}
		l.control.add(-handled)
		if l.h.log != nil && l.h.log.Full() {
			// The disk is lagging, so wait until this lane's records are durable. After an error they never will be, and the
			// outputs that depend on them are never sent.
			_ = l.h.log.Wait(l.needed)
		}
	}
}

func (l *lane) handle(it *item) {
	l.h.count.steps.Add(1)
	if it.kind == itemCall {
		it.call()
	} else {
		node, self := l.node, l.self
		if l.pool != nil {
			node, self = l.pool.nodes[it.sub], l.pool.spec.First+protocols.NodeID(it.sub)
		}
		l.env = protocols.Envelope{From: it.from, To: self, Path: it.path, Type: it.mt, Local: it.kind == itemLocal, FromLane: int(it.fromLane), Size: int(it.size)}
		node.Receive(&l.env, it.msg, it.v)
	}
	if l.pool != nil {
		l.pool.settle()
	}
}

// fire handles the timers that are due now. Timers that become due in the meantime fire after the next messages.
func (l *lane) fire() {
	for due := l.time; len(l.timers) > 0 && l.timers[0].at <= due; {
		t := heap.Pop(&l.timers).(*timer)
		delete(l.byID, t.id)
		l.h.count.timers.Add(1)
		l.time = l.h.now()
		if t.call != nil {
			t.call()
		} else {
			node := l.node
			if l.pool != nil {
				node = l.pool.nodes[t.env.sub]
			}
			node.Timeout(protocols.Timer{ID: t.id, Path: t.env.path, Kind: t.kind, Arg: t.arg})
		}
		if l.pool != nil {
			l.pool.settle()
		}
	}
}

// timer is a pending timer of a lane.
type timer struct {
	id    protocols.TimerID
	at    protocols.Time
	env   *env
	kind  uint32
	arg   uint64
	call  func()
	index int
}

func (l *lane) setTimer(d time.Duration, t *timer) protocols.TimerID {
	l.lastID++
	t.id, t.at = l.lastID, l.time.Add(max(d, 1))
	if t.at < l.time { // overflow
		t.at = 1<<63 - 1
	}
	heap.Push(&l.timers, t)
	l.byID[t.id] = t
	return t.id
}

func (l *lane) cancelTimer(id protocols.TimerID) {
	if t := l.byID[id]; t != nil {
		heap.Remove(&l.timers, t.index)
		delete(l.byID, id)
	}
}

// timerHeap orders timers by time, then by the order in which they were set.
type timerHeap []*timer

func (h timerHeap) Len() int { return len(h) }
func (h timerHeap) Less(i, j int) bool {
	return h[i].at < h[j].at || h[i].at == h[j].at && h[i].id < h[j].id
}

func (h timerHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].index, h[j].index = i, j
}

// Push implements heap.Interface.
func (h *timerHeap) Push(x any) {
	t := x.(*timer)
	t.index = len(*h)
	*h = append(*h, t)
}

// Pop implements heap.Interface.
func (h *timerHeap) Pop() any {
	n := len(*h) - 1
	t := (*h)[n]
	(*h)[n] = nil
	*h = (*h)[:n]
	return t
}

// output is a message to other nodes, or a post to a lane.
type output struct {
	lsn  uint64
	pl   *payload
	to   protocols.NodeID // the receiver of a unicast
	many protocols.Group  // the receivers of a multicast; the sender is skipped
	lane *lane            // the target of a post
	post item
}

// out dispatches an output, or holds it until the lane's earlier records are durable.
func (l *lane) out(o output) {
	if l.h.log == nil {
		l.dispatch(&o, true)
		return
	}
	o.lsn = l.needed
	l.heldMu.Lock()
	defer l.heldMu.Unlock()
	if l.heldAt < len(l.held) || o.lsn > l.h.durable.Load() {
		l.control.add(1)
		l.held = append(l.held, o)
		return
	}
	l.dispatch(&o, true)
}

// release dispatches the outputs that were waiting for records up to lsn.
func (l *lane) release(lsn uint64) {
	l.heldMu.Lock()
	defer l.heldMu.Unlock()
	at := l.heldAt
	for at < len(l.held) && l.held[at].lsn <= lsn {
		l.dispatch(&l.held[at], false)
		l.control.add(-1)
		l.held[at] = output{}
		at++
	}
	l.heldAt = at
	if at == len(l.held) {
		l.held, l.heldAt = l.held[:0], 0
	} else if at > 1024 && at > len(l.held)/2 {
		n := copy(l.held, l.held[at:])
		clear(l.held[n:])
		l.held, l.heldAt = l.held[:n], 0
	}
}

// dispatch passes an output to its lane or links. If it is called on the event loop (onLoop), waking the links' writers
// is left to flush; otherwise they are woken immediately.
func (l *lane) dispatch(o *output, onLoop bool) {
	if o.lane != nil {
		o.lane.push(queueLocal, o.post)
		return
	}
	defer o.pl.done()
	if o.many == nil {
		l.copyTo(o.pl, o.to, onLoop)
		return
	}
	for _, id := range o.many {
		if id != o.pl.from {
			l.copyTo(o.pl, id, onLoop)
		}
	}
}

func (l *lane) copyTo(pl *payload, to protocols.NodeID, onLoop bool) {
	l.h.count.byType.add(pl.mt)
	k := l.h.linkTo(to, pl.mt.Class)
	if k == nil {
		l.h.count.noRoute.Add(1)
		return
	}
	l.control.add(1)
	switch full := k.add(pl, to); {
	case !onLoop || full:
		k.signal()
	default:
		l.markDirty(k)
	}
}

// markDirty records that flush must wake the link's writer.
func (l *lane) markDirty(k *link) {
	for _, d := range l.dirty {
		if d == k {
			return
		}
	}
	l.dirty = append(l.dirty, k)
}

// flush ends a turn: it wakes the writers of the links with new messages, and requests a log sync if one is needed.
func (l *lane) flush() {
	for i, k := range l.dirty {
		k.signal()
		l.dirty[i] = nil
	}
	l.dirty = l.dirty[:0]
	if len(l.done) > 0 {
		l.h.requests.answered(l.h, l.done)
		l.done = l.done[:0]
	}
	if l.needed > l.kicked {
		l.kicked = l.needed
		l.h.log.Kick()
	}
}

func (l *lane) fail(format string, args ...any) {
	panic(fmt.Sprintf("nettcp: lane %d: ", l.idx) + fmt.Sprintf(format, args...))
}
