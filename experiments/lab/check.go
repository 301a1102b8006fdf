// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sort"
	"strings"
	"time"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/explore"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/experiments/sweep"
)

// CheckOptions are the flags of edgebft check.
type CheckOptions struct {
	Protocol   string
	First      int64
	Seeds      int
	Jobs       int
	Strategies []string
	KeepGoing  bool
	// NoPoints disables all failpoints.
	NoPoints bool
	// Benign omits Byzantine replicas, and faults in which a replica loses its log.
	Benign bool
	// Harm, if set, restricts the checks to user-visible behaviour (order, replies, progress), not the messages between
	// replicas.
	Harm bool
	// Options sets protocol options to the same values in all schedules. Each entry has the form name=value.
	Options []string
	// Shrink is the maximum number of runs spent on shrinking a finding. 0 disables shrinking.
	Shrink int
	// Show prints the schedules as scenarios and runs nothing.
	Show bool
	// Scenario is a single schedule to run instead of random schedules. It is a file name or JSON text.
	Scenario string
	// Twins, if not 0, enumerates the Twins schedules with this number of rounds. A seed is then the index of a schedule,
	// and Seeds = 0 runs all schedules.
	Twins int
	// Zoo, if set, searches for the injected bugs named in Mistakes, or for all injected bugs if Mistakes is empty.
	Zoo      bool
	Mistakes []string
	// Workload is the name of a custom application that the program adds. If it is set, all schedules run that
	// application.
	Workload string
}

// Check explores random schedules of a protocol.
func Check(ctx context.Context, w IO, o CheckOptions) error {
	if o.Zoo {
		return checkInjectedBugs(ctx, w, o)
	}
	c := catalogWithBugs(w)
	var one *scenario.Scenario
	var err error
	if o.Scenario != "" {
		if one, err = readScenario(o.Scenario, nil); err != nil {
			return err
		}
		o.Protocol = explore.Selection(one)
	}
	sp, err := explore.NewSpace(c, o.Protocol, o.Strategies...)
	if err != nil {
		if strings.Contains(o.Protocol, ",") && !strings.ContainsAny(o.Protocol, "[{") {
			err = fmt.Errorf("--protocol %s: check takes one protocol; run it once for each", o.Protocol)
		}
		return exit.Wrap(exit.Usage, err)
	}
	if o.Workload != "" {
		if err := sp.UseApplication(o.Workload); err != nil {
			return exit.Errorf(exit.Usage, "--workload: %v", err)
		}
	} else if one == nil {
		w.printCustomApplicationHint()
	}
	if o.NoPoints {
		sp.WithoutPoints()
	}
	if o.Benign {
		if i := slices.IndexFunc(o.Strategies, func(s string) bool { return s == "forgery" || s == "disks" }); i >= 0 {
			return exit.Errorf(exit.Usage, "--benign removes all faults of the strategy %s; omit one of them", o.Strategies[i])
		}
		sp.Benign()
	}
	if o.Harm {
		sp.Harm()
	}
	runner := explore.NewSimulator(c)
	runner.Harm = o.Harm
	for _, x := range o.Options {
		if err := sp.Fix(x); err != nil {
			return exit.Wrap(exit.Usage, err)
		}
	}
	if one != nil {
		return checkOneSchedule(w, runner, sp, one)
	}
	coverage := func(*explore.Summary) string { return "random, not exhaustive" }
	if o.Twins != 0 {
		count, space, err := sp.EnumerateTwins(o.Twins)
		if err != nil {
			return exit.Errorf(exit.Usage, "--twins: %v", err)
		}
		if o.First < 1 || o.First > int64(count) {
			return exit.Errorf(exit.Usage, "--first-seed is %d; the schedules of %d rounds are numbered 1 to %d", o.First, o.Twins, count)
		}
		o.Seeds = min(cmp.Or(o.Seeds, count), count+1-int(o.First))
		coverage = func(s *explore.Summary) string {
			return fmt.Sprintf("%d of all %d Twins schedules (%s)", s.Ran, count, space)
		}
	}
	campaign := explore.Campaign{
		Space: sp, NewRunner: func() explore.Runner {
			r := explore.NewSimulator(c)
			r.Harm = o.Harm
			return r
		},
		First: o.First, Seeds: o.Seeds, Jobs: o.Jobs, KeepGoing: o.KeepGoing,
	}
	if err := campaign.Check(); err != nil {
		return exit.Wrap(exit.Usage, err)
	}
	if o.Show {
		for i := range int64(o.Seeds) {
			sch := sp.Draw(o.First + i)
			if err := w.printJSON(sch.Scenario); err != nil {
				return err
			}
		}
		return nil
	}
	start, shown := time.Now(), time.Now()
	campaign.Progress = func(s explore.Summary) {
		every := 10 * time.Second
		if w.Terminal {
			every = time.Second / 2
		}
		if w.Quiet || time.Since(shown) < every {
			return
		}
		shown = time.Now()
		line := fmt.Sprintf("%d of %d schedules, %.0f/s", s.Ran, s.Seeds, float64(s.Ran)/time.Since(start).Seconds())
		if w.Terminal {
			fmt.Fprintf(w.Err, "\r\x1b[K%s", line)
		} else {
			fmt.Fprintln(w.Err, line)
		}
	}
	sum, err := campaign.Run(ctx)
	if w.Terminal && !w.Quiet {
		fmt.Fprint(w.Err, "\r\x1b[K")
	}
	if err != nil && (ctx.Err() == nil || sum.Ran == 0) {
		return err
	}
	if err != nil {
		o.Shrink = 0
	}
	if w.JSON {
		if err := w.printJSON(sum); err != nil {
			return err
		}
	} else if err := printSummary(w, sum, coverage(&sum)); err != nil {
		return err
	}
	found := findingsToError(runner, sp, &sum, o.Shrink)
	if err == nil {
		return found
	}
	if found != nil { // print the findings here, because the returned error reports the interruption
		fmt.Fprintln(w.Err, found)
	}
	fmt.Fprintf(w.Err, "to resume: --first-seed %d --seeds %d\n", sum.First+int64(sum.Ran), sum.Seeds-sum.Ran)
	return err
}

