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

	"github.com/edgebft/edgebft/internal/base/disk"
	"github.com/edgebft/edgebft/protocols/raft/native/internal/walfiles"
)

// diskState is the content of a replica's data directory. The files stay unchanged until the library opens them.
type diskState struct {
	dir          string
	meta         *walfiles.Meta
	snaps        raft.SnapshotStore
	snapshotData io.ReadCloser // the latest snapshot's state, or nil
	hasRaftState bool          // a term, log entries or a snapshot are stored
	self         raft.ServerID // the server that owns the directory, or "" if not recorded

	position, truncatedEntries uint64 // the log position and the count of truncated entries: see log.go
}

func (d *diskState) logDir() string { return filepath.Join(d.dir, "log") }

// keyServer is the metadata key for the ID of the server that owns the directory.
var keyServer = []byte("server")

// readDisk reads a data directory; "" means no storage. It reports corruption as types.ErrCorrupt, which counts as a
// disk loss. Any other error is an I/O error.
func readDisk(dir string, logger hclog.Logger) (d *diskState, err error) {
	d = &diskState{dir: dir, meta: new(walfiles.Meta)}
	if dir == "" {
		return d, nil
	}
	defer func() {
		if err != nil && d.snapshotData != nil {
			err = errors.Join(err, d.snapshotData.Close())
		}
	}()
	if err := os.MkdirAll(d.logDir(), 0o700); err != nil {
		return d, err
	}
	store, err := raft.NewFileSnapshotStoreWithLogger(dir, snapshotsKept, logger)
	if err != nil {
		return d, err
	}
	d.snaps = checksumStore{store, filepath.Join(dir, "snapshots")}
	covered, err := d.readSnapshot()
	if err != nil {
		return d, err
	}
	if err := d.meta.Read(d.logDir()); err != nil {
		return d, err
	}
	first, last := d.meta.Range()
	if first > covered+1 {
		return d, fmt.Errorf("%w: the log begins with entry %d, and no snapshot covers the earlier entries", types.ErrCorrupt, first)
	}
	if err := d.readPosition(max(last, covered)); err != nil {
		return d, err
	}
	self, err := d.meta.GetStable(keyServer)
	if err != nil {
		return d, err
	}
	term, err := d.meta.GetStable([]byte("CurrentTerm")) // the first key that the library writes
	d.self, d.hasRaftState = raft.ServerID(self), len(term) > 0 || first > 0 || covered > 0
	return d, err
}

// readPosition computes the log position from the last entry's index. The position is defined at the top of log.go. If
// a higher position was recorded earlier, readPosition reports corruption.
func (d *diskState) readPosition(last uint64) error {
	b, err := d.meta.GetStable([]byte(keyTruncated))
	if err != nil {
		return err
	}
	if len(b) == 8 {
		d.truncatedEntries = binary.BigEndian.Uint64(b)
	}
	d.position = d.truncatedEntries + last
	recorded, err := walfiles.ReadLevel(filepath.Join(d.logDir(), positionFile))
	if err == nil && recorded > d.position {
		err = fmt.Errorf("%w: the log ends with entry %d, and %d durable entries are missing", types.ErrCorrupt, last, recorded-d.position)
	}
	return err
}

// incompatibleError reports intact data that was written by another program or for another configuration. Such data is
// left unchanged.
type incompatibleError struct{ error }

// readSnapshot opens the latest snapshot, and returns the index of the last entry that it covers.
func (d *diskState) readSnapshot() (uint64, error) {
	list, err := d.snaps.List()
	if err != nil {
		return 0, err
	}
	files, err := os.ReadDir(filepath.Join(d.dir, "snapshots"))
	if err != nil {
		return 0, err
	}
	for _, f := range files {
		known := slices.ContainsFunc(list, func(m *raft.SnapshotMeta) bool { return m.ID == f.Name() })
		if f.IsDir() && !strings.HasSuffix(f.Name(), ".tmp") && !known && len(list) < snapshotsKept {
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
	d.snapshotData = state
	return meta.Index, nil
}

// checksumStore adds a checksum to the metadata of each snapshot. The library checksums only the state, and skips
// snapshots whose metadata it cannot read.
type checksumStore struct {
	*raft.FileSnapshotStore
	dir string
}

// checksumFile is stored next to the snapshot's metadata. Snapshots of older releases lack it.
const checksumFile = "meta.sum"

func (s checksumStore) metadataChecksum(id string) (string, error) {
	data, err := os.ReadFile(filepath.Join(s.dir, id, "meta.json"))
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:]), err
}

// Open implements raft.SnapshotStore.
func (s checksumStore) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	want, err := os.ReadFile(filepath.Join(s.dir, id, checksumFile))
	if err == nil {
		var sum string
		if sum, err = s.metadataChecksum(id); err == nil && sum != string(want) {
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
	return meta, sizedFile{r, meta.Size}, nil
}

// Create implements raft.SnapshotStore.
func (s checksumStore) Create(version raft.SnapshotVersion, index, term uint64, c raft.Configuration, at uint64, t raft.Transport) (raft.SnapshotSink, error) {
	sink, err := s.FileSnapshotStore.Create(version, index, term, c, at, t)
	if err != nil {
		return nil, err
	}
	return checksumSink{sink, s}, nil
}

type checksumSink struct {
	raft.SnapshotSink
	store checksumStore
}

// Close implements raft.SnapshotSink. A crash during Close leaves a snapshot without a checksum file.
func (k checksumSink) Close() error {
	if err := k.SnapshotSink.Close(); err != nil {
		return err
	}
	sum, err := k.store.metadataChecksum(k.ID())
	if err != nil {
		return err
	}
	return disk.Replace(filepath.Join(k.store.dir, k.ID(), checksumFile), []byte(sum))
}
