// SPDX-License-Identifier: Apache-2.0

package node

import (
	"os"
	"runtime/debug"

	"github.com/edgebft/edgebft/internal/consensus/budget"
	"github.com/edgebft/edgebft/internal/system/memory"
)

// setMemoryLimit makes the garbage collector respect a memory limit, unless GOMEMLIMIT is set. A tenth of the limit is
// reserved for the binary and for kernel buffers.
func setMemoryLimit(limit int64) {
	if limit > 0 && os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(min(limit-limit/10, debug.SetMemoryLimit(-1)))
	}
}

// LimitMemory derives the Go runtime's memory limit from the cgroup of this process or from the machine's memory,
// unless GOMEMLIMIT is set.
func LimitMemory() {
	total, _ := memory.Limits()
	setMemoryLimit(total)
}

// writeMemoryLimits writes the memory limit and the state size limit, with their current usage.
func (x metricsWriter) writeMemoryLimits(prefix string, stateBytes int64) {
	gauge := func(name, help string, bytes int64) {
		if x.writeFamily(prefix+name, "gauge", help); bytes > 0 {
			x.writeUint(prefix+name, uint64(bytes))
		}
	}
	_, usable := memory.Limits()
	gauge("memory_live_bytes", "heap in use after the last garbage collection", memory.Live())
	gauge("memory_limit_bytes", "memory that the cgroup and the machine leave to the process; Linux only", usable)
	gauge("state_bytes", "approximate size of the state as a snapshot; absent until measured", stateBytes)
	gauge("state_limit_bytes", "size of the largest snapshot that can be transferred", budget.MaxStateBytes)
}
