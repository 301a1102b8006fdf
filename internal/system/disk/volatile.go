// SPDX-License-Identifier: Apache-2.0

package disk

import (
	"errors"
	"io"
	"sync"
	"sync/atomic"
)

// Forgetful is a disk on which written data reaches the file only with the next sync, all at once. The death
// of the process then loses as much as the failure of the machine would. Files keep the writes since the last
// sync in memory.
type Forgetful struct {
	Disk
	// Dead makes all later syncs fail, as if the process had been killed.
	Dead atomic.Bool
}

// ErrDead is the error of a sync on a dead disk.
var ErrDead = errors.New("disk: the process that writes is dead")

// Create implements Disk.
func (d *Forgetful) Create(path string, size int64) (File, error) {
	f, err := d.Disk.Create(path, size)
	if err != nil {
		return nil, err
	}
	return &forgetfulFile{File: f, disk: d}, nil
}

type forgetfulFile struct {
	File
	disk *Forgetful

	mu      sync.Mutex
	pending []write
}

// write is one that was not synced yet.
type write struct {
	at   int64
	data []byte
}

// WriteAt implements io.WriterAt.
func (f *forgetfulFile) WriteAt(b []byte, at int64) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.pending = append(f.pending, write{at, append([]byte(nil), b...)})
	return len(b), nil
}

// ReadAt implements io.ReaderAt: its owner sees what it wrote.
func (f *forgetfulFile) ReadAt(b []byte, at int64) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	n, err := f.File.ReadAt(b, at)
	if err != nil && !errors.Is(err, io.EOF) {
		return n, err
	}
	clear(b[n:])
	for _, w := range f.pending {
		if from, to := max(at, w.at), min(at+int64(len(b)), w.at+int64(len(w.data))); from < to {
			copy(b[from-at:to-at], w.data[from-w.at:])
			n = max(n, int(to-at))
		}
	}
	if n < len(b) {
		return n, io.EOF
	}
	return n, nil
}

// Sync implements File.
func (f *forgetfulFile) Sync() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.disk.Dead.Load() {
		return ErrDead
	}
	for _, w := range f.pending {
		if _, err := f.File.WriteAt(w.data, w.at); err != nil {
			return err
		}
	}
	f.pending = nil
	return f.File.Sync()
}
