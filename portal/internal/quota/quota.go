// SPDX-License-Identifier: Apache-2.0

// Package quota limits how much of a shared resource one party holds at a time. A party that waits for its quota first
// cannot fill the queue of the resource itself.
package quota

import (
	"context"
	"sync"

	"golang.org/x/sync/semaphore"
)

// Table has one semaphore per party. It stores only the parties that hold or await units, and is safe for concurrent
// use.
type Table[Party comparable] struct {
	limit int64

	mu      sync.Mutex
	parties map[Party]*entry
}

type entry struct {
	units    *semaphore.Weighted
	refCount int // guarded by Table.mu
}

// New returns a table in which each party can hold limit units.
func New[Party comparable](limit int64) *Table[Party] {
	return &Table[Party]{limit: limit, parties: make(map[Party]*entry)}
}

// Acquire waits until the party can hold n more units, and fails only if ctx ends during such a wait. The waiters of
// one party are served in order.
func (t *Table[Party]) Acquire(ctx context.Context, p Party, n int64) (release func(), err error) {
	e := t.ref(p)
	if !e.units.TryAcquire(n) {
		err = e.units.Acquire(ctx, n)
	}
	if err != nil {
		t.unref(p, e)
		return nil, err
	}
	return t.releaser(p, e, n), nil
}

// TryAcquire is like Acquire, but returns nil instead of waiting.
func (t *Table[Party]) TryAcquire(p Party, n int64) (release func()) {
	e := t.ref(p)
	if !e.units.TryAcquire(n) {
		t.unref(p, e)
		return nil
	}
	return t.releaser(p, e, n)
}

func (t *Table[Party]) releaser(p Party, e *entry, n int64) func() {
	return func() {
		e.units.Release(n)
		t.unref(p, e)
	}
}

func (t *Table[Party]) ref(p Party) *entry {
	t.mu.Lock()
	defer t.mu.Unlock()
	e := t.parties[p]
	if e == nil {
		e = &entry{units: semaphore.NewWeighted(t.limit)}
		t.parties[p] = e
	}
	e.refCount++
	return e
}

func (t *Table[Party]) unref(p Party, e *entry) {
	t.mu.Lock()
	defer t.mu.Unlock()
	e.refCount--
	if e.refCount == 0 {
		delete(t.parties, p)
	}
}
