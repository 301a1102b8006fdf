// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"bytes"
	"io"

	"github.com/edgebft/edgebft/protocols"
)

// State is a snapshot, held in memory or, if it is large and the host has storage, on disk. It is written sequentially
// and is then read-only. Its owner must release it; nil means no state.
type State struct {
	// env supplies storage once the state becomes large. If it is nil, the state stays in memory.
	env    protocols.Env
	memory bytes.Buffer
	stored protocols.State // nil while it is in memory
	// sizeHint is the expected size, which avoids repeated reallocation of the buffer.
	sizeHint int
	// logged is true for a state from a trusted log. Only such a state may be extended; see compaction.go.
	logged, extended bool
	decoded          *decodedState // set by decodeInBackground, and valid once the state is not busy
}

// largeStateBytes is the size from which a state is written to the host, in bytes.
const largeStateBytes = 1 << 20

// NewState returns an empty state. It stays in memory unless it grows large and storage is an Env whose host can store
// states.
func NewState(storage protocols.Env) *State { return &State{env: storage} }

// newMemoryState returns a state that consists of these bytes, which must not be changed any more.
func newMemoryState(snapshot []byte) *State { return &State{memory: *bytes.NewBuffer(snapshot)} }

// Write implements io.Writer.
func (s *State) Write(b []byte) (int, error) {
	if s.memory.Len()+len(b) >= largeStateBytes {
		if err := s.moveToHost(); err != nil {
			return 0, err
		}
	}
	if s.stored != nil {
		return s.stored.Write(b)
	}
	if s.env == nil && s.sizeHint > s.memory.Cap() {
		s.memory.Grow(s.sizeHint - s.memory.Len())
	}
	return s.memory.Write(b)
}

// moveToHost moves the state from memory to the host's storage, if there is any.
func (s *State) moveToHost() error {
	if s.env == nil {
		return nil
	}
	s.stored = protocols.NewState(s.env)
	s.env = nil
	if s.stored == nil {
		return nil
	}
	_, err := s.stored.Write(s.memory.Bytes())
	s.memory = bytes.Buffer{}
	return err
}

// Busy reports whether the host is still writing the state in the background. Its size is then an estimate, and reading
// or logging it blocks the lane.
func (s *State) Busy() bool {
	host, ok := s.stored.(protocols.BackgroundState)
	return ok && host.Busy()
}

// bytes returns the contents of an in-memory state.
func (s *State) bytes() []byte {
	if s == nil {
		return nil
	}
	return s.memory.Bytes()
}

// Size is the number of bytes written.
func (s *State) Size() int64 {
	if s.stored != nil {
		return s.stored.Size()
	}
	return int64(s.memory.Len())
}

// readRange returns up to n bytes starting at the given offset. The caller must not modify them.
func (s *State) readRange(at, n int64) ([]byte, error) {
	n = min(n, s.Size()-at)
	if s.stored == nil {
		return s.bytes()[at : at+n], nil
	}
	b := make([]byte, n)
	_, err := s.stored.ReadAt(b, at)
	return b, err
}

// stateReader reads a state sequentially. Len returns the number of unread bytes.
type stateReader interface {
	io.Reader
	Len() int
}

func (s *State) reader() stateReader {
	if s.stored == nil {
		return bytes.NewReader(s.bytes())
	}
	return &storedReader{state: s.stored, size: s.stored.Size(), bytesLeft: s.stored.Size()}
}

type storedReader struct {
	state           io.ReaderAt
	size, bytesLeft int64
}

func (r *storedReader) Len() int { return int(r.bytesLeft) }

// Read implements io.Reader.
func (r *storedReader) Read(b []byte) (int, error) {
	if r.bytesLeft == 0 {
		return 0, io.EOF
	}
	b = b[:min(int64(len(b)), r.bytesLeft)]
	n, err := r.state.ReadAt(b, r.size-r.bytesLeft)
	r.bytesLeft -= int64(n)
	return n, err
}

// Release frees the state, unless a log record holds it.
func (s *State) Release() {
	if s != nil && s.stored != nil {
		s.stored.Release()
	}
}

// Attachment is embedded in log records that carry a state. A small state is stored inline, and a large one by
// reference. Two live records must not share a state.
type Attachment struct{ state protocols.State }

// Held implements protocols.StateHolder.
func (a *Attachment) Held() protocols.State { return a.state }

// Hold implements protocols.StateHolder.
func (a *Attachment) Hold(s protocols.State) { a.state = s }

// Attach returns the representation of a state in a log record: its bytes or a reference. In a simulation, a reference
// comes with placeholder bytes. Read the state with Attached.
func (s *State) Attach() ([]byte, Attachment) {
	if s != nil && s.stored != nil {
		if d, ok := s.stored.(*deferredState); ok {
			return d.placeholder, Attachment{d}
		}
		return nil, Attachment{s.stored}
	}
	return s.bytes(), Attachment{}
}

// Attached returns the state of a log record, nil if it has none.
func Attached(inside []byte, a Attachment) *State {
	switch {
	case a.state != nil:
		return &State{stored: a.state, logged: true}
	case len(inside) > 0:
		return newMemoryState(inside)
	}
	return nil
}
