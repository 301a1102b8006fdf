// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/anacrolix/chansync"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/figure"
	"github.com/edgebft/edgebft/experiments/internal/tune"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/experiments/suite"
	"github.com/edgebft/edgebft/experiments/sweep"
	"github.com/edgebft/edgebft/internal/base/strict"
)

// PapersOptions are the flags of edgebft reproduce.
type PapersOptions struct {
	// IDs lists the suites to reproduce, or individual targets (published figures and tables) such as xpaxos:fig7a. An
	// empty list selects all suites.
	IDs []string
	// Full runs at the scale of the papers, instead of the quick profile that takes minutes.
	Full bool
	// List prints the targets. Check verifies that each target can be reproduced.
	List, Check bool
	Results     string
	Rerun       string
	Jobs        int
	Stop        *chansync.SetOnce
}

// Profiles that edgebft reproduce applies. A suite that lacks the full profile runs without a profile.
const (
	quickProfile = "quick"
	fullProfile  = "full"
)

// assumedCores is the number of cores that the printed time estimates assume.
const assumedCores = 2

// paperSuite holds the published results that one suite reproduces in one profile, by simulation or by calculation.
type paperSuite struct {
	name              string
	suite             *suite.Suite
	cells             []*suite.Cell
	targets           []suite.Target
	calculatedTargets []calculatedTarget
	// tuningCells holds the expected tuning runs of the suite.
	tuningCells []*suite.Cell
	// workPerCoreSecond is the work, in the units of run.Estimate, that one core completes per second in this suite.
	workPerCoreSecond float64
}

// readPapers reads all suites that have something to reproduce.
func readPapers(profile string) ([]paperSuite, error) {
	var out []paperSuite
	for _, name := range suite.Names() {
		p, err := readPaper(name, profile)
		if err != nil {
			return nil, err
		}
		if len(p.targets)+len(p.calculatedTargets) > 0 {
			out = append(out, *p)
		}
	}
	return out, nil
}

// readPaper reads an embedded suite, and applies the profile if the suite has it.
func readPaper(name, profile string) (*paperSuite, error) {
	s, err := suite.Load(name, "")
	if err != nil {
		return nil, err
	}
	p := &paperSuite{name: name, calculatedTargets: calculatedTargets[name]}
	// Always load the quick profile first, because the simulation speed for time estimates is derived from that profile.
	for _, apply := range []string{quickProfile, profile} {
		p.suite = s
		if slices.Contains(s.ProfileNames(), apply) {
			if p.suite, err = suite.Load(name, apply); err != nil {
				return nil, err
			}
		}
		if p.cells, err = p.suite.Expand(run.Catalog()); err != nil {
			return nil, err
		}
		if apply == quickProfile {
			sum, _ := estimateWork(p.cells)
			p.workPerCoreSecond = sum / s.QuickCPU.Std().Seconds()
		}
	}
	if p.suite.Tune != nil {
		plan, err := tune.NewPlan(p.suite, p.cells, run.Catalog())
		if err != nil {
			return nil, err
		}
		p.tuningCells = plan.Forecast()
	}
	p.targets = p.suite.Targets() // a profile may omit published numbers and their cells
	return p, nil
}

// neededCells returns the cells that must run to reproduce the given targets.
func (p *paperSuite) neededCells(targets []suite.Target) []*suite.Cell {
	var out []*suite.Cell
	for _, c := range p.cells {
		if slices.ContainsFunc(targets, func(t suite.Target) bool { return t.Needs(c) }) {
			out = append(out, c)
		}
	}
	return out
}

// estimateWork returns the sum and the maximum of run.Estimate over the cells.
func estimateWork(cells []*suite.Cell) (sum, longest float64) {
	for _, c := range cells {
		one, _ := run.Estimate(c.Scenario)
		if c.Auto != nil {
			one *= sweep.SearchWork
		}
		sum, longest = sum+one, math.Max(longest, one)
	}
	return sum, longest
}

