// SPDX-License-Identifier: Apache-2.0

package pings

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"sync"
)

var topologyCache sync.Map

// CachedTopology is like [Topology], but caches its results. It is for callers that convert the same table many times,
// such as the runs of an experiment suite.
func CachedTopology(path string, data []byte, sites []string) ([]byte, error) {
	key := fmt.Sprintf("%x %q %q", sha256.Sum256(data), path, sites)
	if source, ok := topologyCache.Load(key); ok {
		return slices.Clone(source.([]byte)), nil
	}
	source, err := Topology(path, data, sites...)
	if err == nil {
		topologyCache.Store(key, slices.Clone(source))
	}
	return source, err
}
