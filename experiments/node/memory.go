// SPDX-License-Identifier: Apache-2.0

package node

import (
	"os"
	"runtime/debug"

	"github.com/edgebft/edgebft/internal/system/cgroup"
)

// limitMemory makes the garbage collector respect the limit of a systemd unit or container, unless GOMEMLIMIT is set.
// A tenth is left for the binary and for kernel buffers.
func limitMemory(limit int64) {
	if limit > 0 && os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(min(limit-limit/10, debug.SetMemoryLimit(-1)))
	}
}

// LimitMemory derives the Go runtime's memory limit from the cgroup of this process, unless GOMEMLIMIT is set.
func LimitMemory() { limitMemory(cgroup.Own().Memory()) }
