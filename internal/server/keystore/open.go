// SPDX-License-Identifier: Apache-2.0

package keystore

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/edgebft/edgebft/internal/base/disk"
	"github.com/edgebft/edgebft/internal/cluster"
)

// ErrLocked means that another process has opened the store.
var ErrLocked = disk.ErrLocked

// DefaultMiB is the default size limit of a store. It holds one day of UUID keys with 200-byte results, at 50
// requests/s.
const DefaultMiB = 2048

// Config configures Open.
type Config struct {
	Path string
	// Cluster and Client identify the cluster and the client that own the store. The stored request timestamps are valid
	// only for that client of that cluster.
	Cluster, Client int64
	// From, if set, describes the cluster from which this cluster was restored. Open then also accepts and converts the
	// store that the same client had in the old cluster.
	From *cluster.Predecessor
	// Retention is the minimum time for which a finished key is kept.
	Retention time.Duration
	// MaxBytes limits the total size of the finished keys. Results of keys that are already pending are stored even if
	// they exceed the limit.
	MaxBytes uint64
}

// Open opens or creates a store. If the file has format 1, or belongs to the predecessor cluster c.From, Open
// atomically replaces it with a converted file.
func Open(c Config) (*Store, error) { return opener{c, disk.Adopt}.open() }

type opener struct {
	Config
	wrapFile func(*os.File) disk.File // lets tests inject faults
}

func (o opener) open() (*Store, error) {
	s, err := o.lockAndLoad()
	if disk.Full(err) {
		return nil, fmt.Errorf("cannot open %s: %w; no key is lost, so free disk space and restart the gateway. "+
			"A conversion after an upgrade or a restore needs room for a copy of the file", o.Path, err)
	} else if err != nil {
		return nil, fmt.Errorf("cannot open %s: %w; without this file, repeated idempotency keys execute again",
			o.Path, err)
	}
	return s, nil
}

func (o opener) lockAndLoad() (*Store, error) {
	f, err := disk.Lock(o.Path) // bbolt takes the same lock
	if err != nil {
		return nil, err
	}
	keep := false
	defer func() {
		if !keep {
			f.Close()
		}
	}()
	if o.Path, err = filepath.EvalSymlinks(o.Path); err != nil {
		return nil, err
	}
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	if current, err := os.Stat(o.Path); err != nil {
		return nil, err
	} else if !os.SameFile(info, current) { // another process has just converted and replaced the file
		return nil, ErrLocked
	}
	if info.Size() == 0 {
		return o.convert(o.emptyContent())
	}
	found := make([]byte, len(magic))
	if _, err := f.ReadAt(found, rootOffset); err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	} else if string(found) != magic {
		return o.migrate(f)
	}
	s, err := load(o.Config, o.wrapFile(f))
	if err != nil {
		return nil, err
	}
	if s.layout.Cluster != o.Cluster || s.layout.Client != o.Client {
		clear(s.index[:]) // frees memory for the new index
		return o.convert(storeContent{s.layout.Cluster, s.layout.Client, s.Pending(), s.eachEntry})
	}
	if err := errors.Join(s.checkpoint(), disk.SyncDir(filepath.Dir(o.Path))); err != nil {
		return nil, err
	}
	cacheSinglePages(f)
	keep = true
	return s, nil
}
