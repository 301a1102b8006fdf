// SPDX-License-Identifier: Apache-2.0

package native

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// A snapshot is the digest of a state, then the state. The lane writes it, a large one to the host, and
// does not look at it again: from there the library copies it to its own files while the lane goes on. What
// the lane restores it reads from those files, piece by piece, while the library waits.

// snapshot asks the lane for the state. done takes a *state, or an error.
type snapshot struct{ done chan any }

// Tag implements protocols.Message.
func (*snapshot) Tag() protocols.Tag { return tagSnapshot }

func (x *Replica) onSnapshot(m *snapshot) {
	if j := x.cfg.Journal; j != nil {
		// A state must not replace the log before it has passed the replay check.
		if at, _ := j.Checkpoint(); x.mismatch != nil || x.exec.Executed() < at {
			m.done <- raft.ErrNothingNewToSnapshot
			return
		}
		j.Compacted(x.persisted.Load())
	}
	digest, _ := x.exec.Digest()
	s, err := x.exec.SnapshotTo(x.env, x.exec.Executed())
	if err != nil {
		m.done <- err
		return
	}
	m.done <- &state{digest, s, x.exec.Executed(), &x.persisted}
}

// restore has the lane replace the state.
type restore struct {
	from io.ReadCloser
	done chan error
}

// Tag implements protocols.Message.
func (*restore) Tag() protocols.Tag { return tagRestore }

// restore takes over the state of a snapshot. A *fs.PathError says that the disk does not give it back.
func (x *Replica) restore(from io.ReadCloser) error {
	r, err := piecewise(from)
	if err != nil {
		return err
	}
	var digest protocols.Digest
	if r.size < protocols.DigestSize {
		return fmt.Errorf("a snapshot of %d bytes is too short for its %d-byte digest", r.size, protocols.DigestSize)
	}
	if _, err := io.ReadFull(r.from, digest[:]); err != nil {
		return err
	}
	r.size -= protocols.DigestSize
	var a smr.Attachment
	a.Hold(r)
	if err = x.exec.RestoreFrom(smr.Attached(nil, a), digest); r.err != nil {
		return r.err
	}
	return err
}

// inFile is a protocols.State that is read from front to end, once.
type inFile struct {
	from     io.Reader
	at, size int64
	err      error // of the disk
}

var _ protocols.State = (*inFile)(nil)

// sized is a snapshot in a file.
type sized struct {
	io.ReadCloser
	size int64
}

// piecewise reads a snapshot of the library; one that has no file lies in memory.
func piecewise(from io.ReadCloser) (*inFile, error) {
	inner := from
	if w, ok := from.(raft.ReadCloserWrapper); ok { // it counts
		inner = w.WrappedReadCloser()
	}
	if s, ok := inner.(sized); ok {
		return &inFile{from: from, size: s.size}, nil
	}
	data, err := io.ReadAll(from)
	return &inFile{from: bytes.NewReader(data), size: int64(len(data))}, err
}

// Size implements protocols.State.
func (s *inFile) Size() int64 { return s.size }

// ReadAt implements io.ReaderAt.
func (s *inFile) ReadAt(b []byte, at int64) (int, error) {
	if at != s.at {
		return 0, fmt.Errorf("raft: non-sequential snapshot read at byte %d; expected byte %d", at, s.at)
	}
	n, err := io.ReadFull(s.from, b)
	s.at += int64(n)
	if err != nil {
		s.err = err
	}
	return n, err
}

// Write implements io.Writer.
func (*inFile) Write([]byte) (int, error) { return 0, errors.New("raft: the snapshot is read-only") }

// Release implements protocols.State. The library closes its file.
func (*inFile) Release() {}

// state is a state on its way from the lane to the files of the library.
type state struct {
	digest    protocols.Digest
	state     *smr.State
	index     uint64
	persisted *atomic.Uint64 // receives index once the state is stored
}

// Persist implements raft.FSMSnapshot.
func (s *state) Persist(sink raft.SnapshotSink) error {
	_, err := sink.Write(s.digest[:])
	inside, apart := s.state.Attach()
	if err == nil {
		_, err = sink.Write(inside)
	}
	if stored := apart.Held(); stored != nil && err == nil {
		_, err = io.Copy(sink, io.NewSectionReader(stored, 0, stored.Size()))
	}
	if err != nil {
		return errors.Join(err, sink.Cancel())
	}
	if err = sink.Close(); err == nil {
		s.persisted.Store(s.index)
	}
	return err
}

// Release implements raft.FSMSnapshot.
func (s *state) Release() { s.state.Release() }

// Snapshot implements raft.FSM.
func (f *fsm) Snapshot() (raft.FSMSnapshot, error) {
	m := &snapshot{make(chan any, 1)}
	f.lib.host.Tell(m)
	select {
	case x := <-m.done:
		if err, ok := x.(error); ok {
			return nil, err
		}
		return x.(*state), nil
	case <-f.lib.stop:
		return nil, errStopping // a state that still comes is gone with this process
	}
}

// Restore implements raft.FSM.
func (f *fsm) Restore(from io.ReadCloser) error {
	m := &restore{from, make(chan error, 1)}
	f.lib.host.Tell(m)
	select {
	case err := <-m.done:
		return errors.Join(err, from.Close())
	case <-f.lib.stop:
		return errStopping
	}
}
