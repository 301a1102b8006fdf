// SPDX-License-Identifier: Apache-2.0

package store

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"slices"

	"github.com/edgebft/edgebft/experiments/scenario"
)

// MergeReport is the result of a merge.
type MergeReport struct {
	// The field Added lists the cells that were copied. The field Same lists the cells that are equal in both stores
	// (ignoring the wall-clock times of simulations), or that were stopped at the CPU limit in the source store.
	Added []string `json:"added"`
	Same  []string `json:"same"`
	// Conflicts are cells that both stores have, with different outcomes. Merge changes neither copy.
	Conflicts []Conflict `json:"conflicts"`
	// SuitesDiffer is set if the stores come from different suites. The destination keeps its own suite.
	SuitesDiffer bool `json:"suites_differ"`
}

// Conflict is a cell that two stores disagree on.
type Conflict struct {
	Cell   string `json:"cell"`
	Here   string `json:"here"`
	There  string `json:"there"`
	Reason string `json:"reason"`
}

// mergeSuite copies the other store's suite into s if s has none, and reports whether the two suites differ.
func (s *Store) mergeSuite(from *Store) (differ bool, err error) {
	for version := 1; version <= scenario.ModelVersion; version++ { // copy the suites of other model versions
		other, err := At(from.ModelDir(version)).ReadSuite()
		if err == nil && other != nil {
			err = s.addModelDir(other)
		}
		if err != nil {
			return false, err
		}
	}
	theirs, err := from.ReadSuite()
	if err != nil || theirs == nil {
		return false, err
	}
	ours, err := s.ReadSuite()
	switch {
	case err != nil:
		return false, err
	case ours == nil:
		return false, s.WriteSuite(*theirs)
	case ours.ModelVersion != theirs.ModelVersion && from.hasModelVersion(theirs.ModelVersion):
		return true, s.addModelDir(theirs)
	}
	return !reflect.DeepEqual(comparableContents(ours), comparableContents(theirs)), nil
}

// comparableContents returns the parts of a suite that decide whether two stores come from the same suite.
func comparableContents(x *Suite) (out suiteInputs) {
	out.Files, out.Cells = map[string]string{suiteFile: string(x.Text)}, x.Cells
	for name, f := range x.Files {
		out.Files[name] = string(f.Data)
	}
	return out
}

// IsStore reports whether a directory holds results of one suite.
func IsStore(dir string) bool {
	info, err := os.Stat(filepath.Join(dir, cellsDir))
	return err == nil && info.IsDir()
}

// Below returns the names of the suites with results in a directory such as results/,
// in ascending order. Links such as latest are left out.
func Below(root string) ([]string, error) {
	entries, err := os.ReadDir(root)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, e := range entries {
		if e.IsDir() && IsStore(filepath.Join(root, e.Name())) {
			names = append(names, e.Name())
		}
	}
	return names, nil
}

// Merge adds the cells of another store: the set union by cell id. It replaces only cells that were stopped at the CPU
// limit, and is idempotent. If s has no suite, Merge copies the other store's suite, because figures cannot be drawn
// without it.
func (s *Store) Merge(from *Store) (*MergeReport, error) {
	ids, err := from.cellIDs()
	if err != nil {
		return nil, err
	}
	rep := MergeReport{Added: []string{}, Same: []string{}, Conflicts: []Conflict{}}
	if rep.SuitesDiffer, err = s.mergeSuite(from); err != nil {
		return nil, err
	}
	for _, id := range ids {
		there, err := from.Read(id)
		if err != nil {
			return &rep, err
		}
		here, err := s.Read(id)
		if err == nil && here.Stopped() && !there.Stopped() {
			if err = s.supersede(here.Dir, id); err == nil {
				err = fs.ErrNotExist
			}
		}
		if errors.Is(err, fs.ErrNotExist) {
			if err = s.copyCell(there); err == nil {
				rep.Added = append(rep.Added, id)
				continue
			}
			if errors.Is(err, ErrExists) { // another process has just added it
				here, err = s.Read(id)
			}
		}
		if err != nil {
			return &rep, err
		}
		if reason := conflictReason(here, there); reason != "" {
			rep.Conflicts = append(rep.Conflicts, Conflict{id, here.Dir, there.Dir, reason})
			continue
		}
		rep.Same = append(rep.Same, id)
	}
	return &rep, nil
}

// Adopt copies a cell of another store into s, unless s already has that cell.
func (s *Store) Adopt(r *Record) error {
	if _, err := os.Stat(s.CellDir(r.Manifest.Cell)); err == nil {
		return nil
	}
	if err := s.copyCell(r); !errors.Is(err, ErrExists) {
		return err
	}
	return nil
}

// conflictReason describes the difference between two records of one cell, or returns "" if they agree.
func conflictReason(a, b *Record) string {
	ma, mb := a.Manifest, b.Manifest
	switch {
	case ma.ConfigHash != mb.ConfigHash:
		return "the configuration hashes differ"
	case b.Stopped(): // a cell that was stopped at the CPU limit has no outcome that could conflict
		return ""
	case ma.State != mb.State:
		return fmt.Sprintf("states %s and %s", ma.State, mb.State)
	case ma.Mode == "sim" && ma.TraceHash != mb.TraceHash:
		return fmt.Sprintf("trace hashes %.12s and %.12s (revisions %s and %s)", ma.TraceHash, mb.TraceHash, ma.Revision, mb.Revision)
	}
	if ma.Mode == "sim" {
		// Compare only indexColumns, because records of earlier releases lack the values of trailingColumns.
		if slices.ContainsFunc(indexColumns, func(c indexColumn) bool { return c.value(a) != c.value(b) }) {
			return "the summaries differ"
		}
		return ""
	}
	if len(a.fileHashes) != len(b.fileHashes) {
		return "different files"
	}
	for name, sum := range a.fileHashes {
		if b.fileHashes[name] != sum {
			return name + " differs"
		}
	}
	return ""
}

func (s *Store) copyCell(r *Record) error {
	m := *r.Manifest
	p, err := s.Begin(&m)
	if err != nil {
		return err
	}
	for name := range r.fileHashes {
		data, err := r.Read(name)
		if err == nil {
			err = p.write(name, data)
		}
		if err != nil {
			return errors.Join(err, p.Abort())
		}
	}
	err = writeChecksumsAndSync(p.dir)
	if err == nil {
		err = p.moveIntoPlace()
	}
	if err != nil {
		err = errors.Join(err, p.Abort())
	}
	ownTempDirs.Delete(filepath.Base(p.dir))
	return err
}
