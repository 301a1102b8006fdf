// SPDX-License-Identifier: Apache-2.0

package wal

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/base/disk"
)

// createFilledLog creates a log of several segments with one live record per group, and returns its directory.
func createFilledLog(t *testing.T, records int) string {
	dir := filepath.Join(t.TempDir(), "log")
	l, _ := mustOpen(t, dir, Options{Segment: 32 << 10})
	for i := range records {
		require.NoError(t, l.Wait(l.Append(newRecord("a", Sync, fmt.Sprint(i, string(bytes.Repeat([]byte{'.'}, 500)))))))
	}
	require.NoError(t, l.Close())
	return dir
}

// The cases model disk faults and operator mistakes.
func TestCorruptLogIsMovedAside(t *testing.T) {
	write := func(t *testing.T, file string, change func([]byte)) {
		data, err := os.ReadFile(file)
		require.NoError(t, err)
		change(data)
		require.NoError(t, os.WriteFile(file, data, 0o600))
	}
	for name, damage := range map[string]func(t *testing.T, files []string){
		"a bit in the first segment": func(t *testing.T, files []string) {
			write(t, files[0], func(b []byte) { b[900] ^= 1 })
		},
		"a sector in the middle of the last segment": func(t *testing.T, files []string) {
			write(t, files[len(files)-1], func(b []byte) { clear(b[1024:1536]) })
		},
		"the header of a segment": func(t *testing.T, files []string) {
			write(t, files[1], func(b []byte) { b[9] ^= 4 })
		},
		"the first segment is gone":    func(t *testing.T, files []string) { require.NoError(t, os.Remove(files[0])) },
		"a middle segment is gone":     func(t *testing.T, files []string) { require.NoError(t, os.Remove(files[1])) },
		"the last segment is gone":     func(t *testing.T, files []string) { require.NoError(t, os.Remove(files[len(files)-1])) },
		"the end of a segment is zero": func(t *testing.T, files []string) { write(t, files[1], func(b []byte) { clear(b[20<<10:]) }) },
		"one segment is a copy of another": func(t *testing.T, files []string) {
			data, err := os.ReadFile(files[0])
			require.NoError(t, err)
			require.NoError(t, os.WriteFile(files[1], data, 0o600))
		},
		"the journal is gone": func(t *testing.T, files []string) { require.NoError(t, os.RemoveAll(filepath.Dir(files[0]))) },
	} {
		t.Run(name, func(t *testing.T) {
			dir := createFilledLog(t, 200)
			files := segmentFiles(t, dir)
			require.Greater(t, len(files), 3)
			damage(t, files)
			l, rec := mustOpen(t, dir, Options{Birth: 5})
			require.Error(t, rec.Damaged)
			require.Empty(t, rec.Records)
			require.Equal(t, uint64(5), rec.Birth)
			require.Contains(t, rec.String(), rec.Aside)
			require.NoError(t, l.Wait(l.Append(newRecord("a", Sync, "again"))))
			require.NoError(t, l.Close())
			l, rec = mustOpen(t, dir, Options{Birth: 6})
			require.NoError(t, rec.Damaged)
			require.Equal(t, []string{"a:again"}, recoveredBodies(rec))
			require.Equal(t, uint64(5), rec.Birth)
			require.NoError(t, l.Close())
		})
	}
}

// After corruption at a random offset, recovery must report the corruption, return all records, or lose only the last
// group. The last outcome is allowed because a corrupt last group looks like a torn write.
func TestRandomCorruptionIsDetected(t *testing.T) {
	dir := createFilledLog(t, 200)
	files := segmentFiles(t, dir)
	rec, err := newReadOnlyLog(dir).recover()
	require.NoError(t, err)
	whole := recoveredBodies(rec)
	require.Len(t, whole, 200)
	random := rand.New(rand.NewPCG(1, 1))
	reports, shorter := 0, 0
	for _, file := range files {
		data, err := os.ReadFile(file)
		require.NoError(t, err)
		for range 300 {
			bad := bytes.Clone(data)
			at := random.IntN(len(bad))
			switch random.IntN(3) {
			case 0:
				bad[at] ^= 1 << random.IntN(8)
			case 1:
				at &^= 511
				clear(bad[at:min(at+512, len(bad))])
			case 2:
				for i := at; i < min(at+64, len(bad)); i++ {
					bad[i] = byte(random.Uint32())
				}
			}
			require.NoError(t, os.WriteFile(file, bad, 0o600))
			rec, err := newReadOnlyLog(dir).recover()
			switch {
			case err != nil:
				require.ErrorAs(t, err, new(corruptionError))
				reports++
			case len(rec.Records) < len(whole):
				require.True(t, slices.Equal(whole[:len(whole)-1], recoveredBodies(rec)), "corruption at %d of %s leaves %d records", at, file, len(rec.Records))
				shorter++
			default:
				require.True(t, slices.Equal(whole, recoveredBodies(rec)), "corruption at %d of %s", at, file)
			}
		}
		require.NoError(t, os.WriteFile(file, data, 0o600))
	}
	require.Greater(t, reports, 300*(len(files)-2))
	require.NotZero(t, shorter)
}

