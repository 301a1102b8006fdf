// SPDX-License-Identifier: Apache-2.0

package store

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
)

// Record is a cell that was read back. Its files have been checked.
type Record struct {
	Dir      string
	Manifest *Manifest
	// Result is nil if the run failed before producing a result.
	Result     *result.Result
	fileHashes map[string]string
}

// State returns the state of the cell.
func (r *Record) State() result.State { return result.State(r.Manifest.State) }

// Has reports whether the cell has a file of that name.
func (r *Record) Has(name string) bool { return r.fileHashes[name] != "" }

// Files returns the hash of every file by its name.
func (r *Record) Files() map[string]string { return r.fileHashes }

// Read returns a file of the cell after checking its hash.
func (r *Record) Read(name string) ([]byte, error) {
	sum := r.fileHashes[name]
	if sum == "" {
		return nil, &CorruptError{File: filepath.Join(r.Dir, name), Reason: "the cell has no such file", Fix: "run the cell again with --rerun, recording it"}
	}
	return readAndVerify(r.Dir, name, sum)
}

// Load returns the rows of the cell's file load.csv.zst; nil if the cell has none.
func (r *Record) Load() ([]result.LoadRow, error) {
	if !r.Has(LoadFile) {
		return nil, nil
	}
	return decodeFile(r, LoadFile, result.DecodeLoad)
}

// Timeline returns the rows of the cell's file timeline.csv.zst; nil if the cell has none.
func (r *Record) Timeline() ([]result.ReplicaRow, error) {
	if !r.Has(TimelineFile) {
		return nil, nil
	}
	return decodeFile(r, TimelineFile, result.DecodeTimeline)
}

// Latency returns the histograms of the measured window in latency.hlog, one per class of operations; nil if the cell
// has none.
func (r *Record) Latency() ([]result.Interval, error) {
	if !r.Has(HLogFile) {
		return nil, nil
	}
	return decodeFile(r, HLogFile, result.ReadWindow)
}

// Scenario returns the recorded scenario, resolved again with the files that it ran with.
func (r *Record) Scenario(c *scenario.Catalog) (*scenario.Scenario, error) {
	file := filepath.Join(r.Dir, ManifestFile)
	s, err := scenario.Parse(file, r.Manifest.Scenario, scenario.AsRecorded)
	if err != nil {
		return nil, err
	}
	catalog := *c
	catalog.Files = map[string]*scenario.File{}
	for input, name := range map[string]string{TopologyInput: s.Topology, CostsInput: s.Costs, TraceInput: s.Workload.Trace} {
		if !r.Has(input) {
			continue
		}
		data, err := r.Read(input)
		if err != nil {
			return nil, err
		}
		catalog.Files[name] = scenario.NewFile(name, filepath.Join(r.Dir, input), data)
	}
	if err := s.Resolve(&catalog); err != nil {
		return nil, err
	}
	version := r.Manifest.ModelVersion
	if h := s.HashAt(version); h != r.Manifest.ConfigHash {
		if !r.matchesModelVersion(scenario.ModelVersion) {
			return nil, &CorruptError{
				File: file, Fix: "check out revision " + r.Manifest.Revision.String(),
				Reason: fmt.Sprintf("was recorded with model version %d, whose topology or profiles differ from those of version %d", version, scenario.ModelVersion),
			}
		}
		return nil, &CorruptError{File: file, Reason: fmt.Sprintf("the scenario now hashes to %.12s, not %.12s: a file it names, a default or an option has changed", h, r.Manifest.ConfigHash), Fix: "check out revision " + r.Manifest.Revision.String()}
	}
	return s, nil
}

func decodeFile[T any](r *Record, name string, decode func([]byte) (T, error)) (T, error) {
	var zero T
	data, err := r.Read(name)
	if err != nil {
		return zero, err
	}
	v, err := decode(data)
	if err != nil {
		return zero, newCorruptError(filepath.Join(r.Dir, name), err.Error())
	}
	return v, nil
}

func newCorruptError(file, reason string) error {
	return &CorruptError{File: file, Reason: reason, Fix: "move its cell away, or run the sweep with --rerun corrupt, which keeps it in superseded/"}
}

func readAndVerify(dir, name, sum string) ([]byte, error) {
	path := filepath.Join(dir, filepath.FromSlash(name))
	data, err := os.ReadFile(path)
	if err != nil {
		if errors.Is(err, fs.ErrNotExist) {
			return nil, newCorruptError(path, "is missing, but listed in "+SumsFile)
		}
		return nil, fmt.Errorf("result store: %w", err)
	}
	if got := sha256.Sum256(data); hex.EncodeToString(got[:]) != sum {
		return nil, newCorruptError(path, fmt.Sprintf("is corrupt or was changed: its SHA-256 (%d bytes) does not match %s", len(data), SumsFile))
	}
	return data, nil
}

// cachedRecord is a record with the identity of the directory that it was read from.
type cachedRecord struct {
	dirInfo fs.FileInfo
	record  *Record
}

// Read returns a recorded cell, or fs.ErrNotExist. A Store reads and verifies each cell only once, because a cell's
// directory is immutable: it can only be replaced as a whole.
func (s *Store) Read(id string) (*Record, error) {
	dir := s.CellDir(id)
	for {
		info, err := os.Stat(dir)
		if err != nil {
			return nil, err
		}
		if k, ok := s.recordCache.Load(id); ok {
			if k := k.(cachedRecord); os.SameFile(k.dirInfo, info) && k.dirInfo.ModTime().Equal(info.ModTime()) {
				return k.record, nil
			}
		}
		r, err := ReadCell(dir)
		if err == nil {
			s.recordCache.Store(id, cachedRecord{info, r})
			return r, nil
		}
		// Retry if another process moved the directory during the read.
		if now, e := os.Stat(dir); e == nil && os.SameFile(info, now) {
			return nil, err
		}
	}
}

