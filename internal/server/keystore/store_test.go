// SPDX-License-Identifier: Apache-2.0

package keystore

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/base/disk"
	"github.com/edgebft/edgebft/internal/cluster"
	"github.com/edgebft/edgebft/protocols"
)

var baseTime = time.Unix(1_000_000, 0)

func newConfig(t testing.TB) Config {
	path := filepath.Join(t.TempDir(), cluster.KeyStoreFile)
	return Config{Path: path, Cluster: 7, Client: 9, Retention: time.Hour, MaxBytes: 2 << 30}
}

func open(t testing.TB, c Config) *Store {
	s, err := Open(c)
	require.NoError(t, err)
	t.Cleanup(func() { _ = s.Close() }) // the test may have closed it
	return s
}

// uuid returns a key with the length of a UUID.
func uuid(n int) string { return fmt.Sprintf("%036d", n) }

func newRequest(n, opBytes int) Request {
	id, op := protocols.RequestKey{Client: protocols.NodeID(n), Timestamp: 5}, make([]byte, opBytes)
	return Request{id, op, 1, []Key{{Name: uuid(n), Digest: sha256.Sum256(op)}}}
}

func execute(s *Store, r Request, resultBytes int, now time.Time) error {
	if err := s.MakeRoom(now); err != nil {
		return err
	}
	if err := s.Begin(r); err != nil {
		return err
	}
	return s.Finish(r.ID, []Outcome{{Result: make([]byte, resultBytes)}}, now)
}

func get(t testing.TB, s *Store, key string) *Record {
	r, err := s.Get(key)
	require.NoError(t, err)
	return r
}

func TestStoreEvictsOnlyExpiredKeysWhenFull(t *testing.T) {
	s, f := smallStore(t, 9000)
	add := func(n int, at time.Duration) error { return execute(s, newRequest(n, 5000), 3000, baseTime.Add(at)) }
	for n := range 3 { // three keys fill the store
		require.NoError(t, add(n, 0))
	}
	require.ErrorIs(t, add(3, time.Hour-1), ErrFull)
	require.NotNil(t, get(t, s, uuid(0)))
	require.Nil(t, get(t, s, uuid(3)))
	for n := 3; n < 200; n++ {
		require.NoError(t, add(n, time.Duration(n)*time.Hour))
		require.NotNil(t, get(t, s, uuid(n-2)))
		require.Nil(t, get(t, s, uuid(n-3)))
	}
	require.Empty(t, s.Pending())
	require.Less(t, len(f.pageCacheData)-int(s.blocks.firstBlockOffset), 3*9000, "blocks must be reused")
}

func TestKeyFromTheFutureDoesNotBlockEviction(t *testing.T) {
	s, _ := smallStore(t, 5000)
	require.NoError(t, execute(s, newRequest(0, 1), 3000, baseTime.AddDate(10, 0, 0)))
	require.NoError(t, execute(s, newRequest(1, 1), 3000, baseTime))
	require.ErrorIs(t, s.MakeRoom(baseTime.Add(-time.Hour)), ErrFull)
	require.ErrorIs(t, s.MakeRoom(baseTime.Add(time.Hour-1)), ErrFull)
	require.NoError(t, s.MakeRoom(baseTime.Add(time.Hour)))
	require.NotNil(t, get(t, s, uuid(1)))
}

func TestStoreThatWasFilledWhileTheClockWasAheadKeepsEvicting(t *testing.T) {
	future := baseTime.AddDate(10, 0, 0)
	for name, row := range map[string]struct{ span, wait time.Duration }{
		"older than the retention": {span: time.Hour},
		"younger":                  {span: 20 * time.Minute, wait: 40 * time.Minute},
	} {
		s, _ := smallStore(t, 5000)
		require.NoError(t, execute(s, newRequest(0, 1), 3000, future))
		require.NoError(t, execute(s, newRequest(1, 1), 3000, future.Add(row.span)))
		if row.wait > 0 {
			require.ErrorIs(t, s.MakeRoom(baseTime), ErrFull, name)
			require.ErrorIs(t, s.MakeRoom(baseTime.Add(row.wait-1)), ErrFull, name)
		}
		require.NoError(t, s.MakeRoom(baseTime.Add(row.wait)), name)
		require.NotNil(t, get(t, s, uuid(1)), name)
	}
}

func TestDefaultLimitHoldsADayAt50RequestsPerSecond(t *testing.T) {
	s, _ := smallStore(t, DefaultMiB<<20)
	require.NoError(t, execute(s, newRequest(0, 1<<20), 200, baseTime))
	require.Less(t, s.bytesTowardsLimit()*50*24*3600, s.config.MaxBytes)
}

