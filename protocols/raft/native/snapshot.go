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

// A snapshot consists of the state digest followed by the state. The replica's lane (event loop) serialises the state,
// and uses the host's storage if the state is large. The lane then continues while the library copies the state into
// the library's snapshot files. To restore a state, the lane streams it from those files while the library waits.

// snapshotRequest asks the replica to serialise its state. The channel snapshotRequest.done receives an *fsmSnapshot or
// an error.
type snapshotRequest struct{ done chan any }

// Tag implements protocols.Message.
func (*snapshotRequest) Tag() protocols.Tag { return tagSnapshot }

func (x *Replica) onSnapshot(m *snapshotRequest) {
	if j := x.cfg.Journal; j != nil {
		// A snapshot lets the library discard the log. Take none until replay has reproduced the last recorded state
		// root.
		if at, _ := j.Checkpoint(); x.replayErr != nil || x.exec.Executed() < at {
			m.done <- raft.ErrNothingNewToSnapshot
			return
		}
		j.Compacted(x.persistedRequestCount.Load())
	}
	digest, _ := x.exec.Digest()
	s, err := x.exec.SnapshotTo(x.env, x.exec.Executed())
	if err != nil {
		m.done <- err
		return
	}
	m.done <- &fsmSnapshot{digest, s, x.exec.Executed(), &x.persistedRequestCount}
}

// restoreRequest asks the lane to replace the state.
type restoreRequest struct {
	from io.ReadCloser
	done chan error
}

// Tag implements protocols.Message.
func (*restoreRequest) Tag() protocols.Tag { return tagRestore }

// restore loads the state from a snapshot. A *fs.PathError means that reading from the disk failed.
func (x *Replica) restore(from io.ReadCloser) error {
	r, err := newSnapshotReader(from)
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

// snapshotReader is a protocols.State that can be read only once, sequentially.
type snapshotReader struct {
	from         io.Reader
	offset, size int64
	err          error // the last read error
}

var _ protocols.State = (*snapshotReader)(nil)

// sizedFile is a snapshot file with its size.
type sizedFile struct {
	io.ReadCloser
	size int64
}

// newSnapshotReader returns a reader for a snapshot of the library. A snapshot without a file is read into memory.
func newSnapshotReader(from io.ReadCloser) (*snapshotReader, error) {
	inner := from
	if w, ok := from.(raft.ReadCloserWrapper); ok { // the library's byte-counting wrapper
		inner = w.WrappedReadCloser()
	}
	if s, ok := inner.(sizedFile); ok {
		return &snapshotReader{from: from, size: s.size}, nil
	}
	data, err := io.ReadAll(from)
	return &snapshotReader{from: bytes.NewReader(data), size: int64(len(data))}, err
}

// Size implements protocols.State.
func (s *snapshotReader) Size() int64 { return s.size }

// ReadAt implements io.ReaderAt.
func (s *snapshotReader) ReadAt(b []byte, at int64) (int, error) {
	if at != s.offset {
		return 0, fmt.Errorf("raft: non-sequential snapshot read at byte %d; expected byte %d", at, s.offset)
	}
	n, err := io.ReadFull(s.from, b)
	s.offset += int64(n)
	if err != nil {
		s.err = err
	}
	return n, err
}

// Write implements io.Writer.
func (*snapshotReader) Write([]byte) (int, error) {
	return 0, errors.New("raft: the snapshot is read-only")
}

// Release implements protocols.State. It does nothing, because the library closes the snapshot file.
func (*snapshotReader) Release() {}

// fsmSnapshot is a state that the lane has serialised and the library has yet to store.
type fsmSnapshot struct {
	digest           protocols.Digest
	state            *smr.State
	executedRequests uint64
	persistedCount   *atomic.Uint64 // set to fsmSnapshot.executedRequests once the state is stored
}

// Persist implements raft.FSMSnapshot.
func (s *fsmSnapshot) Persist(sink raft.SnapshotSink) error {
	_, err := sink.Write(s.digest[:])
	inline, attachment := s.state.Attach()
	if err == nil {
		_, err = sink.Write(inline)
	}
	if stored := attachment.Held(); stored != nil && err == nil {
		_, err = io.Copy(sink, io.NewSectionReader(stored, 0, stored.Size()))
	}
	if err != nil {
		return errors.Join(err, sink.Cancel())
	}
	if err = sink.Close(); err == nil {
		s.persistedCount.Store(s.executedRequests)
	}
	return err
}

// Release implements raft.FSMSnapshot.
func (s *fsmSnapshot) Release() { s.state.Release() }

// Snapshot implements raft.FSM.
func (f *fsm) Snapshot() (raft.FSMSnapshot, error) {
	m := &snapshotRequest{make(chan any, 1)}
	f.lib.host.Tell(m)
	select {
	case x := <-m.done:
		if err, ok := x.(error); ok {
			return nil, err
		}
		return x.(*fsmSnapshot), nil
	case <-f.lib.stop:
		return nil, errStopping // a state that arrives later is freed when the process exits
	}
}

// Restore implements raft.FSM.
func (f *fsm) Restore(from io.ReadCloser) error {
	m := &restoreRequest{from, make(chan error, 1)}
	f.lib.host.Tell(m)
	select {
	case err := <-m.done:
		return errors.Join(err, from.Close())
	case <-f.lib.stop:
		return errStopping
	}
}