// findingsToError converts the findings of a campaign to an error that lists each finding with its replay command. The
// worst finding determines the exit code. The first finding is minimized, and the parameter shrink limits the number of
// runs spent on that.
func findingsToError(r explore.Runner, sp *explore.Space, sum *explore.Summary, shrink int) error {
	var codes []int
	var lines []string
	var rev string
	for i := range sum.Findings {
		f := &sum.Findings[i]
		if rev == "" {
			rev = store.Discover("").Revision.String()
		}
		codes = append(codes, exitCodeOf(f.Outcome.Verdict))
		lines = append(lines, fmt.Sprintf("seed %d (%s%s): %s\nreproduce: %s   # rev %s\ntrace: %s", f.Seed, f.Strategy, describeFailpoints(f), f.Outcome.String(), f.ReplayLine(), rev, f.TraceLine()))
		if i == 0 && shrink > 0 {
			lines = append(lines, shrinkFinding(r, sp, f, shrink))
		}
	}
	if n := sum.Total().Undecided; n > 0 {
		if len(codes) == 0 {
			codes = append(codes, exit.Undecided)
		}
		lines = append(lines, fmt.Sprintf("%d of %d schedules are undecided: a checker ran out of its budget", n, sum.Ran))
		for i := range sum.Undecided {
			f := &sum.Undecided[i]
			lines = append(lines, fmt.Sprintf("seed %d (%s%s): %s\nreproduce: %s\ntrace: %s", f.Seed, f.Strategy, describeFailpoints(f), f.Outcome.String(), f.ReplayLine(), f.TraceLine()))
		}
	}
	code := exit.Worst(codes)
	if code == exit.OK {
		return nil
	}
	return exit.Errorf(code, "%s", strings.Join(lines, "\n"))
}

// describeFailpoints lists the failpoints that were enabled.
func describeFailpoints(f *explore.Finding) string {
	if len(f.Points) == 0 {
		return ""
	}
	return "; points on: " + strings.Join(f.Points, ", ")
}