// newReadOnlyLog returns a Log for calling recover, which changes nothing on disk.
func newReadOnlyLog(dir string) *Log {
	return &Log{root: dir, dir: filepath.Join(dir, journalDir), liveIndex: newLiveIndex()}
}

// A log cannot detect that it lost its tail, for example to a disk that ignores syncs. Only a peer that has stored a
// later log position can. Recovery.Whole must therefore report the same end across restarts until Confirm is called.
func TestKnownEndIsKeptUntilConfirm(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "log")
	l, rec := mustOpen(t, dir, Options{Birth: 3, Owner: []byte("me")})
	require.Equal(t, uint64(3), rec.Birth)
	require.Zero(t, rec.Whole)
	require.NoError(t, l.Confirm())
	last := l.Append(newRecord("a", Sync, "1"))
	require.NoError(t, l.Wait(last))
	require.NoError(t, l.Close())
	for range 2 { // restart without calling Confirm
		l, rec = mustOpen(t, dir, Options{Birth: 9, Owner: []byte("me")})
		require.Equal(t, last, rec.Whole)
		require.Equal(t, uint64(3), rec.Birth)
		require.Equal(t, "me", string(rec.Owner))
		require.NoError(t, l.Wait(l.Append(newRecord("a", Sync, "2"))))
		require.NoError(t, l.Close())
	}
	l, _ = mustOpen(t, dir, Options{Owner: []byte("me")})
	require.NoError(t, l.Confirm())
	require.NoError(t, l.Close())
	l, rec = mustOpen(t, dir, Options{Owner: []byte("me")})
	require.Equal(t, rec.Last, rec.Whole)
	require.Greater(t, rec.Whole, last)
	require.NoError(t, l.Close())
}

// Options.Check runs before Open writes anything.
func TestRefusedLogIsUntouched(t *testing.T) {
	for name, make := range map[string]func(t *testing.T) string{
		"current": func(t *testing.T) string { return createFilledLog(t, 10) },
		"legacy":  func(t *testing.T) string { return unpackLegacyLog(t) },
		"damaged": func(t *testing.T) string {
			dir := createFilledLog(t, 200)
			require.NoError(t, os.Remove(segmentFiles(t, dir)[1]))
			return dir
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir := make(t)
			before := filesBelow(t, dir)
			no := errors.New("no")
			_, _, err := Open(dir, Options{Check: func(*Recovery) error { return no }})
			require.ErrorIs(t, err, no)
			require.Equal(t, before, filesBelow(t, dir))
		})
	}
}

// filesBelow returns the files below a directory.
func filesBelow(t *testing.T, dir string) map[string]string {
	out := make(map[string]string)
	require.NoError(t, filepath.WalkDir(dir, func(path string, e os.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		data, err := os.ReadFile(path)
		out[path] = string(data)
		return err
	}))
	return out
}

func TestLaterFormatIsNotCorruption(t *testing.T) {
	dir := createFilledLog(t, 1)
	file := segmentFiles(t, dir)[0]
	data, err := os.ReadFile(file)
	require.NoError(t, err)
	data[7]++
	binary.BigEndian.PutUint32(data[24:], crc32.Checksum(data[:24], castagnoli))
	require.NoError(t, os.WriteFile(file, data, 0o600))
	_, _, err = Open(dir, Options{})
	require.ErrorContains(t, err, "the log has format 3, but this release supports formats up to 2")
	require.DirExists(t, filepath.Join(dir, journalDir))
}

// The disk has no space for the next segment, first while the log is running and then during Open.
func TestFullDiskLosesNothing(t *testing.T) {
	d := &disk.Faulty{Disk: disk.Real{}}
	dir := filepath.Join(t.TempDir(), "log")
	opt := Options{Segment: 32 << 10, Disk: d}
	l, _ := mustOpen(t, dir, opt)
	d.Fail(func(op string) error {
		if op == "create" {
			return syscall.ENOSPC
		}
		return nil
	})
	acknowledged := 0
	for {
		err := l.Wait(l.Append(newRecord("a", Sync, string(make([]byte, 1000)))))
		if err != nil {
			require.ErrorIs(t, err, syscall.ENOSPC)
			require.ErrorContains(t, err, "cannot create a new segment")
			break
		}
		acknowledged++
	}
	require.ErrorIs(t, l.Close(), syscall.ENOSPC)
	require.Greater(t, acknowledged, 20)
	_, _, err := Open(dir, opt)
	require.ErrorIs(t, err, syscall.ENOSPC)
	d.Fail(nil)
	l, rec := mustOpen(t, dir, opt)
	require.NoError(t, rec.Damaged)
	require.Len(t, rec.Records, acknowledged)
	require.NoError(t, l.Close())
}

