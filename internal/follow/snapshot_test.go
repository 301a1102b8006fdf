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