// estimateTargetDuration estimates how long it takes to reproduce the given targets. It assumes that each cell runs on
// one core.
func (p *paperSuite) estimateTargetDuration(targets ...suite.Target) time.Duration {
	if len(targets) == 0 {
		return 0
	}
	return p.estimateCellDuration(p.neededCells(targets))
}

// estimateCellDuration estimates the time needed to run the given cells, including the tuning of the suite.
func (p *paperSuite) estimateCellDuration(cells []*suite.Cell) time.Duration {
	sum, longest := estimateWork(slices.Concat(cells, p.tuningCells))
	return time.Duration(math.Max(sum/assumedCores, longest) / p.workPerCoreSecond * float64(time.Second))
}

// formatMinutes rounds an estimate up to whole minutes, because it is not exact.
func formatMinutes(d time.Duration) string {
	switch m := d.Minutes(); {
	case d == 0:
		return "0"
	case m < 1:
		return "< 1"
	default:
		return fmt.Sprintf("%.0f", math.Ceil(m))
	}
}

// announceDuration prints an estimate before anything starts.
func announceDuration(w IO, total time.Duration, results string) {
	if !w.Quiet {
		fmt.Fprintf(w.Err, "about %s minutes on %d cores (this machine has %d), less for cells that are recorded below %s already\n", formatMinutes(total), assumedCores, runtime.GOMAXPROCS(0), results)
	}
}

// selectPapers keeps only the suites and targets that are listed in ids. If ids is empty, it keeps all of them.
func selectPapers(all []paperSuite, ids []string) ([]paperSuite, error) {
	if len(ids) == 0 {
		return all, nil
	}
	var known []string
	for _, p := range all {
		known = append(known, p.name)
		for _, t := range p.targets {
			known = append(known, p.name+":"+t.ID)
		}
		for _, t := range p.calculatedTargets {
			known = append(known, p.name+":"+t.id)
		}
	}
	for _, id := range ids {
		if !slices.Contains(known, id) {
			return nil, exit.Errorf(exit.Usage, "unknown suite, figure or table %q%s", id, strict.Suggest(id, known))
		}
	}
	var out []paperSuite
	for _, p := range all {
		asked := func(id string) bool { return slices.Contains(ids, p.name) || slices.Contains(ids, p.name+":"+id) }
		p.targets = slices.DeleteFunc(slices.Clone(p.targets), func(t suite.Target) bool { return !asked(t.ID) })
		p.calculatedTargets = slices.DeleteFunc(slices.Clone(p.calculatedTargets), func(t calculatedTarget) bool { return !asked(t.id) })
		if len(p.targets)+len(p.calculatedTargets) > 0 {
			out = append(out, p)
		}
	}
	return out, nil
}

// Papers runs the cells that reproduce published figures and tables. It then prints and plots the measured numbers next
// to the published numbers.
func Papers(ctx context.Context, w IO, o PapersOptions) error {
	profile := quickProfile
	if o.Full {
		profile = fullProfile
	}
	rerun, err := sweep.ParseRerun(o.Rerun)
	if err != nil {
		return exit.Wrap(exit.Usage, err)
	}
	all, err := readPapers(profile)
	if err != nil {
		return err
	}
	chosen, err := selectPapers(all, o.IDs)
	switch {
	case err != nil:
		return err
	case o.List:
		return listPapers(w, o.IDs)
	case o.Check:
		return checkPapers(w, o.IDs)
	}
	var total time.Duration
	for _, p := range chosen {
		total += p.estimateTargetDuration(p.targets...)
	}
	announceDuration(w, total, o.Results)
	out := reproduceOutput{
		Profile: profile, Compared: []publishedComparison{}, Claims: []claimOutput{},
		Figures: []string{},
	}
	var codes []int
	noProgress := false
	for _, p := range chosen {
		one, err := p.reproduce(ctx, w, o, profile, rerun)
		if err != nil {
			return err
		}
		codes, noProgress = append(codes, one.exitCodes...), noProgress || one.noProgress
		out.Compared = append(out.Compared, publishedComparisons(one.comparisons)...)
		out.Claims = append(out.Claims, claimsForJSON(one.claims)...)
		out.Figures = append(out.Figures, one.figureFiles...)
		if !w.JSON {
			if err := one.write(w); err != nil {
				return err
			}
		}
	}
	out.ExitCode = exit.OfSweep(codes, noProgress)
	if w.JSON {
		if err := w.printJSON(out); err != nil {
			return err
		}
	}
	if out.ExitCode != exit.OK {
		return exit.Errorf(out.ExitCode, "%s", out.describeFailures())
	}
	return nil
}

