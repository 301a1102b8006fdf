// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/edgebft/edgebft/internal/base/disk"
	"github.com/edgebft/edgebft/nettcp/wal"
	"github.com/edgebft/edgebft/protocols"
)

// Storage configures a replica's durable storage.
type Storage struct {
	// Dir holds the log and the incarnation counter. Only one process may use it at a time.
	Dir string
	// Log sets the sync policy and the size limits of the log.
	Log wal.Options
	// Genesis is the root hash of the application's initial state, which all replicas share. Stored data with a different
	// genesis is rejected. Zero disables the check.
	Genesis protocols.Digest
}

// Files in the data directory.
const (
	// neverStartedFile is written when the cluster is created, and marks a node that has never run. The marker is
	// overridden if a peer has stored a log position of the node, which proves that the node has run.
	neverStartedFile = "never-started"
	incarnationFile  = "lives"
	lockFile         = "lock"
	logDir           = "log"
	// diskLostFile marks a node that lost its disk and has not made any log record durable since then. If the node is
	// killed in that state, it boots as wiped again. The file may contain the minimum number of the next incarnation.
	diskLostFile = "lost"
)

// Prepare initializes the directory for a node that has never run. If Prepare was not called, an empty directory is
// treated as a lost disk.
func (s *Storage) Prepare() error {
	if err := os.MkdirAll(s.Dir, 0o700); err != nil {
		return err
	}
	for _, name := range []string{incarnationFile, logDir} {
		if s.hasFile(name) {
			return fmt.Errorf("%s contains the log of a node that has already run; remove it only if that node's votes may safely be lost", s.Dir)
		}
	}
	return os.WriteFile(filepath.Join(s.Dir, neverStartedFile), []byte("remove this file only with the whole directory\n"), 0o600)
}

// Fresh returns the name and content of the marker file that Prepare wrote. It returns empty strings if there is no
// marker or the node has already run.
func (s *Storage) Fresh() (name, content string, err error) {
	if !s.hasFile(neverStartedFile) || s.hasFile(incarnationFile) || s.hasFile(logDir) {
		return "", "", nil
	}
	data, err := os.ReadFile(filepath.Join(s.Dir, neverStartedFile))
	return neverStartedFile, string(data), err
}

// CopyTo copies the data of a stopped replica into an empty directory. The copy must never join the cluster.
func (s *Storage) CopyTo(dir string) error {
	lock, err := disk.Lock(filepath.Join(s.Dir, lockFile))
	if errors.Is(err, disk.ErrLocked) {
		return fmt.Errorf("%s is in use; stop the replica first", s.Dir)
	} else if err == nil { // other errors are ignored, so that a read-only disk can be copied without the lock
		defer lock.Close()
	}
	if err := os.CopyFS(dir, os.DirFS(s.Dir)); err != nil {
		return fmt.Errorf("cannot copy %s: %w", s.Dir, err)
	}
	return nil
}

// openedStorage is a locked data directory with its open log.
type openedStorage struct {
	lock     *os.File
	log      *wal.Log
	boot     protocols.Boot // Boot.Records is left empty
	recovery *wal.Recovery
	// ownerUnknown is true if the data comes from a release that recorded no owner. The data's genesis may then differ
	// from the cluster's genesis.
	ownerUnknown bool
}

