// SPDX-License-Identifier: Apache-2.0

package wal

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/edgebft/edgebft/internal/base/disk"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

func mustOpen(t testing.TB, dir string, opt Options) (*Log, *Recovery) {
	if opt.Segment == 0 {
		opt.Segment = 256 << 10
	}
	l, rec, err := Open(dir, opt)
	require.NoError(t, err)
	return l, rec
}

func newRecord(path string, kind Kind, body string) Record {
	return Record{Lane: 1, Path: path, Tag: 0x0207, Kind: kind, Body: []byte(body)}
}

func recoveredBodies(rec *Recovery) (out []string) {
	for _, r := range rec.Records {
		out = append(out, r.Path+":"+string(r.Body))
	}
	return out
}

func TestRecordsComeBackInOrder(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "log")
	l, rec := mustOpen(t, dir, Options{})
	require.Equal(t, "the log is empty", rec.String())
	for i := range 5 {
		l.Append(newRecord("a", Sync, fmt.Sprint(i)))
		l.Append(newRecord("b", Lazy, fmt.Sprint(i)))
	}
	require.NoError(t, l.Wait(12))
	require.NoError(t, l.Close())
	require.NoError(t, l.Close())
	l, rec = mustOpen(t, dir, Options{})
	require.Equal(t, []string{"a:0", "b:0", "a:1", "b:1", "a:2", "b:2", "a:3", "b:3", "a:4", "b:4"}, recoveredBodies(rec))
	require.Equal(t, newRecord("a", Sync, "0"), rec.Records[0])
	require.NoError(t, l.Close())
}

// A Compact record supersedes only the earlier records with the same lane and the same path.
func TestCompactSupersedesOnlyItsOwnersRecords(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "log")
	l, _ := mustOpen(t, dir, Options{})
	l.Append(newRecord("a", Sync, "1"))
	l.Append(newRecord("b", Sync, "2"))
	l.Append(Record{Lane: 2, Path: "a", Tag: 1, Kind: Sync, Body: []byte("3")})
	l.Append(newRecord("a", Compact, "4"))
	l.Append(newRecord("a", Sync, "5"))
	require.NoError(t, l.Close())
	l, rec := mustOpen(t, dir, Options{})
	require.Equal(t, []string{"b:2", "a:3", "a:4", "a:5"}, recoveredBodies(rec))
	require.Equal(t, "4 live records of 1 to 7", rec.String())
	require.NoError(t, l.Close())
}

// The test writes far more than the log may hold, while one owner is idle from the start.
func TestLogStaysSmall(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "log")
	l, _ := mustOpen(t, dir, Options{Garbage: 1 << 20, Policy: Never})
	l.Append(newRecord("still", Compact, "s0"))
	l.Append(newRecord("still", Sync, "s1"))
	body := string(make([]byte, 2000))
	maxSize := int64(0)
	var last uint64
	for i := range 20_000 {
		last = l.Append(newRecord("busy", Sync, body))
		if i%50 == 49 {
			last = l.Append(newRecord("busy", Compact, fmt.Sprint("c", i)))
			require.NoError(t, l.Wait(last))
		}
		total, _ := l.Size()
		maxSize = max(maxSize, total)
	}
	require.NoError(t, l.Wait(last))
	require.Less(t, maxSize, int64(8<<20), "40 MB were written; 1 MB of garbage, 4 MB per truncation and a group are allowed")
	require.NoError(t, l.Close())
	files := int64(0)
	for _, e := range segmentFiles(t, dir) {
		info, err := os.Stat(e)
		require.NoError(t, err)
		files += info.Size()
	}
	require.Less(t, files, int64(12<<20))
	l, rec := mustOpen(t, dir, Options{})
	require.ElementsMatch(t, []string{"still:s0", "still:s1", "busy:c19999"}, recoveredBodies(rec))
	require.NoError(t, l.Close())
}

// segmentFiles returns the segments that hold records.
func segmentFiles(t *testing.T, dir string) []string {
	files, err := filepath.Glob(filepath.Join(dir, journalDir, "*"+segmentSuffix))
	require.NoError(t, err)
	require.NotEmpty(t, files)
	return files
}

// TestTornTailIsDropped cuts the last group short, as a crash does.
func TestTornTailIsDropped(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "log")
	l, _ := mustOpen(t, dir, Options{})
	require.NoError(t, l.Wait(l.Append(newRecord("a", Sync, "kept"))))
	require.NoError(t, l.Wait(l.Append(newRecord("a", Sync, "torn-torn-torn"))))
	require.NoError(t, l.Close())
	file := segmentFiles(t, dir)[0]
	data, err := os.ReadFile(file)
	require.NoError(t, err)
	at := len(data)
	for i := range data[:len(data)-4] {
		if string(data[i:i+4]) == "torn" {
			at = i + 2
			break
		}
	}
	require.Less(t, at, len(data))
	clear(data[at:])
	require.NoError(t, os.WriteFile(file, data, 0o600))
	l, rec := mustOpen(t, dir, Options{})
	require.NoError(t, rec.Damaged)
	require.Equal(t, []string{"a:kept"}, recoveredBodies(rec))
	require.NoError(t, l.Wait(l.Append(newRecord("a", Sync, "new"))))
	require.NoError(t, l.Close())
	l, rec = mustOpen(t, dir, Options{})
	require.Equal(t, []string{"a:kept", "a:new"}, recoveredBodies(rec))
	require.NoError(t, l.Close())
}

