// SPDX-License-Identifier: Apache-2.0

package followhost

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"sync"
	"time"

	"github.com/edgebft/edgebft/internal/base/disk"
	"github.com/edgebft/edgebft/internal/consensus/backoff"
	"github.com/edgebft/edgebft/internal/follow"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/protocols/smr"
)

// LogSuffix is appended to the name of a snapshot file to form the name of its block log.
const LogSuffix = ".log"

const (
	// Once the unsaved requests reach flushThresholdRequests in number or flushThresholdBytes in size, they are written
	// without waiting for the save period. Both limits are well below the amount that peers retain, so requests that are
	// lost in a crash can be fetched from peers again.
	flushThresholdRequests = 512
	flushThresholdBytes    = 1 << 20
	// maxUnsavedBytes limits the total size of the requests that are buffered while the disk is stalled. Above this limit
	// the buffer is dropped, and the next save writes a snapshot.
	maxUnsavedBytes = 32 << 20
	// maxLogToSnapshotRatio is the ratio of log size to snapshot size at which a new snapshot replaces the log. A
	// larger value writes fewer snapshots, but lengthens the replay after a crash. With 4, snapshots add a quarter to
	// the bytes written.
	maxLogToSnapshotRatio = 4
	// The range of the pause after a failed write.
	minDiskPause = 30 * time.Second
	maxDiskPause = time.Hour
)

// Store keeps the state of a follow.Machine on disk as a snapshot and a log of the later requests, so that the bytes
// written are proportional to the requests and not to the state. A crash loses only recent blocks, which peers supply
// again.
//
// The owner loads the snapshot, calls Recover, and then calls Save about once a second and Close at the end, never
// concurrently.
type Store struct {
	path          string
	writeSnapshot func() error
	freeBytes     func(path string) int64
	pacer         Pacer
	openedAt      time.Time
	writeBackoff  backoff.Timer

	snapshotSize, logSize int64

	mu            sync.Mutex // guards the fields below, which the follower's event loop writes
	unsavedBatch  batch
	changed       bool // the state has changed since the last call of Save
	dirty         bool // some change has not been written yet
	needsSnapshot bool // some change is in neither the files nor unsavedBatch
}

// NewStore returns a Store whose snapshot file is at path. The callback snapshot must atomically replace that file with
// the current state.
func NewStore(path string, period time.Duration, snapshot func() error) *Store {
	return &Store{path: path, writeSnapshot: snapshot, freeBytes: freeBytes, pacer: Pacer{Period: period}, openedAt: time.Now()}
}

// Recover verifies the log and replays it on m, which must hold the snapshot's state or, without a snapshot, the
// genesis. It returns the machine that the follower must use. That machine is valid even if Recover also returns an
// error; the log is then truncated before its first unusable record.
func (s *Store) Recover(m follow.Machine, trail *epoch.Trail, a protocols.Auth) (follow.Machine, error) {
	s.needsSnapshot = s.updateSnapshotSize() != nil || len(m.Certificate().Signers) == 0
	stored := storedMachine{m, s}
	f, err := os.OpenFile(s.path+LogSuffix, os.O_RDWR, 0)
	if err != nil {
		return stored, ignoreMissing(err)
	}
	defer f.Close()
	s.logSize, err = readLog(f, func(c *smr.Certificate, requests []protocols.Request) error {
		height, n := m.Certificate().Applied, uint64(len(requests))
		if c.Applied <= height {
			return nil
		} else if c.Applied-height > n {
			return fmt.Errorf("the log continues at height %d, but the state has height %d", c.Applied-n, height)
		}
		if err := trail.Certified(c, a); err != nil {
			return err
		}
		return m.Apply(a, c, requests[n-(c.Applied-height):], trail.At)
	})
	return stored, errors.Join(err, f.Truncate(s.logSize))
}

