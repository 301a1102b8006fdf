// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"bytes"
	"io"

	"github.com/edgebft/edgebft/internal/contract/view"
	"github.com/edgebft/edgebft/protocols"
)

// snapshotWriter receives an application's snapshot. If the application passes a view of a large state, the host writes
// that view and everything after it in the background. Any other snapshot is written immediately.
type snapshotWriter struct {
	state *State
	// wasLarge is true if the previous snapshot was large. Otherwise a view near the threshold is encoded to learn its
	// size, because an estimate would make the simulator's modes of execution take different decisions.
	wasLarge bool
	rest     *view.Snapshot // the part for the background, or nil
}

// Write implements io.Writer.
func (w *snapshotWriter) Write(b []byte) (int, error) {
	if w.rest != nil {
		return w.rest.Write(b)
	}
	return w.state.Write(b)
}

// WriteView implements view.Writer.
func (w *snapshotWriter) WriteView(size int64, encode view.Encoder) error {
	if w.rest != nil || w.wasLarge || size >= 2*largeStateBytes {
		return w.postpone(size, encode)
	}
	b := bytes.NewBuffer(make([]byte, 0, size))
	if err := encode(b); err != nil {
		return err
	}
	if w.state.Size()+int64(b.Len()) < largeStateBytes {
		return view.Bytes(b.Bytes())(w.state)
	}
	return w.postpone(int64(b.Len()), view.Bytes(b.Bytes()))
}

func (w *snapshotWriter) postpone(size int64, encode view.Encoder) error {
	if w.rest == nil {
		w.rest = new(view.Snapshot)
	}
	return w.rest.WriteView(size, encode)
}

// finish passes the postponed part to the host, or writes it now if the host cannot. It reports whether the host writes
// it. err is the result of the application's Snapshot.
func (w *snapshotWriter) finish(err error) (inBackground bool, _ error) {
	if w.rest == nil {
		return false, err
	}
	if err == nil {
		err = w.state.moveToHost()
	}
	if err != nil {
		view.Discard(w.rest.Encode)
		return false, err
	}
	host, ok := w.state.stored.(protocols.BackgroundState)
	if !ok {
		return false, w.rest.Encode(w.state)
	}
	host.WriteInBackground(w.rest.Size(), w.rest.Encode)
	return true, nil
}

// lazyWriter is implemented by the simulator's states, which call write only if they are ever read.
type lazyWriter interface {
	WriteLazily(size int64, write func(io.Writer) error)
}

// WriteDeferred lets a simulated application pass the last size bytes of its snapshot by reference, because most
// snapshots are logged and never read. The log record of a small state carries read-only placeholder bytes from zeros.
// The host must therefore keep such records in memory without decoding them.
func (w *snapshotWriter) WriteDeferred(size int, write func(io.Writer) error, zeros func(n int) []byte) error {
	if w.rest == nil && !w.wasLarge && w.state.Size()+int64(size) < largeStateBytes {
		head := w.state.bytes()
		*w.state = State{stored: &deferredState{data: head, writeRest: write, placeholder: zeros(len(head) + size)}}
		return nil
	}
	return w.postpone(int64(size), func(to io.Writer) error {
		if lazy, ok := to.(lazyWriter); ok {
			lazy.WriteLazily(int64(size), write)
			return nil
		}
		return write(to)
	})
}