// Large bodies are stored in separate files, which are removed once no live record refers to them.
func TestLargeBodies(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "log")
	l, _ := mustOpen(t, dir, Options{})
	state := bytes.Repeat([]byte("0123456789abcdef"), 80<<16/16*16) // 80 MiB, more than a frame
	require.NoError(t, l.Wait(l.AppendOwned(Record{Path: "a", Kind: Compact, Tag: 7, Body: state})))
	require.NoError(t, l.Close())
	files := func() []string {
		list, err := filepath.Glob(filepath.Join(dir, journalDir, "*"+bodySuffix))
		require.NoError(t, err)
		return list
	}
	require.Len(t, files(), 1)
	total, _ := l.Size()
	require.Less(t, total, int64(4096))
	l, rec := mustOpen(t, dir, Options{})
	require.Len(t, rec.Records, 1)
	require.True(t, bytes.Equal(state, rec.Records[0].Body))
	require.Len(t, files(), 1)
	require.NoError(t, l.Wait(l.Append(Record{Path: "a", Kind: Compact, Tag: 7, Body: state[:2<<20]})))
	require.NoError(t, l.Close())
	require.Len(t, files(), 1)

	data, err := os.ReadFile(files()[0])
	require.NoError(t, err)
	data[1<<20] ^= 1
	require.NoError(t, os.WriteFile(files()[0], data, 0o600))
	l, rec = mustOpen(t, dir, Options{})
	require.ErrorContains(t, rec.Damaged, "is corrupt")
	require.NoError(t, l.Close())
}

// The live records fill more than half a segment, so the next segment is already being created during Open.
func TestRestartsKeepTheNextSegment(t *testing.T) {
	dir := createFilledLog(t, 200)
	opt := Options{Segment: 32 << 10}
	for incarnation := range 40 {
		l, rec := mustOpen(t, dir, opt)
		require.NoError(t, rec.Damaged, "incarnation %d", incarnation)
		require.Len(t, rec.Records, 200+20*incarnation)
		for range 20 {
			require.NoError(t, l.Wait(l.Append(newRecord("a", Sync, "acknowledged"))))
		}
		require.NoError(t, l.Close())
	}
}

// The test simulates a torn write of a record whose body imitates a complete group. The imitation lacks the segment's
// salt, so recovery must not accept it.
func TestRecordBodyCannotForgeAGroup(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "log")
	l, _ := mustOpen(t, dir, Options{})
	require.NoError(t, l.Wait(l.Append(newRecord("a", Sync, "kept"))))
	var body []byte
	for shift := range groupAlign {
		for len(body)%groupAlign != shift {
			body = append(body, 0)
		}
		g := group{firstIndex: 1 << 40}
		body = append(body, g.seal(make([]byte, groupHeaderSize), newSalt())...)
	}
	body = append(body, bytes.Repeat([]byte("x"), 8192)...)
	require.NoError(t, l.Wait(l.Append(newRecord("a", Sync, string(body)))))
	require.NoError(t, l.Close())
	file := segmentFiles(t, dir)[0]
	data, err := os.ReadFile(file)
	require.NoError(t, err)
	clear(data[bytes.Index(data, []byte("xxxxxxxx"))+4096:])
	require.NoError(t, os.WriteFile(file, data, 0o600))
	l, rec := mustOpen(t, dir, Options{})
	require.NoError(t, rec.Damaged)
	require.Equal(t, []string{"a:kept"}, recoveredBodies(rec))
	require.NoError(t, l.Close())
}

// Only three corrupt logs are kept: the first, because it shows the original failure, and the latest two.
func TestRetainedCorruptLogsAreBounded(t *testing.T) {
	dir := createFilledLog(t, 10)
	for range 24 {
		l, _ := mustOpen(t, dir, Options{Lost: errors.New("lost")})
		require.NoError(t, l.Close())
	}
	kept, err := filepath.Glob(filepath.Join(dir, journalDir+".damaged-*"))
	require.NoError(t, err)
	require.ElementsMatch(t, []string{"1", "23", "24"}, []string{kept[0][len(kept[0])-1:], kept[1][len(kept[1])-2:], kept[2][len(kept[2])-2:]})
}

