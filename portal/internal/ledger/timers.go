// SPDX-License-Identifier: Apache-2.0

package ledger

import (
	"cmp"
	"container/heap"
	"slices"

	"github.com/edgebft/edgebft/workloads/market"
)

// timer is an event that occurs at a ledger time without any change to a row. If isInsurance is set, the paid minutes
// of an insurance policy run out. If consumer is set, that account's access ends. Otherwise an auction enters its
// reveal phase.
type timer struct {
	dueAt       uint64
	object      market.ID
	consumer    uint64
	isInsurance bool
}

// timerHeap is a min-heap of the pending timers, such as those of auctions and purchases.
type timerHeap []timer

func (q timerHeap) Len() int      { return len(q) }
func (q timerHeap) Swap(i, j int) { q[i], q[j] = q[j], q[i] }
func (q timerHeap) Less(i, j int) bool {
	return cmp.Or(cmp.Compare(q[i].dueAt, q[j].dueAt), compareID(q[i].object, q[j].object), cmp.Compare(q[i].consumer, q[j].consumer)) < 0
}
func (q *timerHeap) Push(x any) { *q = append(*q, x.(timer)) }
func (q *timerHeap) Pop() any {
	last := len(*q) - 1
	a := (*q)[last]
	*q = (*q)[:last]
	return a
}

func (q *timerHeap) push(a timer) { heap.Push(q, a) }

// popDue removes the timers that are due at now, and calls f for each.
func (q *timerHeap) popDue(now uint64, f func(timer)) {
	for len(*q) > 0 && (*q)[0].dueAt <= now {
		f(heap.Pop(q).(timer))
	}
}

// minTimersToCompact is the number of timers below which obsolete ones are left to expire.
const minTimersToCompact = 1024

// dropObsoleteTimers deletes the obsolete timers whenever the heap has doubled. Each extension of a grant leaves one,
// which may be due only after months.
func (v *View) dropObsoleteTimers() {
	if len(v.timers) < max(2*v.timersAfterCompaction, minTimersToCompact) {
		return
	}
	v.timers = slices.DeleteFunc(v.timers, v.isObsolete)
	heap.Init(&v.timers)
	v.timersAfterCompaction = len(v.timers)
}

// isObsolete reports whether a timer's object is gone, has ended or has another deadline.
func (v *View) isObsolete(a timer) bool {
	if a.isInsurance {
		c, _ := v.Cover(a.object)
		return c.State != market.CoverOpened || c.PaidUntil != a.dueAt
	}
	if a.consumer == 0 {
		x, _ := v.Auction(a.object)
		return x.Phase != market.PhaseCommit
	}
	g, ok := v.Grant(a.object, a.consumer)
	return !ok || g.End != a.dueAt
}

// fireTimer records a timer's event, unless the timer is obsolete.
func (v *View) fireTimer(a timer, h *eventRecorder) {
	if v.isObsolete(a) {
		return
	}
	if a.isInsurance {
		c, _ := v.Cover(a.object)
		h.add(insuranceEvent(CoverLapsed, a.object, &c))
		return
	}
	if a.consumer == 0 {
		x, _ := v.Auction(a.object)
		h.add(Event{Type: AuctionRevealing, Account: x.Requester, Counterparty: x.Owner, Device: x.Device, Object: a.object, Until: x.RevealUntil})
		return
	}
	g, _ := v.Grant(a.object, a.consumer)
	e := Event{Type: AccessEnded, Account: a.consumer, Device: a.object, Object: g.Ref}
	if t, ok := v.Topic(a.object); ok && g.Purchase {
		e.Device, e.Object = t.Device, a.object
	}
	h.add(e)
}
