// SPDX-License-Identifier: Apache-2.0

package usageview

import (
	"fmt"
	"time"

	"github.com/edgebft/edgebft/internal/contract/usage"
)

// Status is a [usage.Report] as a replica serves it.
type Status struct {
	// BudgetBytes is 0 if the state has no budget.
	BudgetBytes uint64 `json:"budget_bytes"`
	UsedBytes   uint64 `json:"used_bytes"`
	// HistoryBytes is the part of UsedBytes that the application prunes by itself.
	HistoryBytes   uint64 `json:"history_bytes"`
	HistoryReachMS uint64 `json:"history_reach_ms"`
}

// IsCounted reports whether the sizes are known. A marketplace counts its state only while it enforces a budget.
func (s *Status) IsCounted() bool { return s.BudgetBytes > 0 || s.UsedBytes > 0 }

// Describe returns one line on the size of the state, and another on its history if it has any.
func (s *Status) Describe() string {
	switch {
	case !s.IsCounted():
		return "state: without a budget\n"
	case s.BudgetBytes == 0:
		return fmt.Sprintf("state: %s, without a budget\n", formatSize(s.UsedBytes))
	}
	text := fmt.Sprintf("state: %s, %.0f %% of its budget of %s\n",
		formatSize(s.UsedBytes), s.percent(s.UsedBytes), formatSize(s.BudgetBytes))
	if s.HistoryBytes == 0 {
		return text
	}
	reach := time.Duration(s.HistoryReachMS) * time.Millisecond
	return text + fmt.Sprintf("history: %.0f %% of the budget, pruned when needed; it reaches back %s\n",
		s.percent(s.HistoryBytes), formatAge(reach))
}

// Warning returns a warning if the state is running out of room, and otherwise "".
func (s *Status) Warning() string {
	history := min(s.HistoryBytes, s.UsedBytes) // a faulty replica may report anything
	if !(usage.Report{Budget: s.BudgetBytes, Used: s.UsedBytes, History: history}).IsNearlyFull() {
		return ""
	}
	share := fmt.Sprintf("the state fills %.0f %% of its budget", s.percent(s.UsedBytes))
	if history > 0 {
		share += fmt.Sprintf(" (%.0f %% without history)", s.percent(s.UsedBytes-history))
	}
	return share + ", and a full state refuses new data"
}

func (s *Status) percent(bytes uint64) float64 { return 100 * float64(bytes) / float64(s.BudgetBytes) }

func formatSize(bytes uint64) string {
	if bytes < 1<<20 {
		return fmt.Sprintf("%.1f KiB", float64(bytes)/(1<<10))
	}
	return fmt.Sprintf("%.1f MiB", float64(bytes)/(1<<20))
}

func formatAge(age time.Duration) string {
	const day = 24 * time.Hour
	if age < 2*day {
		return age.Round(time.Second).String()
	}
	return fmt.Sprintf("%.1f days", float64(age)/float64(day))
}
