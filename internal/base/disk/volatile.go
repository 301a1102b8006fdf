// SPDX-License-Identifier: Apache-2.0

package disk

import (
	"errors"
	"io"
	"sync"
	"sync/atomic"
)

// Forgetful is a disk that buffers all writes in memory until the next sync. Killing the process therefore loses as
// much data as a machine crash would.
type Forgetful struct {
	Disk
	// Dead makes all later syncs fail, as if the process had been killed.
	Dead atomic.Bool
}

// ErrDead is returned by a sync after Forgetful.Dead is set.
var ErrDead = errors.New("disk: the writing process was killed")

// Create implements Disk.
func (d *Forgetful) Create(path string, size int64) (File, error) {
	f, err := d.Disk.Create(path, size)
	if err != nil {
		return nil, err
	}
	return &volatileFile{File: f, disk: d}, nil
}

type volatileFile struct {
	File
	disk *Forgetful

	mu      sync.Mutex
	pending []pendingWrite
}

// pendingWrite is a write that has not been synced yet.
type pendingWrite struct {
	offset int64
	data   []byte
}

// WriteAt implements io.WriterAt.
func (f *volatileFile) WriteAt(b []byte, at int64) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.pending = append(f.pending, pendingWrite{at, append([]byte(nil), b...)})
	return len(b), nil
}

// ReadAt implements io.ReaderAt. The result includes unsynced writes.
func (f *volatileFile) ReadAt(b []byte, at int64) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	n, err := f.File.ReadAt(b, at)
	if err != nil && !errors.Is(err, io.EOF) {
		return n, err
	}
	clear(b[n:])
	for _, w := range f.pending {
		if from, to := max(at, w.offset), min(at+int64(len(b)), w.offset+int64(len(w.data))); from < to {
			copy(b[from-at:to-at], w.data[from-w.offset:])
			n = max(n, int(to-at))
		}
	}
	if n < len(b) {
		return n, io.EOF
	}
	return n, nil
}

// Sync implements File.
func (f *volatileFile) Sync() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.disk.Dead.Load() {
		return ErrDead
	}
	for _, w := range f.pending {
		if _, err := f.File.WriteAt(w.data, w.offset); err != nil {
			return err
		}
	}
	f.pending = nil
	return f.File.Sync()
}