// reproduceOutput is the output of edgebft reproduce --json.
type reproduceOutput struct {
	Profile  string                `json:"profile"`
	ExitCode int                   `json:"exit_code"`
	Compared []publishedComparison `json:"published"`
	Claims   []claimOutput         `json:"claims"`
	Figures  []string              `json:"figures"`
}

// describeFailures summarizes how many measured numbers differ from the published numbers, and how many claims fail. It
// names the deviations that are new, worse or gone, compared with the known deviations.
func (r *reproduceOutput) describeFailures() string {
	counts := map[string]int{}
	var changes []string
	for _, c := range r.Compared {
		counts[c.Verdict]++
		if c.Novelty != "" && c.Novelty != "known" {
			changes = append(changes, fmt.Sprintf("%s %s (%s)", c.ID, c.Of, c.Novelty))
		}
	}
	for _, c := range r.Claims {
		counts[c.Verdict]++
		if c.Verdict == string(stats.Fails) {
			changes = append(changes, "claim "+c.ID)
		}
	}
	return fmt.Sprintf("of %d published numbers %d agree, %d differ, %d are not comparable and %d were not measured; "+
		"%d claims fail\ndifferences and failed claims that are new, worse or gone: %s",
		len(r.Compared), counts[string(stats.Agrees)], counts[string(stats.Differs)], counts[string(stats.NotComparable)],
		counts[string(stats.NotMeasured)], counts[string(stats.Fails)]+counts[string(stats.FailsAsKnown)],
		cmp.Or(strings.Join(changes, ", "), "none"))
}

// paperOutcome holds the results of the targets of one suite.
type paperOutcome struct {
	comparisons []stats.Beside
	claims      []stats.ClaimVerdict
	figureFiles []string
	exitCodes   []int
	// noProgress is set if a cell failed for lack of progress.
	noProgress bool
	// faultNote warns that the protocols do not tolerate the same faults.
	faultNote string
}

func (x *paperOutcome) write(w IO) error {
	if len(x.comparisons) > 0 {
		header, rows := stats.ComparedTable(x.comparisons)
		for i := range rows {
			id := x.comparisons[i].ID
			if i > 0 && x.comparisons[i-1].ID == id {
				id = ""
			}
			if novelty := x.comparisons[i].Novelty(); novelty != "" {
				rows[i][slices.Index(header, "difference")] += " (" + novelty + ")"
			}
			rows[i] = append([]string{id}, rows[i]...)
		}
		if err := sweep.WriteTable(w.Out, append([]string{"id"}, header...), rows); err != nil {
			return err
		}
	}
	if x.faultNote != "" {
		fmt.Fprintln(w.Out, x.faultNote)
	}
	for _, c := range x.claims {
		fmt.Fprintf(w.Out, "claim %s %s: %s (%s)\n", c.Claim.ID, c.Verdict, c.Claim.Text, c.Sentence)
	}
	for _, f := range x.figureFiles {
		fmt.Fprintln(w.Out, f)
	}
	fmt.Fprintln(w.Out)
	return nil
}

