// SPDX-License-Identifier: Apache-2.0

package wal

import (
	"errors"
	"io"
	"runtime"
	"time"
)

// errCancelled stops the work on a state that has been released, or whose log is closing.
var errCancelled = errors.New("wal: the state is no longer needed")

// WriteInBackground implements protocols.BackgroundState.
func (s *State) WriteInBackground(size int64, encode func(io.Writer) error) {
	s.start(size, func() error { return encode(backgroundAccess{s}) })
}

// ReadInBackground implements protocols.BackgroundState.
func (s *State) ReadInBackground(decode func(io.ReaderAt)) {
	s.finishWriting()
	s.start(0, func() error {
		if decode(backgroundAccess{s}); s.err != nil {
			return s.err
		}
		return s.file.Sync()
	})
}

// start makes the state busy with work that adds about size bytes. An error fails the log.
func (s *State) start(size int64, work func() error) {
	s.wait()
	done := make(chan struct{})
	s.working, s.expectedSize = done, s.size+size
	s.users.Add(1)
	s.log.inBackground(func() {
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
	case <-s.working:
		return false
	default:
		return s.working != nil
	}
}

// wait blocks until the state is not busy. Until then, its contents belong to the background goroutine.
func (s *State) wait() {
	if s.working != nil {
		<-s.working
	}
}

// backgroundAccess is how the goroutine of a busy state uses it.
type backgroundAccess struct{ s *State }

func (w backgroundAccess) checkCancelled() {
	if s := w.s; s.err == nil && (s.users.Load() == 1 || s.log.stopping.Load()) {
		s.err = errCancelled
	}
}

// ReadAt implements io.ReaderAt.
func (w backgroundAccess) ReadAt(b []byte, at int64) (int, error) {
	w.checkCancelled()
	return w.s.readAt(b, at)
}

// Write syncs each chunk. Otherwise the next sync of the log might wait for the whole state.
func (w backgroundAccess) Write(b []byte) (written int, err error) {
	for s := w.s; len(b) > 0 && err == nil; {
		w.checkCancelled()
		var n int
		n, err = s.write(b[:min(int64(len(b)), chunkSize-s.size%chunkSize)])
		if b, written = b[n:], written+n; err == nil && s.size%chunkSize == 0 {
			if err = s.file.Sync(); err != nil {
				err = s.fail(err)
			}
			time.Sleep(s.pauseAfterChunk(runtime.GOMAXPROCS(0)))
		}
	}
	return written, err
}

// chunkPause leaves the only core of a process to requests. Without it they run only when Go preempts the encoder.
const chunkPause = 10 * time.Millisecond

// pauseAfterChunk returns chunkPause if there is one core and the node has logged a record since the last call.
func (s *State) pauseAfterChunk(cores int) time.Duration {
	s.log.mu.Lock()
	defer s.log.mu.Unlock()
	if cores > 1 || s.nextAtPause == s.log.next {
		return 0
	}
	s.nextAtPause = s.log.next
	return chunkPause
}

// inBackground runs f on a goroutine for which Close and Abandon wait. Once they have begun, it runs f directly.
func (l *Log) inBackground(f func()) {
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

// slowRemovalBytes is the size from which removing files takes long enough to delay requests.
const slowRemovalBytes = 8 << 20

// discard runs a function that removes files of about this size, in the background if that is slow.
func (l *Log) discard(size int64, remove func()) {
	if size < slowRemovalBytes {
		remove()
	} else {
		l.inBackground(remove)
	}
}
