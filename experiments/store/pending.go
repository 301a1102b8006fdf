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
	"github.com/edgebft/edgebft/internal/base/disk"
	"github.com/edgebft/edgebft/internal/base/hidden"
)

// Pending is a cell that is being written.
type Pending struct {
	store    *Store
	dir      string
	Manifest *Manifest
}

// Begin starts writing a cell: it creates a temporary directory with a manifest in state "running".
func (s *Store) Begin(m *Manifest) (*Pending, error) {
	if !isCellID(m.Cell) {
		return nil, fmt.Errorf("result store: %q is not a cell id", m.Cell)
	}
	m.State, m.Reason = "running", ""
	m.StartUTC = s.Now().UTC().Format(time.RFC3339Nano)
	m.PID = os.Getpid()
	m.HostName, _ = os.Hostname()
	p := &Pending{store: s, dir: filepath.Join(s.Dir, cellsDir, tmpName()), Manifest: m}
	if err := os.Mkdir(p.dir, 0o755); err != nil {
		return nil, wrapError(err)
	}
	ownTempDirs.Store(filepath.Base(p.dir), true)
	err := p.write(ManifestFile, m.encode())
	// Copy the input files into the cell, because the originals may change.
	for name, f := range m.inputFiles {
		if f != nil && err == nil {
			err = p.write(name, f.Data)
		}
	}
	if err != nil {
		return nil, errors.Join(err, p.Abort())
	}
	return p, nil
}

// ownTempDirs holds the names of the temporary directories that this process created. The name alone does not prove
// ownership: in a container, an earlier process may have had the same PID and host name.
var ownTempDirs sync.Map

// tmpName returns a unique name for a temporary file or directory. The name includes the PID and the host, because a
// cell's temporary directory is created shortly before the manifest that identifies the writer.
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
		return wrapError(err)
	}
	if err := os.WriteFile(path, data, 0o644); err != nil {
		return wrapError(err)
	}
	return nil
}

// Abort removes the temporary directory.
func (p *Pending) Abort() error {
	ownTempDirs.Delete(filepath.Base(p.dir))
	return os.RemoveAll(p.dir)
}

// Commit writes the outcome with its final state and moves the cell into place. out may be nil if the run itself
// failed. If the cell exists and replace is set, the old version is moved to superseded/. If replace is not set, Commit
// discards the new version and returns ErrExists. After any other error the cell is not recorded, and its temporary
// files are removed.
func (p *Pending) Commit(out *result.Outcome, state result.State, reason string, replace bool) error {
	err := p.commit(out, state, reason, replace)
	if err != nil {
		err = errors.Join(err, p.Abort())
	}
	ownTempDirs.Delete(filepath.Base(p.dir))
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
	// Replace the manifest atomically, because another process may read it at any time.
	if err := Replace(filepath.Join(p.dir, ManifestFile), m.encode()); err != nil {
		return wrapError(err)
	}
	if err := writeChecksumsAndSync(p.dir); err != nil {
		return err
	}
	final := p.store.CellDir(m.Cell)
	if _, err := os.Lstat(final); err == nil {
		if !replace {
			return ErrExists
		}
		// ErrNotExist is harmless: another process is replacing the same cell.
		if err := p.store.supersede(final, m.Cell); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return p.moveIntoPlace()
}

// moveIntoPlace renames the finished directory to its final name. If another process has recorded the cell in the
// meantime, it keeps that cell and returns ErrExists.
func (p *Pending) moveIntoPlace() error {
	final := p.store.CellDir(p.Manifest.Cell)
	if err := disk.Rename(p.dir, final); err != nil {
		// Windows reports an existing directory as "access denied".
		if info, statErr := os.Lstat(final); errors.Is(err, fs.ErrExist) || statErr == nil && info.IsDir() {
			return ErrExists
		}
		return wrapError(err)
	}
	return syncDir(filepath.Dir(final))
}

func (p *Pending) writeOutcome(out *result.Outcome) error {
	if out.Result != nil {
		// The summary omits wall-clock times, because the manifest records the run time.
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

// supersede moves a file or directory to superseded/, under an unused name.
func (s *Store) supersede(path, name string) error {
	dir := filepath.Join(s.Dir, supersededDir)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return wrapError(err)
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
		return wrapError(err)
	}
	return syncDir(dir)
}

// writeChecksumsAndSync writes SHA256SUMS over every file below dir and makes all of it durable.
func writeChecksumsAndSync(dir string) error {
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
		return wrapError(err)
	}
	sort.Strings(names)
	var sums strings.Builder
	for _, name := range names {
		path := filepath.Join(dir, filepath.FromSlash(name))
		data, err := os.ReadFile(path)
		if err != nil {
			return wrapError(err)
		}
		fmt.Fprintf(&sums, "%x  %s\n", sha256.Sum256(data), name)
		if err := syncFile(path); err != nil {
			return err
		}
	}
	path := filepath.Join(dir, SumsFile)
	if err := os.WriteFile(path, []byte(sums.String()), 0o644); err != nil {
		return wrapError(err)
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
		return wrapError(err)
	}
	if err := errors.Join(f.Sync(), f.Close()); err != nil {
		return wrapError(err)
	}
	return nil
}

func syncDir(path string) error {
	if err := disk.SyncDir(path); err != nil {
		return wrapError(err)
	}
	return nil
}

// Replace atomically writes a derived file (index, figure, report), so that readers never see partial content.
func Replace(path string, data []byte) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return wrapError(err)
	}
	o := disk.AtomicOptions{Perm: 0o644, TempName: tmpName(), NoSync: true}
	if err := disk.WriteAtomic(path, o, disk.Bytes(data)); err != nil {
		return wrapError(err)
	}
	return nil
}
