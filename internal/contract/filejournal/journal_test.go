// SPDX-License-Identifier: Apache-2.0

package filejournal

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

func open(t *testing.T, dir string) (*Files, *[]error) {
	var reported []error
	j, err := Open(dir, func(err error) { reported = append(reported, err) })
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, j.Close()) })
	return j, &reported
}

func TestHighestCheckpointSurvivesUntilDropped(t *testing.T) {
	j, _ := open(t, t.TempDir())
	for _, index := range []byte{1, 3, 2} {
		j.RecordCheckpoint(uint64(index), protocols.Digest{index})
	}
	j, _ = open(t, j.dir)
	require.Equal(t, record{3, protocols.Digest{3}}, j.checkpoint)
	j.DropCheckpoint()
	j, reported := open(t, j.dir)
	require.Zero(t, j.checkpoint)
	require.Empty(t, *reported)
}

func TestPanicsArePrunedOneCompactionLater(t *testing.T) {
	j, _ := open(t, t.TempDir())
	j.RecordPanic(10, protocols.Digest{1})
	j.RecordPanic(11, protocols.Digest{2})
	j.Compacted(10)
	require.Len(t, j.Panics(10), 1)
	j.Compacted(20)
	j.RecordPanics(11, []protocols.Digest{{3}, {4}})
	j, _ = open(t, j.dir)
	require.Equal(t, map[uint64][]protocols.Digest{11: {{2}, {3}, {4}}}, j.panics)
}

func TestTornRecordIsReportedAndReplaced(t *testing.T) {
	j, _ := open(t, t.TempDir())
	j.RecordPanic(1, protocols.Digest{1})
	j.RecordPanic(2, protocols.Digest{2})
	require.NoError(t, os.Truncate(j.path(panicsFileName), int64(len(header)+recordSize+5)))
	j, reported := open(t, j.dir)
	require.Len(t, *reported, 1)
	j.RecordPanic(3, protocols.Digest{3})
	j, reported = open(t, j.dir)
	require.Empty(t, *reported)
	require.Equal(t, map[uint64][]protocols.Digest{1: {{1}}, 3: {{3}}}, j.panics)
}

func TestNewerVersionIsRejected(t *testing.T) {
	j, _ := open(t, t.TempDir())
	require.NoError(t, os.WriteFile(j.path(panicsFileName), []byte(headerPrefix+"2\n"), 0o600))
	_, err := Open(j.dir, nil)
	require.ErrorContains(t, err, "panics has version 2")
}

func TestFlippedBitIsReportedAndYieldsNoWrongCheckpoint(t *testing.T) {
	j, _ := open(t, t.TempDir())
	written := record{1, protocols.Digest{2}}
	for bit := range 8 * (len(header) + recordSize) {
		data := written.appendTo([]byte(header))
		data[bit/8] ^= 1 << (bit % 8)
		require.NoError(t, os.WriteFile(j.path(checkpointFileName), data, 0o600))
		reopened, reported := open(t, j.dir)
		require.Len(t, *reported, 1)
		require.Contains(t, []record{{}, written}, reopened.checkpoint)
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(record{1, protocols.Digest{2}}.appendTo([]byte(header)))
	f.Fuzz(func(t *testing.T, data []byte) {
		encoded := []byte(header)
		intact := decode(data, func(r record) { encoded = r.appendTo(encoded) })
		require.Equal(t, intact, string(encoded) == string(data))
	})
}
