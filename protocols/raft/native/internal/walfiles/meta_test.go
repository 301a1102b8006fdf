// SPDX-License-Identifier: Apache-2.0

package walfiles

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"
	"github.com/stretchr/testify/require"
)

const segmentSize = 1024

func open(t *testing.T, dir string, meta types.MetaStore) *wal.WAL {
	w, err := wal.Open(dir, wal.WithMetaStore(meta), wal.WithSegmentSize(segmentSize))
	require.NoError(t, err)
	return w
}

func entry(i uint64) *raft.Log {
	return &raft.Log{Index: i, Term: 1 + i/50, Data: fmt.Appendf(nil, "entry %d", i)}
}

// appendEntries appends entries, in groups of up to three.
func appendEntries(t *testing.T, w *wal.WAL, from, to uint64) {
	for i := from; i <= to; {
		var group []*raft.Log
		for range min(1+i%3, to-i+1) {
			group = append(group, entry(i))
			i++
		}
		require.NoError(t, w.StoreLogs(group))
	}
}

func requireEntries(t *testing.T, w *wal.WAL, from, to uint64) {
	first, err := w.FirstIndex()
	require.NoError(t, err)
	last, err := w.LastIndex()
	require.NoError(t, err)
	require.Equal(t, []uint64{from, to}, []uint64{first, last})
	for i := from; i <= to; i++ {
		var l raft.Log
		require.NoError(t, w.GetLog(i, &l))
		require.Equal(t, entry(i).Data, l.Data)
	}
}

// A log keeps its entries and values across restarts, after truncation at either end.
func TestMeta(t *testing.T) {
	dir := t.TempDir()
	w := open(t, dir, new(Meta))
	require.NoError(t, w.SetUint64([]byte("term"), 7))
	require.NoError(t, w.Set([]byte("gone"), []byte("x")))
	require.NoError(t, w.Set([]byte("gone"), nil))
	appendEntries(t, w, 1, 300)
	require.NoError(t, w.DeleteRange(1, 110))
	require.NoError(t, w.DeleteRange(251, 300))
	appendEntries(t, w, 251, 260)
	require.NoError(t, w.Close())
	for range 2 {
		w = open(t, dir, new(Meta))
		requireEntries(t, w, 111, 260)
		term, err := w.GetUint64([]byte("term"))
		require.NoError(t, err)
		require.Equal(t, uint64(7), term)
		gone, err := w.Get([]byte("gone"))
		require.NoError(t, err)
		require.Nil(t, gone)
		require.NoError(t, w.Close())
	}
	_, err := new(metadb.BoltMetaDB).Load(dir)
	require.ErrorContains(t, err, "failed to open", "a program that knows only the old file removes nothing")
}

// A log with a bbolt file is converted with all its content, except the candidate of the last vote.
func TestMetaConvertsBoltFile(t *testing.T) {
	dir := t.TempDir()
	w := open(t, dir, new(metadb.BoltMetaDB))
	appendEntries(t, w, 1, 200)
	require.NoError(t, w.DeleteRange(1, 30))
	require.NoError(t, w.SetUint64([]byte("LastVoteTerm"), 9))
	require.NoError(t, w.Set([]byte("LastVoteCand"), []byte("1")))
	require.NoError(t, w.Close())
	before := readFiles(t, dir)
	require.NoError(t, new(Meta).Read(dir))
	require.Equal(t, before, readFiles(t, dir), "Read must not change any file")
	for range 2 {
		w = open(t, dir, new(Meta))
		requireEntries(t, w, 31, 200)
		term, err := w.GetUint64([]byte("LastVoteTerm"))
		require.NoError(t, err)
		require.Equal(t, uint64(9), term)
		vote, err := w.Get([]byte("LastVoteCand"))
		require.NoError(t, err)
		require.Equal(t, "?", string(vote))
		require.NoError(t, w.Close())
	}
}

func readFiles(t *testing.T, dir string) map[string]string {
	all := make(map[string]string)
	names, err := os.ReadDir(dir)
	require.NoError(t, err)
	for _, f := range names {
		data, err := os.ReadFile(filepath.Join(dir, f.Name()))
		require.NoError(t, err)
		all[f.Name()] = string(data)
	}
	return all
}

