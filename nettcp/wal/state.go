// SPDX-License-Identifier: Apache-2.0

package wal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"slices"
	"sync/atomic"

	"github.com/edgebft/edgebft/internal/base/disk"
	"github.com/edgebft/edgebft/protocols"
)

// stateSuffix is the file name suffix of a state to which no record refers yet.
const stateSuffix = ".state"

// State is a large snapshot stored in its own file of chunks, like a large record body. It is written sequentially,
// attached to one record (Record.State), and read chunk by chunk. Only one chunk is held in memory. It is not safe for
// concurrent use.
type State struct {
	log        *Log
	path       string // temporary name, until persist renames the file
	file       disk.File
	size       int64
	checksum   uint32 // checksum of the chunk checksums
	complete   bool   // further writes are rejected
	logged     bool
	fileNumber uint64 // assigned when the state is logged
	// refCount counts the users of the state: its creator, any background work, and the log. The log drops its reference
	// once the state's record is durable.
	refCount atomic.Int32

	buf        []byte // a checksum, then the chunk that is being written or was read last
	chunkIndex int64  // index of the chunk in buf
	err        error

	workDone        chan struct{} // closed when the latest background work has finished; nil before the first
	expectedSize    int64         // estimated size once the background work has finished
	logIndexAtPause uint64        // the value of Log.nextIndex when the background work last paused
}

var _ protocols.BackgroundState = (*State)(nil)

// NewState creates an empty state. A disk error while writing it fails the log, as it would for a record.
func (l *Log) NewState() *State {
	s := &State{log: l, path: numberedFilePath(l.dir, l.statesCreated.Add(1), stateSuffix), buf: make([]byte, 4+chunkSize)}
	s.refCount.Store(1)
	var err error
	if s.file, err = l.w.disk.Create(s.path, 0); err != nil {
		s.file = nil
		_ = s.fail(err)
	}
	return s
}

// fail marks the state and its log as failed after a write error.
func (s *State) fail(err error) error {
	s.err = fmt.Errorf("wal: %s: a state cannot be written: %w", s.log.root, err)
	s.log.abort(s.err)
	return s.err
}

// Size implements protocols.State.
func (s *State) Size() int64 {
	if s.Busy() {
		return s.expectedSize
	}
	return s.size
}

// Write implements io.Writer.
func (s *State) Write(b []byte) (int, error) {
	s.waitUntilIdle()
	return s.write(b)
}

func (s *State) write(b []byte) (int, error) {
	if s.complete && s.err == nil {
		return 0, errors.New("wal: cannot write to a state that is already complete")
	}
	total := len(b)
	for len(b) > 0 && s.err == nil {
		n := copy(s.buf[4+s.size%chunkSize:], b)
		b, s.size = b[n:], s.size+int64(n)
		if s.size%chunkSize == 0 {
			s.writeChunk(chunkSize)
		}
	}
	return total - len(b), s.err
}

// writeChunk writes the buffered chunk, which has n bytes.
func (s *State) writeChunk(n int64) {
	binary.BigEndian.PutUint32(s.buf, crc32.Checksum(s.buf[4:4+n], castagnoli))
	s.checksum = crc32.Update(s.checksum, castagnoli, s.buf[:4])
	s.chunkIndex = (s.size - 1) / chunkSize
	if _, err := s.file.WriteAt(s.buf[:4+n], s.chunkIndex*(4+chunkSize)); err != nil {
		_ = s.fail(err)
	}
}

// finishWriting writes the last partial chunk and marks the state as complete.
func (s *State) finishWriting() {
	s.waitUntilIdle()
	if !s.complete && s.err == nil && s.size%chunkSize > 0 {
		s.writeChunk(s.size % chunkSize)
	}
	s.complete = true
}

// ReadAt implements io.ReaderAt and verifies the checksums of the data that it returns.
func (s *State) ReadAt(b []byte, at int64) (int, error) {
	s.finishWriting()
	return s.readAt(b, at)
}

