// SPDX-License-Identifier: Apache-2.0

package lifetime

import (
	"fmt"
	"time"

	"github.com/edgebft/edgebft/internal/contract/usage"
)

// What a board holds. The tests compare these values with the marketplace's.
const (
	// defaultBudgetBytes suits a replica and a portal on a board of smallestBoardGB. A larger board holds a
	// proportionally larger budget.
	defaultBudgetBytes              = 200 << 20
	smallestBoardGB, LargestBoardGB = 2, 8
	// prunePercent is the share of the budget from which the ledger prunes its history.
	prunePercent = 90
	// The ledger keeps closed objects for at least minRetention, and for at most fullRetention.
	minRetention, fullRetention = 15 * time.Minute, 30 * 24 * time.Hour
	// minReach adds a margin for the error of the predicted growth.
	minReach = minRetention * 4 / 3
	// deviceBytes is what one device of a workload's initial state counts against the budget, with its related rows.
	deviceBytes = 3520
)

// maxCardBytesPerDay is the planning limit for an SD card. It overwrites a card of 32 GB about 570 times in five years,
// before the file system's journal and the card's write amplification.
const maxCardBytesPerDay = 10e9

// ProposedInterval is the value of the option bundle_interval that the advice proposes. It is the shortest round value
// that gives three bundles between two clock ticks.
const ProposedInterval = 350 * time.Millisecond

// State describes the ledger of a site whose devices are all registered.
type State struct {
	// Usage is the simulated ledger's, which lacks MissingDevices of the site's devices.
	Usage          usage.Report
	MissingDevices int
	// HistoryBytesPerS is the growth of the closed objects.
	HistoryBytesPerS int64
	Holds            Holds
}

// History is how much history fits on the smallest board that holds a site's state.
type History struct {
	// BoardGB is 0 if the state outgrows a board of LargestBoardGB.
	BoardGB     int   `json:"board_gb"`
	BudgetBytes int64 `json:"budget_bytes"`
	ReachS      int64 `json:"reach_s"`
	// MaxTermS, if set, limits the ledger's parameters grant_term_ms and t_unbond_ms, whose defaults are too long.
	MaxTermS int64 `json:"max_term_s,omitempty"`
}

// Fit returns the smallest board on which the history reaches back for the ledger's minimum retention. On a smaller
// board, the ledger could not prune in time, and would refuse transactions. If no board suffices with the default
// terms, Fit shortens them on the largest board.
func (s State) Fit() History {
	for board := smallestBoardGB; board <= LargestBoardGB; board *= 2 {
		if h, fits := s.fitOn(board, defaultGrantTerm); fits {
			return h
		}
	}
	for _, term := range shortenedTerms {
		if h, fits := s.fitOn(LargestBoardGB, term); fits {
			h.MaxTermS = int64(term / time.Second)
			return h
		}
	}
	return History{}
}

func (s State) fitOn(boardGB int, maxTerm time.Duration) (h History, fits bool) {
	h = History{BoardGB: boardGB, BudgetBytes: defaultBudgetBytes * int64(boardGB) / smallestBoardGB}
	fixed := int64(s.Usage.Used-s.Usage.History) + int64(s.MissingDevices)*deviceBytes + s.Holds.Bytes(maxTerm)
	room := h.BudgetBytes*prunePercent/100 - fixed
	h.ReachS = min(room/max(s.HistoryBytesPerS, 1), int64(fullRetention/time.Second))
	return h, h.ReachS >= int64(minReach/time.Second)
}

// Describe states the result in a sentence.
func (h History) Describe() string {
	reach := formatReach(time.Duration(h.ReachS) * time.Second)
	switch h.BoardGB {
	case 0:
		return fmt.Sprintf("the state outgrows boards with %d GB", LargestBoardGB)
	case smallestBoardGB:
		return fmt.Sprintf("boards with %d GB keep %s of history", h.BoardGB, reach)
	}
	text := fmt.Sprintf("needs boards with %d GB and a state_budget of %d MiB, which keep %s of history",
		h.BoardGB, h.BudgetBytes>>20, reach)
	if h.MaxTermS > 0 {
		text += fmt.Sprintf(", if grant_term_ms and t_unbond_ms are at most %d (%d h)", h.MaxTermS*1000, h.MaxTermS/3600)
	}
	return text
}

func formatReach(d time.Duration) string {
	switch {
	case d < 2*time.Hour:
		return fmt.Sprintf("%.0f minutes", d.Minutes())
	case d < 48*time.Hour:
		return fmt.Sprintf("%.1f hours", d.Hours())
	}
	return fmt.Sprintf("%.0f days", d.Hours()/24)
}

// Card is what the card of the busiest replica must endure, with the snapshots of a full state.
type Card struct {
	BytesPerDay int64 `json:"bytes_per_day"`
	// The remaining fields describe the same site with ProposedInterval. They are zero if that was not simulated.
	PacedBytesPerDay int64 `json:"paced_bytes_per_day,omitempty"`
	IsPacedTooSlow   bool  `json:"paced_too_slow,omitempty"`
}

// WearsOut reports whether the writes exceed the limit for an SD card.
func (c Card) WearsOut() bool { return c.BytesPerDay > maxCardBytesPerDay }

// Describe states the writes and, if they wear out a card, the remedy.
func (c Card) Describe() []string {
	const daysInFiveYears = 1826
	writes := fmt.Sprintf("a replica writes %s a day, or %.1f TB in five years",
		FormatGB(c.BytesPerDay), float64(c.BytesPerDay)*daysInFiveYears/1e12)
	option := fmt.Sprintf("options.bundle_interval=%v", ProposedInterval)
	switch {
	case !c.WearsOut():
		return []string{writes}
	case c.PacedBytesPerDay == 0:
		return []string{writes, "use an SSD"}
	case c.IsPacedTooSlow:
		return []string{writes, fmt.Sprintf("use an SSD; %s breaks the latency limit", option)}
	case c.PacedBytesPerDay > maxCardBytesPerDay:
		return []string{writes, fmt.Sprintf("use an SSD; %s leaves %s a day", option, FormatGB(c.PacedBytesPerDay))}
	}
	return []string{
		writes, fmt.Sprintf("use an SSD, or set %s, which leaves %s a day", option, FormatGB(c.PacedBytesPerDay)),
	}
}

// FormatGB formats a size in decimal gigabytes.
func FormatGB(bytes int64) string { return fmt.Sprintf("%.1f GB", float64(bytes)/1e9) }
