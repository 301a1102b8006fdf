// SPDX-License-Identifier: Apache-2.0

package keystore

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var update = flag.Bool("update", false, "rewrite the golden file")

// newSampleStore returns a synced store with pending and finished keys in both its queues and its journal.
func newSampleStore(t testing.TB) (*Store, *memFile) {
	s, f := smallStore(t, 1<<20)
	batch := newRequest(100, 3)
	batch.Count, batch.Keys = 4, []Key{{"a", [32]byte{1}, 0}, {"b", [32]byte{2}, 1}, {"c", [32]byte{3}, 3}}
	require.NoError(t, s.Begin(batch))
	for n := range 5 {
		require.NoError(t, execute(s, newRequest(n, 2), 100, baseTime))
	}
	require.NoError(t, s.Finish(batch.ID, []Outcome{{Result: []byte("ok")}, {Lost: true}, {NotExecuted: true}},
		baseTime))
	require.NoError(t, s.Begin(newRequest(5, 600)))
	return s, f
}

func contentOf(t testing.TB, s *Store) (all []any) {
	require.NoError(t, s.eachEntry(func(e entry) error {
		require.Equal(t, &e.Record, get(t, s, e.key))
		all = append(all, e)
		return nil
	}))
	return append(all, s.Pending())
}

func TestGoldenBytesOfFormat2(t *testing.T) {
	const path, width = "testdata/format2.hex", 32
	_, f := newSampleStore(t)
	var dump strings.Builder
	for at := 0; at < len(f.pageCacheData); at += width {
		if row := bytes.TrimRight(f.pageCacheData[at:min(at+width, len(f.pageCacheData))], "\x00"); len(row) > 0 {
			fmt.Fprintf(&dump, "%05x %x\n", at, row)
		}
	}
	if *update {
		require.NoError(t, os.WriteFile(path, []byte(dump.String()), 0o644))
	}
	require.Equal(t, string(readFile(t, path)), dump.String())
}

func requireCorruptOrUnchanged(t *testing.T, data []byte, want []any) {
	if s, err := load(Config{}, fileOf(data)); err != nil {
		require.ErrorIs(t, err, errCorrupt)
	} else {
		require.Equal(t, want, contentOf(t, s))
	}
}

func TestCorruptionNeverLosesARecordSilently(t *testing.T) {
	s, f := newSampleStore(t)
	want := contentOf(t, s)
	for at := rootOffset; at < len(f.pageCacheData); at += 101 {
		data := bytes.Clone(f.pageCacheData)
		requireCorruptOrUnchanged(t, data[:at], want)
		data[at] ^= 1 << (at % 8)
		requireCorruptOrUnchanged(t, data, want)
		start := at / sectorSize * sectorSize
		clear(data[start:min(start+sectorSize, len(data))])
		requireCorruptOrUnchanged(t, data, want)
	}
}

func TestLostSyncedWriteIsCorruption(t *testing.T) {
	for _, at := range []int{rootOffset, journalOffset} {
		_, before := smallStore(t, 1)
		_, f := newSampleStore(t)
		copy(f.pageCacheData[at:at+sectorSize], before.pageCacheData[at:])
		_, err := load(Config{}, f)
		require.ErrorIs(t, err, errCorrupt)
	}
}

func TestCorruptEntryStopsARunningStore(t *testing.T) {
	s, f := newSampleStore(t)
	f.pageCacheData[bytes.LastIndex(f.pageCacheData, []byte(uuid(0)))] ^= 1
	_, err := s.Get(uuid(0))
	require.ErrorContains(t, err, "small failed: the file is corrupt")
	require.Equal(t, err, s.Begin(newRequest(6, 1)))
	require.Equal(t, err, s.MakeRoom(baseTime))
}

func FuzzDecode(f *testing.F) {
	f.Add(change{Request: newRequest(1, 3)}.encode())
	f.Add(change{isFinish: true, outcomes: []Outcome{{Result: []byte("x")}, {Lost: true}}}.encode())
	sealed := entry{key: "key"}.encode(0)
	f.Add(sealed[:len(sealed)-4])
	f.Fuzz(func(t *testing.T, data []byte) {
		if c, err := decodeChange(data); err == nil {
			again, err := decodeChange(c.encode())
			require.NoError(t, err)
			require.Equal(t, c, again)
		}
		if e, err := decodeEntry(appendChecksum(bytes.Clone(data), 0), 0); err == nil {
			again, err := decodeEntry(e.encode(1), 1)
			require.NoError(t, err)
			require.Equal(t, e, again)
		}
	})
}

func FuzzLoad(f *testing.F) {
	s, file := newSampleStore(f)
	want := contentOf(f, s)
	f.Add(uint16(journalOffset), []byte("garbage"))
	f.Fuzz(func(t *testing.T, at uint16, garbage []byte) {
		data := bytes.Clone(file.pageCacheData)
		copy(data[int(at)%len(data):], garbage)
		requireCorruptOrUnchanged(t, data, want)
	})
}
