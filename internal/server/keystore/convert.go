// SPDX-License-Identifier: Apache-2.0

package keystore

import (
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/internal/base/disk"
	"github.com/edgebft/edgebft/internal/cluster"
)

// maxBufferedBytes bounds the bytes of entries that a conversion keeps in memory.
const maxBufferedBytes = 4 << 20

// storeContent gives access to a store's keys independently of the file format.
type storeContent struct {
	clusterID, clientID int64
	pending             []Request
	eachEntry           func(visit func(entry) error) error // oldest first
}

func (o opener) emptyContent() storeContent {
	return storeContent{o.Cluster, o.Client, nil, func(func(entry) error) error { return nil }}
}

// filterForRestore filters a store for a cluster that was restored from a backup. It keeps the keys whose operations
// are in the backup. It drops the other keys, because the effects of their operations are lost and a retry must execute
// those operations again.
func (c storeContent) filterForRestore(from *cluster.Predecessor) storeContent {
	c.pending = slices.DeleteFunc(c.pending, func(r Request) bool { return !from.Covers(r.ID) })
	all := c.eachEntry
	c.eachEntry = func(visit func(entry) error) error {
		return all(func(e entry) error {
			switch hasID := e.requestID.Timestamp != 0; {
			case hasID && !from.Covers(e.requestID):
				return nil
			case !hasID && !time.Unix(0, e.finishedAt).Before(from.CompleteUntil): // the backup may lack the operation
				e.Result, e.Lost = nil, true
			}
			return visit(e)
		})
	}
	return c
}

// convert writes c to a new file, which then replaces the old file. Both files are locked during the rename.
func (o opener) convert(c storeContent) (s *Store, err error) {
	switch {
	case c.clientID == o.Client && c.clusterID == o.Cluster:
	case c.clientID == o.Client && o.From != nil && c.clusterID == o.From.Cluster:
		c = c.filterForRestore(o.From)
	default:
		return nil, exit.Errorf(exit.Usage, "it belongs to client %d of cluster %d, not %d of %d: move it away",
			c.clientID, c.clusterID, o.Client, o.Cluster)
	}
	temp := o.Path + ".tmp"
	if err := os.Remove(temp); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	defer os.Remove(temp)
	if err := writeStub(temp, header{formatVersion, o.Cluster, o.Client}); err != nil {
		return nil, err
	}
	f, err := disk.Lock(temp)
	if err != nil {
		return nil, err
	}
	l := layout{Cluster: o.Cluster, Client: o.Client, JournalSize: journalSize, BlockSize: blockSize}
	rand.Read(l.Salt[:])
	if s, err = create(o.Config, o.wrapFile(f), l); err == nil {
		err = s.importContent(c)
	}
	if err == nil {
		err = disk.Rename(temp, o.Path)
	}
	if err == nil {
		err = disk.SyncDir(filepath.Dir(o.Path))
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	cacheSinglePages(f)
	return s, nil
}

func (s *Store) importContent(c storeContent) error {
	if err := c.eachEntry(func(e entry) error {
		if s.addEntry(e); len(s.queues[entryQueue].tail) < maxBufferedBytes {
			return nil
		}
		return s.checkpoint()
	}); err != nil {
		return err
	}
	for _, r := range c.pending {
		if err := s.apply(change{Request: r}.encode()); err != nil {
			return err
		}
	}
	return s.checkpoint()
}