// open locks the directory, reads the log and starts a new incarnation. The parameter now is the wall-clock time in
// seconds, from which the incarnation is derived if the counter was lost. If the data has another owner, open returns
// an Unfit error before it writes anything.
func (s *Storage) open(now int64, self dataOwner, opt wal.Options) (o *openedStorage, err error) {
	known, err := readOwner(filepath.Join(s.Dir, ownerFile))
	if err != nil {
		return nil, err
	}
	if err := self.check(known, s.Dir); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(s.Dir, 0o700); err != nil {
		return nil, err
	}
	o = new(openedStorage)
	if o.lock, err = disk.Lock(filepath.Join(s.Dir, lockFile)); errors.Is(err, disk.ErrLocked) {
		return nil, fmt.Errorf("%s is in use by another process (%w); every node needs its own directory", s.Dir, err)
	} else if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, o.close())
		}
	}()
	previous, counted, err := readIncarnation(filepath.Join(s.Dir, incarnationFile))
	if err != nil {
		return o, err
	}
	minNext, lost, err := readIncarnation(filepath.Join(s.Dir, diskLostFile))
	if err != nil {
		return o, err
	}
	lost = lost || s.hasFile(diskLostFile)
	fresh := !counted && !lost && s.hasFile(neverStartedFile)
	// The incarnation to use if the node has lost its data.
	afterLoss := max(uint32(now), previous+1, minNext)
	opt.Owner = self.append(nil)
	if !fresh {
		opt.Birth = uint64(afterLoss)
		if opt.Life = uint64(previous) + 1; !counted {
			opt.Life = uint64(afterLoss)
		}
	}
	if lost {
		opt.Lost = errors.New("this node lost its disk and has not voted since")
	}
	opt.Check = func(rec *wal.Recovery) error {
		if rec.Last == 0 || rec.Damaged != nil {
			return nil
		}
		fresh = false
		if rec.Owner == nil {
			o.ownerUnknown = known == nil
			return nil
		}
		in, err := parseOwner(rec.Owner)
		if err != nil {
			return err
		}
		return self.check(in, s.Dir)
	}
	if o.log, o.recovery, err = wal.Open(filepath.Join(s.Dir, logDir), opt); err != nil {
		if errors.As(err, new(*wal.LaterError)) {
			err = &Unfit{err.Error()}
		}
		return o, err
	}
	switch {
	case fresh:
		o.boot.Kind = protocols.Fresh
	case o.recovery.Damaged == nil && o.recovery.Last > 0:
		// The log survived: it is never empty after an earlier run, because every incarnation begins with an internal
		// record. Take the incarnation number from the log, because incarnationFile may be stale.
		o.boot.Kind, o.boot.Incarnation = protocols.Recovered, uint32(o.recovery.Life)
	default:
		o.boot.Kind, o.boot.Incarnation = protocols.Wiped, afterLoss
		if err := s.markDiskLost(afterLoss); err != nil {
			return o, err
		}
	}
	// Once the incarnation file exists, later starts no longer treat the node as new.
	if err := disk.Replace(filepath.Join(s.Dir, incarnationFile), formatIncarnation(o.boot.Incarnation)); err != nil {
		return o, err
	}
	if known == nil && !o.ownerUnknown {
		if err := s.writeOwner(self); err != nil {
			return o, err
		}
	}
	if err := os.Remove(filepath.Join(s.Dir, neverStartedFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return o, err
	}
	return o, nil
}

// writeOwner writes ownerFile.
func (s *Storage) writeOwner(self dataOwner) error {
	return disk.Replace(filepath.Join(s.Dir, ownerFile), []byte(self.String()))
}

// markDiskLost records that the node has lost its disk. minNext is the minimum number of its next incarnation.
func (s *Storage) markDiskLost(minNext uint32) error {
	return disk.Replace(filepath.Join(s.Dir, diskLostFile), formatIncarnation(minNext))
}

func (s *Storage) hasFile(name string) bool {
	_, err := os.Stat(filepath.Join(s.Dir, name))
	return err == nil
}

// clearDiskLostMarker removes diskLostFile. It is called once this incarnation has made a record durable.
func (s *Storage) clearDiskLostMarker() error {
	err := os.Remove(filepath.Join(s.Dir, diskLostFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return errors.Join(err, disk.Real{}.SyncDir(s.Dir))
}

func (o *openedStorage) close() error {
	var err error
	if o.log != nil {
		err = o.log.Close()
	}
	return errors.Join(err, o.lock.Close())
}

// formatIncarnation encodes an incarnation number with a checksum, so that counting never resumes from a corrupt value.
func formatIncarnation(n uint32) []byte {
	text := strconv.FormatUint(uint64(n), 10)
	return fmt.Appendf(nil, "%s %08x\n", text, crc32.ChecksumIEEE([]byte(text)))
}

// readIncarnation reads an incarnation number. ok is false if the file is missing or corrupt.
func readIncarnation(path string) (n uint32, ok bool, err error) {
	data, err := os.ReadFile(path)
	if err != nil {
		if errors.Is(err, fs.ErrNotExist) || disk.Unreadable(err) {
			err = nil
		}
		return 0, false, err
	}
	text, sum, checked := strings.Cut(strings.TrimSpace(string(data)), " ")
	if checked && sum != fmt.Sprintf("%08x", crc32.ChecksumIEEE([]byte(text))) {
		return 0, false, nil
	}
	v, err := strconv.ParseUint(text, 10, 32)
	return uint32(v), err == nil, nil
}
