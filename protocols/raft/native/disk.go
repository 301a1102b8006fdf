// SPDX-License-Identifier: Apache-2.0

package native

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/types"

	"github.com/edgebft/edgebft/internal/system/disk"
	"github.com/edgebft/edgebft/protocols/raft/native/internal/walfiles"
)

// folder is what a replica finds on its disk. Until the library has it nothing there changes.
type folder struct {
	dir   string
	meta  *walfiles.Meta
	snaps raft.SnapshotStore
	state io.ReadCloser // of the last snapshot, nil if there is none
	ran   bool          // a server promised something here
	self  raft.ServerID // which; "" if the folder does not say

	place, givenUp uint64 // of the log: see exact
}

func (d *folder) log() string { return filepath.Join(d.dir, "log") }

// keyServer is where the folder names the server whose promises it holds.
var keyServer = []byte("server")

// readDisk reads a folder, "" for none. Damage is types.ErrCorrupt, and the server of this folder has
// lost its disk; any other error is one of the disk.
func readDisk(dir string, logger hclog.Logger) (d *folder, err error) {
	d = &folder{dir: dir, meta: new(walfiles.Meta)}
	if dir == "" {
		return d, nil
	}
	defer func() {
		if err != nil && d.state != nil {
			err = errors.Join(err, d.state.Close())
		}
	}()
	if err := os.MkdirAll(d.log(), 0o700); err != nil {
		return d, err
	}
	store, err := raft.NewFileSnapshotStoreWithLogger(dir, snapshots, logger)
	if err != nil {
		return d, err
	}
	d.snaps = summed{store, filepath.Join(dir, "snapshots")}
	covered, err := d.readSnapshot()
	if err != nil {
		return d, err
	}
	if err := d.meta.Read(d.log()); err != nil {
		return d, err
	}
	first, last := d.meta.Range()
	if first > covered+1 {
		return d, fmt.Errorf("%w: the log begins with entry %d, and no snapshot covers the earlier entries", types.ErrCorrupt, first)
	}
	if err := d.readPlace(max(last, covered)); err != nil {
		return d, err
	}
	self, err := d.meta.GetStable(keyServer)
	if err != nil {
		return d, err
	}
	term, err := d.meta.GetStable([]byte("CurrentTerm")) // of the library, which begins with it
	d.self, d.ran = raft.ServerID(self), len(term) > 0 || first > 0 || covered > 0
	return d, err
}

// readPlace finds the place of a log whose last entry is known, and whether it was further.
func (d *folder) readPlace(last uint64) error {
	b, err := d.meta.GetStable([]byte(keyGivenUp))
	if err != nil {
		return err
	}
	if len(b) == 8 {
		d.givenUp = binary.BigEndian.Uint64(b)
	}
	d.place = d.givenUp + last
	was, err := walfiles.ReadLevel(filepath.Join(d.log(), placeFile))
	if err == nil && was > d.place {
		err = fmt.Errorf("%w: the log ends with entry %d, and %d durable entries are missing", types.ErrCorrupt, last, was-d.place)
	}
	return err
}

// unfit says what on a disk is whole and does not fit: it was written by another program or
// for another configuration, and is left as it is.
type unfit struct{ error }

// readSnapshot reads the last snapshot, and returns up to which entry it reaches.
func (d *folder) readSnapshot() (uint64, error) {
	list, err := d.snaps.List()
	if err != nil {
		return 0, err
	}
	there, err := os.ReadDir(filepath.Join(d.dir, "snapshots"))
	if err != nil {
		return 0, err
	}
	for _, f := range there {
		known := slices.ContainsFunc(list, func(m *raft.SnapshotMeta) bool { return m.ID == f.Name() })
		if f.IsDir() && !strings.HasSuffix(f.Name(), ".tmp") && !known && len(list) < snapshots {
			return 0, fmt.Errorf("%w: cannot read the metadata of snapshot %s", types.ErrCorrupt, f.Name())
		}
	}
	if len(list) == 0 {
		return 0, nil
	}
	meta, state, err := d.snaps.Open(list[0].ID)
	if err != nil {
		return 0, err
	}
	d.state = state
	return meta.Index, nil
}

// summed adds a checksum to the description of each snapshot: the library has one of the state
// only, and passes over a description that it cannot read.
type summed struct {
	*raft.FileSnapshotStore
	dir string
}

// sumFile lies beside the description. Snapshots of older programs have none.
const sumFile = "meta.sum"

func (s summed) sum(id string) (string, error) {
	data, err := os.ReadFile(filepath.Join(s.dir, id, "meta.json"))
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:]), err
}

// Open implements raft.SnapshotStore.
func (s summed) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	want, err := os.ReadFile(filepath.Join(s.dir, id, sumFile))
	if err == nil {
		var sum string
		if sum, err = s.sum(id); err == nil && sum != string(want) {
			err = fmt.Errorf("%w: the metadata of snapshot %s has a wrong checksum", types.ErrCorrupt, id)
		}
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, nil, err
	}
	meta, r, err := s.FileSnapshotStore.Open(id)
	if err == nil && !strings.HasPrefix(id, fmt.Sprintf("%d-%d-", meta.Term, meta.Index)) {
		err = errors.Join(errors.New("its metadata belongs to another snapshot"), r.Close())
	}
	var failed *fs.PathError
	if err != nil && (!errors.As(err, &failed) || errors.Is(err, fs.ErrNotExist)) {
		err = fmt.Errorf("%w: snapshot %s: %w", types.ErrCorrupt, id, err)
	}
	if err != nil {
		return meta, r, err
	}
	return meta, sized{r, meta.Size}, nil
}

// Create implements raft.SnapshotStore.
func (s summed) Create(version raft.SnapshotVersion, index, term uint64, c raft.Configuration, at uint64, t raft.Transport) (raft.SnapshotSink, error) {
	sink, err := s.FileSnapshotStore.Create(version, index, term, c, at, t)
	if err != nil {
		return nil, err
	}
	return summedSink{sink, s}, nil
}

type summedSink struct {
	raft.SnapshotSink
	s summed
}

// Close implements raft.SnapshotSink. A process that dies in here leaves a snapshot without sum.
func (k summedSink) Close() error {
	if err := k.SnapshotSink.Close(); err != nil {
		return err
	}
	sum, err := k.s.sum(k.ID())
	if err != nil {
		return err
	}
	return disk.Replace(filepath.Join(k.s.dir, k.ID(), sumFile), []byte(sum))
}