// ReadCell reads a cell from its directory and checks every file of it.
func ReadCell(dir string) (*Record, error) {
	if _, err := os.Stat(dir); err != nil {
		return nil, err
	}
	sums, err := readChecksums(dir)
	if err != nil {
		return nil, err
	}
	r := &Record{Dir: dir, fileHashes: sums}
	for _, name := range []string{ManifestFile, SummaryFile} {
		if name == SummaryFile && !r.Has(name) {
			continue
		}
		data, err := r.Read(name)
		if err != nil {
			return nil, err
		}
		path := filepath.Join(dir, name)
		if name == ManifestFile {
			r.Manifest, err = decodeManifest(data)
		} else {
			r.Result, err = result.Decode(data)
		}
		if err != nil {
			return nil, newCorruptError(path, err.Error())
		}
	}
	if id := filepath.Base(dir); isCellID(id) && id != r.Manifest.Cell {
		return nil, newCorruptError(filepath.Join(dir, ManifestFile), fmt.Sprintf("describes cell %s", r.Manifest.Cell))
	}
	for name := range sums {
		if name == ManifestFile || name == SummaryFile {
			continue
		}
		if _, err := r.Read(name); err != nil {
			return nil, err
		}
	}
	return r, nil
}

func readChecksums(dir string) (map[string]string, error) {
	path := filepath.Join(dir, SumsFile)
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, newCorruptError(path, "is missing, so the cell is not complete")
	}
	if err != nil {
		return nil, fmt.Errorf("result store: %w", err)
	}
	sums := make(map[string]string)
	if len(data) > 0 && data[len(data)-1] != '\n' {
		return nil, newCorruptError(path, "is truncated")
	}
	sc := bufio.NewScanner(bytes.NewReader(data))
	for line := 1; sc.Scan(); line++ {
		sum, name, ok := strings.Cut(sc.Text(), "  ")
		if b, err := hex.DecodeString(sum); !ok || err != nil || len(b) != sha256.Size || !filepath.IsLocal(name) {
			return nil, newCorruptError(path, fmt.Sprintf("line %d is not a hash and a name", line))
		}
		sums[name] = sum
	}
	if err := sc.Err(); err != nil {
		return nil, newCorruptError(path, err.Error())
	}
	if sums[ManifestFile] == "" {
		return nil, newCorruptError(path, "does not list "+ManifestFile)
	}
	return sums, nil
}

// Records returns every recorded cell in ascending order of id.
func (s *Store) Records() ([]*Record, error) {
	ids, err := s.cellIDs()
	if err != nil {
		return nil, err
	}
	out := make([]*Record, len(ids))
	var g errgroup.Group
	g.SetLimit(runtime.GOMAXPROCS(0))
	for i, id := range ids {
		g.Go(func() error {
			r, err := s.Read(id)
			if errors.Is(err, fs.ErrNotExist) { // moved away since it was listed
				return nil
			}
			out[i] = r
			return err
		})
	}
	if err := g.Wait(); err != nil {
		return nil, err
	}
	return slices.DeleteFunc(out, func(r *Record) bool { return r == nil }), nil
}

// Status is the human-readable status of a cell in the store.
type Status string

// Statuses in addition to the values of result.State.
const (
	Missing Status = "missing"
	Corrupt Status = "corrupt"
	Stale   Status = "stale"
)

// CellStatus is the status of one cell of a suite in the store.
type CellStatus struct {
	ID     string
	Status Status
	Reason string
	// Stale is set if code that the result depends on has changed. In that case a Status of "ok" becomes "stale", and any
	// other Status is kept.
	Stale  bool
	Record *Record
}

// Status looks up a cell. configHash is the full hash of the cell's scenario (scenario.Scenario.Hash). revision
// identifies the current code; results of any other revision are stale.
func (s *Store) Status(id, configHash string, revision Revision) (CellStatus, error) {
	return s.StatusIn(id, configHash, &Environment{Revision: revision})
}

// StatusIn is like Status, but uses env.Current to decide whether a result is stale.
func (s *Store) StatusIn(id, configHash string, env *Environment) (CellStatus, error) {
	c := CellStatus{ID: id}
	r, err := s.Read(id)
	var corruptErr *CorruptError
	switch {
	case errors.Is(err, fs.ErrNotExist):
		c.Status = Missing
		return c, nil
	case errors.As(err, &corruptErr):
		c.Status, c.Reason = Corrupt, err.Error()
		return c, nil
	case err != nil:
		return c, err
	}
	if r.Manifest.ConfigHash != configHash {
		return c, newCorruptError(filepath.Join(r.Dir, ManifestFile), fmt.Sprintf("the cell id matches this suite, but its configuration hash is %.16s..., not %.16s...", r.Manifest.ConfigHash, configHash))
	}
	c.Record, c.Status, c.Reason = r, Status(r.Manifest.State), r.Manifest.Reason
	if !env.Current(r.Manifest) {
		c.Stale = true
		if c.Status == Status(result.OK) {
			c.Status = Stale
			c.Reason = fmt.Sprintf("recorded with revision %s, now %s", r.Manifest.Revision, env.Revision)
		}
	}
	return c, nil
}
