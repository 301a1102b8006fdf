// SPDX-License-Identifier: Apache-2.0

package hoststate

import (
	"io"
	"sync"
	"sync/atomic"

	"github.com/edgebft/edgebft/protocols"
)

// InBackground wraps a state so that a background goroutine can write it. The state must be usable from any goroutine,
// but need not be safe for concurrent use.
func InBackground(s protocols.State) protocols.BackgroundState { return &backgroundState{state: s} }

type backgroundState struct {
	state protocols.State // while busy is set, the writer goroutine owns state and err
	err   error

	writer         sync.WaitGroup
	busy, released atomic.Bool
	expectedSize   int64
}

func (s *backgroundState) WriteInBackground(size int64, encode func(io.Writer) error) {
	s.writer.Wait()
	s.expectedSize = s.state.Size() + size
	s.busy.Store(true)
	s.writer.Go(func() {
		if err := encode(releaseAwareIO{s}); err != nil {
			s.err = err
		}
		s.busy.Store(false)
	})
}

// ReadInBackground implements protocols.BackgroundState. It does not sync the state first, because the state is
// temporary.
func (s *backgroundState) ReadInBackground(decode func(io.ReaderAt)) {
	s.WriteInBackground(0, func(io.Writer) error {
		decode(releaseAwareIO{s})
		return nil
	})
}

func (s *backgroundState) Busy() bool { return s.busy.Load() }

func (s *backgroundState) Size() int64 {
	if s.Busy() {
		return s.expectedSize
	}
	return s.state.Size()
}

func (s *backgroundState) Write(b []byte) (int, error) {
	if s.writer.Wait(); s.err != nil {
		return 0, s.err
	}
	return s.state.Write(b)
}

func (s *backgroundState) ReadAt(b []byte, offset int64) (int, error) {
	if s.writer.Wait(); s.err != nil {
		return 0, s.err
	}
	return s.state.ReadAt(b, offset)
}

// Release frees the state in the background, because deleting a large file is slow.
func (s *backgroundState) Release() {
	if !s.released.Swap(true) {
		go func() {
			s.writer.Wait()
			s.state.Release()
		}()
	}
}

// releaseAwareIO reads and writes a state, and returns an error once the state is released. That error stops a running
// encoder or decoder.
type releaseAwareIO struct{ s *backgroundState }

func (w releaseAwareIO) ReadAt(b []byte, offset int64) (int, error) {
	if w.s.released.Load() {
		return 0, io.ErrClosedPipe
	}
	return w.s.state.ReadAt(b, offset)
}

func (w releaseAwareIO) Write(b []byte) (int, error) {
	if w.s.released.Load() {
		return 0, io.ErrClosedPipe
	}
	return w.s.state.Write(b)
}
