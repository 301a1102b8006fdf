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

	"github.com/edgebft/edgebft/internal/base/disk"
	"github.com/edgebft/edgebft/workloads/market"
)

// fileSuffix follows the content hash in the name of each stored file.
const fileSuffix = ".td.json"

// diskBlockSize is the minimum disk space that a file occupies, in bytes.
const diskBlockSize = 4096

// Store keeps descriptions in a directory of its own.
type Store struct {
	dir      string
	maxBytes int64

	mu        sync.Mutex
	files     map[market.Hash]entry
	usedBytes int64
}

type entry struct {
	size     int64
	storedAt time.Time
}

// ErrFull is returned if the store is at its limit and no description can be evicted.
var ErrFull = errors.New("the description store is full")

// Open opens the store in a directory, which it creates if necessary. limit is in bytes.
func Open(dir string, limit int64) (*Store, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	s := &Store{dir: dir, maxBytes: limit, files: make(map[market.Hash]entry)}
	list, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	for _, f := range list {
		name, ours := strings.CutSuffix(f.Name(), fileSuffix)
		b, err := hex.DecodeString(name)
		if !ours || err != nil || len(b) != len(market.Hash{}) {
			continue
		}
		info, err := f.Info()
		if err != nil {
			return nil, err
		}
		s.add(market.Hash(b), entry{diskUsage(info.Size()), info.ModTime()})
	}
	return s, nil
}

func diskUsage(size int64) int64 { return (size + diskBlockSize - 1) / diskBlockSize * diskBlockSize }

func (s *Store) add(h market.Hash, e entry) {
	s.files[h] = e
	s.usedBytes += e.size
}

func (s *Store) path(h market.Hash) string {
	return filepath.Join(s.dir, hex.EncodeToString(h[:])+fileSuffix)
}

// Put stores a description under its hash. If the store is full, it evicts the oldest descriptions that are not in use.
func (s *Store) Put(b []byte, now time.Time, used func() map[market.Hash]bool) (h market.Hash, err error) {
	h = sha256.Sum256(b)
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, ok := s.files[h]; ok {
		return h, nil
	}
	e := entry{diskUsage(int64(len(b))), now}
	if s.usedBytes+e.size > s.maxBytes {
		if err := s.evict(e.size, used()); err != nil {
			return h, err
		}
	}
	if err := disk.Replace(s.path(h), b); err != nil {
		return h, err
	}
	s.add(h, e)
	return h, nil
}

// evict frees space for size bytes. It frees a little extra so that it is called less often, because each call scans
// all descriptions.
func (s *Store) evict(size int64, used map[market.Hash]bool) error {
	var unused []market.Hash
	for h := range s.files {
		if !used[h] {
			unused = append(unused, h)
		}
	}
	slices.SortFunc(unused, func(a, b market.Hash) int {
		return cmp.Or(s.files[a].storedAt.Compare(s.files[b].storedAt), strings.Compare(string(a[:]), string(b[:])))
	})
	for _, h := range unused {
		if s.usedBytes+size <= s.maxBytes-s.maxBytes/16 {
			break
		}
		if err := os.Remove(s.path(h)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		s.usedBytes -= s.files[h].size
		delete(s.files, h)
	}
	if s.usedBytes+size > s.maxBytes {
		return fmt.Errorf("%w: %d bytes of %d are in use", ErrFull, s.usedBytes, s.maxBytes)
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

// Get returns the description with the given hash. It returns fs.ErrNotExist if the file is missing or was modified.
func (s *Store) Get(h market.Hash) ([]byte, error) {
	b, err := os.ReadFile(s.path(h))
	if err == nil && sha256.Sum256(b) != h {
		return nil, fmt.Errorf("%s was changed: %w", s.path(h), fs.ErrNotExist)
	}
	return b, err
}
