// SPDX-License-Identifier: Apache-2.0

package walfiles

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"testing"
	"time"

	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/types"
	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// goldenFile is the metadata file of a raft replica of release 0.1, after two starts and with three segments. The last
// value written is the vote.
const goldenFile = "testdata/wal-meta.db"

func parseDate(t *testing.T, text string) time.Time {
	at, err := time.Parse(time.RFC3339Nano, text)
	require.NoError(t, err)
	return at
}

func encodeTerm(n uint64) []byte { return binary.LittleEndian.AppendUint64(nil, n) }

func TestReadBolt(t *testing.T) {
	state, values, err := ReadBolt(goldenFile)
	require.NoError(t, err)
	ends := []time.Time{
		parseDate(t, "2026-12-20T10:53:53.002120381Z"), parseDate(t, "2026-12-20T10:54:22.329364246Z"), parseDate(t, "2026-12-20T10:54:22.329366952Z"),
		parseDate(t, "2026-12-20T10:54:57.774439058Z"), parseDate(t, "2026-12-20T10:54:57.77445089Z"),
	}
	require.Equal(t, types.PersistentState{NextSegmentID: 3, Segments: []types.SegmentInfo{
		{ID: 0, BaseIndex: 1, MinIndex: 1, MaxIndex: 3894, Codec: 1, IndexStart: 8378016, CreateTime: ends[0], SealTime: ends[1], SizeLimit: 8 << 20},
		{ID: 1, BaseIndex: 3895, MinIndex: 3895, MaxIndex: 7995, Codec: 1, IndexStart: 8372864, CreateTime: ends[2], SealTime: ends[3], SizeLimit: 8 << 20},
		{ID: 2, BaseIndex: 7996, MinIndex: 7996, Codec: 1, CreateTime: ends[4], SizeLimit: 8 << 20},
	}}, state)
	require.Equal(t, map[string][]byte{"CurrentTerm": encodeTerm(4), "LastVoteTerm": encodeTerm(4), "LastVoteCand": []byte("0")}, values)
	_, _, err = ReadBolt("testdata/none.db")
	require.ErrorIs(t, err, os.ErrNotExist)
}

// Corrupting any byte of the file yields either the correct content or an error. Only corruption of the last written
// value can go undetected.
func TestReadBoltDamaged(t *testing.T) {
	data, err := os.ReadFile(goldenFile)
	require.NoError(t, err)
	state, values, err := ReadBolt(goldenFile)
	require.NoError(t, err)
	found := 0
	step := testenv.Size(17, 1)
	for i := 0; i < len(data); i += step {
		for _, flip := range []byte{1 << (i % 4), 255} {
			data[i] ^= flip
			s, v, err := parseBolt(data)
			data[i] ^= flip
			if err != nil {
				found++
				continue
			}
			v["LastVoteCand"] = values["LastVoteCand"]
			if !reflect.DeepEqual(state, s) || !reflect.DeepEqual(values, v) {
				t.Fatalf("byte %d with %#x: %v %v", i, flip, s, v)
			}
		}
	}
	if testenv.All() {
		require.Greater(t, found, 2*1000, "the two roots and the three pages in use")
	}
	for n := 0; n < 5*4096; n += 256 {
		_, _, err := parseBolt(data[:n])
		require.Error(t, err, "shortened to %d bytes", n)
	}
	path := filepath.Join(t.TempDir(), BoltFile)
	data[0] ^= 1
	require.NoError(t, os.WriteFile(path, data, 0o600))
	_, _, err = ReadBolt(path)
	require.ErrorIs(t, err, types.ErrCorrupt)
	require.ErrorContains(t, err, path)
}

// ReadBolt reads the library's file correctly after any sequence of updates.
func TestReadBoltHistories(t *testing.T) {
	draw := rand.New(rand.NewPCG(1, 2))
	for range 4 {
		dir := t.TempDir()
		var db metadb.BoltMetaDB
		state, err := db.Load(dir)
		require.NoError(t, err)
		values := make(map[string][]byte)
		for range 25 {
			if draw.IntN(3) == 0 {
				changeSegments(draw, &state)
				require.NoError(t, db.CommitState(state))
			} else {
				key := []string{"CurrentTerm", "LastVoteTerm", "LastVoteCand"}[draw.IntN(3)]
				values[key] = encodeTerm(draw.Uint64())
				require.NoError(t, db.SetStable([]byte(key), values[key]))
			}
			s, v, err := ReadBolt(filepath.Join(dir, BoltFile))
			require.NoError(t, err)
			require.Equal(t, fmt.Sprint(state), fmt.Sprint(s))
			require.Equal(t, values, v)
		}
		require.NoError(t, db.Close())
	}
}

// changeSegments seals the last segment and adds a new one, or removes the first segment.
func changeSegments(draw *rand.Rand, state *types.PersistentState) {
	s := state.Segments
	if len(s) > 1 && draw.IntN(4) == 0 {
		state.Segments = s[1:]
		return
	}
	now, base := time.Unix(int64(draw.IntN(1<<30)), int64(draw.IntN(1e9))).UTC(), uint64(1)
	if len(s) > 0 {
		last := &s[len(s)-1]
		last.MaxIndex, last.IndexStart, last.SealTime = last.BaseIndex+uint64(draw.IntN(5000)), 8<<20, now
		base = last.MaxIndex + 1
	}
	state.Segments = append(s, types.SegmentInfo{ID: state.NextSegmentID, BaseIndex: base, MinIndex: base, Codec: 1, CreateTime: now, SizeLimit: 8 << 20})
	state.NextSegmentID++
}

func FuzzReadBolt(f *testing.F) {
	data, err := os.ReadFile(goldenFile)
	require.NoError(f, err)
	f.Add(data)
	f.Add(data[:2*4096])
	f.Fuzz(func(t *testing.T, data []byte) {
		if _, _, err := parseBolt(data); err == nil {
			require.GreaterOrEqual(t, len(data), 3*512)
		}
	})
}
