// SPDX-License-Identifier: Apache-2.0

package follow

import (
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/app/view"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

type viewingJournal struct{ journal }

func (j *viewingJournal) Snapshot(w io.Writer) error {
	frozen := j.journal
	return view.Write(w, backgroundBytes, frozen.Snapshot)
}

// slowState is busy until the test clears encode.
type slowState struct {
	memoryState
	encode view.Encoder
}

func (s *slowState) WriteInBackground(_ int64, encode view.Encoder) { s.encode = encode }
func (s *slowState) ReadInBackground(decode func(io.ReaderAt))      { decode(s) }
func (s *slowState) Busy() bool                                     { return s.encode != nil }

func TestRelayExecutesWhileItsSnapshotIsWritten(t *testing.T) {
	w, state := newWorld(t), new(slowState)
	relay := w.add(Config{
		Retain: 25_000 * testBlock, Machine: NewMachine(new(viewingJournal), smr.Certificate{}, nil),
		NewState: func() protocols.State { return state },
	}, "")
	w.publish(20, 10_000, relay)
	leaf := w.leaf(relay)
	w.run(2 * time.Second)
	require.True(t, state.Busy())

	w.publish(1, 10, relay)
	w.run(2 * transferGrace) // the leaf gives up once, and returns
	w.requireCurrent(relay)
	require.Zero(t, leaf.Status().Transfers)

	require.NoError(t, state.encode(state))
	state.encode = nil
	w.run(2 * transferGrace)
	w.requireCurrent(leaf)
	require.EqualValues(t, 1, leaf.Status().Transfers)
	require.Empty(t, leaf.Status().Suspects)
}

// undecodedState is busy until the test clears decode.
type undecodedState struct {
	slowState
	decode func(io.ReaderAt)
}

func (s *undecodedState) ReadInBackground(decode func(io.ReaderAt)) { s.decode = decode }
func (s *undecodedState) Busy() bool                                { return s.decode != nil }

func TestFollowerRestoresInTheBackground(t *testing.T) {
	for attack, transfers := range map[string]int{"": 1, "forge-state": 0} {
		w, state := newWorld(t), new(undecodedState)
		w.ledger.Config(nil).NewApplication = func() protocols.Application { return new(viewingJournal) }
		relay := w.add(Config{Retain: 1}, attack)
		w.publish(30, 10_000, relay)
		leaf := w.leaf(relay)
		leaf.cfg.NewState = func() protocols.State { return state }
		w.run(4 * transferGrace) // the source is not blamed for this time
		require.True(t, state.Busy())
		require.Zero(t, leaf.Status().Transfers)

		state.decode(state)
		state.decode = nil
		w.run(2 * restorePoll)
		require.EqualValues(t, transfers, leaf.Status().Transfers)
		require.Len(t, leaf.Status().Suspects, 1-transfers)
	}
}

func TestReaderGetsTheHostsBackgroundState(t *testing.T) {
	f := New(Config{Ledger: newWorld(t).ledger, NewState: func() protocols.State { return new(slowState) }})
	require.Implements(t, (*protocols.BackgroundState)(nil), (&readerEnv{follower: f}).NewState())
}
