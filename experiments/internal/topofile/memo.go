// SPDX-License-Identifier: Apache-2.0

package topofile

import (
	"crypto/sha256"
	"fmt"
	"sync"

	"github.com/edgebft/edgebft/experiments/scenario"
)

// memo caches values that are derived from topology files. The cells of a suite share a few such files, which are slow
// to parse if they hold rate traces. Callers must not modify a value.
type memo[T any] struct {
	mu     sync.Mutex
	values map[string]T
}

// maxMemoEntries is the size at which a memo is emptied.
const maxMemoEntries = 64

// get returns the cached value for a key, and calls compute if there is none. The key must identify all inputs of
// compute. Errors are not cached.
func (m *memo[T]) get(key string, compute func() (T, error)) (T, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if v, ok := m.values[key]; ok {
		return v, nil
	}
	v, err := compute()
	if err != nil {
		return v, err
	}
	if m.values == nil || len(m.values) == maxMemoEntries {
		m.values = map[string]T{}
	}
	m.values[key] = v
	return v, nil
}

// contentKey identifies a file by its content, or an embedded file by its name.
func contentKey(name string, file *scenario.File) string {
	if file == nil {
		return name
	}
	return fmt.Sprintf("%q %x", file.Path, sha256.Sum256(file.Data))
}
