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

// The place of a log is the number of its last entry, or of the last one in a snapshot if that is
// greater, and of all entries that it ever gave up at its end because a leader had others. So it only
// rises, and a log that ends at a lower place than before has lost entries that this replica
// acknowledged. Nothing in the log itself shows that when they were the last ones. The place is kept
//
//   - in a file beside the log, which finds damage, and
//   - by the other replicas (protocols.NativeLog), which find that a disk forgot what it had synced, or
//     that the whole folder is an older copy.

const (
	// placeFile holds the place up to which the log was durable.
	placeFile = "place"
	// keyGivenUp counts the entries that the log gave up at its end.
	keyGivenUp = "given-up"
)

// exact is a log that has nothing below its first entry (what was compacted may still be
// found in the last segment, which would make it look as if there were no bound), and that
// may continue above a gap. To one that may not the library does worse: when a snapshot
// comes late it removes all entries, those above the snapshot included, which this replica
// may have acknowledged.
type exact struct {
	*raftwal.WAL
	meta *walfiles.Meta
	host protocols.NativeHost

	// The library appends in one goroutine and compacts in another. Both act on where the log ends.
	mu      sync.Mutex
	givenUp uint64
	place   *walfiles.Level // nil if nothing is synced
}

// follow begins to keep the place of a log, which is that of the server of this life.
func (d *folder) follow(w *raftwal.WAL, host protocols.NativeHost, life uint64) (*exact, error) {
	e := &exact{WAL: w, meta: d.meta, givenUp: d.givenUp, host: host}
	if host.Sync() {
		place, err := walfiles.OpenLevel(filepath.Join(d.log(), placeFile))
		if err != nil {
			return e, err
		}
		e.place = place
	}
	if h, ok := host.(protocols.NativeLog); ok {
		h.Found(life, d.place)
	}
	return e, e.at(d.place)
}

// at notes the place of a log that is durable.
func (e *exact) at(place uint64) error {
	if e.place != nil {
		if err := e.place.Set(place); err != nil {
			return err
		}
	}
	if h, ok := e.host.(protocols.NativeLog); ok {
		h.Reached(place)
	}
	return nil
}

// IsMonotonic implements raft.MonotonicLogStore.
func (*exact) IsMonotonic() bool { return false }

// StoreLog implements raft.LogStore.
func (e *exact) StoreLog(l *raft.Log) error { return e.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore. A snapshot covers what is below a gap.
func (e *exact) StoreLogs(logs []*raft.Log) error {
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
	return e.at(e.givenUp + logs[len(logs)-1].Index)
}

// DeleteRange implements raft.LogStore. Entries at the end are given up, those at the beginning are
// in a snapshot.
func (e *exact) DeleteRange(from, to uint64) error {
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
		givenUp := e.givenUp + last - from + 1
		if err := e.meta.SetStable([]byte(keyGivenUp), binary.BigEndian.AppendUint64(nil, givenUp)); err != nil {
			return err
		}
		e.givenUp = givenUp
	}
	return e.WAL.DeleteRange(from, to)
}

// GetLog implements raft.LogStore.
func (e *exact) GetLog(index uint64, l *raft.Log) error {
	if first, err := e.FirstIndex(); err != nil || index < first {
		return raft.ErrLogNotFound // the library compares
	}
	return e.WAL.GetLog(index, l)
}

// Close implements io.Closer.
func (e *exact) Close() error {
	err := e.WAL.Close()
	if e.place != nil {
		err = errors.Join(err, e.place.Close())
	}
	return err
}
