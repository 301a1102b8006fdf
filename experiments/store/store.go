// SPDX-License-Identifier: Apache-2.0

package store

import (
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"sort"
	"sync"
	"time"

	"github.com/edgebft/edgebft/internal/base/disk"
	"github.com/edgebft/edgebft/internal/base/hidden"
)

// Names of files in a cell.
const (
	ManifestFile = "manifest.json"
	SummaryFile  = "summary.json"
	HLogFile     = "latency.hlog"
	LoadFile     = "load.csv.zst"
	TimelineFile = "timeline.csv.zst"
	SumsFile     = "SHA256SUMS"

	cellsDir      = "cells"
	supersededDir = "superseded"
	tmpPrefix     = ".tmp-"
)

// CorruptError reports a corrupt file in the store.
type CorruptError struct {
	File, Reason, Fix string
}

func (e *CorruptError) Error() string { return e.File + ": " + e.Reason + "; " + e.Fix }

// ExitCode returns the exit code for invalid input.
func (e *CorruptError) ExitCode() int { return 2 }

// ErrExists is returned if a cell is already recorded.
var ErrExists = errors.New("the cell is already recorded")

// Store is the directory of one suite.
type Store struct {
	// Dir is results/<suite>.
	Dir string
	// Now returns the wall clock; it is replaced in tests.
	Now func() time.Time
	// recordCache maps a cell id to its cachedRecord.
	recordCache sync.Map
	// onBeforeIndexWrite is a test hook that runs between reading the cells and writing the index, to simulate a
	// concurrent process.
	onBeforeIndexWrite func()
}

// wrapError wraps an error of the store, and adds advice if the disk is full.
func wrapError(err error) error {
	if disk.Full(err) {
		return fmt.Errorf("result store: %w; free disk space and run the same command again: recorded cells are kept", err)
	}
	return fmt.Errorf("result store: %w", err)
}

// At returns the store in a directory. Unlike Open, it does not create the directory. A missing directory is an empty
// store.
func At(dir string) *Store { return &Store{Dir: dir, Now: time.Now} }

// Open opens or creates the directory of a suite.
func Open(dir string) (*Store, error) {
	if err := os.MkdirAll(filepath.Join(dir, cellsDir), 0o755); err != nil {
		return nil, wrapError(err)
	}
	return At(dir), nil
}

// OpenExisting opens a directory that must already hold results. path may be a symbolic link such as results/latest.
func OpenExisting(path string) (*Store, error) {
	info, err := os.Stat(filepath.Join(path, cellsDir))
	if _, statErr := os.Stat(path); errors.Is(statErr, fs.ErrNotExist) {
		return nil, &CorruptError{File: path, Reason: "does not exist", Fix: "run the suite first, for example edgebft sweep quickstart, or name the directory of another"}
	}
	if err != nil || !info.IsDir() {
		return nil, &CorruptError{File: path, Reason: "is not a result directory (it has no " + cellsDir + "/)", Fix: "name the directory of a suite, for example results/quickstart, or results/latest"}
	}
	real, err := filepath.EvalSymlinks(path)
	if err != nil {
		return nil, err
	}
	return At(real), nil
}

// Name is the name of the suite.
func (s *Store) Name() string { return filepath.Base(s.Dir) }

// CellDir is where a cell is kept.
func (s *Store) CellDir(id string) string { return filepath.Join(s.Dir, cellsDir, id) }

// cellIDs returns the ids of the recorded cells in ascending order.
func (s *Store) cellIDs() ([]string, error) {
	entries, err := os.ReadDir(filepath.Join(s.Dir, cellsDir))
	if err != nil {
		return nil, err
	}
	var ids []string
	for _, e := range entries {
		if hidden.Is(e.Name()) { // includes unfinished cells
			continue
		}
		if !e.IsDir() || !isCellID(e.Name()) {
			return nil, &CorruptError{File: filepath.Join(s.Dir, cellsDir, e.Name()), Reason: "does not belong here", Fix: "move it away"}
		}
		ids = append(ids, e.Name())
	}
	sort.Strings(ids)
	return ids, nil
}

func isCellID(s string) bool {
	if len(s) != 12 {
		return false
	}
	_, err := hex.DecodeString(s)
	return err == nil
}

// MarkLatest points results/latest to this suite. If that path exists and is not a symbolic link, it is left unchanged.
// MarkLatest does nothing on Windows, where symbolic links need a privilege.
func (s *Store) MarkLatest() error {
	if runtime.GOOS == "windows" {
		return nil
	}
	link := filepath.Join(filepath.Dir(s.Dir), "latest")
	info, err := os.Lstat(link)
	if err == nil && info.Mode()&fs.ModeSymlink == 0 {
		return &CorruptError{File: link, Reason: "is not a symbolic link", Fix: "move it away"}
	}
	tmp := filepath.Join(filepath.Dir(link), tmpName())
	if err := os.Symlink(filepath.Base(s.Dir), tmp); err != nil {
		return err
	}
	return os.Rename(tmp, link)
}
