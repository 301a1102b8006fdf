// SPDX-License-Identifier: Apache-2.0

// Package heap paces the garbage collector for sweeps and explorations, whose runs range from many that allocate much
// and keep little to a few that keep gigabytes.
package heap

import (
	"os"
	"runtime"
	"runtime/debug"
)

// floor is how much may be allocated between two collections at least, in bytes.
const floor = 64 << 20

// Floor makes the collector wait for another 64 MiB of garbage however little is alive,
// until the returned function is called. It reserves as much address space, which is never
// touched and so needs no memory: the collector counts it as alive. A percentage would
// do the same for small heaps, but cost large ones their memory.
func Floor() (release func()) {
	ballast := make([]byte, floor)
	return func() { runtime.KeepAlive(ballast) }
}

// growthPercent is how much a large heap may grow between two collections.
const growthPercent = 75

// Limit makes the collector run before the heap has doubled, and as often as it takes to stay below usable bytes (0 is
// unknown), until the returned function is called. GOGC and a lower GOMEMLIMIT take precedence.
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
