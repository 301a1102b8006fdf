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

var queueByClass = [protocols.NumClasses]int{
	protocols.ClassClient: queueClient, protocols.ClassOrder: queueOrder,
	protocols.ClassBulk: queueBulk, protocols.ClassGossip: queueGossip,
}

// maxItemsPerTurn is the maximum number of items handled from one queue before higher-priority queues are checked
// again.
const maxItemsPerTurn = 64

type itemKind uint8

const (
	itemMessage itemKind = iota // a message from another node, or from this node to itself
	itemLocal                   // posted by a lane of this node, or a notification from the host
	itemCall                    // a function that the host runs on the lane
)

// item is an entry in a lane's inbox.
type item struct {
	kind itemKind
	// nodeIndex selects the destination among the lane's nodes: 0, or the index of a client.
	nodeIndex int32
	from      protocols.NodeID
	fromLane  int32
	size      int32
	path      string
	msgType   *protocols.MessageType
	msg       protocols.Message
	verdicts  protocols.Verdicts
	credit    *credit
	call      func()
}

// lane is an event loop: the only goroutine that calls its nodes.
type lane struct {
	h   *Host
	idx int

	mu      sync.Mutex
	queues  [numQueues][]item
	asleep  bool
	stopped bool
	wake    chan struct{}

	// State owned by the event loop.
	self                 protocols.NodeID // the id of the lane's node
	node                 protocols.Node   // the replica or agent; unset if the lane runs a client pool
	nodeLanes            []*lane          // all lanes of the node
	wrappedEnv           protocols.Env
	clientPool           *clientPool
	time                 protocols.Time
	timers               timerHeap
	timersByID           map[protocols.TimerID]*timer
	lastTimerID          protocols.TimerID
	envelope             protocols.Envelope
	countCryptoOp        auth.Charge
	awaitedLSN           uint64 // the log record that must be durable before new outputs are sent
	syncRequestedLSN     uint64 // the value of awaitedLSN when a sync was last requested
	dirtyLinks           []*link
	recordBuf            []byte            // scratch buffer for encoding a record
	nodeFailed           atomic.Bool       // the node cannot continue, and may not have read all its stored data
	justExecutedRequests []executedRequest // requests executed in this iteration of the event loop
	// backlog is the node's number of unexecuted requests. It is valid only if reportsBacklog is true; see sampleBacklog.
	backlog        atomic.Int64
	reportsBacklog atomic.Bool
	dequeued       [numQueues]dequeuedItems

	controller *Controller // nil unless a test controls the host

	// Outputs that are held back until the lane's earlier log records are durable, oldest first.
	heldMu         sync.Mutex
	heldOutputs    []output
	firstHeldIndex int
}

func newLane(h *Host, idx int, self protocols.NodeID) *lane {
	l := &lane{h: h, countCryptoOp: h.counters.newOpCounter(), idx: idx, self: self, wake: make(chan struct{}, 1), timersByID: make(map[protocols.TimerID]*timer), controller: h.cfg.Control}
	l.controller.registerLane(l)
	return l
}

