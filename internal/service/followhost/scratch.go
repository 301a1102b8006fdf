// SPDX-License-Identifier: Apache-2.0

package followhost

import (
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/edgebft/edgebft/internal/app/hoststate"
	"github.com/edgebft/edgebft/internal/consensus/backoff"
	"github.com/edgebft/edgebft/protocols"
)

// maxInMemory is the size up to which a state in transfer does not touch the disk.
const maxInMemory = 8 << 20

// Scratch holds the states that a follower fetches or serves. It is safe for concurrent use.
type Scratch struct {
	newFile func() protocols.State
	onError func(error)
	now     func() time.Duration

	mu    sync.Mutex
	retry backoff.Timer
}

// NewScratch returns a Scratch that moves large states to temporary files. onError is called once per failed file.
func NewScratch(newFile func() protocols.State, onError func(error)) *Scratch {
	created := time.Now()
	return &Scratch{newFile: newFile, onError: onError, now: func() time.Duration { return time.Since(created) }}
}

// NewState is follow.Config.NewState.
func (s *Scratch) NewState() protocols.State {
	return hoststate.InBackground(&scratchState{State: hoststate.InMemory(), owner: s})
}

// CanStore implements follow.Config.CanStore. It returns false for a while after a file has failed. That pause doubles
// with each failure, until a file is read back successfully.
func (s *Scratch) CanStore() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.retry.Ready(s.now())
}

// record updates the backoff after a temporary file has worked or failed.
func (s *Scratch) record(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil {
		s.retry = backoff.Timer{}
		return
	}
	s.onError(fmt.Errorf("%w; state transfers pause for %v", err, s.retry.Pause(s.now(), minDiskPause, maxDiskPause)))
}

type scratchState struct {
	protocols.State
	owner            *Scratch
	onDisk, readBack bool
	err              error // the first failure
}

func (s *scratchState) Write(b []byte) (n int, err error) {
	if memory := s.State; !s.onDisk && memory.Size()+int64(len(b)) > maxInMemory {
		s.State, s.onDisk = s.owner.newFile(), true
		_, err = io.Copy(s.State, io.NewSectionReader(memory, 0, memory.Size()))
		memory.Release()
	}
	if err == nil && s.err == nil {
		n, err = s.State.Write(b)
	}
	s.check(err)
	return n, s.err
}

// ReadAt can reveal a full disk too, because a file buffers its last writes.
func (s *scratchState) ReadAt(b []byte, offset int64) (int, error) {
	n, err := s.State.ReadAt(b, offset)
	if s.check(err); s.onDisk && !s.readBack && s.err == nil {
		s.readBack = true
		s.owner.record(nil)
	}
	return n, err
}

func (s *scratchState) check(err error) {
	if s.err == nil && err != nil && !errors.Is(err, io.EOF) {
		s.err = err
		s.owner.record(err)
	}
}
