// SPDX-License-Identifier: Apache-2.0

package thing

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/edgebft/edgebft/internal/system/disk"
	"github.com/edgebft/edgebft/workloads/market"
)

// suffix of the files, whose names are the hashes of their bytes.
const suffix = ".td.json"

// block is what a file takes on a disk at least, in bytes.
const block = 4096

// Store keeps descriptions in a directory of its own.
type Store struct {
	dir   string
	limit int64

	mu    sync.Mutex
	files map[market.Hash]entry
	size  int64
}

type entry struct {
	size int64
	at   time.Time
}

// ErrFull says that there is no room, and nothing that could go.
var ErrFull = errors.New("the description store is full")

// Open returns the store in a directory, which it makes if need be. limit is in bytes.
func Open(dir string, limit int64) (*Store, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	s := &Store{dir: dir, limit: limit, files: make(map[market.Hash]entry)}
	list, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	for _, f := range list {
		name, ours := strings.CutSuffix(f.Name(), suffix)
		b, err := hex.DecodeString(name)
		if !ours || err != nil || len(b) != len(market.Hash{}) {
			continue
		}
		info, err := f.Info()
		if err != nil {
			return nil, err
		}
		s.add(market.Hash(b), entry{room(info.Size()), info.ModTime()})
	}
	return s, nil
}

func room(size int64) int64 { return (size + block - 1) / block * block }

func (s *Store) add(h market.Hash, e entry) {
	s.files[h] = e
	s.size += e.size
}

func (s *Store) path(h market.Hash) string {
	return filepath.Join(s.dir, hex.EncodeToString(h[:])+suffix)
}

// Put keeps a description under its hash. If there is no room, older ones go whose hash nobody uses.
func (s *Store) Put(b []byte, now time.Time, used func() map[market.Hash]bool) (h market.Hash, err error) {
	h = sha256.Sum256(b)
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, ok := s.files[h]; ok {
		return h, nil
	}
	e := entry{room(int64(len(b))), now}
	if s.size+e.size > s.limit {
		if err := s.clear(e.size, used()); err != nil {
			return h, err
		}
	}
	if err := disk.Replace(s.path(h), b); err != nil {
		return h, err
	}
	s.add(h, e)
	return h, nil
}

// clear makes room, and a little more than asked for, since it takes a look at everything.
func (s *Store) clear(size int64, used map[market.Hash]bool) error {
	var idle []market.Hash
	for h := range s.files {
		if !used[h] {
			idle = append(idle, h)
		}
	}
	slices.SortFunc(idle, func(a, b market.Hash) int {
		return cmp.Or(s.files[a].at.Compare(s.files[b].at), strings.Compare(string(a[:]), string(b[:])))
	})
	for _, h := range idle {
		if s.size+size <= s.limit-s.limit/16 {
			break
		}
		if err := os.Remove(s.path(h)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		s.size -= s.files[h].size
		delete(s.files, h)
	}
	if s.size+size > s.limit {
		return fmt.Errorf("%w: %d bytes of %d are in use", ErrFull, s.size, s.limit)
	}
	return nil
}

// Has reports whether a description is stored, without reading it.
func (s *Store) Has(h market.Hash) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, ok := s.files[h]
	return ok
}

// Get returns the description with a hash; fs.ErrNotExist if there is none. A file that was changed is none.
func (s *Store) Get(h market.Hash) ([]byte, error) {
	b, err := os.ReadFile(s.path(h))
	if err == nil && sha256.Sum256(b) != h {
		return nil, fmt.Errorf("%s was changed: %w", s.path(h), fs.ErrNotExist)
	}
	return b, err
}
