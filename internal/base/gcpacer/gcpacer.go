// SPDX-License-Identifier: Apache-2.0

// Package gcpacer paces the garbage collector of a server process.
package gcpacer

import (
	"context"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"time"
)

// A daemon allocates mostly short-lived messages. While its live heap is small, the pacer makes collections rare, which
// raises throughput by a tenth. A large heap is collected at Go's default ratio, because maxGCPercent would let its
// garbage grow to four times its size and fill the memory of a small machine.
const (
	targetGarbageBytes = 64 << 20 // bytes that may accumulate between collections, within the bounds below
	maxGCPercent       = 400      // maximum garbage, as a percentage of the live heap
	minGCPercent       = 100      // minimum garbage, as a percentage of the live heap
	pollInterval       = 2 * time.Second
	// maxIdleAllocBytes is how much an idle daemon may allocate per pollInterval, for heartbeats and metrics.
	maxIdleAllocBytes = 2 << 20
	// A collection is forced only after the process has allocated more than 1/minGarbageDivisor of the live heap's
	// size, because the cost of a collection grows with the live heap.
	minGarbageDivisor = 8
)

// gcPercent returns the GOGC value for a live heap of the given size in bytes.
func gcPercent(alive uint64) int {
	return int(min(max(targetGarbageBytes*100/max(alive, 1), minGCPercent), maxGCPercent))
}

// idleDetector decides when to force a collection: once, as soon as the process becomes idle after a period of work.
// Otherwise the garbage would occupy memory for as long as the daemon stays idle.
type idleDetector struct {
	lastAllocated     uint64 // total bytes allocated at the last observation
	bytesSinceRelease uint64 // bytes allocated since memory was last returned to the operating system
}

// observe reports whether to release memory now, given the total bytes allocated so far and the size of the live heap.
func (r *idleDetector) observe(allocated, alive uint64) (release bool) {
	since := allocated - r.lastAllocated
	r.lastAllocated = allocated
	r.bytesSinceRelease += since
	if since > maxIdleAllocBytes || r.bytesSinceRelease <= max(maxIdleAllocBytes, alive/minGarbageDivisor) {
		return false
	}
	r.bytesSinceRelease = 0
	return true
}

// Run adjusts the collector's target to the live heap until ctx is done, and returns unused memory to the operating
// system when the process becomes idle. It does nothing if GOGC is set.
func Run(ctx context.Context) {
	if os.Getenv("GOGC") != "" {
		return
	}
	heap := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/heap/allocs:bytes"}}
	t := time.NewTicker(pollInterval)
	defer t.Stop()
	var r idleDetector
	for last := 0; ; {
		metrics.Read(heap)
		if r.observe(heap[1].Value.Uint64(), heap[0].Value.Uint64()) {
			debug.FreeOSMemory()
			metrics.Read(heap)
		}
		if p := gcPercent(heap[0].Value.Uint64()); p != last {
			debug.SetGCPercent(p)
			last = p
		}
		select {
		case <-t.C:
		case <-ctx.Done():
			return
		}
	}
}
