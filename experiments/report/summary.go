// SPDX-License-Identifier: Apache-2.0

package report

import (
	"fmt"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/figure"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/store"
)

// statusOrder lists the statuses from most to least severe.
var statusOrder = []store.Status{
	store.Status(result.Violated), store.Corrupt, store.Status(result.Invalid), store.Status(result.UndecidedState),
	store.Status(result.NoProgress), store.Status(result.Failed), store.Missing, store.Stale, store.Status(result.OK),
}

// statusBadge is a status badge at the top of the page, with a link to the details.
type statusBadge struct{ Level, Text, Anchor string }

func statusBadges(in Input) []statusBadge {
	var out []statusBadge
	claims := map[stats.Verdict]int{}
	for _, c := range in.Claims {
		claims[c.Verdict]++
	}
	for _, v := range []struct {
		verdict stats.Verdict
		text    string
	}{{stats.Fails, "fail"}, {stats.FailsAsKnown, "fail as known"}, {stats.Open, "undecided"}, {stats.Holds, "hold"}} {
		if n := claims[v.verdict]; n > 0 {
			out = append(out, statusBadge{string(v.verdict), fmt.Sprintf("%d of %d claims %s", n, len(in.Claims), v.text), "claims"})
		}
	}
	if n := len(in.Breaches); n > 0 {
		out = append(out, statusBadge{string(stats.Fails), fmt.Sprintf("thresholds broken: %d", n), "claims"})
	}
	counts := map[store.Status]int{}
	for _, s := range in.Statuses {
		counts[s.Status]++
	}
	var parts []string
	worst := store.Status(result.OK)
	for _, s := range slices.Backward(statusOrder) {
		if counts[s] > 0 {
			worst = s
			parts = append([]string{fmt.Sprintf("%d %s", counts[s], s)}, parts...)
		}
	}
	return append(out, statusBadge{string(worst), fmt.Sprintf("%d runs: %s", len(in.Statuses), strings.Join(parts, ", ")), "problems"})
}

// problem groups the runs that are excluded or doubtful for the same reason.
type problem struct {
	Level, Status, Reason string
	// The field Some holds the runs that are always shown, and Rest holds the runs that are shown on demand.
	Some, Rest []runRef
	// Fix is the command that repairs the runs, or shows more about them.
	Fix string
}

type runRef struct{ ID, What string }

// Count is how many runs have the problem.
func (p problem) Count() int { return len(p.Some) + len(p.Rest) }

// maxShownRuns is the number of a problem's runs that are shown initially.
const maxShownRuns = 3

// groupProblems groups the runs by status and reason, and returns the most severe group first.
func groupProblems(in Input) []problem {
	var out []problem
	for _, want := range statusOrder[:len(statusOrder)-1] {
		first := len(out)
		for i, s := range in.Statuses {
			if s.Status != want {
				continue
			}
			if s.Status == store.Missing && s.Reason == "" {
				s.Reason = "not run yet"
			}
			r, simulated := runRef{ID: s.ID}, false
			if i < len(in.Cells) {
				r.What, simulated = in.Cells[i].Label(), in.Cells[i].Scenario.Mode == scenario.Sim
			}
			at := first + slices.IndexFunc(out[first:], func(p problem) bool { return p.Reason == s.Reason })
			if at < first {
				at = len(out)
				out = append(out, problem{Level: string(want), Status: string(want), Reason: s.Reason, Fix: suggestedCommand(in, s, simulated)})
			}
			if p := &out[at]; len(p.Some) < maxShownRuns {
				p.Some = append(p.Some, r)
			} else {
				p.Rest = append(p.Rest, r)
			}
		}
	}
	return out
}

func suggestedCommand(in Input, s store.CellStatus, simulated bool) string {
	switch {
	case s.Status == store.Status(result.Violated) && in.Dir != "":
		return "edgebft trace " + in.Dir + "/cells/" + s.ID + " --around violation --out violation.html"
	case s.Status == store.Status(result.Violated) || in.Sweep == "":
		return ""
	case s.Status == store.Missing:
		return in.Sweep
	case s.Record.Stopped():
		return in.Sweep + " --cell-limit 0"
	case rerunGivesSameVerdict(s, simulated):
		return ""
	}
	return in.Sweep + " --rerun " + string(s.Status)
}

// rerunGivesSameVerdict reports whether running a cell again would give the same verdict, because the simulator is
// deterministic. The exceptions are a failed run and an undecided check, which can depend on the machine.
func rerunGivesSameVerdict(s store.CellStatus, simulated bool) bool {
	verdict := s.Status == store.Status(result.NoProgress) || s.Status == store.Status(result.Invalid)
	return verdict && simulated && !s.Stale
}

// commonRemarks returns the remarks that all figures with data have in common.
func commonRemarks(figures []*figure.Rendered) []string {
	var common []string
	n := 0
	for _, f := range figures {
		if f.Figure.Empty() {
			continue
		}
		if n++; n == 1 {
			common = slices.Clone(f.Figure.Remarks)
		}
		common = slices.DeleteFunc(common, func(s string) bool { return !slices.Contains(f.Figure.Remarks, s) })
	}
	if n < 2 {
		return nil
	}
	return common
}

// caption joins the figure's remarks and notes, except those that are listed in the parameter common.
func caption(f *figure.Rendered, common []string) string {
	var own []string
	for _, s := range append(slices.Clone(f.Figure.Remarks), f.Figure.Notes...) {
		if !slices.Contains(common, s) {
			own = append(own, s)
		}
	}
	return strings.Join(own, " ")
}
