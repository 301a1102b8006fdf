// SPDX-License-Identifier: Apache-2.0

package keystore

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/bbolt"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/internal/base/disk"
	"github.com/edgebft/edgebft/internal/cluster"
	"github.com/edgebft/edgebft/protocols"
)

func readFile(t testing.TB, path string) []byte {
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	return data
}

// format1Keys lists each kind of record in format 1, with the expected result after a migration and after a restore.
var format1Keys = []struct {
	name, fields       string
	at                 time.Duration
	migrated, restored *Record
}{
	{"pending", `,"client":1,"timestamp":5,"op":"eA=="`, 0, pendingRecord, pendingRecord},
	{"pending later", `,"client":2,"timestamp":2`, 0, pendingRecord, nil},
	{"finished", `,"result":"eA==","id":"AAAAAQAAAAAAAAAE"`, 2, resultRecord, resultRecord},
	{"finished later", `,"result":"eA==","id":"AAAAAQAAAAAAAAAG"`, -1, resultRecord, nil},
	{"lost", `,"lost":true,"id":"AAAAAQAAAAAAAAAD"`, 1, lostRecord, lostRecord},
	{"no id", `,"result":"eA=="`, -2, resultRecord, resultRecord},
	{"no id later", `,"result":"eA=="`, 0, resultRecord, lostRecord},
	{"no id lost", `,"lost":true`, -1, lostRecord, lostRecord},
}

var (
	pendingRecord = &Record{Digest: [32]byte{4}, Pending: true}
	lostRecord    = &Record{Digest: [32]byte{4}, Lost: true}
	resultRecord  = &Record{Digest: [32]byte{4}, Result: []byte("x")}
)

func jsonOf(fields string) []byte {
	return []byte(`{"sha256":"B` + strings.Repeat("A", 42) + `="` + fields + "}")
}

// writeFixtureStore creates a store file in the given format that contains format1Keys, and returns its Config.
func writeFixtureStore(t testing.TB, format int) Config {
	c := newConfig(t)
	require.NoError(t, writeStub(c.Path, header{1, c.Cluster, c.Client}))
	db, err := bbolt.Open(c.Path, 0o600, nil)
	require.NoError(t, err)
	require.NoError(t, errors.Join(db.Update(func(tx *bbolt.Tx) error {
		put := func(bucket string, key, value []byte) {
			b, err := tx.CreateBucketIfNotExists([]byte(bucket))
			require.NoError(t, err)
			require.NoError(t, b.Put(key, value))
		}
		for _, k := range format1Keys {
			if k.migrated.Pending {
				put("pending", []byte(k.name), jsonOf(k.fields))
				continue
			}
			put("finished", []byte(k.name), jsonOf(k.fields))
			put("age", append(bigEndian.AppendUint64(nil, uint64(baseTime.Add(k.at).UnixNano())), k.name...), nil)
		}
		return nil
	}), db.Close()))
	if format == 2 {
		require.NoError(t, open(t, c).Close())
	}
	return c
}

func configAfterRestore(c Config) Config {
	c.From = &cluster.Predecessor{Cluster: c.Cluster, Executed: map[protocols.NodeID]uint64{1: 5}, CompleteUntil: baseTime}
	c.Cluster++
	return c
}

func eachFormat(t *testing.T, test func(*testing.T, Config)) {
	for format := 1; format <= 2; format++ {
		t.Run(fmt.Sprint("format=", format), func(t *testing.T) { test(t, writeFixtureStore(t, format)) })
	}
}

func TestMigrationKeepsKeysAndAges(t *testing.T) {
	eachFormat(t, func(t *testing.T, c Config) {
		c.MaxBytes = 1
		s := open(t, c)
		for _, k := range format1Keys {
			require.Equal(t, k.migrated, get(t, s, k.name), k.name)
		}
		id := protocols.RequestKey{Client: 1, Timestamp: 5}
		require.Equal(t, Request{id, []byte("x"), 1, []Key{{"pending", pendingRecord.Digest, 0}}}, s.Pending()[0])
		require.ErrorIs(t, s.MakeRoom(baseTime.Add(time.Hour)), ErrFull)
		for _, k := range format1Keys {
			require.Equal(t, k.migrated.Pending || k.at > 0, get(t, s, k.name) != nil, k.name)
		}
		require.NoError(t, s.MakeRoom(baseTime.Add(2*time.Hour)), "evicting all keys must leave a size of 0")
	})
}

func TestSmallestKeyCountsNoMoreThanInFormat1(t *testing.T) {
	require.LessOrEqual(t, len(entry{key: "k"}.encode(0))+keyOverheadBytes, 2*len("k")+len(jsonOf(""))+48)
}

