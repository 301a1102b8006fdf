// SPDX-License-Identifier: Apache-2.0

package wal

import (
	"archive/tar"
	"compress/gzip"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// unpackLegacyLog unpacks a log that release 0.1 wrote: 300 records of 2 owners, one per group, in 4 segments.
// Records 50, 150 and 250 (path a) are Compact records.
func unpackLegacyLog(t *testing.T) string {
	f, err := os.Open("testdata/format-1.tar.gz")
	require.NoError(t, err)
	defer f.Close()
	z, err := gzip.NewReader(f)
	require.NoError(t, err)
	dir := t.TempDir()
	for r := tar.NewReader(z); ; {
		h, err := r.Next()
		if err == io.EOF {
			return filepath.Join(dir, "log")
		}
		require.NoError(t, err)
		path := filepath.Join(dir, filepath.Clean(h.Name))
		if h.FileInfo().IsDir() {
			require.NoError(t, os.MkdirAll(path, 0o700))
			continue
		}
		data, err := io.ReadAll(r)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(path, data, 0o600))
	}
}

func legacyBodies() (want []string) {
	for i := range 300 {
		path := []string{"a", "b/c"}[i%2]
		if path == "b/c" || i >= 250 {
			want = append(want, fmt.Sprint(path, ":", i, strings.Repeat(".", 300)))
		}
	}
	return want
}

func TestLegacyLogIsConverted(t *testing.T) {
	dir := unpackLegacyLog(t)
	l, rec := mustOpen(t, dir, Options{})
	require.NoError(t, rec.Damaged)
	require.True(t, rec.Rebuilt)
	require.Equal(t, legacyBodies(), recoveredBodies(rec))
	require.Equal(t, uint64(301), rec.Last)
	require.Equal(t, rec.Last, rec.Whole)
	require.Equal(t, filepath.Join(dir, "1"), l.Former())
	// The legacy log is authoritative until it is removed, because an earlier release may continue to use it.
	require.NoFileExists(t, filepath.Join(dir, currentFile))
	require.NoError(t, l.Wait(l.Append(newRecord("b/c", Sync, "said to nobody"))))
	require.NoError(t, l.Close())
	l, rec = mustOpen(t, dir, Options{})
	require.Equal(t, legacyBodies(), recoveredBodies(rec))
	require.NoError(t, l.RemoveFormer())
	require.NoDirExists(t, filepath.Join(dir, "1"))
	text, err := os.ReadFile(filepath.Join(dir, currentFile))
	require.NoError(t, err)
	require.Equal(t, downgradeGuardText, string(text), "releases of format 1 reject this text")
	require.NoError(t, l.Wait(l.Append(newRecord("b/c", Sync, "new"))))
	require.NoError(t, l.Close())
	l, rec = mustOpen(t, dir, Options{})
	require.Equal(t, append(legacyBodies(), "b/c:new"), recoveredBodies(rec))
	require.False(t, rec.Rebuilt)
	require.Empty(t, l.Former())
	require.NoError(t, l.Close())
}

// If a crash interrupts the conversion, the next Open repeats it.
func TestInterruptedConversionIsRepeated(t *testing.T) {
	dir := unpackLegacyLog(t)
	require.NoError(t, os.MkdirAll(filepath.Join(dir, journalDir+".new"), 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(dir, journalDir+".new", "0000000000000001.log"), []byte("half"), 0o600))
	l, rec := mustOpen(t, dir, Options{})
	require.Equal(t, legacyBodies(), recoveredBodies(rec))
	require.NoError(t, l.Close())
}

// After corruption at a random offset in a log of format 1, recovery must report the corruption, return all records, or
// lose only the tail.
func TestLegacyLogCorruptionIsDetected(t *testing.T) {
	dir := unpackLegacyLog(t)
	files, err := filepath.Glob(filepath.Join(dir, "1", "*.wal"))
	require.NoError(t, err)
	want := legacyBodies()
	random := rand.New(rand.NewPCG(2, 1))
	reports := 0
	for _, file := range files {
		data, err := os.ReadFile(file)
		require.NoError(t, err)
		for range 200 {
			bad := append([]byte(nil), data...)
			at := random.IntN(len(bad))
			if random.IntN(2) == 0 {
				bad[at] ^= 1 << random.IntN(8)
			} else {
				at &^= 511
				clear(bad[at:min(at+512, len(bad))])
			}
			require.NoError(t, os.WriteFile(file, bad, 0o600))
			rec, err := newReadOnlyLog(dir).recover()
			switch {
			case err != nil:
				require.ErrorAs(t, err, new(corruptionError), "corruption at %d of %s", at, file)
				reports++
			case len(rec.Records) < len(want):
				require.Equal(t, files[len(files)-1], file)
				got := recoveredBodies(rec) // a sector may hold two groups
				require.True(t, len(got) >= len(want)-2 && slices.Equal(want[:len(got)], got), "corruption at %d of %s leaves %d records", at, file, len(got))
			default:
				require.True(t, slices.Equal(want, recoveredBodies(rec)), "corruption at %d of %s", at, file)
			}
		}
		require.NoError(t, os.WriteFile(file, data, 0o600))
	}
	require.Greater(t, reports, 300)
}

func FuzzFormerSegment(f *testing.F) {
	f.Add([]byte{})
	f.Fuzz(func(_ *testing.T, b []byte) {
		_, _, _ = readLegacySegment(b, legacySegment{firstIndex: 1}) // only checks that decoding does not panic
	})
}
