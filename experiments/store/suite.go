// SPDX-License-Identifier: Apache-2.0

package store

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/edgebft/edgebft/experiments/scenario"
)

// Suite is the record of the suite that a store was made from.
type Suite struct {
	// Text is the resolved suite file, with Profile applied. Profile is "" if none was selected.
	Text    []byte
	Profile string
	// Files holds the files that the suite's scenarios refer to.
	Files map[string]*scenario.File
	// Cells holds the ids of the suite's cells and searches, or nil in old records. The ids identify the suite's results
	// even if a later program version expands the suite to different cells.
	Cells []string
	// ModelVersion is the model version of the program that expanded the suite; 0 means the current version.
	ModelVersion int
}

// suiteInputs is the on-disk format of all fields of a Suite except Text.
type suiteInputs struct {
	Schema  int               `json:"schema"`
	Profile string            `json:"profile,omitempty"`
	Files   map[string]string `json:"files"`
	Cells   []string          `json:"cells"`
	// ModelVersion is absent from the files of model version 1.
	ModelVersion int `json:"model_version,omitempty"`
}

// Names of the files that hold a Suite.
const (
	suiteFile  = "suite.resolved.yaml"
	inputsFile = "suite.inputs.json"
)

// WriteSuite records the suite. An earlier version that differs is moved to the directory superseded/. A suite of
// another model version is also kept in its ModelDir, with its figures and report.
func (s *Store) WriteSuite(x Suite) error {
	x.ModelVersion = cmp.Or(x.ModelVersion, scenario.ModelVersion)
	// An unreadable suite is superseded without being archived.
	if old, err := s.ReadSuite(); err == nil && old != nil && old.ModelVersion != x.ModelVersion {
		if err := s.archiveToModelDir(old); err != nil {
			return err
		}
	}
	in := suiteInputs{Schema: 1, Profile: x.Profile, Files: map[string]string{}, Cells: x.Cells}
	if x.ModelVersion > 1 {
		in.ModelVersion = x.ModelVersion
	}
	for name, f := range x.Files {
		in.Files[name] = string(f.Data)
	}
	b, err := json.MarshalIndent(in, "", " ")
	if err != nil {
		return err
	}
	for _, f := range []struct {
		name string
		data []byte
	}{{inputsFile, append(b, '\n')}, {suiteFile, x.Text}} {
		path := filepath.Join(s.Dir, f.name)
		old, err := os.ReadFile(path)
		if err == nil && bytes.Equal(old, f.data) {
			continue
		}
		if err == nil {
			// Another shard may have moved the file already.
			if err := s.supersede(path, f.name); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
		}
		if err := Replace(path, f.data); err != nil {
			return err
		}
	}
	return nil
}

// ReadSuite returns the recorded suite; nil if there is none.
func (s *Store) ReadSuite() (*Suite, error) {
	x := Suite{ModelVersion: 1}
	var err error
	x.Text, err = os.ReadFile(filepath.Join(s.Dir, suiteFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	path := filepath.Join(s.Dir, inputsFile)
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return &x, nil
	}
	if err != nil {
		return nil, err
	}
	var in suiteInputs
	d := json.NewDecoder(bytes.NewReader(data))
	d.DisallowUnknownFields()
	err = d.Decode(&in)
	if err == nil && in.Schema != 1 {
		err = fmt.Errorf("schema %d is not known; this program reads 1", in.Schema)
	}
	if err != nil {
		return nil, &CorruptError{File: path, Reason: err.Error(), Fix: "move it away; the next sweep of the suite writes it again"}
	}
	x.Files, x.Cells, x.Profile = make(map[string]*scenario.File, len(in.Files)), in.Cells, in.Profile
	x.ModelVersion = max(in.ModelVersion, 1)
	for name, text := range in.Files {
		x.Files[name] = scenario.NewFile(name, path, []byte(text))
	}
	return &x, nil
}