// failingFile fails with ENOSPC once remainingCalls is used up. It counts syncs, and writes outside the journal.
type failingFile struct {
	disk.File
	remainingCalls *int
}

func (f failingFile) Sync() error {
	if *f.remainingCalls--; *f.remainingCalls < 0 {
		return syscall.ENOSPC
	}
	return nil
}

func (f failingFile) WriteAt(b []byte, at int64) (int, error) {
	if at <= journalOffset || at >= journalOffset+journalSize {
		if err := f.Sync(); err != nil {
			return 0, err
		}
	}
	return f.File.WriteAt(b, at)
}

func TestRestoreCarriesOverTheKeysInTheBackupDespiteInterruptions(t *testing.T) {
	eachFormat(t, func(t *testing.T, c Config) {
		c = configAfterRestore(c)
		before := readFile(t, c.Path)
		for steps := 1; ; steps++ {
			require.NoError(t, os.WriteFile(c.Path+".tmp", []byte("left by a crash"), 0o600))
			left := steps
			s, err := opener{c, func(f *os.File) disk.File { return failingFile{f, &left} }}.open()
			require.NoFileExists(t, c.Path+".tmp")
			if err == nil {
				left = 100
				require.NoError(t, execute(s, newRequest(3, 1), 1, baseTime))
				require.NoError(t, s.Close())
				break
			}
			require.ErrorContains(t, err, "no key is lost, so free disk space")
			require.True(t, bytes.Equal(before, readFile(t, c.Path)))
		}
		s := open(t, c)
		for _, k := range format1Keys {
			require.Equal(t, k.restored, get(t, s, k.name), k.name)
		}
		require.NotNil(t, get(t, s, uuid(3)), "only the first start may filter the keys")
	})
}

func TestOpenRejectsForeignAndNewerFiles(t *testing.T) {
	requireRefused := func(t *testing.T, c Config, message string) {
		_, err := Open(c)
		require.ErrorContains(t, err, message)
		require.Equal(t, exit.Usage, exit.Code(err))
	}
	eachFormat(t, func(t *testing.T, c Config) {
		other := configAfterRestore(c)
		other.Client++
		requireRefused(t, other, "it belongs to client 9 of cluster 7, not 10 of 8: move it away")
		c.Cluster++
		requireRefused(t, c, "it belongs to client 9 of cluster 7, not 9 of 8: move it away")
	})
	c := newConfig(t)
	require.NoError(t, writeStub(c.Path, header{Version: 3}))
	requireRefused(t, c, "it has version 3, but this program reads version 2: use a newer release")
}

func TestOpenRejectsCorruptFiles(t *testing.T) {
	eachFormat(t, func(t *testing.T, c Config) {
		data, zeroed := readFile(t, c.Path), readFile(t, c.Path)
		for page := range slices.Chunk(zeroed, pageSize) {
			if bytes.Contains(page, []byte("no id later")) {
				clear(page)
			}
		}
		for _, bad := range [][]byte{zeroed, data[:2*pageSize], data[:100], make([]byte, len(data))} {
			require.NoError(t, os.WriteFile(c.Path, bad, 0o600))
			_, err := Open(c)
			require.ErrorContains(t, err, "the file is corrupt")
			require.True(t, bytes.Equal(bad, readFile(t, c.Path)))
		}
	})
}

func TestStoreAndReleasedGatewayExcludeEachOther(t *testing.T) {
	c := newConfig(t)
	openReleased := func() (*bbolt.DB, error) { return bbolt.Open(c.Path, 0o600, &bbolt.Options{Timeout: 1}) }
	requireLocked := func() {
		_, err := Open(c)
		require.ErrorIs(t, err, ErrLocked)
		_, err = openReleased()
		require.ErrorContains(t, err, "timeout")
	}
	db, err := openReleased()
	require.NoError(t, err)
	requireLocked()
	require.NoError(t, db.Close())
	s, err := opener{c, func(f *os.File) disk.File { requireLocked(); return f }}.open()
	require.NoError(t, err)
	requireLocked()
	require.NoError(t, s.Close())

	db, err = openReleased()
	require.NoError(t, err)
	require.NoError(t, errors.Join(db.View(func(tx *bbolt.Tx) error {
		require.Equal(t, `{"version":2,"cluster":7,"client":9}`, string(tx.Bucket(headerBucket).Get(headerBucket)))
		require.LessOrEqual(t, tx.Size(), int64(rootOffset))
		return nil
	}), db.Close()))
	open(t, c)
}
