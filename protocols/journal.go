// SPDX-License-Identifier: Apache-2.0

package protocols

// Journal durably records outcomes of a replica's execution, so that a changed program cannot silently reach a
// different state when it replays the log. The journal is separate from the log, because older releases must be able to
// read the log. Only the lane that executes requests calls the journal's methods. An index is the position of an
// executed request, counted from 1.
type Journal interface {
	// Checkpoint returns the highest recorded checkpoint. Its index is 0 if there is none.
	Checkpoint() (index uint64, digest Digest)
	// RecordCheckpoint records a stable checkpoint, unless a higher one is recorded. A power failure may undo the call.
	RecordCheckpoint(index uint64, digest Digest)
	// Panics returns the fingerprints of the application panics recorded for an index. An index can have several panics
	// after a rollback.
	Panics(index uint64) []Digest
	// RecordPanic records that the application panicked at an index. The fingerprint covers the request and the state
	// before it. The record is durable when the call returns.
	RecordPanic(index uint64, fingerprint Digest)
	// Compacted notifies the journal that the log is being replaced by a snapshot at the given index. The journal uses
	// the index to limit the panic records that it retains.
	Compacted(index uint64)
}
