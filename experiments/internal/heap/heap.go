// SPDX-License-Identifier: Apache-2.0

// Package heap paces the garbage collector for sweeps and explorations. Some of these jobs consist of many runs with a
// high allocation rate and a small live heap, and others of a few runs with live heaps of gigabytes.
package heap

import (
	"os"
	"runtime"
	"runtime/debug"
)

// ballastBytes is the minimum allocation between two collections, in bytes.
const ballastBytes = 64 << 20

// Floor allows another 64 MiB of garbage between collections, however small the live heap, until release is called. It
// allocates a ballast of that size, which the collector counts as live, but which is never touched and so uses no
// physical memory. A higher GOGC would do the same for small heaps, but would waste memory on large heaps.
func Floor() (release func()) {
	ballast := make([]byte, ballastBytes)
	return func() { runtime.KeepAlive(ballast) }
}

// growthPercent is how much a large heap may grow between two collections.
const growthPercent = 75

// Limit sets the GC percentage to growthPercent and the memory limit to "usable" bytes, until the returned function is
// called. Pass 0 if the usable memory is unknown. GOGC and a lower GOMEMLIMIT take precedence.
func Limit(usable int64) (restore func()) {
	percent, limit := debug.SetGCPercent(growthPercent), debug.SetMemoryLimit(-1)
	if os.Getenv("GOGC") != "" {
		debug.SetGCPercent(percent)
	}
	if usable > 0 {
		debug.SetMemoryLimit(min(usable, limit))
	}
	return func() {
		debug.SetGCPercent(percent)
		debug.SetMemoryLimit(limit)
	}
}
