// SPDX-License-Identifier: Apache-2.0

package store

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/edgebft/edgebft/internal/base/hidden"
	"github.com/edgebft/edgebft/internal/base/proc"
)

// Leftover is a cell that a process did not finish.
type Leftover struct {
	// Dir is the temporary directory. Cell is the cell id, or "" if the process had not yet written the manifest.
	Dir, Cell string
	// Host and PID identify the writing process.
	Host string
	PID  int
	// Foreign is set if the process belongs to another host. Alive is set if the process is still running. A foreign
	// process cannot be checked, so it counts as alive.
	Foreign, Alive bool
}

// Leftovers lists the unfinished cells.
func (s *Store) Leftovers() ([]Leftover, error) {
	entries, err := os.ReadDir(filepath.Join(s.Dir, cellsDir))
	if err != nil {
		if errors.Is(err, fs.ErrNotExist) {
			return nil, nil
		}
		return nil, err
	}
	host, _ := os.Hostname()
	var out []Leftover
	for _, e := range entries {
		l, ok := parseTempName(e.Name())
		if !ok {
			continue
		}
		l.Dir = filepath.Join(s.Dir, cellsDir, e.Name())
		if data, err := os.ReadFile(filepath.Join(l.Dir, ManifestFile)); err == nil {
			if m, err := decodeManifest(data); err == nil {
				l.Cell = m.Cell
			}
		}
		l.checkAlive(e.Name(), host)
		out = append(out, l)
	}
	return out, nil
}

// checkAlive sets Foreign and Alive for the process that created the temporary directory with the given name.
func (l *Leftover) checkAlive(name, host string) {
	l.Foreign = l.PID > 0 && l.Host != host
	if l.PID == os.Getpid() && !l.Foreign {
		_, l.Alive = ownTempDirs.Load(name)
		return
	}
	l.Alive = l.Foreign || proc.Exists(l.PID)
}

// parseTempName extracts the host and PID from a name that tmpName generated.
func parseTempName(name string) (l Leftover, ok bool) {
	rest, ok := strings.CutPrefix(name, tmpPrefix)
	if !ok {
		return l, false
	}
	pid, rest, _ := strings.Cut(rest, "-")
	_, l.Host, _ = strings.Cut(rest, "-")
	l.PID, _ = strconv.Atoi(pid)
	return l, true
}

// RemoveDead removes the unfinished cells of dead processes and returns their number.
func (s *Store) RemoveDead() (int, error) {
	left, err := s.Leftovers()
	if err != nil {
		return 0, err
	}
	removed := 0
	for _, l := range left {
		if l.Alive {
			continue
		}
		if err := os.RemoveAll(l.Dir); err != nil {
			return removed, err
		}
		removed++
	}
	return removed, s.removeDeadTempFiles()
}

// removeDeadTempFiles removes the unfinished derived files (indexes, figures) of dead processes.
func (s *Store) removeDeadTempFiles() error {
	host, _ := os.Hostname()
	dirs := []string{s.Dir, filepath.Join(s.Dir, "figures"), filepath.Join(s.Dir, "tables"), filepath.Dir(s.Dir)}
	for _, dir := range dirs {
		names, err := hidden.Glob(dir, tmpPrefix+"*")
		if err != nil {
			return err
		}
		for _, path := range names {
			l, _ := parseTempName(filepath.Base(path))
			if l.checkAlive(filepath.Base(path), host); l.Alive {
				continue
			}
			if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
		}
	}
	return nil
}
