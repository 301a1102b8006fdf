// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/contract/view"
	"github.com/edgebft/edgebft/protocols"
)

// snapshotFuncApp replaces the Snapshot method of an application.
type snapshotFuncApp struct {
	protocols.Application
	write func(io.Writer) error
}

func (a snapshotFuncApp) Snapshot(w io.Writer) error { return a.write(w) }

func zeroBytes(n int) []byte { return make([]byte, n) }

func TestAllWaysOfWritingMoveAStateToTheHostAtTheSameSize(t *testing.T) {
	for name, write := range map[string]func(*snapshotWriter, []byte) error{
		"bytes": func(w *snapshotWriter, b []byte) error { return view.Bytes(b)(w) },
		"view":  func(w *snapshotWriter, b []byte) error { return w.WriteView(int64(len(b)), view.Bytes(b)) },
		"deferred": func(w *snapshotWriter, b []byte) error {
			return w.WriteDeferred(len(b), view.Bytes(b), zeroBytes)
		},
	} {
		for stored, size := range []int{largeStateBytes - 1, largeStateBytes} {
			env := &manualEnv{diskEnv: newDiskEnv(t)}
			w := &snapshotWriter{state: NewState(env)}
			inBackground, err := w.finish(write(w, zeroBytes(size)))
			require.NoError(t, err, name)
			require.EqualValues(t, size, w.state.Size(), name)
			require.Equal(t, stored, env.openStateCount, name)
			require.Equal(t, stored == 1 && name != "bytes", inBackground, name)
		}
	}
}

func TestViewAfterALargeSnapshotIsWrittenInTheBackground(t *testing.T) {
	for _, previous := range []int{largeStateBytes - 1, largeStateBytes} {
		x := newMicroExecutor(&manualEnv{diskEnv: newDiskEnv(t)})
		x.app = snapshotFuncApp{x.app, func(w io.Writer) error { return view.Write(w, 1, view.Bytes([]byte{1})) }}
		x.snapshotSize = previous
		s, err := x.SnapshotTo(x.env, 0)
		require.NoError(t, err)
		require.Equal(t, previous == largeStateBytes, s.Busy())
	}
}

func TestRecordOfADeferredSnapshotYieldsTheStateAndNotItsPlaceholder(t *testing.T) {
	w, want := &snapshotWriter{state: NewState(nil)}, []byte("state")
	require.NoError(t, w.WriteDeferred(len(want), view.Bytes(want), zeroBytes))
	s, _ := StateOf(stateRecordOf(checkpoint{snapshot: w.state}, nil))
	got, err := io.ReadAll(s.reader())
	require.NoError(t, err)
	require.Equal(t, want, got)
}
