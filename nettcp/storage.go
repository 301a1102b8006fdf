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

	"github.com/edgebft/edgebft/internal/system/disk"
	"github.com/edgebft/edgebft/nettcp/wal"
	"github.com/edgebft/edgebft/protocols"
)

// Storage configures a replica's durable storage.
type Storage struct {
	// Dir holds the log and the incarnation counter. Only one process may use it at a time.
	Dir string
	// Log sets the sync policy and the size limits of the log.
	Log wal.Options
	// Genesis is the root of the application's initial state, which all replicas share. Stored data with a different
	// genesis is rejected. Zero disables the check.
	Genesis protocols.Digest
}

// Files of a directory of storage.
const (
	// freshFile says that the node never ran; it is written when the cluster is made. Peers that remember
	// the node refute it.
	freshFile = "never-started"
	livesFile = "lives"
	lockFile  = "lock"
	logDir    = "log"
	// lostFile says that the disk was lost and nothing was durable since: a node that is
	// killed then is still one that lost its disk. It may hold the least number of the life
	// that comes next.
	lostFile = "lost"
)

// Prepare initializes the directory for a node that has never run. Without it, an empty directory is treated as a lost
// disk.
func (s *Storage) Prepare() error {
	if err := os.MkdirAll(s.Dir, 0o700); err != nil {
		return err
	}
	for _, name := range []string{livesFile, logDir} {
		if s.has(name) {
			return fmt.Errorf("%s contains the log of a node that has already run; remove it only if that node's votes may safely be lost", s.Dir)
		}
	}
	return os.WriteFile(filepath.Join(s.Dir, freshFile), []byte("remove this file only with the whole directory\n"), 0o600)
}

// Fresh returns the name and content of the marker file that Prepare wrote. It returns empty strings if there is no
// marker or the node has already run.
func (s *Storage) Fresh() (name, content string, err error) {
	if !s.has(freshFile) || s.has(livesFile) || s.has(logDir) {
		return "", "", nil
	}
	data, err := os.ReadFile(filepath.Join(s.Dir, freshFile))
	return freshFile, string(data), err
}

// CopyTo copies the data of a stopped replica into an empty directory. The copy must never join the cluster.
func (s *Storage) CopyTo(dir string) error {
	lock, err := disk.Lock(filepath.Join(s.Dir, lockFile))
	if errors.Is(err, disk.ErrLocked) {
		return fmt.Errorf("%s is in use; stop the replica first", s.Dir)
	} else if err == nil { // a read-only disk cannot be locked
		defer lock.Close()
	}
	if err := os.CopyFS(dir, os.DirFS(s.Dir)); err != nil {
		return fmt.Errorf("cannot copy %s: %w", s.Dir, err)
	}
	return nil
}

// opened is storage in use.
type opened struct {
	lock *os.File
	log  *wal.Log
	boot protocols.Boot // without records
	rec  *wal.Recovery
	// unowned: a release that named no owner wrote it, and it is not certain yet that its
	// genesis is that of the cluster.
	unowned bool
}

// open takes the directory, reads the log and begins a life. now is the wall clock in
// seconds, for lives that nobody counted. Data of another owner are an Unfit error, before
// anything is written.
func (s *Storage) open(now int64, who owner, opt wal.Options) (o *opened, err error) {
	known, err := readOwner(filepath.Join(s.Dir, ownerFile))
	if err != nil {
		return nil, err
	}
	if err := who.check(known, s.Dir); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(s.Dir, 0o700); err != nil {
		return nil, err
	}
	o = new(opened)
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
	lives, counted, err := readLives(filepath.Join(s.Dir, livesFile))
	if err != nil {
		return o, err
	}
	least, lost, err := readLives(filepath.Join(s.Dir, lostFile))
	if err != nil {
		return o, err
	}
	lost = lost || s.has(lostFile)
	fresh := !counted && !lost && s.has(freshFile)
	// The life that begins if this one has lost its past.
	anew := max(uint32(now), lives+1, least)
	opt.Owner = who.append(nil)
	if !fresh {
		opt.Birth = uint64(anew)
		if opt.Life = uint64(lives) + 1; !counted {
			opt.Life = uint64(anew)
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
			o.unowned = known == nil
			return nil
		}
		in, err := parseOwner(rec.Owner)
		if err != nil {
			return err
		}
		return who.check(in, s.Dir)
	}
	if o.log, o.rec, err = wal.Open(filepath.Join(s.Dir, logDir), opt); err != nil {
		if errors.As(err, new(*wal.LaterError)) {
			err = &Unfit{err.Error()}
		}
		return o, err
	}
	switch {
	case fresh:
		o.boot.Kind = protocols.Fresh
	case o.rec.Damaged == nil && o.rec.Last > 0:
		// Every life begins with a record of the log itself, so it is the log of before,
		// even if the node logged nothing.
		// The log has counted its lives, too, should the file be an older one.
		o.boot.Kind, o.boot.Incarnation = protocols.Recovered, uint32(o.rec.Life)
	default:
		o.boot.Kind, o.boot.Incarnation = protocols.Wiped, anew
		if err := s.lose(anew); err != nil {
			return o, err
		}
	}
	// From here on it has run.
	if err := disk.Replace(filepath.Join(s.Dir, livesFile), formatLives(o.boot.Incarnation)); err != nil {
		return o, err
	}
	if known == nil && !o.unowned {
		if err := s.own(who); err != nil {
			return o, err
		}
	}
	if err := os.Remove(filepath.Join(s.Dir, freshFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return o, err
	}
	return o, nil
}

// own names the owner of the data.
func (s *Storage) own(who owner) error {
	return disk.Replace(filepath.Join(s.Dir, ownerFile), []byte(who.String()))
}

// lose notes that the node has lost its disk. least is the least number that its next life may
// have.
func (s *Storage) lose(least uint32) error {
	return disk.Replace(filepath.Join(s.Dir, lostFile), formatLives(least))
}

func (s *Storage) has(name string) bool {
	_, err := os.Stat(filepath.Join(s.Dir, name))
	return err == nil
}

// settled notes that something was made durable in this life.
func (s *Storage) settled() error {
	err := os.Remove(filepath.Join(s.Dir, lostFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return errors.Join(err, disk.Real{}.SyncDir(s.Dir))
}

func (o *opened) close() error {
	var err error
	if o.log != nil {
		err = o.log.Close()
	}
	return errors.Join(err, o.lock.Close())
}

// formatLives writes a number of lives, with a checksum: a damaged one must not be counted from.
func formatLives(n uint32) []byte {
	text := strconv.FormatUint(uint64(n), 10)
	return fmt.Appendf(nil, "%s %08x\n", text, crc32.ChecksumIEEE([]byte(text)))
}

// readLives reads a number of lives. ok is false if there is none, or a damaged one.
func readLives(path string) (n uint32, ok bool, err error) {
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