// A record whose write or sync failed is never reported as durable. A failed sync is not retried, because the retry
// might succeed without writing anything.
func TestFailedDiskMakesNothingDurable(t *testing.T) {
	for op, why := range map[string]error{"write": syscall.ENOSPC, "sync": syscall.EIO} {
		t.Run(op, func(t *testing.T) {
			d := &disk.Faulty{Disk: disk.Real{}}
			var failed []error
			reported := uint64(0)
			opt := Options{
				Durable: func(lsn uint64) { reported = lsn },
				Failed:  func(err error) { failed = append(failed, err) },
				Disk:    d,
			}
			l, _ := mustOpen(t, filepath.Join(t.TempDir(), "log"), opt)
			kept := l.Append(newRecord("a", Sync, "1"))
			require.NoError(t, l.Wait(kept))
			faults := 0
			d.Fail(func(x string) error {
				if x != op || faults > 0 {
					return nil
				}
				faults++
				return why
			})
			require.ErrorIs(t, l.Wait(l.Append(newRecord("a", Sync, "2"))), why)
			require.ErrorIs(t, l.Wait(l.Append(newRecord("a", Sync, "3"))), why)
			require.ErrorIs(t, l.Close(), why)
			require.Len(t, failed, 1)
			require.Equal(t, kept, reported)
			require.Equal(t, kept, l.Durable())
		})
	}
}

// Records that accumulate while the disk is busy share one sync.
func TestGroupCommit(t *testing.T) {
	l, _ := mustOpen(t, filepath.Join(t.TempDir(), "log"), Options{})
	const n = 4000
	var last uint64
	for range n {
		last = l.Append(newRecord("a", Sync, "x"))
	}
	require.NoError(t, l.Wait(last))
	require.Less(t, l.Syncs(), uint64(n/4))
	require.NoError(t, l.Close())
	require.ErrorIs(t, l.Wait(last+1), ErrClosed)
}

func TestOpenRejectsInvalidPolicyAndDirectory(t *testing.T) {
	_, _, err := Open(t.TempDir(), Options{Policy: "often"})
	require.ErrorContains(t, err, `policy "often"; use "always", "never" or "drill"`)
	file := filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(file, nil, 0o600))
	_, _, err = Open(file, Options{})
	require.ErrorContains(t, err, file)
	require.True(t, errors.Is(err, syscall.ENOTDIR), err)
}

// TestAgainstModel compares the log's contents with a simple in-memory list of records, across restarts.
func TestAgainstModel(t *testing.T) {
	base := t.TempDir()
	run := 0
	rapid.Check(t, func(rt *rapid.T) {
		run++
		dir := filepath.Join(base, fmt.Sprint(run))
		opt := Options{Policy: Never, Segment: 64 << 10, Garbage: 8 << 10}
		l, _ := mustOpen(t, dir, opt)
		var model []Record
		for i := range rapid.IntRange(1, testenv.Size(60, 300)).Draw(rt, "steps") {
			switch rapid.IntRange(0, 40).Draw(rt, "what") {
			case 0:
				require.NoError(t, l.Close())
				var rec *Recovery
				l, rec = mustOpen(t, dir, opt)
				require.NoError(t, rec.Damaged)
				require.Equal(t, bodiesByOwner(model), bodiesByOwner(rec.Records))
			case 1, 2:
				require.NoError(t, l.Wait(l.nextIndex-1))
			default:
				size := rapid.IntRange(0, 3000).Draw(rt, "size")
				if size == 3000 {
					size = minExternalBodyBytes
				}
				r := newRecord(rapid.SampledFrom([]string{"a", "b", "c/d"}).Draw(rt, "path"), rapid.SampledFrom([]Kind{Sync, Sync, Lazy, Compact}).Draw(rt, "kind"), fmt.Sprint(i)+string(make([]byte, size)))
				l.Append(r)
				if r.Kind == Compact {
					keep := model[:0:0]
					for _, m := range model {
						if m.Path != r.Path {
							keep = append(keep, m)
						}
					}
					model = keep
				}
				model = append(model, r)
			}
		}
		require.NoError(t, l.Close())
		require.NoError(t, os.RemoveAll(dir))
	})
}

// bodiesByOwner returns the bodies per owner, in order, which recovery must preserve. Rewriting may reorder the records
// of different owners.
func bodiesByOwner(list []Record) map[string][]string {
	out := make(map[string][]string)
	for _, r := range list {
		out[r.Path] = append(out[r.Path], string(r.Body))
	}
	return out
}
