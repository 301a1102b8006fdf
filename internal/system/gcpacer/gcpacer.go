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

// Garbage of a daemon. Nearly all that is allocated is a message that is soon forgotten, so a
// small heap is collected rarely: that gives a tenth more requests per second. A large state
// is another matter: four times as much garbage as that would fill a small machine.
const (
	garbage      = 64 << 20 // bytes that may gather, whatever is alive
	mostPercent  = 400      // of what is alive, the most
	leastPercent = 100      // and the least
	lookEvery    = 2 * time.Second
	// idle is how much a daemon allocates between two looks when nobody asks for anything:
	// heartbeats, metrics.
	idle = 2 << 20
	// A collection costs time in proportion to the live heap, so it is forced only for 1/minGarbageDivisor of that size.
	minGarbageDivisor = 8
)

// collectAt returns how much may be allocated before the next collection, in per cent of what
// is alive, in bytes.
func collectAt(alive uint64) int {
	return int(min(max(garbage*100/max(alive, 1), leastPercent), mostPercent))
}

// resting finds out when garbage should go although nothing asks for its room: once, as soon
// as a time without work follows one with work. Nothing else would collect it, and it would
// stay for as long as nobody needs the daemon.
type resting struct {
	last uint64 // bytes allocated until the last look
	kept uint64 // bytes allocated since garbage was given back
}

// look takes the bytes that the process has allocated so far, and the size of the live heap.
func (r *resting) look(allocated, alive uint64) (giveBack bool) {
	since := allocated - r.last
	r.last = allocated
	r.kept += since
	if since > idle || r.kept <= max(idle, alive/minGarbageDivisor) {
		return false
	}
	r.kept = 0
	return true
}

// Run adjusts the collector's target to the live heap until ctx is done, and returns unused memory to the operating
// system when the process becomes idle. It does nothing if GOGC is set.
func Run(ctx context.Context) {
	if os.Getenv("GOGC") != "" {
		return
	}
	heap := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/heap/allocs:bytes"}}
	t := time.NewTicker(lookEvery)
	defer t.Stop()
	var r resting
	for last := 0; ; {
		metrics.Read(heap)
		if r.look(heap[1].Value.Uint64(), heap[0].Value.Uint64()) {
			debug.FreeOSMemory()
			metrics.Read(heap)
		}
		if p := collectAt(heap[0].Value.Uint64()); p != last {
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