// After a restart, the whole log is a single group. Corruption of that group must not be mistaken for a torn write.
func TestCorruptionOfTheOnlyGroupIsDetected(t *testing.T) {
	dir := createFilledLog(t, 30)
	l, _ := mustOpen(t, dir, Options{})
	require.NoError(t, l.Close())
	require.NoError(t, flipBit(segmentFiles(t, dir)[0], 900))
	l, rec := mustOpen(t, dir, Options{})
	require.ErrorContains(t, rec.Damaged, "no group of records is left")
	require.DirExists(t, rec.Aside)
	require.NoError(t, l.Close())
}

// flipBit flips one bit of a file.
func flipBit(file string, at int) error {
	data, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	data[at] ^= 1
	return os.WriteFile(file, data, 0o600)
}

// failingSyncDirDisk is a disk on which one SyncDir fails.
type failingSyncDirDisk struct {
	disk.Disk
	armed, failed atomic.Bool
}

// SyncDir implements disk.Disk.
func (d *failingSyncDirDisk) SyncDir(path string) error {
	if d.armed.Load() && !d.failed.Swap(true) {
		return syscall.EIO
	}
	return d.Disk.SyncDir(path)
}

// The directory sync after the creation of a segment fails once. The log must fail permanently instead of retrying it.
func TestFailedSyncIsNotRepeated(t *testing.T) {
	d := &failingSyncDirDisk{Disk: disk.Real{}}
	l, _ := mustOpen(t, filepath.Join(t.TempDir(), "log"), Options{Segment: 16 << 10, Disk: d})
	d.armed.Store(true)
	var err error
	for i := 0; i < 60 && err == nil; i++ {
		err = l.Wait(l.Append(newRecord("a", Sync, string(make([]byte, 500)))))
	}
	require.ErrorIs(t, err, syscall.EIO)
	require.ErrorIs(t, l.Close(), syscall.EIO)
}

// Verify detects corruption while the log is open.
func TestVerify(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "log")
	l, _ := mustOpen(t, dir, Options{Segment: 32 << 10})
	require.NoError(t, l.Wait(l.Append(Record{Path: "state", Kind: Sync, Body: make([]byte, 3<<20)})))
	for range 200 {
		require.NoError(t, l.Wait(l.Append(newRecord("a", Sync, string(make([]byte, 500))))))
	}
	require.NoError(t, l.Verify(0, nil))
	files := segmentFiles(t, dir)
	bodies, err := filepath.Glob(filepath.Join(dir, journalDir, "*"+bodySuffix))
	require.NoError(t, err)
	require.Len(t, bodies, 1)
	for _, file := range []string{files[0], files[1], bodies[0]} {
		data, err := os.ReadFile(file)
		require.NoError(t, err)
		bad := bytes.Clone(data)
		bad[len(bad)/2] ^= 1
		require.NoError(t, os.WriteFile(file, bad, 0o600))
		require.ErrorContains(t, l.Verify(0, nil), "corrupt")
		require.NoError(t, os.WriteFile(file, data, 0o600))
	}
	require.NoError(t, l.Verify(0, nil))
	require.NoError(t, os.Truncate(bodies[0], 4+chunkSize))
	require.ErrorContains(t, l.Verify(0, nil), "corrupt", "the body file is truncated")
	require.NoError(t, l.Close())
}

func TestMetadataSurvivesRestarts(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "log")
	var metadata []byte
	opt := Options{Beside: func() []byte { return metadata }}
	l, _ := mustOpen(t, dir, opt)
	for i := range 3 {
		metadata = []byte{byte(i)}
		require.NoError(t, l.Wait(l.Append(newRecord("a", Sync, "x"))))
		metadata = nil
		require.NoError(t, l.Wait(l.Append(newRecord("a", Sync, "x"))))
	}
	require.NoError(t, l.Close())
	for range 2 {
		l, rec := mustOpen(t, dir, opt)
		require.Equal(t, []byte{2}, rec.Beside)
		require.Len(t, rec.Records, 6)
		require.NoError(t, l.Close())
	}
}

func FuzzSegment(f *testing.F) {
	r := newRecord("a/b", Sync, "body")
	g := group{firstIndex: 7, recordCount: 1}
	f.Add(append(appendSegmentHeader(nil, 3, 9), g.seal(r.append(make([]byte, groupHeaderSize)), 9)...))
	f.Fuzz(func(t *testing.T, b []byte) {
		c := readSegment(b, 3)
		all, err := decodeRecords(c.groups)
		if err != nil {
			return
		}
		for _, r := range liveRecords(all) {
			if r.Kind&flagExternalBody != 0 {
				_, _ = readFileRef(r.Body) // only checks that decoding does not panic
			}
		}
	})
}
