// SPDX-License-Identifier: Apache-2.0

package node

import (
	"context"
	"os"
	"runtime/debug"
	runtimemetrics "runtime/metrics"
	"time"

	"github.com/edgebft/edgebft/internal/system/cgroup"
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

// look takes the bytes that the process has allocated so far.
func (r *resting) look(allocated uint64) (giveBack bool) {
	since := allocated - r.last
	r.last = allocated
	r.kept += since
	if since > idle || r.kept <= idle {
		return false
	}
	r.kept = 0
	return true
}

// keepSmall lets collections follow what is alive until ctx is done, and gives back what work
// took, that of making the first state included, when it is over.
func keepSmall(ctx context.Context) {
	heap := []runtimemetrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/heap/allocs:bytes"}}
	t := time.NewTicker(lookEvery)
	defer t.Stop()
	var r resting
	for last := 0; ; {
		runtimemetrics.Read(heap)
		if r.look(heap[1].Value.Uint64()) {
			debug.FreeOSMemory()
			runtimemetrics.Read(heap)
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

// limitMemory makes the garbage collector respect the limit of a systemd unit or container, unless GOMEMLIMIT is set.
// A tenth is left for the binary and for kernel buffers.
func limitMemory(limit int64) {
	if limit > 0 && os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(min(limit-limit/10, debug.SetMemoryLimit(-1)))
	}
}

// LimitMemory derives the Go runtime's memory limit from the cgroup of this process, unless GOMEMLIMIT is set.
func LimitMemory() { limitMemory(cgroup.Own().Memory()) }
