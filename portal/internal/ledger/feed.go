// SPDX-License-Identifier: Apache-2.0

package ledger

import (
	"slices"
	"sort"

	"github.com/edgebft/edgebft/workloads/market"
)

const (
	// eventsKept is the minimum number of retained events; the maximum is twice that. Fills (see orderFill) do not count,
	// because the clearing of one energy slot would otherwise evict all other events.
	eventsKept = 10_000
	// fillsKept is the maximum number of retained fills, which is enough for two energy slots of maximum size. A fill
	// takes 24 bytes. Beyond the limit, the oldest slot is evicted together with all earlier events.
	fillsKept = 4 * market.MaxTraders
)

// orderFill is the clearing result for one side of an order. It is expanded into an Event only when it is read.
type orderFill struct {
	account, amount uint64
	wh              uint32
	side            market.Side
}

// feedEntry is a stored event. The event for a cleared energy slot also holds the results of the slot's orders (fills).
// Each fill has its own position in the feed, directly after the event.
type feedEntry struct {
	Event
	fills []orderFill
}

// lastPlace returns the position of the entry's last event.
func (x *feedEntry) lastPlace() Place { return Place{x.Applied, x.Index + len(x.fills)} }

// read stores the entry's event i in e. Index 0 is the entry's own event, and higher indexes are its fills.
func (x *feedEntry) read(i int, e *Event) {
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

// eventFeed stores, in order, all events that follow the position in the field completeAfter.
type eventFeed struct {
	list          []feedEntry
	fillCount     int // the total number of fills in list
	completeAfter Place
}

func (f *eventFeed) add(x feedEntry) {
	cut := 0
	if len(f.list) >= 2*eventsKept {
		cut = len(f.list) - eventsKept
	}
	f.fillCount += len(x.fills)
	evicted := 0
	for ; evicted < len(f.list) && (evicted < cut || f.fillCount > fillsKept); evicted++ {
		f.fillCount -= len(f.list[evicted].fills)
	}
	if evicted > 0 {
		f.completeAfter = f.list[evicted-1].lastPlace()
		f.list = slices.Clone(f.list[evicted:])
	}
	f.list = append(f.list, x)
}

// lastPlace returns the position of the last event.
func (f *eventFeed) lastPlace() Place {
	if n := len(f.list); n > 0 {
		return f.list[n-1].lastPlace()
	}
	return f.completeAfter
}

// dropAboveHeight deletes the events above a height.
func (f *eventFeed) dropAboveHeight(applied uint64) {
	for n := len(f.list) - 1; n >= 0 && f.list[n].Applied > applied; n-- {
		f.fillCount -= len(f.list[n].fills)
		f.list = f.list[:n]
	}
}

// Events returns up to limit events that follow the given position and satisfy the predicate want. It also returns the
// position from which to continue. The last result is false if some events after the given position were evicted; the
// caller must then reload its state.
func (l *Ledger) Events(after Place, limit int, want func(*Event) bool) (events []Event, next Place, complete bool) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	list := l.events.list
	list = list[sort.Search(len(list), func(i int) bool { return list[i].lastPlace().Compare(after) > 0 }):]
	next, complete = after, after.Compare(l.events.completeAfter) >= 0
	var e Event
	for n := range list {
		x, i := &list[n], 0
		if x.Compare(after) <= 0 { // resume in the middle of this entry's order fills
			i = after.Index - x.Index + 1
		}
		for ; i <= len(x.fills); i++ {
			if len(events) == limit {
				return events, next, complete
			}
			x.read(i, &e)
			next = e.Place
			if want == nil || want(&e) {
				events = append(events, e)
			}
		}
	}
	return events, next, complete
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
