// SPDX-License-Identifier: Apache-2.0

package export

// inFlightTable stores a value for each message whose copies have not all arrived. When the table is full, it evicts
// the oldest messages.
type inFlightTable[T any] struct {
	messages       map[uint64]*inFlightEntry[T]
	insertionOrder []uint64
}

type inFlightEntry[T any] struct {
	remainingCopies int
	value           T
}

// maxInFlight is the number of messages that an inFlightTable keeps after an eviction. It holds at most twice as many.
const maxInFlight = 1 << 16

func newInFlightTable[T any]() *inFlightTable[T] {
	return &inFlightTable[T]{messages: make(map[uint64]*inFlightEntry[T])}
}

func (f *inFlightTable[T]) put(id uint64, copies int, v T) {
	if id == 0 {
		return
	}
	if len(f.insertionOrder) >= 2*maxInFlight { // prune the IDs of delivered messages, then evict the oldest messages
		keep := f.insertionOrder[:0]
		for _, old := range f.insertionOrder {
			if f.messages[old] != nil {
				keep = append(keep, old)
			}
		}
		for len(keep) > maxInFlight {
			delete(f.messages, keep[0])
			keep = keep[1:]
		}
		f.insertionOrder = append(f.insertionOrder[:0:0], keep...)
	}
	f.messages[id] = &inFlightEntry[T]{remainingCopies: max(copies, 1), value: v}
	f.insertionOrder = append(f.insertionOrder, id)
}

// take returns the value of a message and counts one copy as arrived. It deletes the entry after the last copy.
func (f *inFlightTable[T]) take(id uint64) (v T, ok bool) {
	m := f.messages[id]
	if m == nil {
		return v, false
	}
	m.remainingCopies--
	if m.remainingCopies <= 0 {
		delete(f.messages, id)
	}
	return m.value, true
}
