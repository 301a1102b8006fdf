// SPDX-License-Identifier: Apache-2.0

package usageview

import (
	"fmt"
	"time"
)

// warningPercent is the share of the budget above which Warning warns, like the alert EdgebftStateBudget.
const warningPercent = 80

// Status is a [usage.Report] as a replica serves it.
type Status struct {
	// BudgetBytes is 0 if the state has no budget.
	BudgetBytes uint64 `json:"budget_bytes"`
	UsedBytes   uint64 `json:"used_bytes"`
	// HistoryBytes is the part of UsedBytes that the application prunes by itself.
	HistoryBytes   uint64 `json:"history_bytes"`
	HistoryReachMS uint64 `json:"history_reach_ms"`
}

// Describe returns one line on the size of the state, and another on its history if it has any.
func (s *Status) Describe() string {
	if s.BudgetBytes == 0 {
		return fmt.Sprintf("state: %s, without a budget\n", formatSize(s.UsedBytes)) +
			s.describeHistory(formatSize(s.HistoryBytes))
	}
	return fmt.Sprintf("state: %s, %.0f %% of its budget of %s\n",
		formatSize(s.UsedBytes), s.percent(s.UsedBytes), formatSize(s.BudgetBytes)) +
		s.describeHistory(fmt.Sprintf("%.0f %% of the budget, pruned when needed", s.percent(s.HistoryBytes)))
}

func (s *Status) describeHistory(size string) string {
	if s.HistoryBytes == 0 && s.HistoryReachMS == 0 {
		return ""
	}
	reach := time.Duration(s.HistoryReachMS) * time.Millisecond
	return fmt.Sprintf("history: %s; it reaches back %s\n", size, formatAge(reach))
}

// Warning returns a warning if the state is running out of room, and otherwise "". It disregards the history, because a
// healthy marketplace keeps its budget almost full of history.
func (s *Status) Warning() string {
	if s.BudgetBytes == 0 {
		return ""
	}
	percent := s.percent(s.UsedBytes - min(s.HistoryBytes, s.UsedBytes))
	if percent <= warningPercent {
		return ""
	}
	return fmt.Sprintf("data that is not pruned fills %.0f %% of the state's budget, and a full state refuses new data",
		percent)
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
