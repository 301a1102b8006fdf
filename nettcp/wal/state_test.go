// SPDX-License-Identifier: Apache-2.0

package wal

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/base/disk"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// seededBytes returns pseudorandom bytes determined by a seed.
func seededBytes(seed uint64, size int) []byte {
	b := make([]byte, size)
	src := rand.NewChaCha8([32]byte{byte(seed)})
	_, _ = src.Read(b)
	return b
}

// writeInPieces writes b to a state in writes of random sizes.
func writeInPieces(t *testing.T, s *State, b []byte, rng *rand.Rand) {
	for len(b) > 0 {
		n := min(len(b), 1+rng.IntN(chunkSize*3/2))
		got, err := s.Write(b[:n])
		require.NoError(t, err)
		require.Equal(t, n, got)
		b = b[n:]
	}
}

// requireContents checks a state's contents, both sequentially and at random offsets.
func requireContents(t *testing.T, want []byte, s *State, rng *rand.Rand) {
	require.Equal(t, int64(len(want)), s.Size())
	got, err := io.ReadAll(io.NewSectionReader(s, 0, s.Size()))
	require.NoError(t, err)
	require.True(t, bytes.Equal(want, got))
	for range 20 {
		at, buf := rng.IntN(len(want)+1), make([]byte, rng.IntN(2*chunkSize))
		n, err := s.ReadAt(buf, int64(at))
		require.Equal(t, min(len(buf), len(want)-at), n)
		require.True(t, bytes.Equal(want[at:at+n], buf[:n]))
		if n < len(buf) {
			require.ErrorIs(t, err, io.EOF)
		} else {
			require.NoError(t, err)
		}
	}
}

func filesOf(t *testing.T, dir, suffix string) []string {
	list, err := filepath.Glob(filepath.Join(dir, journalDir, "*"+suffix))
	require.NoError(t, err)
	return list
}

// States of various sizes are logged, survive two restarts, and are then superseded.
func TestStates(t *testing.T) {
	testenv.Slow(t)
	for _, policy := range []Policy{Always, Never, Drill} {
		for i, size := range []int{0, 1, chunkSize - 1, chunkSize, chunkSize + 1, 3*chunkSize + 12345} {
			t.Run(fmt.Sprintf("%s/%d", policy, size), func(t *testing.T) {
				dir, rng := filepath.Join(t.TempDir(), "log"), rand.New(rand.NewPCG(1, uint64(size)))
				want := seededBytes(uint64(i), size)
				l, _ := mustOpen(t, dir, Options{Policy: policy})
				s := l.NewState()
				writeInPieces(t, s, want, rng)
				requireContents(t, want, s, rng)
				_, err := s.Write([]byte("more"))
				require.ErrorContains(t, err, "already complete")
				r := newRecord("a", Compact, "about it")
				r.State = s
				last := l.Append(r)
				if i%2 == 0 { // the owner may release the state before it is durable
					s.Release()
				}
				require.NoError(t, l.Wait(last))
				if i%2 != 0 {
					requireContents(t, want, s, rng)
					s.Release()
				}
				require.NoError(t, l.Close())
				for range 2 {
					var rec *Recovery
					l, rec = mustOpen(t, dir, Options{Policy: policy})
					require.NoError(t, rec.Damaged)
					require.Equal(t, []string{"a:about it"}, recoveredBodies(rec))
					requireContents(t, want, rec.Records[0].State, rng)
					if rec.Life == 2 {
						require.NoError(t, l.Wait(l.Append(newRecord("a", Compact, "another"))))
						requireContents(t, want, rec.Records[0].State, rng) // the state stays readable until it is released
					}
					rec.Records[0].State.Release()
					require.NoError(t, l.Close())
				}
				require.Empty(t, filesOf(t, dir, bodySuffix))
				require.Empty(t, filesOf(t, dir, stateSuffix))
			})
		}
	}
}

// A state that was never logged is removed by Release or by the next Open.
func TestUnloggedStatesAreRemoved(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "log")
	l, _ := mustOpen(t, dir, Options{})
	a, b := l.NewState(), l.NewState()
	for _, s := range []*State{a, b} {
		_, err := s.Write(seededBytes(1, chunkSize))
		require.NoError(t, err)
	}
	require.Len(t, filesOf(t, dir, stateSuffix), 2)
	a.Release()
	require.Len(t, filesOf(t, dir, stateSuffix), 1)
	require.NoError(t, l.Close())
	l, _ = mustOpen(t, dir, Options{})
	require.Empty(t, filesOf(t, dir, stateSuffix))
	require.NoError(t, l.Close())
}

