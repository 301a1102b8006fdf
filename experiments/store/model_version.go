// SPDX-License-Identifier: Apache-2.0

package store

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/strict"
)

// usesModel reports whether the recorded scenario was simulated or ran on shaped links.
func (m *Manifest) usesModel() bool {
	var recorded struct {
		Topology string
		Faults   []struct{ Jitter string }
	}
	if json.Unmarshal(m.Scenario, &recorded) != nil {
		return false
	}
	s := scenario.Scenario{Mode: m.Mode, Topology: recorded.Topology}
	for _, f := range recorded.Faults {
		if jitter, err := time.ParseDuration(f.Jitter); err == nil {
			s.Faults = append(s.Faults, scenario.Fault{Jitter: strict.Duration(jitter)})
		}
	}
	return s.ModelVersion() > 0
}

// matchesModelVersion reports whether a record may be combined with results of a model version.
func (r *Record) matchesModelVersion(version int) bool {
	return r.Manifest.ModelVersion == 0 || r.Manifest.ModelVersion == version
}

// SplitByModel separates the records of the directory's current model version from the records of other versions. The
// current version is the suite's version or, without a suite, the newest version in the records. Records that do not
// depend on the model are always current.
func (s *Store) SplitByModel(records []*Record) (current []*Record, others map[int][]*Record) {
	version := 0
	for _, r := range records {
		version = max(version, r.Manifest.ModelVersion)
	}
	if x, err := s.ReadSuite(); err == nil && x != nil { // commands that need the suite report the error
		version = x.ModelVersion
	}
	others = map[int][]*Record{}
	for _, r := range records {
		if r.matchesModelVersion(version) {
			current = append(current, r)
		} else {
			others[r.Manifest.ModelVersion] = append(others[r.Manifest.ModelVersion], r)
		}
	}
	return current, others
}

// Readable returns the recorded cells, skipping unreadable ones. It is meant for notices, which should appear even if a
// cell is corrupt. For results use Records, which reports corrupt cells.
func (s *Store) Readable() []*Record {
	ids, _ := s.cellIDs()
	var records []*Record
	for _, id := range ids {
		if r, err := s.Read(id); err == nil {
			records = append(records, r)
		}
	}
	return records
}

func (s *Store) hasModelVersion(version int) bool {
	return slices.ContainsFunc(s.Readable(), func(r *Record) bool { return r.Manifest.ModelVersion == version })
}

// ModelDir returns the result directory that shows this store's cells of another model version. That directory has its
// own suite and figures, and shares the cells through a symbolic link.
func (s *Store) ModelDir(version int) string {
	return filepath.Join(s.Dir, "model-"+strconv.Itoa(version))
}

// addModelDir creates the ModelDir of a suite unless it exists. Several shards may do so at the same time.
func (s *Store) addModelDir(x *Suite) (err error) {
	dir, tmp := s.ModelDir(x.ModelVersion), filepath.Join(s.Dir, tmpName())
	if err := os.Mkdir(tmp, 0o755); err != nil {
		return wrapError(err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(tmp)) }()
	if err := os.Symlink(filepath.Join("..", cellsDir), filepath.Join(tmp, cellsDir)); err != nil {
		return wrapError(fmt.Errorf("keeping the results of another model version needs a symbolic link "+
			"(on Windows, enable Developer Mode or use another --results directory): %w", err))
	}
	if err := At(tmp).WriteSuite(*x); err != nil {
		return err
	}
	if err := os.Rename(tmp, dir); err != nil && !IsStore(dir) {
		return wrapError(err)
	}
	return syncDir(s.Dir)
}

// archiveToModelDir moves a suite's figures, reports and indexes to the suite's ModelDir. It is called before a suite
// of another model version takes over the directory.
func (s *Store) archiveToModelDir(x *Suite) error {
	if !s.hasModelVersion(x.ModelVersion) {
		return nil
	}
	if err := s.addModelDir(x); err != nil {
		return err
	}
	for _, name := range []string{"figures", "tables", "report.html", "ARTIFACT.md", "index.csv", "index.bench"} {
		from, to := filepath.Join(s.Dir, name), filepath.Join(s.ModelDir(x.ModelVersion), name)
		_, err := os.Lstat(to)
		if err == nil {
			err = s.supersede(from, name)
		} else {
			err = os.Rename(from, to)
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}
