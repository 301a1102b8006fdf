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

// cutEnd removes the last bytes that were written to the log of a replica, as if they had never been
// there. The file has room for more, which reads as zero.
func cutEnd(t *testing.T, log string, size int, truncate bool) {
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

// A log that lost its end looks like one whose last write was cut short. The replica finds out all the
// same, from its own file or, without that, from the others, and comes back as one that lost its disk.
func TestLostEndOfTheLog(t *testing.T) {
	testenv.Campaign(t)
	set := quick()
	set["snapshot_every"] = 1 << 20 // nothing but the log holds what is cut off
	c := newCluster(t, 3, 8, t.TempDir(), set)
	c.prepare()
	for i := range c.n {
		c.start(i)
	}
	done := c.clients(8)
	hurt := (c.leads() + 1) % c.n
	log := filepath.Join(c.disk(hurt).Dir, "native", "log")
	for _, tc := range []struct {
		name               string
		size               int
		truncate, byOthers bool
		stopAll            bool // what the others remember has to be on their disks
	}{
		{"the last group", 8, false, false, false},
		{"a truncated file", 8, true, false, false},
		{"a disk that forgot", 64 << 10, false, true, false},
		{"a disk that forgot while all were down", 64 << 10, false, true, true},
	} {
		c.more(done, 2000)
		at := uint64(done())
		c.until("it follows", func() bool { return c.height(hurt) >= at })
		c.end(c.hosts[hurt].Kill)
		life := c.replicas[hurt].life
		cutEnd(t, log, tc.size, tc.truncate)
		c.more(done, 100) // the others are ahead
		for i := range c.n {
			if tc.stopAll && i != hurt {
				c.end(c.hosts[i].Stop)
				c.start(i)
			}
		}
		if tc.byOthers {
			require.NoError(t, os.Remove(filepath.Join(log, placeFile)))
			failed := make(chan error, 1)
			c.change = func(cfg *nettcp.Config) { cfg.Confirm, cfg.Failed = 1, func(err error) { failed <- err } }
			c.start(hurt)
			c.until("the others say so", func() bool { return len(failed) > 0 })
			require.ErrorContains(t, <-failed, "log lacks records")
			c.end(c.hosts[hurt].Stop)
			c.change = nil
		}
		c.again(hurt)
		require.Greater(t, c.replicas[hurt].life, life, tc.name)
		c.until("it is a server again", func() bool { return c.replicas[hurt].lib.member() })
	}
	c.end(c.hosts[hurt].Kill)
	life := c.replicas[hurt].life
	c.again(hurt)
	require.Equal(t, life, c.replicas[hurt].life, "nothing was lost")
}

// silent is a host of which only the policy of syncs matters.
type silent struct{ protocols.NativeHost }

func (silent) Sync() bool { return true }

// A log that gives up entries because a leader has others lost nothing, whenever the process ends.
func TestGivenUpEntriesAreNotLost(t *testing.T) {
	dir := t.TempDir()
	open := func() (*exact, *folder) {
		d, err := readDisk(dir, hclog.NewNullLogger())
		require.NoError(t, err)
		lib := &library{host: silent{}}
		_, _, _, err = lib.stores(d, 0, 4, hclog.NewNullLogger())
		require.NoError(t, err)
		return lib.files[0].(*exact), d
	}
	store := func(e *exact, from, to, term uint64) {
		for i := from; i <= to; i++ {
			require.NoError(t, e.StoreLog(&raft.Log{Index: i, Term: term, Data: []byte("entry")}))
		}
	}
	e, d := open()
	require.Zero(t, d.place)
	store(e, 1, 10, 1)
	require.NoError(t, e.DeleteRange(8, 10))
	require.NoError(t, e.Close())
	e, d = open()
	require.Equal(t, uint64(10), d.place)
	store(e, 8, 9, 2)
	require.NoError(t, e.Close())
	e, d = open()
	require.Equal(t, uint64(12), d.place)
	require.NoError(t, e.DeleteRange(1, 9)) // all of it
	require.NoError(t, e.Close())
	e, d = open()
	require.Equal(t, uint64(12), d.place)
	store(e, 1, 300, 3)
	require.NoError(t, e.Close())
	cutEnd(t, filepath.Join(dir, "log"), 8, false)
	_, err := readDisk(dir, hclog.NewNullLogger())
	require.ErrorIs(t, err, types.ErrCorrupt)
	require.ErrorContains(t, err, "1 durable entries are missing")
}

// The library compacts while it appends, and the snapshot may cover the whole log. The race detector judges this.
func TestCompactionBesideAppends(t *testing.T) {
	d, err := readDisk(t.TempDir(), hclog.NewNullLogger())
	require.NoError(t, err)
	lib := &library{host: silent{}}
	_, _, _, err = lib.stores(d, 0, 4, hclog.NewNullLogger())
	require.NoError(t, err)
	e := lib.files[0].(*exact)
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
	require.Positive(t, e.givenUp)
	require.NoError(t, e.Close())
}