// Another owner fills the log many times while the state's owner is idle, so the state's record is rewritten.
func TestStateSurvivesRewritingOfItsRecord(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "log")
	l, _ := mustOpen(t, dir, Options{Garbage: 1 << 20, Policy: Never})
	want, rng := seededBytes(1, 2*chunkSize), rand.New(rand.NewPCG(1, 1))
	r := newRecord("still", Compact, "s")
	r.State = l.NewState()
	writeInPieces(t, r.State, want, rng)
	require.NoError(t, l.Wait(l.Append(r)))
	first := segmentFiles(t, dir)[0]
	for i := range 4000 {
		l.Append(newRecord("busy", Compact, string(make([]byte, 2000))))
		if i%50 == 0 {
			require.NoError(t, l.Wait(l.Append(newRecord("busy", Sync, "b"))))
		}
	}
	require.NotContains(t, segmentFiles(t, dir), first, "the state's record was rewritten")
	require.NoError(t, l.Close())
	l, rec := mustOpen(t, dir, Options{})
	require.NoError(t, rec.Damaged)
	require.Equal(t, "still", rec.Records[0].Path)
	requireContents(t, want, rec.Records[0].State, rng)
	require.NoError(t, l.Close())
}

// Any corruption of a state's file makes Open move the log aside.
func TestOpenDetectsACorruptState(t *testing.T) {
	for name, damage := range map[string]func(t *testing.T, file string, b []byte){
		"a bit": func(t *testing.T, file string, b []byte) {
			b[chunkSize+99] ^= 1
			require.NoError(t, os.WriteFile(file, b, 0o600))
		},
		"a lost chunk": func(t *testing.T, file string, b []byte) { require.NoError(t, os.Truncate(file, 4+chunkSize)) },
		"a lost byte":  func(t *testing.T, file string, b []byte) { require.NoError(t, os.Truncate(file, int64(len(b)-1))) },
		"no file":      func(t *testing.T, file string, _ []byte) { require.NoError(t, os.Remove(file)) },
	} {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "log")
			l, _ := mustOpen(t, dir, Options{})
			r := newRecord("a", Compact, "")
			r.State = l.NewState()
			writeInPieces(t, r.State, seededBytes(1, 3*chunkSize), rand.New(rand.NewPCG(1, 1)))
			require.NoError(t, l.Wait(l.Append(r)))
			require.NoError(t, l.Verify(0, nil))
			files := filesOf(t, dir, bodySuffix)
			require.Len(t, files, 1)
			b, err := os.ReadFile(files[0])
			require.NoError(t, err)
			damage(t, files[0], b)
			require.NoError(t, l.Close())
			l, rec := mustOpen(t, dir, Options{Birth: 5})
			require.Error(t, rec.Damaged)
			require.Empty(t, rec.Records)
			require.DirExists(t, rec.Aside)
			require.NoError(t, l.Close())
		})
	}
}

func TestReadAtDetectsACorruptChunk(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "log")
	l, _ := mustOpen(t, dir, Options{})
	s := l.NewState()
	writeInPieces(t, s, seededBytes(1, 3*chunkSize), rand.New(rand.NewPCG(1, 1)))
	f, err := os.OpenFile(filesOf(t, dir, stateSuffix)[0], os.O_WRONLY, 0)
	require.NoError(t, err)
	_, err = f.WriteAt([]byte("x"), 100)
	require.NoError(t, err)
	require.NoError(t, f.Close())
	_, err = s.ReadAt(make([]byte, 10), 0)
	require.ErrorContains(t, err, "chunk 0 of a state is corrupt")
	_, err = s.ReadAt(make([]byte, 10), chunkSize)
	require.NoError(t, err)
	s.Release()
	require.NoError(t, l.Close())
}

// If the disk fills up while a state is written, the log fails, but nothing is corrupted.
func TestFullDiskDuringAStateFailsTheLog(t *testing.T) {
	for _, at := range []string{"create", "write", "sync"} {
		t.Run(at, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "log")
			d, failed := &disk.Faulty{Disk: disk.Real{}}, make(chan error, 1)
			l, _ := mustOpen(t, dir, Options{Disk: d, Failed: func(err error) { failed <- err }})
			require.NoError(t, l.Wait(l.Append(newRecord("a", Sync, "kept"))))
			d.Fail(func(op string) error {
				if op == at {
					return syscall.ENOSPC
				}
				return nil
			})
			r := newRecord("a", Compact, "lost")
			r.State = l.NewState()
			_, _ = r.State.Write(seededBytes(1, 2*chunkSize))
			require.ErrorIs(t, l.Wait(l.Append(r)), syscall.ENOSPC)
			r.State.Release()
			require.ErrorIs(t, <-failed, syscall.ENOSPC)
			require.ErrorIs(t, l.Close(), syscall.ENOSPC)
			l, rec := mustOpen(t, dir, Options{})
			require.Equal(t, []string{"a:kept"}, recoveredBodies(rec))
			require.Empty(t, filesOf(t, dir, stateSuffix))
			require.NoError(t, l.Close())
		})
	}
}
