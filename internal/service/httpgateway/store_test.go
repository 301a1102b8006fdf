// SPDX-License-Identifier: Apache-2.0

package httpgateway

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"math/bits"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/bbolt"

	"github.com/edgebft/edgebft/internal/cluster"
	"github.com/edgebft/edgebft/internal/service/clusterclient"
	"github.com/edgebft/edgebft/protocols"
)

func TestStoreEvictsOnlyExpiredKeysWhenFull(t *testing.T) {
	s, err := openStore(filepath.Join(t.TempDir(), storeFile), header{storeVersion, 1, 1}, nil, time.Hour, 10_000)
	require.NoError(t, err)
	defer s.db.Close()
	add := func(key int, at time.Duration) error {
		now := time.Unix(0, 0).Add(at)
		if err := s.begin(fmt.Sprint(key), &record{Timestamp: 2}, now); err != nil {
			return err
		}
		return s.finish(fmt.Sprint(key), &record{Result: make([]byte, 3000)}, now) // three fill the store
	}
	has := func(key int) bool {
		r, err := s.get(fmt.Sprint(key))
		require.NoError(t, err)
		return r != nil
	}
	for key := range 3 {
		require.NoError(t, add(key, 0))
	}
	require.ErrorContains(t, add(3, time.Hour-1), "--key-store-mib")
	require.True(t, has(0))
	require.False(t, has(3))
	for key := 3; key < 20; key++ {
		require.NoError(t, add(key, time.Duration(key)*time.Hour))
		require.True(t, has(key-2))
		require.False(t, has(key-3))
	}
	pending, err := s.pending()
	require.NoError(t, err)
	require.Empty(t, pending)
}

func TestOpenStoreRejectsForeignAndTruncatedFiles(t *testing.T) {
	path := filepath.Join(t.TempDir(), storeFile)
	open := func(h header) error {
		s, err := openStore(path, h, nil, time.Hour, 1)
		if err != nil {
			return err
		}
		return s.db.Close()
	}
	require.NoError(t, open(header{2, 7, 9}))
	require.ErrorContains(t, open(header{1, 7, 9}), "it has version 2")
	require.ErrorContains(t, open(header{2, 8, 9}), "belongs to client 9 of cluster 7")
	require.NoError(t, os.Truncate(path, int64(2*os.Getpagesize())))
	require.ErrorContains(t, open(header{2, 7, 9}), "corrupt")
}

func newStore(t testing.TB) *store {
	s, err := openStore(filepath.Join(t.TempDir(), storeFile), header{storeVersion, 1, 1}, nil, time.Hour, 1<<30)
	require.NoError(t, err)
	s.db.NoSync = true
	t.Cleanup(func() { require.NoError(t, s.db.Close()) })
	return s
}

// fill adds random keys that are as long as UUIDs, and returns the counted bytes and the bytes in the file per key.
func fill(t testing.TB, s *store, hundreds, resultBytes int) (counted, stored float64) {
	r := (&record{Digest: make([]byte, sha256.Size), Timestamp: 2}).finished(make([]byte, resultBytes))
	var writers sync.WaitGroup
	for range 100 {
		writers.Go(func() {
			for range hundreds {
				if err := s.finish((rand.Text() + rand.Text())[:36], r, time.Now()); err != nil {
					t.Error(err)
				}
			}
		})
	}
	writers.Wait()
	require.NoError(t, s.db.View(func(tx *bbolt.Tx) error {
		counted, stored = float64(tx.Bucket(finishedBucket).Sequence()), float64(tx.Size())
		return nil
	}))
	return counted / float64(100*hundreds), stored / float64(100*hundreds)
}

func TestDefaultStoreHoldsADayAt50RequestsPerSecond(t *testing.T) {
	if bits.UintSize == 32 {
		t.Skip("a 32-bit process has a smaller default")
	}
	counted, _ := fill(t, newStore(t), 1, 200)
	require.Less(t, counted*50*24*3600/(1<<20), float64(DefaultKeyStoreMiB()))
}

func BenchmarkBytesPerKey(b *testing.B) {
	for _, size := range []int{8, 200} {
		b.Run(fmt.Sprint("result=", size), func(b *testing.B) {
			counted, stored := fill(b, newStore(b), b.N, size)
			b.ReportMetric(counted, "counted-B/key")
			b.ReportMetric(stored, "file-B/key")
		})
	}
}