// push puts an item into the inbox.
func (l *lane) push(queue int, it item) {
	l.controller.trackWork(1)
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
	if l.controller != nil {
		l.controller.interceptMessages(l, queue, its)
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

// stop makes the event loop return.
func (l *lane) stop() {
	l.mu.Lock()
	l.stopped = true
	asleep := l.asleep
	l.asleep = false
	l.mu.Unlock()
	if asleep {
		l.wake <- struct{}{}
	}
}

// dequeuedItems holds the items that the loop has taken from one queue, and the index of the next item to handle. The
// loop takes a whole queue by swapping it with the previous, drained slice.
type dequeuedItems struct {
	items []item
	next  int
}

// takeItems moves the items of each inbox queue to l.dequeued, if the loop has handled all items that it took from that
// queue before. It returns false if no items are waiting.
func (l *lane) takeItems() bool {
	any := false
	for q := range l.queues {
		t := &l.dequeued[q]
		if t.next == len(t.items) && len(l.queues[q]) > 0 {
			t.items, l.queues[q], t.next = l.queues[q], t.items[:0], 0
		}
		any = any || t.next < len(t.items)
	}
	return any
}

// run handles items and timers until the lane is stopped.
func (l *lane) run() {
	alarm := newLaneTimer(l.clientPool != nil)
	defer alarm.close()
	for {
		l.mu.Lock()
		any := l.takeItems()
		if l.stopped {
			l.mu.Unlock()
			return
		}
		if !any {
			l.time = l.h.now()
			if l.controller == nil && len(l.timers) > 0 && l.timers[0].at <= l.time {
				l.mu.Unlock()
				l.fireTimers()
				l.flush()
				continue
			}
			l.asleep = true
			l.mu.Unlock()
			var due <-chan time.Time
			if l.controller == nil && len(l.timers) > 0 {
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
				if woken { // consume the wake-up that another goroutine has sent, or is about to send
					<-l.wake
				}
			}
			continue
		}
		l.mu.Unlock()
		handled, more := 0, false
		var owed pendingRefund
		for q := range l.dequeued {
			t := &l.dequeued[q]
			n := min(len(t.items)-t.next, maxItemsPerTurn)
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
		owed.flush()
		if l.controller == nil {
			l.fireTimers()
		}
		l.flush()
		if more {
			runtime.Gosched() // yield to the link writers, because other nodes wait for their messages
		}
		l.controller.trackWork(-handled)
		if l.h.log != nil && l.h.log.Full() {
			// The disk is lagging, so wait until this lane's records are durable. An error can be ignored: the records then
			// never become durable, so the outputs that depend on them are never sent.
			_ = l.h.log.Wait(l.awaitedLSN)
		}
	}
}

func (l *lane) handle(it *item) {
	l.h.counters.handledItems.Add(1)
	if it.kind == itemCall {
		it.call()
	} else {
		node, self := l.node, l.self
		if l.clientPool != nil {
			node, self = l.clientPool.nodes[it.nodeIndex], l.clientPool.spec.First+protocols.NodeID(it.nodeIndex)
		}
		l.envelope = protocols.Envelope{From: it.from, To: self, Path: it.path, Type: it.msgType, Local: it.kind == itemLocal, FromLane: int(it.fromLane), Size: int(it.size)}
		node.Receive(&l.envelope, it.msg, it.verdicts)
	}
	if l.clientPool != nil {
		l.clientPool.runQueuedCalls()
	}
}

// fireTimers handles the timers that are due at the start of the call. A timer that becomes due while their handlers
// run waits for the next iteration of the event loop.
func (l *lane) fireTimers() {
	for due := l.time; len(l.timers) > 0 && l.timers[0].at <= due; {
		t := heap.Pop(&l.timers).(*timer)
		delete(l.timersByID, t.id)
		l.h.counters.firedTimers.Add(1)
		l.time = l.h.now()
		if t.call != nil {
			t.call()
		} else {
			node := l.node
			if l.clientPool != nil {
				node = l.clientPool.nodes[t.env.nodeIndex]
			}
			node.Timeout(protocols.Timer{ID: t.id, Path: t.env.path, Kind: t.kind, Arg: t.arg})
		}
		if l.clientPool != nil {
			l.clientPool.runQueuedCalls()
		}
	}
}

// timer is a pending timer of a lane.
type timer struct {
	id        protocols.TimerID
	at        protocols.Time
	env       *env
	kind      uint32
	arg       uint64
	call      func()
	heapIndex int
}

func (l *lane) setTimer(d time.Duration, t *timer) protocols.TimerID {
	l.lastTimerID++
	t.id, t.at = l.lastTimerID, l.time.Add(max(d, 1))
	if t.at < l.time { // overflow
		t.at = 1<<63 - 1
	}
	heap.Push(&l.timers, t)
	l.timersByID[t.id] = t
	return t.id
}

func (l *lane) cancelTimer(id protocols.TimerID) {
	if t := l.timersByID[id]; t != nil {
		heap.Remove(&l.timers, t.heapIndex)
		delete(l.timersByID, id)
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
	h[i].heapIndex, h[j].heapIndex = i, j
}

// Push implements heap.Interface.
func (h *timerHeap) Push(x any) {
	t := x.(*timer)
	t.heapIndex = len(*h)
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

// output is something that a handler has sent: a message to other nodes, or a local item for a lane's inbox.
type output struct {
	lsn       uint64
	payload   *payload
	to        protocols.NodeID // the receiver of a unicast
	receivers protocols.Group  // the receivers of a multicast; the sender is skipped
	lane      *lane            // the lane that receives localItem; nil for a network message
	localItem item
}

// dispatchOrHold dispatches an output, or holds it until the lane's earlier records are durable.
func (l *lane) dispatchOrHold(o output) {
	if l.h.log == nil {
		l.dispatch(&o, true)
		return
	}
	o.lsn = l.awaitedLSN
	l.heldMu.Lock()
	defer l.heldMu.Unlock()
	if l.firstHeldIndex < len(l.heldOutputs) || o.lsn > l.h.durableLSN.Load() {
		l.controller.trackWork(1)
		l.heldOutputs = append(l.heldOutputs, o)
		return
	}
	l.dispatch(&o, true)
}

// releaseOutputs dispatches the outputs that were waiting for records up to lsn.
func (l *lane) releaseOutputs(lsn uint64) {
	l.heldMu.Lock()
	defer l.heldMu.Unlock()
	at := l.firstHeldIndex
	for at < len(l.heldOutputs) && l.heldOutputs[at].lsn <= lsn {
		l.dispatch(&l.heldOutputs[at], false)
		l.controller.trackWork(-1)
		l.heldOutputs[at] = output{}
		at++
	}
	l.firstHeldIndex = at
	if at == len(l.heldOutputs) {
		l.heldOutputs, l.firstHeldIndex = l.heldOutputs[:0], 0
	} else if at > 1024 && at > len(l.heldOutputs)/2 {
		n := copy(l.heldOutputs, l.heldOutputs[at:])
		clear(l.heldOutputs[n:])
		l.heldOutputs, l.firstHeldIndex = l.heldOutputs[:n], 0
	}
}

// dispatch passes an output to its lane or links. If it is called on the event loop (onLoop), waking the links' writers
// is left to flush; otherwise they are woken immediately.
func (l *lane) dispatch(o *output, onLoop bool) {
	if o.lane != nil {
		o.lane.push(queueLocal, o.localItem)
		return
	}
	defer o.payload.release()
	if o.receivers == nil {
		l.enqueueCopy(o.payload, o.to, onLoop)
		return
	}
	for _, id := range o.receivers {
		if id != o.payload.from {
			l.enqueueCopy(o.payload, id, onLoop)
		}
	}
}

func (l *lane) enqueueCopy(pl *payload, to protocols.NodeID, onLoop bool) {
	l.h.counters.sentByType.add(pl.msgType)
	k := l.h.linkTo(to, pl.msgType.Class)
	if k == nil {
		l.h.counters.noRoute.Add(1)
		return
	}
	l.controller.trackWork(1)
	switch full := k.add(pl, to); {
	case !onLoop || full:
		k.wakeWriter()
	default:
		l.markDirty(k)
	}
}

// markDirty records that flush must wake the link's writer.
func (l *lane) markDirty(k *link) {
	for _, d := range l.dirtyLinks {
		if d == k {
			return
		}
	}
	l.dirtyLinks = append(l.dirtyLinks, k)
}

// flush ends an iteration of the event loop. It wakes the writers of the links with new messages, and requests a log
// sync if one is needed.
func (l *lane) flush() {
	for i, k := range l.dirtyLinks {
		k.wakeWriter()
		l.dirtyLinks[i] = nil
	}
	l.dirtyLinks = l.dirtyLinks[:0]
	if len(l.justExecutedRequests) > 0 {
		l.h.requestTimes.onExecuted(l.h, l.justExecutedRequests)
		l.justExecutedRequests = l.justExecutedRequests[:0]
	}
	if l.awaitedLSN > l.syncRequestedLSN {
		l.syncRequestedLSN = l.awaitedLSN
		l.h.log.Kick()
	}
}

func (l *lane) panicf(format string, args ...any) {
	panic(fmt.Sprintf("nettcp: lane %d: ", l.idx) + fmt.Sprintf(format, args...))
}
