// SPDX-License-Identifier: Apache-2.0

// Package undo keeps the history that an application needs to roll back to earlier versions. It suits applications in
// which one saved value is enough to undo an operation. It implements the semantics of Rollback, Release and Version of
// protocols.Application. The application must still implement Root, Restore and Apply itself.
package undo

import "fmt"

// minEntriesToCompact is how many released entries are kept before they are dropped in bulk.
const minEntriesToCompact = 1024

// Log holds an application's version and undo history. The zero value is the log at genesis.
type Log[T any] struct {
	version uint64
	// entries holds one undo entry per operation, oldest first. The last entry undoes the operation that produced the
	// current version. entries[:releasedCount] are no longer needed.
	entries       []T
	releasedCount int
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
	if v < l.oldestVersion() || v >= l.version {
		return entry, false
	}
	return l.entries[uint64(len(l.entries))-(l.version-v)], true
}

// Rollback rolls back to version v, which must not be released. It calls undo for each reverted operation, latest
// first.
func (l *Log[T]) Rollback(v uint64, undo func(entry T)) error {
	if floor := l.oldestVersion(); v < floor || v > l.version {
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

// oldestVersion returns the earliest version that Rollback can reach.
func (l *Log[T]) oldestVersion() uint64 { return l.version - uint64(len(l.entries)-l.releasedCount) }

// Release discards the history before version v. The log is compacted once at least minEntriesToCompact entries are
// released, and they make up half of the log.
func (l *Log[T]) Release(v uint64) {
	if v = min(v, l.version); v <= l.oldestVersion() {
		return
	}
	n := l.releasedCount + int(v-l.oldestVersion())
	clear(l.entries[l.releasedCount:n])
	switch l.releasedCount = n; {
	case l.releasedCount == len(l.entries):
		l.entries, l.releasedCount = l.entries[:0], 0
	case l.releasedCount >= minEntriesToCompact && l.releasedCount >= len(l.entries)/2:
		n := copy(l.entries, l.entries[l.releasedCount:])
		clear(l.entries[n:])
		l.entries, l.releasedCount = l.entries[:n], 0
	}
}

// Reset discards the history and sets the version, after a state was restored.
func (l *Log[T]) Reset(version uint64) {
	clear(l.entries)
	l.version, l.entries, l.releasedCount = version, l.entries[:0], 0
}