// reproduce runs the cells that the targets need, and compares the results with the published numbers.
func (p *paperSuite) reproduce(ctx context.Context, w IO, o PapersOptions, profile string, rerun map[store.Status]bool) (*paperOutcome, error) {
	out := new(paperOutcome)
	for _, t := range p.calculatedTargets {
		list, err := t.calculate()
		if err != nil {
			return nil, err
		}
		for i := range list {
			list[i].ID = p.name + ":" + t.id
		}
		out.comparisons = append(out.comparisons, list...)
	}
	var data *figure.Data
	if len(p.targets) > 0 {
		rep, x, err := p.sweep(ctx, w, o, rerun)
		if err != nil {
			return nil, err
		}
		out.noProgress = rep.NoProgress()
		for _, c := range rep.Cells {
			out.exitCodes = append(out.exitCodes, c.Code)
		}
		records, groups, err := x.readGroups()
		if err != nil {
			return nil, err
		}
		if n := countStaleRecords(records, x.env); n > 0 {
			fmt.Fprintf(w.Err, "%s: %d of %d results depend on code that has changed since; --rerun stale renews them\n", p.name, n, len(records))
		}
		if err := out.compare(p, groups); err != nil {
			return nil, err
		}
		out.faultNote = stats.FaultNote(x.catalog, slices.DeleteFunc(slices.Clone(groups), func(g *stats.Group) bool {
			c := &suite.Cell{Run: g.Run, Axes: g.Axes, Scenario: g.Scenario}
			return !slices.ContainsFunc(p.targets, func(t suite.Target) bool { return t.Needs(c) })
		}), nil)
		data = figure.NewData(x.suite, groups)
		data.Catalog, data.SameCode = x.catalog, countStaleRecords(records, x.env) == 0
		data.Absent = stats.Absences(x.cells, records, groups)
	}
	for _, b := range out.comparisons {
		if b.Agreement == stats.Differs || b.Agreement == stats.NotMeasured {
			out.exitCodes = append(out.exitCodes, exit.Liveness)
		}
	}
	for _, c := range out.claims {
		if c.Verdict == stats.Fails || c.Verdict == stats.FailsAsKnown {
			out.exitCodes = append(out.exitCodes, exit.Liveness)
		}
	}
	return out, p.draw(out, data, filepath.Join(o.Results, "figures"))
}

// sweep runs the cells that are missing.
func (p *paperSuite) sweep(ctx context.Context, w IO, o PapersOptions, rerun map[store.Status]bool) (*sweep.Report, *openedSuite, error) {
	x := &openedSuite{catalog: w.catalog(), suite: p.suite, cells: p.cells, env: discoverEnvironment(w.catalog())}
	x.store = store.At(filepath.Join(o.Results, p.name))
	x.cellFilter = func(c *suite.Cell) bool {
		return slices.ContainsFunc(p.targets, func(t suite.Target) bool { return t.Needs(c) })
	}
	options := SweepOptions{Jobs: o.Jobs, Stop: o.Stop}
	if _, err := x.tune(ctx, w, options, rerun); err != nil {
		return nil, nil, err
	}
	p.suite, p.cells = x.suite, x.cells
	rep, err := runSuite(ctx, w, x, options, suite.Shard{}, rerun)
	if err == nil && rep.Interrupted {
		err = exit.Errorf(exit.Interrupted, "interrupted; run the same command again to resume")
	}
	return rep, x, err
}

// compare evaluates the published numbers and the claims of the targets, and stores the results in x.
func (x *paperOutcome) compare(p *paperSuite, groups []*stats.Group) error {
	all, err := stats.Compared(p.suite, groups)
	if err != nil {
		return err
	}
	verdicts, _, err := stats.Evaluate(p.suite, groups)
	if err != nil {
		return err
	}
	for _, t := range p.targets {
		for _, b := range all {
			if b.ID == t.ID && b.ID != "" {
				b.ID = p.name + ":" + b.ID
				x.comparisons = append(x.comparisons, b)
			}
		}
		if len(t.Claims) > 0 {
			x.claims = verdicts
		}
	}
	return nil
}