func TestCorruptPageIsAnError(t *testing.T) {
	const key = "order-110"
	s, page := newStore(t), os.Getpagesize()
	fill(t, s, 5, 8)
	require.NoError(t, s.finish(key, new(record), time.Now()))
	data, err := os.ReadFile(s.path)
	require.NoError(t, err)
	f, err := os.OpenFile(s.path, os.O_WRONLY, 0)
	require.NoError(t, err)
	defer f.Close()
	_, err = f.WriteAt(make([]byte, page), int64(bytes.Index(data, []byte(key+"{"))/page*page))
	require.NoError(t, err)

	d := newDeduplicator(nil, s)
	_, _, err = d.invoke(t.Context(), key, nil)
	require.Equal(t, errInProgress, err)
	require.ErrorContains(t, <-d.failed, s.path+" failed: the file is corrupt")
	require.ErrorContains(t, s.finish(key, new(record), time.Now()), "failed: the file is corrupt")
	require.NoError(t, s.db.Close())
	_, err = openStore(s.path, header{storeVersion, 1, 1}, nil, time.Hour, 1)
	require.ErrorContains(t, err, "the file is corrupt")
}

func TestStoreCarriesOverTheKeysInABackup(t *testing.T) {
	s, taken := newStore(t), time.Unix(1000, 0)
	covered, later := &record{Client: 1, Timestamp: 5}, &record{Client: 1, Timestamp: 6}
	legacy := &record{Result: []byte("x")}
	require.NoError(t, s.begin("pending", covered, taken))
	require.NoError(t, s.begin("pending later", &record{Client: 2, Timestamp: 2}, taken))
	require.NoError(t, s.finish("finished", covered.finished(nil), taken.Add(1)))
	require.NoError(t, s.finish("finished later", later.finished(nil), taken.Add(-1)))
	require.NoError(t, s.finish("legacy", legacy, taken.Add(-1)))
	require.NoError(t, s.finish("legacy later", legacy, taken))
	require.NoError(t, s.db.Close())

	from := &cluster.Predecessor{Cluster: 1, Executed: map[protocols.NodeID]uint64{1: 5}, CompleteUntil: taken}
	_, err := openStore(s.path, header{storeVersion, 2, 65}, from, time.Hour, 1)
	require.ErrorContains(t, err, "belongs to client 1")
	s, err = openStore(s.path, header{storeVersion, 2, 1}, from, time.Hour, 1)
	require.NoError(t, err)
	defer s.db.Close()
	for key, want := range map[string]*record{
		"pending": covered, "pending later": nil, "finished": covered.finished(nil), "finished later": nil,
		"legacy": legacy, "legacy later": {Lost: true},
	} {
		got, err := s.get(key)
		require.NoError(t, err)
		require.Equal(t, want, got, key)
	}
	require.NoError(t, s.begin("new", later, time.Now()), "evicting all keys must leave a size of 0")
}

func TestPendingKeyIsLostOnlyIfAWorkingClusterIgnoresIt(t *testing.T) {
	// The attempts: o meets an outage, q no quorum, i is ignored and a is answered.
	for attempts, lost := range map[string]bool{"a": false, "ooqooa": false, "ioiqia": false, "oii": true} {
		s, r, left := newStore(t), &record{Client: 1, Timestamp: 2}, attempts
		require.NoError(t, s.begin("key", r, time.Now()))
		resend := func([]clusterclient.Request) (resent clusterclient.Resent, err error) {
			switch left[0] {
			case 'q':
				err = context.DeadlineExceeded
			case 'i':
				resent.Ordering = true
			case 'a':
				resent.Results = map[protocols.RequestKey][]byte{r.request(): nil}
			}
			left = left[1:]
			return resent, err
		}
		require.NoError(t, resumePending(t.Context(), s, slog.New(slog.DiscardHandler), resend, func() {}))
		require.Empty(t, left, attempts)
		got, err := s.get("key")
		require.NoError(t, err)
		require.False(t, got.isPending(), attempts)
		require.Equal(t, lost, got.Lost, attempts)
	}
}
