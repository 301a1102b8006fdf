// SPDX-License-Identifier: Apache-2.0

package scenario

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/edgebft/edgebft/internal/base/bounded"
	"github.com/edgebft/edgebft/internal/base/csvtable"
	"github.com/edgebft/edgebft/internal/base/strict"
)

// isFileName reports whether the value of a scenario key names a file rather than an embedded topology or profile.
func isFileName(key, name string) bool {
	return strings.ContainsAny(name, `/\`) || strings.HasSuffix(name, ".yaml") || strings.HasSuffix(name, ".yml") ||
		key == "topology" && csvtable.IsTable(name)
}

// resolveNameOrFile resolves the name of a topology or CPU profile. If the name refers to a file, it reads that file.
// Otherwise it checks that the name is known.
func (s *Scenario) resolveNameOrFile(c *Catalog, key, name string, known []string, parse func(string, []byte) error) (*File, error) {
	if !isFileName(key, name) {
		var own *File
		if key == "topology" {
			if own = c.Files[name]; own == nil { // files of a recorded scenario come first
				own = c.TopologyFiles[name]
			}
		}
		if own == nil && known != nil && !contains(known, name) {
			if key == "topology" && exists(name) { // if such a file exists, report its format errors first
				if _, err := s.readFile(c, key, name, parse); err != nil {
					return nil, err
				}
			}
			return nil, s.doc.Errorf(key, "unknown name %q%s; a file is written with its path, ./name.yaml", name, strict.Suggest(name, known))
		}
		return own, nil
	}
	return s.readFile(c, key, name, parse)
}

// readFile reads a file that the scenario names. It looks first in c.Files, then relative to the scenario's directory,
// and finally at the path as given.
func (s *Scenario) readFile(c *Catalog, key, name string, parse func(string, []byte) error) (*File, error) {
	table, recorded := key == "topology" && csvtable.IsTable(name), name
	// Include the sites in the recorded name, because each choice of sites from a latency table gives a different
	// topology.
	if table && len(s.Sites) > 0 {
		recorded = fmt.Sprintf("%s %q", name, s.Sites)
	}
	if f := cmp.Or(c.Files[recorded], c.Files[name]); f != nil {
		if parse != nil {
			if err := parse(f.Path, f.Data); err != nil {
				return nil, s.doc.Errorf(key, "%v", err)
			}
		}
		return f, nil
	}
	path := name
	if s.doc != nil && !filepath.IsAbs(name) {
		if relative := filepath.Join(filepath.Dir(s.doc.File), name); exists(relative) {
			path = relative
		}
	}
	maxSize := int64(strict.MaxFile)
	if key == "workload.trace" || table {
		maxSize = bounded.Table
	}
	data, err := bounded.ReadFile(path, maxSize)
	if err != nil {
		if p, ok := errors.AsType[*os.PathError](err); ok {
			err = p.Err
		}
		return nil, s.doc.Errorf(key, "cannot read %s: %v", path, err)
	}
	if key == "topology" {
		if data, err = convertTopology(path, data, s.Sites); err != nil { // the run records the converted topology
			return nil, s.doc.Errorf(key, "%v", err)
		}
	}
	if parse != nil {
		if err := parse(path, data); err != nil {
			return nil, s.doc.Errorf(key, "%v", err)
		}
	}
	return NewFile(recorded, path, data), nil
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