func TestConcurrentBeginsShareASyncAndItsOutcome(t *testing.T) {
	for _, outcome := range []error{nil, syscall.EIO} {
		synctest.Test(t, func(t *testing.T) {
			s, f := smallStore(t, 1)
			syncs, results := make(chan error), make(chan error, 4)
			f.onSync = func() error { return <-syncs }
			for n := range 4 {
				go func() { results <- s.Begin(newRequest(n, 1)) }()
				synctest.Wait()
			}
			require.True(t, get(t, s, uuid(0)).Pending)
			require.Empty(t, results)
			syncs <- nil
			require.NoError(t, <-results)
			synctest.Wait()
			require.Empty(t, results)
			syncs <- outcome
			for range 3 {
				require.ErrorIs(t, <-results, outcome)
			}
			require.ErrorIs(t, s.Sync(), outcome) // a further sync would deadlock
			require.ErrorIs(t, s.Finish(newRequest(0, 1).ID, []Outcome{{}}, baseTime), outcome)
		})
	}
}

func TestGetAndMakeRoomDoNotWaitForACheckpoint(t *testing.T) {
	s, f := smallStore(t, 5000)
	for n := range 2 {
		require.NoError(t, execute(s, newRequest(n, 1), 3000, baseTime))
	}
	f.onSync = func() error {
		require.NotNil(t, get(t, s, uuid(1)))
		return s.MakeRoom(baseTime.Add(time.Hour))
	}
	require.NoError(t, s.Begin(newRequest(2, 20_000)))
	require.Nil(t, get(t, s, uuid(0)))
	require.Less(t, s.bytesTowardsLimit(), s.config.MaxBytes)
}

func TestConcurrentRequestsSurviveARestart(t *testing.T) {
	c := newConfig(t)
	s := open(t, c)
	var clients sync.WaitGroup
	for client := range 16 {
		clients.Go(func() {
			for n := client; n < 320; n += 16 {
				assert.NoError(t, execute(s, newRequest(n, 1<<(n%21)), n, baseTime))
				r, err := s.Get(uuid(n))
				assert.True(t, err == nil && len(r.Result) == n)
			}
		})
	}
	clients.Wait()
	require.NoError(t, s.Close())
	s = open(t, c)
	for n := range 320 {
		require.Len(t, get(t, s, uuid(n)).Result, n)
	}
}

func TestInvalidCallsChangeNothing(t *testing.T) {
	s, f := smallStore(t, 1)
	r := newRequest(0, 1)
	require.NoError(t, s.Begin(r))
	f.onWrite = func() { t.Error("unexpected write") }
	require.Error(t, s.Begin(r))
	require.Error(t, s.Begin(Request{Count: 1, Keys: []Key{{Position: 1}}}))
	require.Error(t, s.Finish(r.ID, nil, baseTime))
	require.Error(t, s.Finish(newRequest(1, 1).ID, nil, baseTime))
	require.Equal(t, []Request{r}, s.Pending())
}

func TestIndexKeepsCollisionsAndLargeOffsets(t *testing.T) {
	const hash, start = 1<<hashBits - 1, 3<<offsetBits - 10
	x := new(index)
	x.add(hash, start)
	x.add(hash>>1, start+100)
	x.add(hash, start+200)
	require.Equal(t, []uint64{start + 200, start}, x.find(hash, start))
	x.removeOldest(hash)
	require.Equal(t, []uint64{start + 200}, x.find(hash, start+100))
}

// pageCounter counts the pages that syncs would write.
type pageCounter struct {
	disk.File
	dirty        map[int64]bool
	pages, syncs int
}

func (c *pageCounter) WriteAt(b []byte, at int64) (int, error) {
	for page := at / pageSize; page*pageSize < at+int64(len(b)); page++ {
		c.dirty[page] = true
	}
	return c.File.WriteAt(b, at)
}

func (c *pageCounter) Sync() error {
	c.pages, c.syncs = c.pages+len(c.dirty), c.syncs+1
	clear(c.dirty)
	return nil
}

func TestRequestCostsAboutOnePageAndOneSyncDuringEviction(t *testing.T) {
	const requests = 5000
	c, counter := newConfig(t), &pageCounter{dirty: make(map[int64]bool)}
	c.MaxBytes, c.Retention = 100_000, 0
	s, err := opener{c, func(f *os.File) disk.File { counter.File = f; return counter }}.open()
	require.NoError(t, err)
	defer s.Close()
	counter.pages = 0
	for n := range requests {
		require.NoError(t, execute(s, newRequest(n, 100), 8, baseTime))
	}
	require.InEpsilon(t, requests, counter.pages, 0.05)
	require.InEpsilon(t, requests, counter.syncs, 0.01)
}