func (s *State) readAt(b []byte, at int64) (int, error) {
	done := 0
	for done < len(b) && s.err == nil {
		if at >= s.size {
			return done, io.EOF
		}
		if err := s.loadChunk(at / chunkSize); err != nil {
			return done, err
		}
		n := copy(b[done:], s.buf[4+at%chunkSize:4+s.chunkLength(s.chunkIndex)])
		done, at = done+n, at+int64(n)
	}
	return done, s.err
}

// chunkLength returns the size of a chunk without its checksum.
func (s *State) chunkLength(chunk int64) int64 { return min(chunkSize, s.size-chunk*chunkSize) }

// loadChunk reads a chunk into buf and verifies its checksum.
func (s *State) loadChunk(chunk int64) error {
	if chunk == s.chunkIndex {
		return nil
	}
	s.chunkIndex = -1
	if s.buf == nil {
		s.buf = make([]byte, 4+chunkSize)
	}
	b := s.buf[:4+s.chunkLength(chunk)]
	if _, err := s.file.ReadAt(b, chunk*(4+chunkSize)); err != nil {
		return fmt.Errorf("wal: %s: a state cannot be read: %w", s.log.root, err)
	}
	if crc32.Checksum(b[4:], castagnoli) != binary.BigEndian.Uint32(b) {
		return corruptionf("wal: %s: chunk %d of a state is corrupt", s.log.root, chunk)
	}
	s.chunkIndex = chunk
	return nil
}

// Release implements protocols.State.
func (s *State) Release() {
	if s.refCount.Add(-1) > 0 || s.file == nil {
		return
	}
	s.log.runRemoval(s.size, func() {
		_ = s.file.Close() // an error is harmless, because a logged state has already been synced
		if !s.logged {
			_ = os.Remove(s.path) // if this fails, the next Open removes the file
		}
	})
}

// appendState appends a record that has a snapshot (State) attached. A reference to the snapshot's file is stored after
// the record's body.
func (l *Log) appendState(r *Record) uint64 {
	s := r.State
	if !s.logged {
		s.logged, s.fileNumber = true, l.nextIndex
		s.refCount.Add(1)
		l.pendingBodies = append(l.pendingBodies, &pendingBody{fileNumber: s.fileNumber, state: s})
	} else if !l.liveIndex.refersToBodyFile(s.fileNumber) {
		l.err = fmt.Errorf("wal: %s: a record refers to a state that has been removed with an earlier record", l.root)
		l.durableChanged.Broadcast()
		l.wake.Signal()
	}
	r.Kind |= flagAttachedState
	r.Body = fileRef{fileNumber: s.fileNumber, size: uint64(s.size), checksum: s.checksum}.append(slices.Clip(r.Body))
	index := l.append(r)
	// The new record may have superseded an older record with the same state. That marks the state's file for deletion,
	// so remove the mark.
	l.liveIndex.deadBodyFiles = slices.DeleteFunc(l.liveIndex.deadBodyFiles, func(name uint64) bool { return name == s.fileNumber })
	return index
}

// persist syncs the state and renames it to the path to which its record refers.
func (s *State) persist(path string) error {
	defer s.Release()
	if err := s.file.Sync(); err != nil {
		return err
	}
	return os.Rename(s.path, path)
}

// openState opens the state to which a record refers, and verifies all its checksums.
func (l *Log) openState(r *Record) error {
	x, err := r.fileRef()
	if err != nil {
		return corruptionError{err}
	}
	path := numberedFilePath(l.dir, x.fileNumber, bodySuffix)
	f, err := os.Open(path)
	if err != nil {
		return classifyReadError(err)
	}
	size, sum, err := checkChunks(f)
	if err == nil && (size != x.size || sum != x.checksum) {
		err = corruptionf("it has %d bytes and checksum %08x, not %d and %08x", size, sum, x.size, x.checksum)
	}
	if err != nil {
		return errors.Join(fmt.Errorf("%s: %w", path, err), f.Close())
	}
	r.State = &State{
		log: l, file: f, size: int64(size), checksum: sum, complete: true, logged: true, fileNumber: x.fileNumber, chunkIndex: -1,
	}
	r.State.refCount.Store(1)
	r.Kind, r.Body = r.Kind&^flagAttachedState, r.Body[:len(r.Body)-fileRefSize]
	return nil
}
