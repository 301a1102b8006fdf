// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"fmt"
	"math"
	"strings"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/internal/tune"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/sweep"
)

// sweepOutput is the output of edgebft sweep --json.
type sweepOutput struct {
	Store       string                `json:"store"`
	ExitCode    int                   `json:"exit_code"`
	Interrupted bool                  `json:"interrupted"`
	Cells       []sweep.CellReport    `json:"cells"`
	Claims      []claimOutput         `json:"claims"`
	Compared    []publishedComparison `json:"published,omitempty"`
	Breaches    []breachOutput        `json:"thresholds_broken"`
	Tuning      *tune.Report          `json:"tuning,omitempty"`
	Figures     []string              `json:"figures"`
	Report      string                `json:"report,omitempty"`
}

type claimOutput struct {
	ID      string `json:"id"`
	Verdict string `json:"verdict"`
	Text    string `json:"text"`
	Found   string `json:"found"`
}

// publishedComparison compares a number from a paper with the measured value. The field Here holds the measured value,
// or nil if the runs gave none. Interval is nil if there are too few runs.
type publishedComparison struct {
	ID        string      `json:"id,omitempty"`
	Text      string      `json:"text"`
	Of        string      `json:"of"`
	Unit      string      `json:"unit"`
	Here      *float64    `json:"here"`
	Interval  *[2]float64 `json:"interval"`
	Runs      int         `json:"runs"`
	Published float64     `json:"published"`
	Verdict   string      `json:"verdict"`
	Reason    string      `json:"reason,omitempty"`
	// Calibrated names the input that was fitted to the published number.
	Calibrated string `json:"calibrated,omitempty"`
	// Known and Novelty have the same meaning as in stats.Beside.
	Known   *float64 `json:"known,omitempty"`
	Novelty string   `json:"novelty,omitempty"`
}

type breachOutput struct {
	Cell  string `json:"cell"`
	Found string `json:"found"`
}

func claimsForJSON(list []stats.ClaimVerdict) []claimOutput {
	out := make([]claimOutput, len(list))
	for i, c := range list {
		out[i] = claimOutput{c.Claim.ID, string(c.Verdict), c.Claim.Text, c.Sentence}
	}
	return out
}

func publishedComparisons(list []stats.Beside) []publishedComparison {
	out := make([]publishedComparison, len(list))
	for i, b := range list {
		out[i] = publishedComparison{ID: b.ID, Text: b.Text, Of: b.Of, Unit: b.Unit, Published: b.Published, Runs: b.N, Verdict: string(b.Agreement), Reason: b.Reason}
		out[i].Calibrated, out[i].Known, out[i].Novelty = b.Calibrated, b.Known, b.Novelty()
		if !math.IsNaN(b.Here) {
			out[i].Here = &list[i].Here
		}
		if b.HasCI {
			out[i].Interval = &[2]float64{b.Lo, b.Hi}
		}
	}
	return out
}

func breachesForJSON(list []stats.Breach) []breachOutput {
	out := make([]breachOutput, len(list))
	for i, b := range list {
		out[i] = breachOutput{b.Cell, b.Sentence}
	}
	return out
}

// describeFailures lists all failures of a sweep. The text is printed last, even with --quiet, so it includes the
// commands that reproduce violations.
func describeFailures(rep *sweep.Report) string {
	var bad []string
	for _, c := range rep.Cells {
		if c.Code == exit.OK {
			continue
		}
		bad = append(bad, fmt.Sprintf("%s (%s): %s", c.ID, c.Label, c.Reason))
		if c.Reproduce != "" {
			bad = append(bad, "reproduce: "+c.Reproduce)
		}
	}
	for _, c := range rep.Claims {
		if c.Verdict == stats.Fails || c.Verdict == stats.Open {
			bad = append(bad, fmt.Sprintf("claim %s: %s", c.Claim.ID, c.Verdict))
		}
	}
	for _, b := range rep.Breaches {
		bad = append(bad, "threshold broken: "+b.Sentence)
	}
	switch {
	case rep.Interrupted:
		bad = append(bad, "interrupted; run the same command again to resume")
	case rep.Halted:
		bad = append(bad, fmt.Sprintf("stopped at the first failure: %d of %d cells are recorded", len(rep.Cells), rep.Total))
	}
	if len(bad) == 0 {
		return "not every cell passed; see the table"
	}
	return strings.Join(bad, "\n")
}

// describeFailuresBriefly replaces describeFailures after a summary that has already listed the failures. It keeps the
// command that reproduces a violation.
func describeFailuresBriefly(rep *sweep.Report) string {
	for _, c := range rep.Cells {
		if c.Code == exit.Safety && c.Reproduce != "" {
			return "safety was violated; --details lists all failures\nreproduce: " + c.Reproduce
		}
	}
	if rep.Interrupted {
		return "interrupted; run the same command again to resume"
	}
	return "not every cell, claim and threshold passed; see --details"
}
