// SPDX-License-Identifier: Apache-2.0

// Package minheap has a binary min-heap. Unlike container/heap, it does not allocate per item.
package minheap

// Heap holds its smallest item at index 0. The order of items of which neither is Before the other is unspecified.
type Heap[T interface{ Before(T) bool }] []T

// Push adds an item.
func (h *Heap[T]) Push(item T) {
	*h = append(*h, item)
	s := *h
	for i := len(s) - 1; i > 0; {
		parent := (i - 1) / 2
		if !s[i].Before(s[parent]) {
			return
		}
		s[i], s[parent] = s[parent], s[i]
		i = parent
	}
}

// Pop removes and returns the smallest item. The heap must not be empty.
func (h *Heap[T]) Pop() T {
	s := *h
	top, n := s[0], len(s)-1
	s[0] = s[n]
	clear(s[n:])
	*h = s[:n]
	for i := 0; ; {
		smallest := i
		for child := 2*i + 1; child <= 2*i+2 && child < n; child++ {
			if s[child].Before(s[smallest]) {
				smallest = child
			}
		}
		if smallest == i {
			return top
		}
		s[i], s[smallest] = s[smallest], s[i]
		i = smallest
	}
}
