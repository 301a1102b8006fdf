// SPDX-License-Identifier: Apache-2.0

// Package undo keeps the history with which an application can roll back to earlier versions, if every operation can be
// undone from a single value. It follows the rules of Rollback, Release and Version of protocols.Application; hashing,
// restoring and applying remain with the application.
package undo

import "fmt"

// slack is how many released entries are kept before they are dropped in bulk.
const slack = 1024

// Log holds an application's version and undo history. The zero value is the log at genesis.
type Log[T any] struct {
	version uint64
	// entries[i] undoes the operation that produced version version-len(entries)+i+1. entries[:released] are no longer
	// needed.
	entries  []T
	released int
}

// Version is the number of operations applied.
func (l *Log[T]) Version() uint64 { return l.version }

// Apply records an operation with the entry that undoes it.
func (l *Log[T]) Apply(entry T) {
	l.version++
	l.entries = append(l.entries, entry)
}

// Next returns the entry of the operation after version v. ok is false if that operation is released or not yet
// applied.
func (l *Log[T]) Next(v uint64) (entry T, ok bool) {
	if v < l.floor() || v >= l.version {
		return entry, false
	}
	return l.entries[uint64(len(l.entries))-(l.version-v)], true
}

// Rollback rolls back to version v, which must not be released. It calls undo for each reverted operation, latest
// first.
func (l *Log[T]) Rollback(v uint64, undo func(entry T)) error {
	if floor := l.floor(); v < floor || v > l.version {
		return fmt.Errorf("rollback to version %d; allowed is %d to %d", v, floor, l.version)
	}
	for l.version > v {
		n := len(l.entries) - 1
		undo(l.entries[n])
		clear(l.entries[n:]) // the entry may reference a lot of memory
		l.entries = l.entries[:n]
		l.version--
	}
	return nil
}

// floor returns the earliest version that Rollback can reach.
func (l *Log[T]) floor() uint64 { return l.version - uint64(len(l.entries)-l.released) }

// Release discards the history before version v. The log is compacted once the released entries number at least slack
// and make up half of the log.
func (l *Log[T]) Release(v uint64) {
	if v = min(v, l.version); v <= l.floor() {
		return
	}
	n := l.released + int(v-l.floor())
	clear(l.entries[l.released:n])
	switch l.released = n; {
	case l.released == len(l.entries):
		l.entries, l.released = l.entries[:0], 0
	case l.released >= slack && l.released >= len(l.entries)/2:
		n := copy(l.entries, l.entries[l.released:])
		clear(l.entries[n:])
		l.entries, l.released = l.entries[:n], 0
	}
}

// Reset discards the history and sets the version, after a state was restored.
func (l *Log[T]) Reset(version uint64) {
	clear(l.entries)
	l.version, l.entries, l.released = version, l.entries[:0], 0
}
