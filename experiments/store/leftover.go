// SPDX-License-Identifier: Apache-2.0

package store

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/edgebft/edgebft/internal/system/proc"
)

// Leftover is a cell that a process did not finish.
type Leftover struct {
	// Cell is "" if the process had not come to the manifest.
	Dir, Cell string
	// Host and PID name the process that writes it.
	Host string
	PID  int
	// Foreign says that it is a process of another host. Alive says that it still
	// runs, as far as can be seen from here: a foreign one counts as alive.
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
		l, ok := writer(e.Name())
		if !ok {
			continue
		}
		l.Dir = filepath.Join(s.Dir, cellsDir, e.Name())
		if data, err := os.ReadFile(filepath.Join(l.Dir, ManifestFile)); err == nil {
			if m, err := decodeManifest(data); err == nil {
				l.Cell = m.Cell
			}
		}
		l.judge(e.Name(), host)
		out = append(out, l)
	}
	return out, nil
}

// judge finds out whether the process still runs that writes the directory of that name.
func (l *Leftover) judge(name, host string) {
	l.Foreign = l.PID > 0 && l.Host != host
	if l.PID == os.Getpid() && !l.Foreign {
		_, l.Alive = ours.Load(name)
		return
	}
	l.Alive = l.Foreign || proc.Exists(l.PID)
}

// writer reads the name of a temporary directory.
func writer(name string) (l Leftover, ok bool) {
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
	return removed, s.removeFiles()
}

// removeFiles removes unfinished derived files of dead processes.
func (s *Store) removeFiles() error {
	host, _ := os.Hostname()
	for _, dir := range []string{s.Dir, filepath.Join(s.Dir, "figures"), filepath.Dir(s.Dir)} {
		names, err := filepath.Glob(filepath.Join(dir, tmpPrefix+"*"))
		if err != nil {
			return err
		}
		for _, path := range names {
			l, _ := writer(filepath.Base(path))
			if l.judge(filepath.Base(path), host); l.Alive {
				continue
			}
			if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
		}
	}
	return nil
}
