// SPDX-License-Identifier: Apache-2.0

package store

import (
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sort"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/internal/system/disk"
	"github.com/edgebft/edgebft/internal/system/hidden"
)

// Pending is a cell that is being written.
type Pending struct {
	store    *Store
	dir      string
	Manifest *Manifest
}

// Begin starts a cell: a directory of its own with a manifest in state running.
func (s *Store) Begin(m *Manifest) (*Pending, error) {
	if !isID(m.Cell) {
		return nil, fmt.Errorf("result store: %q is not a cell id", m.Cell)
	}
	m.State, m.Reason = "running", ""
	m.StartUTC = s.Now().UTC().Format(time.RFC3339Nano)
	m.PID = os.Getpid()
	m.HostName, _ = os.Hostname()
	p := &Pending{store: s, dir: filepath.Join(s.Dir, cellsDir, tmpName()), Manifest: m}
	if err := os.Mkdir(p.dir, 0o755); err != nil {
		return nil, failed(err)
	}
	ours.Store(filepath.Base(p.dir), true)
	err := p.write(ManifestFile, m.encode())
	// The input files are kept with the results, because they may change.
	for name, f := range m.inputs {
		if f != nil && err == nil {
			err = p.write(name, f.Data)
		}
	}
	if err != nil {
		return nil, errors.Join(err, p.Abort())
	}
	return p, nil
}

// ours are the names in tmpName that this process has made. In a container an earlier process may have had the
// same number and host name.
var ours sync.Map

// tmpName returns a free name for something unfinished. It contains process and host, because the directory
// exists a moment before its manifest.
func tmpName() string {
	var r [16]byte
	_, _ = rand.Read(r[:]) // never fails
	host, _ := os.Hostname()
	return fmt.Sprintf("%s%d-%x-%s", tmpPrefix, os.Getpid(), r, host)
}

// Dir is the temporary directory; files written there become part of the cell.
func (p *Pending) Dir() string { return p.dir }

func (p *Pending) write(name string, data []byte) error {
	if !filepath.IsLocal(name) {
		return fmt.Errorf("result store: %q is not a name inside the cell", name)
	}
	path := filepath.Join(p.dir, filepath.FromSlash(name))
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return failed(err)
	}
	if err := os.WriteFile(path, data, 0o644); err != nil {
		return failed(err)
	}
	return nil
}

// Abort removes the temporary directory.
func (p *Pending) Abort() error {
	ours.Delete(filepath.Base(p.dir))
	return os.RemoveAll(p.dir)
}

// Commit writes the outcome with its final state and moves the cell into place.
// out may be nil when the run itself failed. With replace an earlier version of
// the cell is moved to superseded; without, an earlier version is ErrExists and
// the new one is thrown away. After any other error the cell is not recorded, and nothing
// of it is left that would fill a disk.
func (p *Pending) Commit(out *result.Outcome, state result.State, reason string, replace bool) error {
	err := p.commit(out, state, reason, replace)
	if err != nil {
		err = errors.Join(err, p.Abort())
	}
	ours.Delete(filepath.Base(p.dir))
	return err
}

