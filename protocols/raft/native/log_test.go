// SPDX-License-Identifier: Apache-2.0

package native

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/types"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/nettcp"
	"github.com/edgebft/edgebft/protocols"
)

// dropTail removes the last bytes that were written to a replica's log, as if they had never been written. The
// preallocated rest of the file reads as zeros.
func dropTail(t *testing.T, log string, size int, truncate bool) {
	found, err := filepath.Glob(filepath.Join(log, "*.wal"))
	require.NoError(t, err)
	file := found[len(found)-1]
	data, err := os.ReadFile(file)
	require.NoError(t, err)
	end := len(bytes.TrimRight(data, "\x00"))
	require.Greater(t, end, 2*size)
	if truncate {
		require.NoError(t, os.Truncate(file, int64(end-size)))
		return
	}
	clear(data[end-size:])
	require.NoError(t, os.WriteFile(file, data, 0o600))
}

// A log that lost its tail looks like a log with a torn last write. The replica still detects the loss, from its
// position file or else from its peers, and rejoins as after a disk loss.
func TestLostEndOfTheLog(t *testing.T) {
	testenv.Campaign(t)
	set := fastOptions()
	set["snapshot_every"] = 1 << 20 // no snapshot covers the removed entries
	c := newCluster(t, 3, 8, t.TempDir(), set)
	c.prepareDisks()
	for i := range c.n {
		c.start(i)
	}
	done := c.startClients(8)
	victim := (c.currentLeader() + 1) % c.n
	log := filepath.Join(c.disk(victim).Dir, "native", "log")
	for _, tc := range []struct {
		name               string
		size               int
		truncate, byOthers bool
		stopAll            bool // also restart the peers, to test that they persist the victim's log position
	}{
		{"the last group", 8, false, false, false},
		{"a truncated file", 8, true, false, false},
		{"a disk that lost synced data", 64 << 10, false, true, false},
		{"a disk that lost synced data while all were down", 64 << 10, false, true, true},
	} {
		c.awaitOps(done, 2000)
		at := uint64(done())
		c.waitUntil("the replica catches up", func() bool { return c.executedCount(victim) >= at })
		c.stopWith(c.hosts[victim].Kill)
		incarnation := c.replicas[victim].lossIncarnation
		dropTail(t, log, tc.size, tc.truncate)
		c.awaitOps(done, 100) // let the other replicas get ahead
		for i := range c.n {
			if tc.stopAll && i != victim {
				c.stopWith(c.hosts[i].Stop)
				c.start(i)
			}
		}
		if tc.byOthers {
			require.NoError(t, os.Remove(filepath.Join(log, positionFile)))
			failed := make(chan error, 1)
			c.adjustConfig = func(cfg *nettcp.Config) { cfg.Confirm, cfg.Failed = 1, func(err error) { failed <- err } }
			c.start(victim)
			c.waitUntil("the peers report the loss", func() bool { return len(failed) > 0 })
			require.ErrorContains(t, <-failed, "log lacks records")
			c.stopWith(c.hosts[victim].Stop)
			c.adjustConfig = nil
		}
		c.restart(victim)
		require.Greater(t, c.replicas[victim].lossIncarnation, incarnation, tc.name)
		c.waitUntil("it is a server again", func() bool { return c.replicas[victim].lib.isMember() })
	}
	c.stopWith(c.hosts[victim].Kill)
	incarnation := c.replicas[victim].lossIncarnation
	c.restart(victim)
	require.Equal(t, incarnation, c.replicas[victim].lossIncarnation, "nothing was lost")
}

// syncingHost is a host that implements only the sync policy.
type syncingHost struct{ protocols.NativeHost }

func (syncingHost) Sync() bool { return true }

// Entries that were truncated because they conflict with the leader's log are not mistaken for data loss, no matter
// when the process stops.
func TestTruncatedEntriesDoNotCountAsLost(t *testing.T) {
	dir := t.TempDir()
	open := func() (*logStore, *diskState) {
		d, err := readDisk(dir, hclog.NewNullLogger())
		require.NoError(t, err)
		lib := &library{host: syncingHost{}}
		_, _, _, err = lib.openStores(d, 0, 4, hclog.NewNullLogger())
		require.NoError(t, err)
		return lib.files[0].(*logStore), d
	}
	store := func(e *logStore, from, to, term uint64) {
		for i := from; i <= to; i++ {
			require.NoError(t, e.StoreLog(&raft.Log{Index: i, Term: term, Data: []byte("entry")}))
		}
	}
	e, d := open()
	require.Zero(t, d.position)
	store(e, 1, 10, 1)
	require.NoError(t, e.DeleteRange(8, 10))
	require.NoError(t, e.Close())
	e, d = open()
	require.Equal(t, uint64(10), d.position)
	store(e, 8, 9, 2)
	require.NoError(t, e.Close())
	e, d = open()
	require.Equal(t, uint64(12), d.position)
	require.NoError(t, e.DeleteRange(1, 9)) // the whole log
	require.NoError(t, e.Close())
	e, d = open()
	require.Equal(t, uint64(12), d.position)
	store(e, 1, 300, 3)
	require.NoError(t, e.Close())
	dropTail(t, filepath.Join(dir, "log"), 8, false)
	_, err := readDisk(dir, hclog.NewNullLogger())
	require.ErrorIs(t, err, types.ErrCorrupt)
	require.ErrorContains(t, err, "1 durable entries are missing")
}

// The library compacts while it appends, and the snapshot may cover the whole log. The test relies on the race
// detector.
func TestCompactionConcurrentWithAppends(t *testing.T) {
	d, err := readDisk(t.TempDir(), hclog.NewNullLogger())
	require.NoError(t, err)
	lib := &library{host: syncingHost{}}
	_, _, _, err = lib.openStores(d, 0, 4, hclog.NewNullLogger())
	require.NoError(t, err)
	e := lib.files[0].(*logStore)
	const entries = 60
	stored := make(chan uint64, entries)
	var compactor errgroup.Group
	compactor.Go(func() error {
		for index := range stored {
			if err := e.DeleteRange(1, index); err != nil {
				return err
			}
		}
		return nil
	})
	for index := uint64(1); index <= entries; index++ {
		require.NoError(t, e.StoreLog(&raft.Log{Index: index, Term: 1, Data: []byte("entry")}))
		stored <- index
	}
	close(stored)
	require.NoError(t, compactor.Wait())
	last, err := e.LastIndex()
	require.NoError(t, err)
	require.Zero(t, last, "nothing is left")
	require.Positive(t, e.truncatedCount)
	require.NoError(t, e.Close())
}
