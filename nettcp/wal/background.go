// SPDX-License-Identifier: Apache-2.0

package wal

import (
	"errors"
	"io"
	"runtime"
	"time"
)

// errCancelled stops the background work on a State (a snapshot) that has been released, or whose log is closing.
var errCancelled = errors.New("wal: the state is no longer needed")

// WriteInBackground implements protocols.BackgroundState.
func (s *State) WriteInBackground(size int64, encode func(io.Writer) error) {
	s.startBackgroundWork(size, func() error { return encode(backgroundAccess{s}) })
}

// ReadInBackground implements protocols.BackgroundState.
func (s *State) ReadInBackground(decode func(io.ReaderAt)) {
	s.finishWriting()
	s.startBackgroundWork(0, func() error {
		if decode(backgroundAccess{s}); s.err != nil {
			return s.err
		}
		return s.file.Sync()
	})
}

// startBackgroundWork runs the given function in the background, and marks the state as busy until the function
// returns. The parameter size estimates how many bytes the function appends. An error from the function fails the log.
func (s *State) startBackgroundWork(size int64, work func() error) {
	s.waitUntilIdle()
	done := make(chan struct{})
	s.workDone, s.expectedSize = done, s.size+size
	s.refCount.Add(1)
	s.log.runInBackground(func() {
		defer close(done)
		defer s.Release()
		if err := work(); err != nil && s.err == nil {
			_ = s.fail(err)
		}
	})
}

// Busy implements protocols.BackgroundState.
func (s *State) Busy() bool {
	select {
	case <-s.workDone:
		return false
	default:
		return s.workDone != nil
	}
}

// waitUntilIdle blocks until the background work on the state has finished. Until then, only the background goroutine
// may access the state's contents.
func (s *State) waitUntilIdle() {
	if s.workDone != nil {
		<-s.workDone
	}
}

// backgroundAccess lets the background goroutine read and write a busy State, whose own methods would block.
type backgroundAccess struct{ s *State }

func (w backgroundAccess) checkCancelled() {
	if s := w.s; s.err == nil && (s.refCount.Load() == 1 || s.log.stopping.Load()) {
		s.err = errCancelled
	}
}

// ReadAt implements io.ReaderAt.
func (w backgroundAccess) ReadAt(b []byte, at int64) (int, error) {
	w.checkCancelled()
	return w.s.readAt(b, at)
}

// Write appends to the state and syncs after each chunk. Otherwise the next sync of the log might have to wait until
// the whole state is on disk.
func (w backgroundAccess) Write(b []byte) (written int, err error) {
	for s := w.s; len(b) > 0 && err == nil; {
		w.checkCancelled()
		var n int
		n, err = s.write(b[:min(int64(len(b)), chunkSize-s.size%chunkSize)])
		if b, written = b[n:], written+n; err == nil && s.size%chunkSize == 0 {
			if err = s.file.Sync(); err != nil {
				err = s.fail(err)
			}
			time.Sleep(s.nextChunkPause(runtime.GOMAXPROCS(0)))
		}
	}
	return written, err
}

// chunkPause is how long the background writer sleeps after each chunk on a single core, so that requests can be
// handled. Without the pause, requests would run only when Go preempts the snapshot encoder.
const chunkPause = 10 * time.Millisecond

// nextChunkPause returns chunkPause if there is one core and the node has logged a record since the last pause.
// Otherwise it returns 0.
func (s *State) nextChunkPause(cores int) time.Duration {
	s.log.mu.Lock()
	defer s.log.mu.Unlock()
	if cores > 1 || s.logIndexAtPause == s.log.nextIndex {
		return 0
	}
	s.logIndexAtPause = s.log.nextIndex
	return chunkPause
}

// runInBackground runs f on a goroutine for which Close and Abandon wait. If the log is already closing, f runs
// synchronously.
func (l *Log) runInBackground(f func()) {
	l.mu.Lock()
	if l.closing {
		l.mu.Unlock()
		f()
		return
	}
	l.background.Add(1)
	l.mu.Unlock()
	go func() {
		defer l.background.Done()
		f()
	}()
}

// stopBackground cancels the states that are being written, and waits for all background work. The log must be closing.
func (l *Log) stopBackground() {
	l.stopping.Store(true)
	l.background.Wait()
}

// minBackgroundRemovalBytes is the minimum total file size at which removal takes long enough to delay requests.
const minBackgroundRemovalBytes = 8 << 20

// runRemoval calls a function that removes files of about the given total size. The function runs in the background if
// that size is at least minBackgroundRemovalBytes.
func (l *Log) runRemoval(size int64, remove func()) {
	if size < minBackgroundRemovalBytes {
		remove()
	} else {
		l.runInBackground(remove)
	}
}
