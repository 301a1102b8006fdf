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

	"github.com/edgebft/edgebft/internal/system/disk"
	"github.com/edgebft/edgebft/protocols"
)

// stateSuffix ends the names of states that no record refers to yet.
const stateSuffix = ".state"

// State is a large snapshot stored in its own file of chunks, like a large record body. It is written sequentially,
// attached to one record (Record.State), and read chunk by chunk. Only one chunk is held in memory. It is not safe for
// concurrent use.
type State struct {
	log     *Log
	path    string // until the log has it
	file    disk.File
	size    int64
	sum     uint32 // of all checksums
	written bool   // no more is to come
	logged  bool
	name    uint64       // of the file, once it is logged
	users   atomic.Int32 // its owner, a background write, and the log until the record is durable

	room []byte // the piece that is being written or was read last, behind its checksum
	at   int64  // the number of that piece
	err  error

	working      chan struct{} // closed when the latest background work has finished; nil before the first
	expectedSize int64         // estimate of the size after that work
	nextAtPause  uint64        // Log.next at the last pause of that work
}

var _ protocols.BackgroundState = (*State)(nil)

// NewState creates an empty state. A disk error while writing it fails the log, as it would for a record.
func (l *Log) NewState() *State {
	s := &State{log: l, path: fileName(l.dir, l.states.Add(1), stateSuffix), room: make([]byte, 4+pieceSize)}
	s.users.Store(1)
	var err error
	if s.file, err = l.w.disk.Create(s.path, 0); err != nil {
		s.file = nil
		_ = s.fail(err)
	}
	return s
}

// fail has the log fail because a state cannot be written.
func (s *State) fail(err error) error {
	s.err = fmt.Errorf("wal: %s: a state cannot be written: %w", s.log.root, err)
	s.log.breakOff(s.err)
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
	s.wait()
	return s.write(b)
}

func (s *State) write(b []byte) (int, error) {
	if s.written && s.err == nil {
		return 0, errors.New("wal: cannot write to a state that is already complete")
	}
	total := len(b)
	for len(b) > 0 && s.err == nil {
		n := copy(s.room[4+s.size%pieceSize:], b)
		b, s.size = b[n:], s.size+int64(n)
		if s.size%pieceSize == 0 {
			s.put(pieceSize)
		}
	}
	return total - len(b), s.err
}

// put writes the last piece, which has n bytes.
func (s *State) put(n int64) {
	binary.BigEndian.PutUint32(s.room, crc32.Checksum(s.room[4:4+n], castagnoli))
	s.sum = crc32.Update(s.sum, castagnoli, s.room[:4])
	s.at = (s.size - 1) / pieceSize
	if _, err := s.file.WriteAt(s.room[:4+n], s.at*(4+pieceSize)); err != nil {
		_ = s.fail(err)
	}
}

// end writes what is left.
func (s *State) end() {
	s.wait()
	if !s.written && s.err == nil && s.size%pieceSize > 0 {
		s.put(s.size % pieceSize)
	}
	s.written = true
}

// ReadAt implements io.ReaderAt and verifies the checksums of the data that it returns.
func (s *State) ReadAt(b []byte, at int64) (int, error) {
	s.end()
	return s.readAt(b, at)
}

func (s *State) readAt(b []byte, at int64) (int, error) {
	done := 0
	for done < len(b) && s.err == nil {
		if at >= s.size {
			return done, io.EOF
		}
		if err := s.load(at / pieceSize); err != nil {
			return done, err
		}
		n := copy(b[done:], s.room[4+at%pieceSize:4+s.length(s.at)])
		done, at = done+n, at+int64(n)
	}
	return done, s.err
}

// length is that of a piece, without its checksum.
func (s *State) length(piece int64) int64 { return min(pieceSize, s.size-piece*pieceSize) }

// load reads a piece.
func (s *State) load(piece int64) error {
	if piece == s.at {
		return nil
	}
	s.at = -1
	if s.room == nil {
		s.room = make([]byte, 4+pieceSize)
	}
	b := s.room[:4+s.length(piece)]
	if _, err := s.file.ReadAt(b, piece*(4+pieceSize)); err != nil {
		return fmt.Errorf("wal: %s: a state cannot be read: %w", s.log.root, err)
	}
	if crc32.Checksum(b[4:], castagnoli) != binary.BigEndian.Uint32(b) {
		return damaged("wal: %s: chunk %d of a state is corrupt", s.log.root, piece)
	}
	s.at = piece
	return nil
}

// Release implements protocols.State.
func (s *State) Release() {
	if s.users.Add(-1) > 0 || s.file == nil {
		return
	}
	s.log.discard(s.size, func() {
		_ = s.file.Close() // a logged state has been synced
		if !s.logged {
			_ = os.Remove(s.path) // after a failure, the next Open removes it
		}
	})
}

// appendState adds a record with a state. The reference to its file follows the body.
func (l *Log) appendState(r *Record) uint64 {
	s := r.State
	if !s.logged {
		s.logged, s.name = true, l.next
		s.users.Add(1)
		l.apart = append(l.apart, &body{name: s.name, state: s})
	} else if !l.account.refers(s.name) {
		l.err = fmt.Errorf("wal: %s: a record refers to a state that has been removed with an earlier record", l.root)
		l.idle.Broadcast()
		l.wake.Signal()
	}
	r.Kind |= attached
	r.Body = reference{name: s.name, size: uint64(s.size), sum: s.sum}.append(slices.Clip(r.Body))
	index := l.append(r)
	// The record may have taken the state over from a record that it replaces.
	l.account.dead = slices.DeleteFunc(l.account.dead, func(name uint64) bool { return name == s.name })
	return index
}

// keep makes a state durable under the name that its record has for it.
func (s *State) keep(path string) error {
	defer s.Release()
	if err := s.file.Sync(); err != nil {
		return err
	}
	return os.Rename(s.path, path)
}

// openState opens the state that a record of the log refers to, after all of it was checked.
func (l *Log) openState(r *Record) error {
	x, err := r.reference()
	if err != nil {
		return damage{err}
	}
	path := fileName(l.dir, x.name, bodySuffix)
	f, err := os.Open(path)
	if err != nil {
		return lost(err)
	}
	size, sum, err := checkPieces(f)
	if err == nil && (size != x.size || sum != x.sum) {
		err = damaged("it has %d bytes and checksum %08x, not %d and %08x", size, sum, x.size, x.sum)
	}
	if err != nil {
		return errors.Join(fmt.Errorf("%s: %w", path, err), f.Close())
	}
	r.State = &State{log: l, file: f, size: int64(size), sum: sum, written: true, logged: true, name: x.name, at: -1}
	r.State.users.Store(1)
	r.Kind, r.Body = r.Kind&^attached, r.Body[:len(r.Body)-referenceSize]
	return nil
}
