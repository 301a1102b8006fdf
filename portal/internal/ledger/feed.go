// SPDX-License-Identifier: Apache-2.0

package ledger

import (
	"slices"
	"sort"

	"github.com/edgebft/edgebft/workloads/market"
)

const (
	// eventsKept is how many events are kept at least; there are never more than twice as many. The fills of a slot do not count among
	// them, or one clearing would push out everything else.
	eventsKept = 10_000
	// fillsKept bounds those, of 24 bytes each: two of the largest slots. Beyond it the oldest slot goes, with all events before it.
	fillsKept = 4 * market.MaxTraders
)

// fill is what became of one side of an order. It is an event only while somebody looks at it.
type fill struct {
	account, amount uint64
	wh              uint32
	side            market.Side
}

// entry is an event and, if a slot was cleared, the fills that have the places behind it.
type entry struct {
	Event
	fills []fill
}

// end is the place of the last event of an entry.
func (x *entry) end() Place { return Place{x.Applied, x.Index + len(x.fills)} }

// read writes one of the events of an entry into e: 0 is the first, and the others are its fills.
func (x *entry) read(i int, e *Event) {
	if i == 0 {
		*e = x.Event
		return
	}
	f := &x.fills[i-1]
	*e = Event{Place: Place{x.Applied, x.Index + i}, Type: OrderFilled, Time: x.Time, Account: f.account, Object: x.Object, Amount: f.amount, Wh: int64(f.wh), Side: f.side}
	if f.wh == 0 {
		e.Type = OrderUnfilled
	}
}

// feed keeps all events behind its floor, in order.
type feed struct {
	list  []entry
	fills int // in the list
	floor Place
}

func (f *feed) add(x entry) {
	cut := 0
	if len(f.list) >= 2*eventsKept {
		cut = len(f.list) - eventsKept
	}
	f.fills += len(x.fills)
	gone := 0
	for ; gone < len(f.list) && (gone < cut || f.fills > fillsKept); gone++ {
		f.fills -= len(f.list[gone].fills)
	}
	if gone > 0 {
		f.floor = f.list[gone-1].end()
		f.list = slices.Clone(f.list[gone:])
	}
	f.list = append(f.list, x)
}

// last is the place of the last event.
func (f *feed) last() Place {
	if n := len(f.list); n > 0 {
		return f.list[n-1].end()
	}
	return f.floor
}

// drop forgets the events of transactions above a place in the order.
func (f *feed) drop(applied uint64) {
	for n := len(f.list) - 1; n >= 0 && f.list[n].Applied > applied; n-- {
		f.fills -= len(f.list[n].fills)
		f.list = f.list[:n]
	}
}

// Events returns up to limit events behind a place for which want is true, and the place from which to go on. whole is
// false if events behind the given place are no longer kept: then the caller has to look at everything anew.
func (l *Ledger) Events(behind Place, limit int, want func(*Event) bool) (events []Event, next Place, whole bool) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	list := l.events.list
	list = list[sort.Search(len(list), func(i int) bool { return list[i].end().Compare(behind) > 0 }):]
	next, whole = behind, behind.Compare(l.events.floor) >= 0
	var e Event
	for n := range list {
		x, i := &list[n], 0
		if x.Compare(behind) <= 0 { // the place is among its fills
			i = behind.Index - x.Index + 1
		}
		for ; i <= len(x.fills); i++ {
			if len(events) == limit {
				return events, next, whole
			}
			x.read(i, &e)
			next = e.Place
			if want == nil || want(&e) {
				events = append(events, e)
			}
		}
	}
	return events, next, whole
}

// Recent returns the last events for which want is true, the newest first.
func (l *Ledger) Recent(limit int, want func(*Event) bool) (events []Event) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	var e Event
	for n := len(l.events.list) - 1; n >= 0 && len(events) < limit; n-- {
		x := &l.events.list[n]
		for i := len(x.fills); i >= 0 && len(events) < limit; i-- {
			if x.read(i, &e); want == nil || want(&e) {
				events = append(events, e)
			}
		}
	}
	return events
}