func restore(t *testing.T, dir string, all map[string]string) {
	names, err := os.ReadDir(dir)
	require.NoError(t, err)
	for _, f := range names {
		require.NoError(t, os.Remove(filepath.Join(dir, f.Name())))
	}
	for name, data := range all {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(data), 0o600))
	}
}

// crashingMeta simulates a process that crashes before it can list another segment.
type crashingMeta struct {
	*Meta
	hasCrashed bool
}

func (m *crashingMeta) CommitState(s types.PersistentState) error {
	if m.hasCrashed {
		return os.ErrClosed
	}
	return m.Meta.CommitState(s)
}

// The log stays writable after a crash between sealing a segment and starting the next.
func TestMetaFinishesSegments(t *testing.T) {
	dir := t.TempDir()
	meta := &crashingMeta{Meta: new(Meta)}
	w := open(t, dir, meta)
	meta.hasCrashed = true
	n := uint64(1)
	for ; w.StoreLog(entry(n)) == nil; n++ {
	}
	require.NoError(t, w.Close())
	w = open(t, dir, new(Meta))
	requireEntries(t, w, 1, n-1)
	appendEntries(t, w, n, n+100)
	requireEntries(t, w, 1, n+100)
	require.NoError(t, w.Close())
}

// Corruption of any byte is detected, unless the byte is unused or belongs to the last group of entries written.
func TestDamagedLog(t *testing.T) {
	dir := t.TempDir()
	w := open(t, dir, new(Meta))
	appendEntries(t, w, 1, 30)
	require.NoError(t, w.Close())
	good := new(Meta)
	require.NoError(t, good.Read(dir))
	names := good.content.State.Segments
	require.Len(t, names, 2)
	all := readFiles(t, dir)
	for name, data := range all {
		if name == BoltFile || name == changeCountFile { // these files hold only redundant data
			continue
		}
		usedBytes := len(data)
		for _, s := range names {
			if name == segment.FileName(s) {
				usedBytes = readGroups([]byte(data)).endOffset
			}
		}
		last := name == segment.FileName(names[1])
		for i := range data {
			bad := []byte(data)
			bad[i] ^= 1 << (i % 8)
			require.NoError(t, os.WriteFile(filepath.Join(dir, name), bad, 0o600))
			m := new(Meta)
			err := m.Read(dir)
			switch {
			case err != nil:
				require.ErrorIs(t, err, types.ErrCorrupt)
				require.Less(t, i, usedBytes, "byte %d of %s", i, name)
			case last:
				require.GreaterOrEqual(t, m.lastSegment.entryCount, good.lastSegment.entryCount-3, "byte %d of %s", i, name)
			default:
				require.GreaterOrEqual(t, i, usedBytes, "byte %d of %s", i, name)
			}
		}
		require.NoError(t, os.Remove(filepath.Join(dir, name)))
		if err := new(Meta).Read(dir); !last {
			require.ErrorIs(t, err, types.ErrCorrupt, "without %s", name)
		}
		restore(t, dir, all)
	}
}

// A stale metadata file counts as corrupt despite its valid checksum: it may list the wrong segments or lose a vote.
func TestOlderMeta(t *testing.T) {
	dir := t.TempDir()
	w := open(t, dir, new(Meta))
	appendEntries(t, w, 1, 10)
	older := readFiles(t, dir)
	require.NoError(t, w.SetUint64([]byte("LastVoteTerm"), 9))
	require.NoError(t, w.Close())
	newest := readFiles(t, dir)
	put := func(name, content string) {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600))
	}
	put(metaFile, older[metaFile])
	require.ErrorIs(t, new(Meta).Read(dir), types.ErrCorrupt)
	put(metaFile, newest[metaFile])
	for _, unknown := range []string{older[changeCountFile], "", "damaged"} {
		put(changeCountFile, unknown)
		require.NoError(t, new(Meta).Read(dir))
	}
}
