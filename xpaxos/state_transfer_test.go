// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"bytes"
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/budget"
	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/internal/contract/view"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

const paddingBytes = budget.StateChunks * budget.StateChunk

// paddedApp has snapshots that are large enough to be decoded in the background.
type paddedApp struct{ protocols.Application }

func (a paddedApp) Snapshot(w io.Writer) error {
	if err := view.Write(w, paddingBytes, func(w io.Writer) error {
		_, err := w.Write(make([]byte, paddingBytes))
		return err
	}); err != nil {
		return err
	}
	return a.Application.Snapshot(w)
}

func (a paddedApp) Restore(r io.Reader) error {
	if _, err := io.CopyN(io.Discard, r, paddingBytes); err != nil {
		return err
	}
	return a.Application.Restore(r)
}

func withLargeState(x *Replica) {
	inner := x.cfg.NewApplication
	x.cfg.NewApplication = func() protocols.Application { return paddedApp{inner()} }
}

// manualState stays busy until the test clears the flag.
type manualState struct {
	bytes.Buffer
	busy bool
}

func (s *manualState) Size() int64 { return int64(s.Len()) }
func (s *manualState) Busy() bool  { return s.busy }
func (s *manualState) Release()    {}

func (s *manualState) ReadAt(b []byte, at int64) (int, error) {
	return bytes.NewReader(s.Bytes()).ReadAt(b, at)
}

func (s *manualState) WriteInBackground(_ int64, encode view.Encoder) { s.busy = encode(s) == nil }

func (s *manualState) ReadInBackground(decode func(io.ReaderAt)) {
	decode(s)
	s.busy = true
}

// oneStateEnv has storage for one state.
type oneStateEnv struct {
	protocols.Env
	state *manualState
}

func (e oneStateEnv) NewState() protocols.State { return e.state }

func TestBufferedEntriesAreExecutedOnceAStateIsDecoded(t *testing.T) {
	source := newFixture(t, 1, 3, withLargeState).receive(0, prepareOf(1, 1), prepareOf(2, 2)).stabilize()
	source.receive(2, &smr.FetchState{Slot: 2}, &smr.FetchState{Slot: 2, Chunk: budget.StateChunks})

	f, state := newFixture(t, 2, 3, withLargeState), new(manualState)
	f.replica, f.Timers = NewReplica(f.replica.cfg), nil
	f.replica.Start(oneStateEnv{f.Env(""), state}, protocols.Boot{})
	f.replica.fetchState(&source.replica.log.stable)
	peer := f.Sends[0].To[0]
	for _, chunk := range scripted.Sent[*smr.StateChunk](source.Host) {
		f.receive(peer, chunk)
	}
	require.True(t, state.busy)

	const last = fixtureHighWatermark + 1
	for seq := uint64(3); seq <= last; seq++ {
		f.receive(1, lazyOf(committedEntryAt(seq), batchOf(seq)))
	}
	require.Len(t, f.replica.lazyBuffer.entries, 1)
	require.Zero(t, f.replica.exec.Executed())

	state.busy = false
	f.Advance(f.replica, f.replica.opt.resendInterval) // no message arrives
	require.EqualValues(t, last, f.replica.exec.Executed())
}
