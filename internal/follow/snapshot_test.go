// SPDX-License-Identifier: Apache-2.0

package follow

import (
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/contract/view"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

type journalWithViews struct{ journal }

func (j *journalWithViews) Snapshot(w io.Writer) error {
	frozen := j.journal
	return view.Write(w, minBackgroundSnapshotBytes, frozen.Snapshot)
}

// slowState simulates a background write that lasts until the test sets the field encode to nil.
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
		Retain: 25_000 * testBlockLength, Machine: NewMachine(new(journalWithViews), smr.Certificate{}, nil),
		NewState: func() protocols.State { return state },
	}, "")
	w.publish(20, 10_000, relay)
	leaf := w.addLeaf(relay)
	w.run(2 * time.Second)
	require.True(t, state.Busy())

	w.publish(1, 10, relay)
	w.run(2 * transferGrace) // the leaf abandons the transfer once, and then retries
	w.requireCaughtUp(relay)
	require.Zero(t, leaf.Status().Transfers)

	require.NoError(t, state.encode(state))
	state.encode = nil
	w.run(2 * transferGrace)
	w.requireCaughtUp(leaf)
	require.EqualValues(t, 1, leaf.Status().Transfers)
	require.Empty(t, leaf.Status().Suspects)
}

// undecodedState simulates a background read that lasts until the test sets the field decode to nil.
type undecodedState struct {
	slowState
	decode func(io.ReaderAt)
}

func (s *undecodedState) ReadInBackground(decode func(io.ReaderAt)) { s.decode = decode }
func (s *undecodedState) Busy() bool                                { return s.decode != nil }

func TestFollowerRestoresInTheBackground(t *testing.T) {
	for attack, transfers := range map[string]int{"": 1, "forge-state": 0} {
		w, state := newWorld(t), new(undecodedState)
		w.ledger.Config(nil).NewApplication = func() protocols.Application { return new(journalWithViews) }
		relay := w.add(Config{Retain: 1}, attack)
		w.publish(30, 10_000, relay)
		leaf := w.addLeaf(relay)
		leaf.cfg.NewState = func() protocols.State { return state }
		w.run(4 * transferGrace) // slow local decoding must not time out the transfer
		require.True(t, state.Busy())
		require.Zero(t, leaf.Status().Transfers)

		state.decode(state)
		state.decode = nil
		w.run(2 * restorePollInterval)
		require.EqualValues(t, transfers, leaf.Status().Transfers)
		require.Len(t, leaf.Status().Suspects, 1-transfers)
	}
}

func TestReaderGetsTheHostsBackgroundState(t *testing.T) {
	f := New(Config{Ledger: newWorld(t).ledger, NewState: func() protocols.State { return new(slowState) }})
	require.Implements(t, (*protocols.BackgroundState)(nil), (&readerEnv{follower: f}).NewState())
}
