// SPDX-License-Identifier: Apache-2.0

package pings

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"sync"
)

var converted sync.Map

// CachedTopology is Topology for callers that convert one table many times, as the cells of a suite do.
func CachedTopology(path string, data []byte, sites []string) ([]byte, error) {
	key := fmt.Sprintf("%x %q %q", sha256.Sum256(data), path, sites)
	if source, ok := converted.Load(key); ok {
		return slices.Clone(source.([]byte)), nil
	}
	source, err := Topology(path, data, sites...)
	if err == nil {
		converted.Store(key, slices.Clone(source))
	}
	return source, err
}
