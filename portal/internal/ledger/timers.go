// SPDX-License-Identifier: Apache-2.0

package ledger

import (
	"cmp"
	"container/heap"

	"github.com/edgebft/edgebft/workloads/market"
)

// alarm stands for something that happens when ledger time reaches a point, without any row being changed: an auction
// goes over to revealing, with a consumer an access ends, or the paid minutes of a cover do.
type alarm struct {
	at       uint64
	object   market.ID
	consumer uint64
	cover    bool
}

// alarms is a heap with the next one on top. There is one for each auction and each purchase that lies ahead.
type alarms []alarm

func (q alarms) Len() int      { return len(q) }
func (q alarms) Swap(i, j int) { q[i], q[j] = q[j], q[i] }
func (q alarms) Less(i, j int) bool {
	return cmp.Or(cmp.Compare(q[i].at, q[j].at), compareID(q[i].object, q[j].object), cmp.Compare(q[i].consumer, q[j].consumer)) < 0
}
func (q *alarms) Push(x any) { *q = append(*q, x.(alarm)) }
func (q *alarms) Pop() any {
	last := len(*q) - 1
	a := (*q)[last]
	*q = (*q)[:last]
	return a
}

func (q *alarms) push(a alarm) { heap.Push(q, a) }

// until takes out all that are due at a time, and calls f for each.
func (q *alarms) until(now uint64, f func(alarm)) {
	for len(*q) > 0 && (*q)[0].at <= now {
		f(heap.Pop(q).(alarm))
	}
}

// ring notes what an alarm stands for, unless it does not hold any more.
func (v *View) ring(a alarm, h *history) {
	if a.cover {
		if c, _ := v.Cover(a.object); c.State == market.CoverOpened && c.PaidUntil == a.at {
			h.add(coverEvent(CoverLapsed, a.object, &c))
		}
		return
	}
	if a.consumer == 0 {
		if x, ok := v.Auction(a.object); ok && x.Phase == market.PhaseCommit {
			h.add(Event{Type: AuctionRevealing, Account: x.Requester, Counterparty: x.Owner, Device: x.Device, Object: a.object, Until: x.RevealUntil})
		}
		return
	}
	g, ok := v.Grant(a.object, a.consumer)
	if !ok || g.End != a.at { // extended meanwhile
		return
	}
	e := Event{Type: AccessEnded, Account: a.consumer, Device: a.object, Object: g.Ref}
	if t, ok := v.Topic(a.object); ok && g.Purchase {
		e.Device, e.Object = t.Device, a.object
	}
	h.add(e)
}