// checkOneSchedule runs one schedule as the exploration would.
func checkOneSchedule(w IO, r *explore.Simulator, sp *explore.Space, s *scenario.Scenario) error {
	out, err := sp.Run(r, s)
	if err != nil {
		return exit.Wrap(exit.Usage, err)
	}
	if w.JSON {
		if err := w.printJSON(out); err != nil {
			return err
		}
	} else {
		fmt.Fprintf(w.Out, "%s\ntrace hash %s\n", out.String(), out.TraceHash)
	}
	if out.Untriggered > 0 {
		fmt.Fprintf(w.Err, "warning: %d faults never began, because their event (on) did not occur in time to end before GST\n", out.Untriggered)
	}
	if code := exitCodeOf(out.Verdict); code != exit.OK {
		text, err := json.Marshal(s)
		if err != nil {
			return err
		}
		flag := "--check"
		if r.Harm {
			flag = "--black-box"
		}
		return exit.Errorf(code, "%s\ntrace: edgebft trace %s --around violation '%s'", out.String(), flag, escapeApostrophes(text))
	}
	return nil
}

func exitCodeOf(v explore.Verdict) int {
	switch v {
	case explore.Violation:
		return exit.Safety
	case explore.Undecided:
		return exit.Undecided
	case explore.NoProgress:
		return exit.Liveness
	}
	return exit.OK
}

func shrinkFinding(r explore.Runner, sp *explore.Space, f *explore.Finding, budget int) string {
	sh := explore.Shrink(sp, r, f, budget)
	b, err := json.Marshal(sh.Scenario)
	if err != nil {
		return err.Error()
	}
	command := "edgebft check"
	if s, ok := r.(*explore.Simulator); ok && s.Harm {
		command += " --black-box"
	}
	return fmt.Sprintf("shrunk in %d runs (%s): %s --scenario '%s'", sh.Runs, sh.Outcome.String(), command, escapeApostrophes(b))
}

func printSummary(w IO, s explore.Summary, coverage string) error {
	var rows [][]string
	line := func(c explore.Counts) []string {
		var why []string
		for name, n := range c.Excused {
			why = append(why, fmt.Sprintf("%s %d", name, n))
		}
		sort.Strings(why)
		return []string{c.Strategy, fmt.Sprint(c.Ran), fmt.Sprint(c.OK), strings.Join(why, ", "), fmt.Sprint(c.Undecided), fmt.Sprint(c.NoProgress), fmt.Sprint(c.Violations)}
	}
	for _, c := range s.Strategies {
		rows = append(rows, line(c))
	}
	rows = append(rows, line(s.Total()))
	if err := sweep.WriteTable(w.Out, []string{"strategy", "schedules", "ok", "excused", "undecided", "no progress", "violations"}, rows); err != nil {
		return err
	}
	fmt.Fprint(w.Out, s.Coverage)
	if len(s.Points) > 0 {
		var silent []string
		for _, p := range s.Points {
			if p.Fired == 0 {
				silent = append(silent, p.Name)
			}
		}
		line := fmt.Sprintf("points: %d of %d fired", len(s.Points)-len(silent), len(s.Points))
		if len(silent) > 0 {
			line += "; never: " + strings.Join(silent, ", ")
		}
		fmt.Fprintln(w.Out, line)
	}
	if t := s.Total(); t.Anarchy > 0 {
		fmt.Fprintf(w.Out, "anarchy: %d of %d schedules, in which the protocol gives no guarantees; %d lost consistency, %d made no progress\n",
			t.Anarchy, t.Ran, t.Excused[explore.ExcuseAnarchy], t.Excused[explore.ExcuseAnarchyStalled])
	}
	for _, name := range s.Unchecked {
		fmt.Fprintf(w.Out, "%s: not checked, because %s declares no guaranteed share of throughput (Entry.Throughput)\n", name, s.Protocol)
	}
	fmt.Fprint(w.Out, s.Gaps)
	if s.Recoveries+s.Rebuilds > 0 {
		fmt.Fprintf(w.Out, "replicas recovered from a disk loss %d times, and were rebuilt after a handler %d times\n", s.Recoveries, s.Rebuilds)
	}
	if s.Changes > 0 {
		fmt.Fprintf(w.Out, "members changed %d times\n", s.Changes)
	}
	_, err := fmt.Fprintf(w.Out, "%s: seeds %d to %d, %d requests, %d events, %s of virtual time in %s (%.0f schedules/s); %s\n",
		s.Protocol, s.First, s.First+int64(s.Ran)-1, s.Requests, s.Events, s.Virtual.Round(time.Second), s.Wall.Round(time.Millisecond), float64(s.Ran)/s.Wall.Seconds(), coverage)
	return err
}
