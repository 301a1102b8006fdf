// SPDX-License-Identifier: Apache-2.0

package stats

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/experiments/suite"
)

// maxOtherCPUPermille is the share of the machine's CPU time, in thousandths, that unrelated processes may use before a
// result gets a note.
const maxOtherCPUPermille = 100

// Notes returns the caveats for the group's table row. Footnotes explains them.
func (g *Group) Notes() string {
	var notes []string
	add := func(applies bool, note string) {
		if applies && !slices.Contains(notes, note) {
			notes = append(notes, note)
		}
	}
	add(g.Saturated(), "saturated")
	for _, r := range g.Records {
		add(isImprecise(r), "imprecise")
		add(r.State() != result.OK && !isImprecise(r), string(r.State()))
		add(g.isWindowTooShort(r), "short window")
		add(!r.Result.Steady.Steady && !g.isWindowTooShort(r) && !isImprecise(r), "not steady")
		add(r.Result.Failed+r.Result.TimedOut > 0, "requests lost")
		add(r.Result.Committed == 0, "nothing answered")
	}
	add(g.isCensored(50), "p50 is the timeout")
	add(g.isCensored(99) && !g.isCensored(50), "p99 is the timeout")
	add(g.GeneratorLimited(), "generator-limited")
	add(g.hasRunWithoutOutcome(), "no outcome")
	add(g.Shape().Undeployable != "", "not deployable")
	add(g.Shape().Unvalidated, "unvalidated radios")
	add(g.otherCPUPermille() > maxOtherCPUPermille, "busy machine")
	add(g.anyRun(func(r *store.Record) bool { return len(r.Result.Warnings) > 0 }), "warning")
	return strings.Join(notes, ", ")
}

// hasRunWithoutOutcome reports whether some run answered requests but completed no useful work, such as settling an
// auction. It returns false if the workload defines no such work.
func (g *Group) hasRunWithoutOutcome() bool {
	return g.anyRun(func(r *store.Record) bool {
		list := r.Result.Outcomes
		return r.Result.Committed > 0 && len(list) > 0 && !slices.ContainsFunc(list, func(o result.WorkloadOutcome) bool { return o.Count > 0 })
	})
}

// otherCPUPermille returns the largest share of the machine that other processes used during a run on real processes.
func (g *Group) otherCPUPermille() int {
	most := 0
	for _, r := range g.Records {
		// A machine that runs only the clients may do other work, as long as it has CPU time to spare.
		if x := r.Result.Real; x != nil && (r.Result.Mode != scenario.Cluster || x.HostPermille > DefaultGates.CPUPermille) {
			most = max(most, x.OthersPermille)
		}
	}
	return most
}

// Footnotes returns the footnotes for a table of groups: the explanations of the rows' Notes, and each distinct warning
// from the groups' runs.
func Footnotes(groups []*Group) []string {
	var out []string
	if slices.ContainsFunc(groups, func(g *Group) bool { return g.anyRun(isImprecise) }) {
		out = append(out, "imprecise: the longest window missed window.precision; with fewer than five runs, "+
			"brackets give the 95 % confidence interval within a run.")
	}
	if slices.ContainsFunc(groups, (*Group).GeneratorLimited) {
		out = append(out, "generator-limited: the workload left clients idle, so the row shows a limit of the load generator and not of the protocol.")
	}
	if slices.ContainsFunc(groups, (*Group).hasRunWithoutOutcome) {
		out = append(out, "no outcome: a session takes longer than the run at this latency, so the row covers only its first transactions; raise window.warmup.")
	}
	if slices.ContainsFunc(groups, func(g *Group) bool { return g.isCensored(99) }) {
		out = append(out, "is the timeout: unanswered requests count with workload.timeout, so that percentile is a lower bound.")
	}
	for _, g := range groups {
		for _, label := range g.shapeLabels() {
			if !strings.HasPrefix(label, "not deployable") {
				label = "unvalidated radios: " + label
			}
			if !slices.Contains(out, label+".") {
				out = append(out, label+".")
			}
		}
	}
	if busy := busyMachineNote(groups); busy != "" {
		out = append(out, "busy machine: "+busy)
	}
	type warned struct {
		text  string
		group *Group
	}
	var all []warned
	for _, g := range groups {
		for _, r := range g.Records {
			for _, text := range r.Result.Warnings {
				if w := (warned{text, g}); !slices.Contains(all, w) {
					all = append(all, w)
				}
			}
		}
	}
	for _, same := range groupBy(all, func(w warned) string { return w.text }) {
		var protocols []string
		for _, w := range same {
			if name := cmp.Or(w.group.Value(suite.Variant), w.group.protocol()); !slices.Contains(protocols, name) {
				protocols = append(protocols, name)
			}
		}
		out = append(out, fmt.Sprintf("warning in %d of %d rows (%s): %s.", len(same), len(groups), strings.Join(protocols, ", "), same[0].text))
	}
	return out
}

// busyMachineNote describes how much of the machine other processes used, or returns "" if that is at most
// maxOtherCPUPermille.
func busyMachineNote(groups []*Group) string {
	most := 0
	for _, g := range groups {
		most = max(most, g.otherCPUPermille())
	}
	if most <= maxOtherCPUPermille {
		return ""
	}
	return fmt.Sprintf("other processes used up to %d %% of the machine; measure again with --rerun all when it is idle.", most/10)
}