// Save writes the unsaved blocks to disk, if enough data has accumulated or enough time has passed. After an error it
// skips writing for a while, with exponential backoff.
func (s *Store) Save(now time.Time) error {
	s.mu.Lock()
	if s.changed {
		s.pacer.Changed(now)
	}
	s.changed = false
	dirty, gap, size, count := s.dirty, s.needsSnapshot, int64(len(s.unsavedBatch.requests)), s.unsavedBatch.requestCount
	s.mu.Unlock()
	if !dirty || !s.writeBackoff.Ready(now.Sub(s.openedAt)) {
		return nil
	}
	if size < flushThresholdBytes && count < flushThresholdRequests && !s.pacer.Due(now, gap) {
		return nil
	}
	if err := s.write(s.shouldCompact(size)); err != nil {
		return fmt.Errorf("%w; retrying in %v", err, s.writeBackoff.Pause(now.Sub(s.openedAt), minDiskPause, maxDiskPause))
	}
	s.writeBackoff = backoff.Timer{}
	return nil
}

// IsRetrying reports whether the last write that Save attempted has failed. Do not call it concurrently with Save.
func (s *Store) IsRetrying() bool { return s.writeBackoff != backoff.Timer{} }

// shouldCompact reports whether to write a snapshot instead of appending a log record of the given size. If disk space
// is low, it compacts earlier, so that the log leaves room for the next snapshot.
func (s *Store) shouldCompact(size int64) bool {
	limit := maxLogToSnapshotRatio * s.snapshotSize
	if s.freeBytes(s.path)-size < 2*s.snapshotSize {
		limit = s.snapshotSize / maxLogToSnapshotRatio
	}
	return size >= s.snapshotSize || s.logSize+size >= limit
}

func freeBytes(path string) int64 {
	free, _, err := disk.Space(path)
	if err != nil {
		return math.MaxInt64
	}
	return int64(free)
}

// Close writes a final snapshot and removes the log, so that the next start, which may run a different release, does
// not have to re-execute the logged requests.
func (s *Store) Close() (err error) {
	s.mu.Lock()
	dirty, gap := s.dirty, s.needsSnapshot
	s.mu.Unlock()
	if dirty && !gap {
		_ = s.write(false) // append to the log first, in case the process is killed during a large snapshot
	}
	if dirty || s.logSize > 0 {
		err = s.write(true)
	}
	return err
}

// write saves all changes. Blocks that arrive meanwhile may be both in the snapshot and in the next record.
func (s *Store) write(compact bool) (err error) {
	s.mu.Lock()
	unsaved, gap := s.unsavedBatch, s.needsSnapshot
	s.unsavedBatch, s.dirty, s.needsSnapshot = batch{}, false, false
	s.mu.Unlock()
	if !compact && !gap {
		s.logSize, err = appendRecord(s.path+LogSuffix, s.logSize, &unsaved)
	} else if err = s.writeSnapshot(); err == nil {
		s.logSize, err = 0, errors.Join(ignoreMissing(os.Remove(s.path+LogSuffix)), ignoreMissing(s.updateSnapshotSize()))
	}
	if err != nil {
		s.requireSnapshot()
	}
	return err
}

// requireSnapshot records a change that the log cannot express. The next save then writes a snapshot.
func (s *Store) requireSnapshot() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.unsavedBatch, s.dirty, s.needsSnapshot = batch{}, true, true
}

func (s *Store) updateSnapshotSize() error {
	info, err := os.Stat(s.path)
	if s.snapshotSize = 0; err == nil {
		s.snapshotSize = info.Size()
	}
	return err
}

func ignoreMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// storedMachine wraps a follow.Machine, and reports each change of its state to a Store.
type storedMachine struct {
	follow.Machine
	store *Store
}

func (m storedMachine) Apply(
	a protocols.Auth, c *smr.Certificate, requests []protocols.Request, at func(uint64) *epoch.Record,
) error {
	if err := m.Machine.Apply(a, c, requests, at); err != nil {
		return err
	}
	s := m.store
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.changed, s.dirty = true, true; !s.needsSnapshot {
		s.unsavedBatch.add(c, requests)
	}
	if len(s.unsavedBatch.requests) > maxUnsavedBytes {
		s.unsavedBatch, s.needsSnapshot = batch{}, true
	}
	return nil
}

func (m storedMachine) Adopt(c *smr.Certificate, app protocols.Application) error {
	defer m.store.requireSnapshot()
	return m.Machine.Adopt(c, app)
}
