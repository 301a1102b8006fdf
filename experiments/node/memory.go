// SPDX-License-Identifier: Apache-2.0

package node

import (
	"os"
	"runtime/debug"

	"github.com/edgebft/edgebft/internal/base/memory"
	"github.com/edgebft/edgebft/internal/consensus/budget"
	"github.com/edgebft/edgebft/internal/contract/usageview"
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

// writeStateUsage writes the state's budget and its use. s is nil if the application does not count its state.
func (x metricsWriter) writeStateUsage(s *usageview.Status) {
	if s == nil {
		s = new(usageview.Status)
	}
	counted := s.IsCounted()
	gauge := func(name, help string, value uint64, present bool) {
		x.writeFamily(name, "gauge", help)
		if present {
			x.writeUint(name, value)
		}
	}
	gauge("state_budget_bytes", "budget of the state; absent if it has none", s.BudgetBytes, s.BudgetBytes > 0)
	gauge("state_used_bytes",
		"size of the state as the budget counts it; for a store, or a marketplace with a budget", s.UsedBytes, counted)
	gauge("state_history_bytes", "part of the used bytes that the application prunes when it needs room",
		s.HistoryBytes, counted)
	gauge("state_history_reach_seconds", "age of the oldest retained history of the account that has the most",
		s.HistoryReachMS/1000, counted)
}