func (p *Pending) commit(out *result.Outcome, state result.State, reason string, replace bool) error {
	m := p.Manifest
	m.State, m.Reason, m.ExitCode = string(state), reason, state.Code()
	if state == result.Invalid && out != nil && out.Result != nil && !out.Result.Validity.Valid {
		m.ExitCode = out.Result.ExitCode()
	}
	end := p.store.Now()
	m.EndUTC = end.UTC().Format(time.RFC3339Nano)
	if start, err := time.Parse(time.RFC3339Nano, m.StartUTC); err == nil {
		m.WallNS = int64(end.UTC().Sub(start))
	}
	if out != nil {
		m.Machines = out.Machines
		if r := out.Result; r != nil && r.Real != nil && r.Real.Links != "" {
			m.Emulation = r.Real.Links
		}
		if err := p.writeOutcome(out); err != nil {
			return err
		}
	}
	// The file is never truncated: another process may read it at any time.
	if err := Replace(filepath.Join(p.dir, ManifestFile), m.encode()); err != nil {
		return failed(err)
	}
	if err := seal(p.dir); err != nil {
		return err
	}
	final := p.store.CellDir(m.Cell)
	if _, err := os.Lstat(final); err == nil {
		if !replace {
			return ErrExists
		}
		// An error because the file is gone does not matter: another process replaces it, too.
		if err := p.store.supersede(final, m.Cell); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return p.place()
}

// place moves the finished directory to its name. A cell that another process put there
// in the meantime stays, and is ErrExists.
func (p *Pending) place() error {
	final := p.store.CellDir(p.Manifest.Cell)
	if err := disk.Rename(p.dir, final); err != nil {
		// Windows reports an existing directory as a denied access.
		if info, missing := os.Lstat(final); errors.Is(err, fs.ErrExist) || missing == nil && info.IsDir() {
			return ErrExists
		}
		return failed(err)
	}
	return syncDir(filepath.Dir(final))
}

func (p *Pending) writeOutcome(out *result.Outcome) error {
	if out.Result != nil {
		// The run time is in the manifest.
		b, err := out.Result.WithoutWallTimes().Encode()
		if err != nil {
			return err
		}
		if err := p.write(SummaryFile, b); err != nil {
			return err
		}
		if out.Result.Sim != nil {
			p.Manifest.TraceHash = out.Result.Sim.TraceHash
		}
	}
	if out.Load != nil {
		b, err := result.EncodeLoad(out.Load.Rows)
		if err != nil {
			return err
		}
		if err := errors.Join(p.write(LoadFile, b), p.write(HLogFile, out.Load.HLog)); err != nil {
			return err
		}
	}
	if out.Timeline != nil {
		b, err := result.EncodeTimeline(out.Timeline)
		if err != nil {
			return err
		}
		if err := p.write(TimelineFile, b); err != nil {
			return err
		}
	}
	for _, a := range out.Attachments {
		if err := p.write(a.Name, a.Data); err != nil {
			return err
		}
	}
	return nil
}

// supersede moves a file or directory away under a name that is free.
func (s *Store) supersede(path, name string) error {
	dir := filepath.Join(s.Dir, supersededDir)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return failed(err)
	}
	base := filepath.Join(dir, name+"-"+s.Now().UTC().Format("20060102T150405Z"))
	to := base
	for i := 2; ; i++ {
		if _, err := os.Lstat(to); errors.Is(err, fs.ErrNotExist) {
			break
		}
		to = base + "-" + strconv.Itoa(i)
	}
	if err := disk.Rename(path, to); err != nil {
		return failed(err)
	}
	return syncDir(dir)
}

// seal writes SHA256SUMS over every file below dir and makes all of it durable.
func seal(dir string) error {
	var names []string
	var dirs []string
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() {
			dirs = append(dirs, path)
			return nil
		}
		rel, err := filepath.Rel(dir, path)
		if err != nil {
			return err
		}
		if rel != SumsFile && !hidden.IsMetadata(rel) {
			names = append(names, filepath.ToSlash(rel))
		}
		return nil
	})
	if err != nil {
		return failed(err)
	}
	sort.Strings(names)
	var sums strings.Builder
	for _, name := range names {
		path := filepath.Join(dir, filepath.FromSlash(name))
		data, err := os.ReadFile(path)
		if err != nil {
			return failed(err)
		}
		fmt.Fprintf(&sums, "%x  %s\n", sha256.Sum256(data), name)
		if err := syncFile(path); err != nil {
			return err
		}
	}
	path := filepath.Join(dir, SumsFile)
	if err := os.WriteFile(path, []byte(sums.String()), 0o644); err != nil {
		return failed(err)
	}
	if err := syncFile(path); err != nil {
		return err
	}
	for i := len(dirs) - 1; i >= 0; i-- {
		if err := syncDir(dirs[i]); err != nil {
			return err
		}
	}
	return nil
}

func syncFile(path string) error {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return failed(err)
	}
	if err := errors.Join(f.Sync(), f.Close()); err != nil {
		return failed(err)
	}
	return nil
}

func syncDir(path string) error {
	if err := disk.SyncDir(path); err != nil {
		return failed(err)
	}
	return nil
}

// Replace writes a derived file (index, figure, report) so that readers see the
// old or the new content and never a part.
func Replace(path string, data []byte) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return failed(err)
	}
	o := disk.AtomicOptions{Perm: 0o644, TempName: tmpName(), NoSync: true}
	if err := disk.WriteAtomic(path, o, disk.Bytes(data)); err != nil {
		return failed(err)
	}
	return nil
}
