// SPDX-License-Identifier: Apache-2.0

// Package largestate pads an application's snapshots without keeping the padding in memory. A test can then measure how
// much memory the rest of the system needs to handle a large state.
package largestate

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

const blockSize = 64 << 10

// App wraps an application and pads its snapshots with Size bytes. Size must be a multiple of 64 KiB.
type App struct {
	protocols.Application
	Size int
	// The field Most holds the peak size of the live heap in bytes. It is sampled whenever the padding has been written
	// to a snapshot or read from one.
	Most *atomic.Int64
}

// AwaitRest waits up to five seconds until the memory of earlier tests is freed. A stopped host keeps its memory for up
// to a second, and App.Most would include that memory.
func AwaitRest() {
	for end := time.Now().Add(5 * time.Second); liveHeapBytes() > 12<<20 && time.Now().Before(end); {
		time.Sleep(50 * time.Millisecond)
	}
}

// liveHeapBytes returns the size of the heap after a garbage collection, in bytes.
func liveHeapBytes() int64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

func (a App) eachBlock(f func(block []byte) error) error {
	b := bytes.Repeat([]byte("state"), blockSize/5+1)[:blockSize]
	for i := range uint64(a.Size / blockSize) {
		binary.BigEndian.PutUint64(b, i)
		if err := f(b); err != nil {
			return err
		}
	}
	for now := liveHeapBytes(); ; {
		if old := a.Most.Load(); now <= old || a.Most.CompareAndSwap(old, now) {
			return nil
		}
	}
}

// Snapshot implements protocols.Application.
func (a App) Snapshot(w io.Writer) error {
	if err := a.eachBlock(func(b []byte) error { _, err := w.Write(b); return err }); err != nil {
		return err
	}
	return a.Application.Snapshot(w)
}

// Restore implements protocols.Application.
func (a App) Restore(r io.Reader) error {
	got := make([]byte, blockSize)
	if err := a.eachBlock(func(b []byte) error {
		if _, err := io.ReadFull(r, got); err != nil {
			return err
		}
		if !bytes.Equal(b, got) {
			return errors.New("the restored padding differs from the original")
		}
		return nil
	}); err != nil {
		return err
	}
	return a.Application.Restore(r)
}
