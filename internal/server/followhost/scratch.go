// SPDX-License-Identifier: Apache-2.0

package followhost

import (
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/edgebft/edgebft/internal/consensus/backoff"
	"github.com/edgebft/edgebft/internal/contract/hoststate"
	"github.com/edgebft/edgebft/protocols"
)

// maxInMemoryBytes is the maximum size of a transferred state that is kept in memory. Larger states move to a temporary
// file.
const maxInMemoryBytes = 8 << 20

// Scratch holds the states that a follower fetches or serves. It is safe for concurrent use.
type Scratch struct {
	newFile func() protocols.State
	onError func(error)
	now     func() time.Duration

	mu           sync.Mutex
	retryBackoff backoff.Timer
}

// NewScratch returns a Scratch that moves large states to temporary files. onError is called once per failed file.
func NewScratch(newFile func() protocols.State, onError func(error)) *Scratch {
	created := time.Now()
	return &Scratch{newFile: newFile, onError: onError, now: func() time.Duration { return time.Since(created) }}
}

// NewState implements follow.Config.NewState.
func (s *Scratch) NewState() protocols.State {
	return hoststate.InBackground(&scratchState{State: hoststate.InMemory(), owner: s})
}

// CanStore implements follow.Config.CanStore. It returns false for a while after a file has failed. That pause doubles
// with each failure, until a file is read back successfully.
func (s *Scratch) CanStore() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.retryBackoff.Ready(s.now())
}

// recordFileResult updates the backoff after a temporary file has worked or failed.
func (s *Scratch) recordFileResult(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil {
		s.retryBackoff = backoff.Timer{}
		return
	}
	s.onError(fmt.Errorf("%w; state transfers pause for %v", err, s.retryBackoff.Pause(s.now(), minDiskPause, maxDiskPause)))
}

type scratchState struct {
	protocols.State
	owner               *Scratch
	onDisk, wasReadBack bool
	err                 error // the first failure
}

func (s *scratchState) Write(b []byte) (n int, err error) {
	if memory := s.State; !s.onDisk && memory.Size()+int64(len(b)) > maxInMemoryBytes {
		s.State, s.onDisk = s.owner.newFile(), true
		_, err = io.Copy(s.State, io.NewSectionReader(memory, 0, memory.Size()))
		memory.Release()
	}
	if err == nil && s.err == nil {
		n, err = s.State.Write(b)
	}
	s.recordFirstError(err)
	return n, s.err
}

// ReadAt implements io.ReaderAt, and records failures as Write does. The file buffers its last writes, so a full disk
// may only show when it is read.
func (s *scratchState) ReadAt(b []byte, offset int64) (int, error) {
	n, err := s.State.ReadAt(b, offset)
	if s.recordFirstError(err); s.onDisk && !s.wasReadBack && s.err == nil {
		s.wasReadBack = true
		s.owner.recordFileResult(nil)
	}
	return n, err
}

func (s *scratchState) recordFirstError(err error) {
	if s.err == nil && err != nil && !errors.Is(err, io.EOF) {
		s.err = err
		s.owner.recordFileResult(err)
	}
}
