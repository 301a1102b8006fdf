// SPDX-License-Identifier: Apache-2.0

package wal

import (
	"io"
	"math/rand/v2"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/base/disk"
)

func TestRecordsBecomeDurableWhileAStateIsWritten(t *testing.T) {
	dir, want := filepath.Join(t.TempDir(), "log"), seededBytes(1, 3*chunkSize+7)
	l, _ := mustOpen(t, dir, Options{Policy: Drill})
	s, resume := l.NewState(), make(chan struct{})
	s.WriteInBackground(1000, func(w io.Writer) error {
		<-resume
		_, err := w.Write(want[:len(want)-100])
		return err
	})
	require.NoError(t, l.Wait(l.Append(newRecord("a", Sync, "replaced"))))
	require.True(t, s.Busy())
	require.Equal(t, int64(1000), s.Size())
	close(resume)
	_, err := s.Write(want[len(want)-100:])
	require.NoError(t, err)
	require.False(t, s.Busy())
	r := newRecord("a", Compact, "summary")
	r.State = s
	require.NoError(t, l.Wait(l.Append(r)))
	s.Release()
	require.NoError(t, l.Abandon())

	l, rec := mustOpen(t, dir, Options{})
	require.Equal(t, []string{"a:summary"}, recoveredBodies(rec))
	requireContents(t, want, rec.Records[0].State, rand.New(rand.NewPCG(1, 1)))
	rec.Records[0].State.Release()
	require.NoError(t, l.Close())
}

func TestInterruptedStateLosesNoRecord(t *testing.T) {
	noSpaceAt := func(at string) func(*Log, *State, *disk.Faulty) {
		return func(_ *Log, _ *State, d *disk.Faulty) {
			d.Fail(func(op string) error {
				if op == at {
					return syscall.ENOSPC
				}
				return nil
			})
		}
	}
	for _, tc := range []struct {
		name      string
		interrupt func(*Log, *State, *disk.Faulty)
		want      error
	}{
		{"released", func(_ *Log, s *State, _ *disk.Faulty) { s.Release() }, errCancelled},
		{"closed", func(l *Log, _ *State, _ *disk.Faulty) { _ = l.Close() }, errCancelled},
		{"killed", func(l *Log, _ *State, _ *disk.Faulty) { _ = l.Abandon() }, errCancelled},
		{"full disk at a write", noSpaceAt("write"), syscall.ENOSPC},
		{"full disk at a sync", noSpaceAt("sync"), syscall.ENOSPC},
	} {
		t.Run(tc.name, func(t *testing.T) {
			dir, d := filepath.Join(t.TempDir(), "log"), &disk.Faulty{Disk: disk.Real{}}
			l, _ := mustOpen(t, dir, Options{Disk: d})
			s, ended := l.NewState(), make(chan error, 1)
			s.WriteInBackground(0, func(w io.Writer) (err error) {
				for err == nil {
					_, err = w.Write([]byte("state"))
				}
				ended <- err
				return err
			})
			require.NoError(t, l.Wait(l.Append(newRecord("a", Sync, "kept"))))
			tc.interrupt(l, s, d)
			require.ErrorIs(t, <-ended, tc.want)
			require.Equal(t, tc.want == errCancelled, l.Close() == nil, "only a disk error fails the log")
			l, rec := mustOpen(t, dir, Options{})
			require.Equal(t, []string{"a:kept"}, recoveredBodies(rec))
			require.Empty(t, filesOf(t, dir, stateSuffix))
			require.NoError(t, l.Close())
		})
	}
}

func TestCompactionTakesOverAStateThatWasReadInTheBackground(t *testing.T) {
	dir, want := filepath.Join(t.TempDir(), "log"), seededBytes(2, chunkSize+9)
	l, _ := mustOpen(t, dir, Options{Policy: Drill})
	s, rng := l.NewState(), rand.New(rand.NewPCG(1, 1))
	writeInPieces(t, s, want, rng)
	got := make([]byte, len(want))
	s.ReadInBackground(func(r io.ReaderAt) { _, _ = r.ReadAt(got, 0) })
	logWith := func(s *State, kind Kind, body string) error {
		r := newRecord("a", kind, body)
		r.State = s
		return l.Wait(l.Append(r))
	}
	require.NoError(t, logWith(s, Sync, "fetched"))
	require.Equal(t, want, got)
	require.NoError(t, logWith(s, Compact, "summary"))
	s.Release()
	require.NoError(t, l.Close())

	l, rec := mustOpen(t, dir, Options{})
	require.Equal(t, []string{"a:summary"}, recoveredBodies(rec))
	s = rec.Records[0].State
	defer s.Release()
	requireContents(t, want, s, rng)
	require.NoError(t, logWith(nil, Compact, "later"))
	require.ErrorContains(t, logWith(s, Compact, "too late"), "has been removed")
	require.Error(t, l.Close())
}

func TestStatePausesOnlyForABusyNodeOnOneCore(t *testing.T) {
	l, _ := mustOpen(t, filepath.Join(t.TempDir(), "log"), Options{})
	s := l.NewState()
	for range 2 {
		l.Append(newRecord("a", Sync, "request"))
		require.Zero(t, s.nextChunkPause(2))
		require.Equal(t, chunkPause, s.nextChunkPause(1))
		require.Zero(t, s.nextChunkPause(1), "the node is idle, or waits for the state")
	}
	s.Release()
	require.NoError(t, l.Close())
}
