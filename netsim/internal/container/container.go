// SPDX-License-Identifier: Apache-2.0

// Package container has the queues of the packet-level network model. Their zero values are empty.
package container

// FIFO is a queue in a ring buffer.
type FIFO[T any] struct {
	items       []T // the length is 0 or a power of two
	head, count int
}

// maxIdleCapacity is the largest buffer that an empty FIFO keeps.
const maxIdleCapacity = 1024

// Len returns the number of items.
func (q *FIFO[T]) Len() int { return q.count }

// At returns the item at position i from the front. The pointer is valid until the queue changes.
func (q *FIFO[T]) At(i int) *T { return &q.items[(q.head+i)&(len(q.items)-1)] }

// Back returns the newest item.
func (q *FIFO[T]) Back() *T { return q.At(q.count - 1) }

// Push appends an item.
func (q *FIFO[T]) Push(x T) {
	if q.count == len(q.items) {
		items := make([]T, max(2, 2*q.count))
		copy(items[copy(items, q.items[q.head:]):], q.items[:q.head])
		q.items, q.head = items, 0
	}
	q.count++
	*q.Back() = x
}

// Pop removes the oldest item.
func (q *FIFO[T]) Pop() (x T) {
	x, q.items[q.head] = q.items[q.head], x
	q.head = (q.head + 1) & (len(q.items) - 1)
	q.count--
	if q.count == 0 && len(q.items) > maxIdleCapacity {
		*q = FIFO[T]{}
	}
	return x
}

// Remove deletes the item at position i. It takes time proportional to i.
func (q *FIFO[T]) Remove(i int) {
	for ; i > 0; i-- {
		*q.At(i) = *q.At(i - 1)
	}
	q.Pop()
}

// Heap is a binary min-heap. Unlike container/heap, it does not allocate per item.
type Heap[T any] struct{ entries []entry[T] }

type entry[T any] struct {
	key   int64
	value T
}

// Len returns the number of items.
func (h *Heap[T]) Len() int { return len(h.entries) }

// Min returns the smallest key and its item.
func (h *Heap[T]) Min() (int64, T) { return h.entries[0].key, h.entries[0].value }

// Push adds an item.
func (h *Heap[T]) Push(key int64, value T) {
	e := append(h.entries, entry[T]{key, value})
	for i := len(e) - 1; i > 0 && e[i].key < e[(i-1)/2].key; i = (i - 1) / 2 {
		e[i], e[(i-1)/2] = e[(i-1)/2], e[i]
	}
	h.entries = e
}

// Pop removes the item that Min returns.
func (h *Heap[T]) Pop() T {
	e, n := h.entries, len(h.entries)-1
	value := e[0].value
	e[0], e[n] = e[n], entry[T]{}
	for i, child := 0, 1; child < n; i, child = child, 2*child+1 {
		if child+1 < n && e[child+1].key < e[child].key {
			child++
		}
		if e[i].key <= e[child].key {
			break
		}
		e[i], e[child] = e[child], e[i]
	}
	h.entries = e[:n]
	return value
}
