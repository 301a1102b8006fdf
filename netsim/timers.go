// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"github.com/edgebft/edgebft/netsim/internal/critical"
	"github.com/edgebft/edgebft/protocols"
)

// timer is an entry of a timerHeap.
type timer struct {
	at   int64
	seq  uint32
	slot uint32
}

// timerSlot holds the arguments of a timer. A TimerID consists of the slot's index and generation.
type timerSlot struct {
	env        *env // nil for the wake-up timer of a load
	arg        uint64
	kind       uint32
	generation uint32
	heapIndex  int32 // -1 once the timer has expired
	used       bool

	creatingStep *critical.Step // the step that set the timer; nil unless critical paths are recorded
}

// timerHeap holds the timers of a lane. Only the earliest timer needs a wake-up in the event queue, so cancelled timers
// do not accumulate there.
type timerHeap struct {
	heap      []timer
	slots     []timerSlot
	freeSlots []uint32
	seq       uint32
}

func (t *timerHeap) len() int                { return len(t.heap) }
func (t *timerHeap) earliestDeadline() int64 { return t.heap[0].at }

func (t *timerHeap) isLive(slot, gen uint32) bool {
	s := &t.slots[slot]
	return s.used && s.generation == gen
}

func (t *timerHeap) set(e *env, at int64, kind uint32, arg uint64) protocols.TimerID {
	var i uint32
	if n := len(t.freeSlots); n > 0 {
		i = t.freeSlots[n-1]
		t.freeSlots = t.freeSlots[:n-1]
	} else {
		i = uint32(len(t.slots))
		t.slots = append(t.slots, timerSlot{generation: 1})
	}
	s := &t.slots[i]
	s.env, s.kind, s.arg, s.used = e, kind, arg, true
	if e != nil && e.sim.causalGraph != nil {
		s.creatingStep = e.sim.causalGraph.Current
	}
	t.seq++
	t.heap = append(t.heap, timer{at: at, seq: t.seq, slot: i})
	t.siftUp(len(t.heap) - 1)
	return protocols.TimerID(uint64(s.generation)<<32 | uint64(i+1))
}

func (t *timerHeap) cancel(id protocols.TimerID) bool {
	i := uint32(id) - 1
	if id == 0 || i >= uint32(len(t.slots)) || !t.isLive(i, uint32(id>>32)) {
		return false
	}
	if pos := t.slots[i].heapIndex; pos >= 0 {
		t.remove(int(pos))
	}
	t.freeSlot(i)
	return true
}

func (t *timerHeap) freeSlot(i uint32) {
	s := &t.slots[i]
	s.generation++
	s.used, s.env, s.creatingStep = false, nil, nil
	t.freeSlots = append(t.freeSlots, i)
}

// clear cancels all timers. Slot generations keep increasing, so old timer ids stay invalid.
func (t *timerHeap) clear() {
	t.heap = t.heap[:0]
	for i := range t.slots {
		if t.slots[i].used {
			t.freeSlot(uint32(i))
		}
	}
}

func (t *timerHeap) less(a, b *timer) bool {
	return a.at < b.at || a.at == b.at && int32(a.seq-b.seq) < 0
}

func (t *timerHeap) siftUp(i int) {
	x := t.heap[i]
	for i > 0 {
		up := (i - 1) / 2
		if !t.less(&x, &t.heap[up]) {
			break
		}
		t.heap[i] = t.heap[up]
		t.slots[t.heap[i].slot].heapIndex = int32(i)
		i = up
	}
	t.heap[i] = x
	t.slots[x.slot].heapIndex = int32(i)
}

func (t *timerHeap) siftDown(i int) {
	x := t.heap[i]
	for n := len(t.heap); ; {
		c := 2*i + 1
		if c >= n {
			break
		}
		if c+1 < n && t.less(&t.heap[c+1], &t.heap[c]) {
			c++
		}
		if !t.less(&t.heap[c], &x) {
			break
		}
		t.heap[i] = t.heap[c]
		t.slots[t.heap[i].slot].heapIndex = int32(i)
		i = c
	}
	t.heap[i] = x
	t.slots[x.slot].heapIndex = int32(i)
}

func (t *timerHeap) remove(i int) timer {
	x := t.heap[i]
	n := len(t.heap) - 1
	last := t.heap[n]
	t.heap = t.heap[:n]
	t.slots[x.slot].heapIndex = -1
	if i < n {
		t.heap[i] = last
		t.slots[last.slot].heapIndex = int32(i)
		t.siftDown(i)
		t.siftUp(int(t.slots[last.slot].heapIndex))
	}
	return x
}

// enqueueExpiredTimer moves the earliest timer into the inbox.
func (s *Sim) enqueueExpiredTimer(l *lane) {
	x := l.timers.remove(0)
	sl := &l.timers.slots[x.slot]
	it := inboxItem{
		readyAt: x.at, key: s.tieKey(l.id, 0, saltTimer, x.at, x.seq), kind: itemTimer, ref: x.slot,
		generation: sl.generation,
	}
	if sl.env == nil {
		it.kind, it.endpoint = itemLoadTimer, l.endpoint
	} else {
		it.endpoint = sl.env.endpoint
	}
	l.inbox.insert(it)
}
