// SPDX-License-Identifier: Apache-2.0

package native

import (
	"encoding/binary"
	"errors"
	"path/filepath"
	"sync"

	"github.com/hashicorp/raft"
	raftwal "github.com/hashicorp/raft-wal"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/raft/native/internal/walfiles"
)

// The position of a log is the index of its last entry (or of the latest snapshot, if that is higher), plus the number
// of entries that were ever truncated from its end because they conflicted with a leader's entries. The position never
// decreases, so a log with a lower position than before has lost acknowledged entries. The log itself cannot reveal the
// loss of its last entries. The position is therefore recorded
//
//   - in a file next to the log, which detects corruption, and
//   - by the other replicas (protocols.NativeLog), which detect that a disk lost synced data, or that the whole
//     directory is an older copy.

const (
	// positionFile holds the position up to which the log was durable.
	positionFile = "place"
	// keyTruncated is the metadata key for the number of entries that were truncated from the end of the log.
	keyTruncated = "given-up"
)

// logStore wraps raft-wal and changes two behaviours.
//
// First, it hides compacted entries. Otherwise they might still be readable in the last segment, and the log would
// appear uncompacted.
//
// Second, it allows appending after a gap. With a store that forbids gaps, the library removes all entries when a late
// snapshot arrives. That would include entries above the snapshot, which this replica may have acknowledged.
type logStore struct {
	*raftwal.WAL
	meta *walfiles.Meta
	host protocols.NativeHost

	// The library appends in one goroutine and compacts in another. Both depend on the log's last index.
	mu             sync.Mutex
	truncatedCount uint64
	watermark      *walfiles.Level // nil if nothing is synced
}

// newLogStore wraps a log and starts tracking its position. incarnation identifies the server that owns the log.
func (d *diskState) newLogStore(w *raftwal.WAL, host protocols.NativeHost, incarnation uint64) (*logStore, error) {
	e := &logStore{WAL: w, meta: d.meta, truncatedCount: d.truncatedEntries, host: host}
	if host.Sync() {
		watermark, err := walfiles.OpenLevel(filepath.Join(d.logDir(), positionFile))
		if err != nil {
			return e, err
		}
		e.watermark = watermark
	}
	if h, ok := host.(protocols.NativeLog); ok {
		h.Found(incarnation, d.position)
	}
	return e, e.recordPosition(d.position)
}

// recordPosition records the position up to which the log is durable.
func (e *logStore) recordPosition(position uint64) error {
	if e.watermark != nil {
		if err := e.watermark.Set(position); err != nil {
			return err
		}
	}
	if h, ok := e.host.(protocols.NativeLog); ok {
		h.Reached(position)
	}
	return nil
}

// IsMonotonic implements raft.MonotonicLogStore.
func (*logStore) IsMonotonic() bool { return false }

// StoreLog implements raft.LogStore.
func (e *logStore) StoreLog(l *raft.Log) error { return e.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore. It deletes the entries below a gap, because a snapshot covers them.
func (e *logStore) StoreLogs(logs []*raft.Log) error {
	if len(logs) == 0 {
		return nil
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	first, err := e.FirstIndex()
	if err != nil {
		return err
	}
	last, err := e.LastIndex()
	if err != nil {
		return err
	}
	if last > 0 && logs[0].Index > last+1 {
		if err := e.WAL.DeleteRange(first, last); err != nil {
			return err
		}
	}
	if err := e.WAL.StoreLogs(logs); err != nil {
		return err
	}
	return e.recordPosition(e.truncatedCount + logs[len(logs)-1].Index)
}

// DeleteRange implements raft.LogStore. Entries deleted from the end count as truncated; entries deleted from the start
// are covered by a snapshot.
func (e *logStore) DeleteRange(from, to uint64) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	first, err := e.FirstIndex()
	if err != nil {
		return err
	}
	last, err := e.LastIndex()
	if err != nil {
		return err
	}
	if from = max(from, first); to >= last && from <= last {
		givenUp := e.truncatedCount + last - from + 1
		if err := e.meta.SetStable([]byte(keyTruncated), binary.BigEndian.AppendUint64(nil, givenUp)); err != nil {
			return err
		}
		e.truncatedCount = givenUp
	}
	return e.WAL.DeleteRange(from, to)
}

// GetLog implements raft.LogStore.
func (e *logStore) GetLog(index uint64, l *raft.Log) error {
	if first, err := e.FirstIndex(); err != nil || index < first {
		return raft.ErrLogNotFound // not wrapped, because the library compares errors directly
	}
	return e.WAL.GetLog(index, l)
}

// Close implements io.Closer.
func (e *logStore) Close() error {
	err := e.WAL.Close()
	if e.watermark != nil {
		err = errors.Join(err, e.watermark.Close())
	}
	return err
}
