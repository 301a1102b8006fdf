// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"bytes"
	"fmt"
	"io"

	"github.com/edgebft/edgebft/protocols"
)

// state is a large snapshot on a simulated disk. Log records refer to it, so it survives a crash together with them.
type state struct {
	sim  *Sim
	data bytes.Buffer
	// pending produces the contents after data. It is run when the state is first read.
	pending []func(io.Writer) error
	// The last size-syncedSize bytes reach the disk with the record that refers to the state.
	size, syncedSize int64
	job              *backgroundJob // the latest background work, or nil
}

var _ protocols.BackgroundState = (*state)(nil)

// NewState implements protocols.StateEnv.
func (e *env) NewState() protocols.State {
	if e.self.IsClient() {
		return nil
	}
	return &state{sim: e.sim}
}

// Write implements io.Writer.
func (x *state) Write(b []byte) (int, error) {
	x.wait()
	if len(x.pending) == 0 {
		x.size += int64(len(b))
		return x.data.Write(b)
	}
	b = x.sim.snapshotParts.share(b)
	x.WriteLazily(int64(len(b)), func(w io.Writer) error {
		_, err := w.Write(b)
		return err
	})
	return len(b), nil
}

// snapshotParts holds the latest large parts of snapshots. Replicas write the same parts at about the same time, so one
// immutable copy can serve them all.
type snapshotParts struct {
	recent [8][]byte
	next   int
}

// minSharedPartBytes is the size from which a part of a snapshot is shared.
const minSharedPartBytes = 16 << 10

// share returns a copy of b, which must not be modified.
func (p *snapshotParts) share(b []byte) []byte {
	if len(b) < minSharedPartBytes {
		return bytes.Clone(b)
	}
	for _, part := range p.recent {
		if bytes.Equal(part, b) {
			return part
		}
	}
	b = bytes.Clone(b)
	p.recent[p.next] = b
	p.next = (p.next + 1) % len(p.recent)
	return b
}

// WriteLazily appends size bytes that write produces only if the state is ever read.
func (x *state) WriteLazily(size int64, write func(io.Writer) error) {
	x.pending, x.size = append(x.pending, write), x.size+size
}

// ReadAt implements io.ReaderAt.
func (x *state) ReadAt(b []byte, at int64) (int, error) {
	for x.wait(); len(x.pending) > 0; x.pending[0], x.pending = nil, x.pending[1:] {
		if err := x.pending[0](&x.data); err != nil {
			return 0, err
		}
	}
	if int64(x.data.Len()) != x.size {
		return 0, fmt.Errorf("netsim: a snapshot has %d bytes, but %d were announced", x.data.Len(), x.size)
	}
	return bytes.NewReader(x.data.Bytes()).ReadAt(b, at)
}

// Size implements protocols.State.
func (x *state) Size() int64 { return x.size }

// Release implements protocols.State.
func (x *state) Release() {
	if x.Busy() {
		x.job.stop(x.sim.current.start)
	}
}

// WriteInBackground implements protocols.BackgroundState. It encodes immediately, and models the time.
func (x *state) WriteInBackground(_ int64, encode func(io.Writer) error) {
	x.wait()
	if err := encode(x); err != nil {
		x.sim.fail(fmt.Errorf("netsim: node %d cannot encode a snapshot: %w", x.sim.current.proc.node, err))
	}
	x.job, x.syncedSize = x.sim.startBackgroundJob(x.size-x.syncedSize), x.size
}

// ReadInBackground implements protocols.BackgroundState. It decodes immediately, and models the time.
func (x *state) ReadInBackground(decode func(io.ReaderAt)) {
	decode(x)
	x.job, x.syncedSize = x.sim.startBackgroundJob(x.size), x.size
}

// Busy implements protocols.BackgroundState.
func (x *state) Busy() bool { return x.job != nil && x.sim.current.start < x.job.end }

// wait models a lane that blocks on a busy state: the current step does the remaining work.
func (x *state) wait() {
	if x.Busy() {
		c := &x.sim.current
		picos, bytes := x.job.stop(c.start)
		c.workPicos, x.syncedSize = min(c.workPicos+picos, endOfTime), x.syncedSize-bytes
	}
}

// heldState returns the simulated state that a log record refers to, or nil.
func heldState(m protocols.WireMessage) *state {
	if holder, ok := m.(protocols.StateHolder); ok {
		x, _ := holder.Held().(*state)
		return x
	}
	return nil
}
