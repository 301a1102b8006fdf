// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"context"
	"errors"
	"fmt"
	"math"
	"runtime"
	"runtime/debug"
	"slices"
	"sort"
	"sync"
	"time"

	"github.com/edgebft/edgebft/experiments/internal/heap"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
)

// Campaign explores a range of seeds.
type Campaign struct {
	Space *Space
	// NewRunner returns the runner of one worker.
	NewRunner func() Runner
	// First is the first seed, and Seeds is the number of consecutive seeds to run.
	First int64
	Seeds int
	// Jobs is the number of workers; 0 means one worker per core.
	Jobs int
	// KeepGoing makes the campaign continue after the first failing schedule.
	KeepGoing bool
	// Progress, if set, is called after each finished schedule, from one goroutine at a time.
	Progress func(Summary)

	// failOnBudget reports a run that exhausts its event budget as a finding. The search for injected bugs ([Hunt]) sets
	// this field, and then verifies that the protocol without the injected bug stays within the budget.
	failOnBudget bool
}

// Counts holds the number of schedules per verdict for one strategy.
type Counts struct {
	Strategy string `json:"strategy"`
	Ran      int    `json:"ran"`
	OK       int    `json:"ok"`
	// Undecided counts the runs in which a checker exhausted its budget. They do not count as passed.
	Undecided  int `json:"undecided"`
	NoProgress int `json:"no_progress"`
	Violations int `json:"violations"`
	// Excused maps an excuse, such as [ExcuseBeyondF], to the number of runs that stalled or lost consistency for that
	// reason.
	Excused map[string]int `json:"excused"`
	// Anarchy counts the runs of an XFT protocol that reached anarchy, regardless of their verdict.
	Anarchy int `json:"anarchy,omitempty"`
}

// Summary is the result of a campaign.
type Summary struct {
	Protocol string `json:"protocol"`
	// First and Seeds are the requested range. Ran is the number of schedules that were run, which is less than Seeds if
	// a finding ended the campaign early.
	First int64 `json:"first_seed"`
	Seeds int   `json:"seeds"`
	Ran   int   `json:"ran"`
	// Strategies holds the counts of each strategy, in a fixed order.
	Strategies []Counts `json:"strategies"`
	// Unchecked names the invariants that were skipped because the protocol does not declare them.
	Unchecked []string `json:"unchecked,omitempty"`
	// Gaps lists what the campaign could not attack or check.
	Gaps Gaps `json:"gaps,omitzero"`
	// Coverage is empty for a protocol whose schedules do not combine features. Federations set only Coverage.Paths.
	Coverage Coverage `json:"coverage,omitzero"`
	// Events, Requests and Virtual (the simulated time) are totals over all runs.
	Events   uint64        `json:"events"`
	Requests int           `json:"requests"`
	Virtual  time.Duration `json:"virtual_ns"`
	// Changes counts the completed reconfigurations.
	Changes int `json:"changes,omitempty"`
	// Recoveries and Rebuilds sum the fields of the same name in Outcome.
	Recoveries int `json:"recoveries,omitempty"`
	Rebuilds   int `json:"rebuilds,omitempty"`
	// Wall is the elapsed wall-clock time.
	Wall time.Duration `json:"wall_ns"`
	// Findings lists the failing schedules in ascending order of seed. Without KeepGoing it has at most one entry.
	Findings []Finding `json:"findings"`
	// Points holds the counts of each failpoint, sorted by name.
	Points []PointCounts `json:"points,omitempty"`
	// Undecided lists the undecided schedules with the lowest seeds, at most
	// maxListedUndecided.
	Undecided []Finding `json:"undecided,omitempty"`
}

// Finding is a schedule in which a protocol failed.
type Finding struct {
	Schedule Schedule `json:"-"`
	Seed     int64    `json:"seed"`
	Strategy string   `json:"strategy"`
	Outcome  Outcome  `json:"outcome"`
	// Points lists the enabled failpoints.
	Points []string `json:"points,omitempty"`
}

// PointCounts holds the statistics of one failpoint over a campaign.
type PointCounts struct {
	netsim.PointStats
	// The field On counts the schedules that enabled the failpoint. The field Reached counts the schedules in which the
	// failpoint fired.
	On      int `json:"on"`
	Reached int `json:"reached"`
}

// ReplayLine returns the shell command that replays the finding's schedule.
func (f *Finding) ReplayLine() string {
	protocol := Selection(f.Schedule.Scenario)
	if f.Schedule.Scenario.Compose != nil {
		protocol = "'" + protocol + "'"
	}
	line := fmt.Sprintf("edgebft check --protocol %s --first-seed %d --seeds 1", protocol, f.Seed)
	if f.Schedule.twinRounds > 0 {
		line += fmt.Sprintf(" --twins %d", f.Schedule.twinRounds)
	} else if f.Schedule.strategyFilter != "" { // the schedule of a seed depends on the strategies
		line += " --strategy " + f.Schedule.strategyFilter
	}
	if f.Schedule.customApp != "" {
		line += " --workload " + f.Schedule.customApp
	}
	if f.Schedule.noFailpoints {
		line += " --no-failpoints"
	}
	if f.Schedule.benign {
		line += " --benign"
	}
	if f.Schedule.blackBox {
		line += " --black-box"
	}
	for _, x := range f.Schedule.fixedOptions {
		line += " --option " + x
	}
	return line
}

// TraceLine returns the shell command that shows the messages around the finding.
func (f *Finding) TraceLine() string {
	flag := "--check"
	if f.Schedule.blackBox {
		flag = "--black-box"
	}
	return fmt.Sprintf(`edgebft trace %s --around violation "$(%s --show)"`, flag, f.ReplayLine())
}

// Total adds the counts of all strategies.
func (s *Summary) Total() Counts {
	t := Counts{Strategy: "all", Excused: make(map[string]int)}
	for _, c := range s.Strategies {
		t.Ran += c.Ran
		t.OK += c.OK
		t.Undecided += c.Undecided
		t.NoProgress += c.NoProgress
		t.Violations += c.Violations
		t.Anarchy += c.Anarchy
		for why, n := range c.Excused {
			t.Excused[why] += n
		}
	}
	return t
}

// Check validates the range of seeds and the number of workers.
func (c *Campaign) Check() error {
	switch {
	case c.Seeds < 1:
		return fmt.Errorf("seeds is %d; it must be at least 1", c.Seeds)
	case c.First < 0:
		return fmt.Errorf("the first seed is %d; it must be 0 or more", c.First)
	case c.First > math.MaxInt64-int64(c.Seeds):
		return fmt.Errorf("%d seeds starting at %d exceed the largest seed, %d; use a smaller first seed", c.Seeds, c.First, int64(math.MaxInt64-1))
	case c.Jobs < 0:
		return fmt.Errorf("jobs is %d; it must be 0 (one per core) or more", c.Jobs)
	}
	return nil
}

// Run runs the campaign. When ctx is done, it returns early with a partial summary. Any other error during the campaign
// names the seed of a schedule that could not be run, and indicates a bug in this program or in the protocol's
// declarations.
func (c *Campaign) Run(ctx context.Context) (Summary, error) {
	if err := c.Check(); err != nil {
		return Summary{}, err
	}
	jobs := c.Jobs
	if jobs == 0 {
		jobs = runtime.GOMAXPROCS(0)
	}
	// A run allocates a lot but retains little, so collect garbage less often.
	defer heap.Floor()()
	begin := time.Now()
	r := &campaignRun{c: c, firstUnissuedSeed: c.First, endSeed: c.First + int64(c.Seeds), startTime: begin, sentByTag: make(map[protocols.Tag]uint64), mutantReach: make(mutantReach)}
	r.summary = Summary{Protocol: c.Space.Name(), First: c.First, Seeds: c.Seeds}
	if !c.Space.testsGossip && c.Space.entry.Throughput.AfterGST == 0 {
		r.summary.Unchecked = []string{Throughput}
	}
	for _, st := range slices.Concat(c.Space.chosenStrategies, c.Space.periodicStrategies()) {
		r.summary.Strategies = append(r.summary.Strategies, Counts{Strategy: st.Name, Excused: make(map[string]int)})
	}
	for _, name := range c.Space.failpoints {
		r.summary.Points = append(r.summary.Points, PointCounts{PointStats: netsim.PointStats{Name: name}})
	}
	if c.Space.federationName != "" {
		r.summary.Coverage.Paths = federationCases()
	}
	var workers sync.WaitGroup
	for range min(jobs, c.Seeds) {
		workers.Go(func() { r.runWorker(ctx, c.NewRunner()) })
	}
	workers.Wait()
	r.summary.Wall, r.summary.Gaps = time.Since(begin), c.Space.coverageGaps(r.sentByTag, r.mutantReach)
	if c.Space.supportsFeatureCombinations() {
		r.summary.Coverage = r.tally.coverage(c.Space.entry)
	}
	sort.Slice(r.summary.Findings, func(i, j int) bool { return r.summary.Findings[i].Seed < r.summary.Findings[j].Seed })
	if !c.KeepGoing && len(r.summary.Findings) > 1 {
		r.summary.Findings = r.summary.Findings[:1]
	}
	if err := r.err; err != nil {
		return r.summary, err
	}
	return r.summary, ctx.Err()
}

// maxListedUndecided bounds the undecided schedules in a summary.
const maxListedUndecided = 8

// campaignRun is a running campaign.
type campaignRun struct {
	c         *Campaign
	endSeed   int64
	startTime time.Time

	mu                sync.Mutex
	firstUnissuedSeed int64
	summary           Summary
	sentByTag         map[protocols.Tag]uint64
	mutantReach       mutantReach
	err               error
	tally             coverageTally
}

// nextSeed returns the next seed to run. Seeds are issued in ascending order and each runs to completion, so the lowest
// failing seed does not depend on the number of workers.
func (r *campaignRun) nextSeed() (int64, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.err != nil || r.firstUnissuedSeed >= r.endSeed || len(r.summary.Findings) > 0 && !r.c.KeepGoing {
		return 0, false
	}
	r.firstUnissuedSeed++
	return r.firstUnissuedSeed - 1, true
}

func (r *campaignRun) runWorker(ctx context.Context, runner Runner) {
	for ctx.Err() == nil {
		seed, ok := r.nextSeed()
		if !ok {
			return
		}
		sched := r.c.Space.Draw(seed)
		out, err := r.c.Space.Run(runner, sched.Scenario)
		r.recordOutcome(sched, out, err)
	}
}

// recordOutcome adds the outcome of a schedule to the summary.
func (r *campaignRun) recordOutcome(sched Schedule, out Outcome, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err != nil {
		r.err = errors.Join(r.err, fmt.Errorf("seed %d (%s) cannot be run: %w", sched.Seed, sched.Strategy, err))
		return
	}
	s := &r.summary
	s.Ran++
	r.tally.add(featuresOf(sched.Scenario), out.reachedPaths)
	for name := range out.reachedCases {
		s.Coverage.Paths[name]++
	}
	s.Events += out.Events
	s.Requests += out.Requests
	s.Changes += out.Changes
	s.Recoveries += out.Recoveries
	s.Rebuilds += out.Rebuilds
	for _, t := range out.messageStats {
		r.sentByTag[t.Tag] += t.Sent
	}
	for field, verdicts := range out.mutantReach {
		r.mutantReach.add(field, verdicts)
	}
	s.Virtual += out.Virtual
	s.Wall = time.Since(r.startTime)
	for i := range s.Strategies {
		n := &s.Strategies[i]
		if n.Strategy != sched.Strategy {
			continue
		}
		n.Ran++
		if out.Anarchy {
			n.Anarchy++
		}
		switch out.Verdict {
		case OK:
			n.OK++
		case Excused:
			n.Excused[out.Invariant]++
		case Undecided:
			n.Undecided++
		case NoProgress:
			n.NoProgress++
		case Violation:
			n.Violations++
		}
	}
	for i := range s.Points {
		p := &s.Points[i]
		for _, q := range out.Points {
			if q.Name == p.Name {
				p.On++
				p.Passes += q.Passes
				p.Fired += q.Fired
				p.Reached += int(min(q.Fired, 1))
			}
		}
	}
	if out.Verdict == Undecided {
		s.Undecided = append(s.Undecided, Finding{Schedule: sched, Seed: sched.Seed, Strategy: sched.Strategy, Outcome: out, Points: sched.Scenario.Points})
		sort.Slice(s.Undecided, func(i, j int) bool { return s.Undecided[i].Seed < s.Undecided[j].Seed })
		s.Undecided = s.Undecided[:min(len(s.Undecided), maxListedUndecided)]
	}
	if out.isFinding() || r.c.failOnBudget && out.Invariant == "budget" {
		s.Findings = append(s.Findings, Finding{Schedule: sched, Seed: sched.Seed, Strategy: sched.Strategy, Outcome: out, Points: sched.Scenario.Points})
	}
	if r.c.Progress != nil {
		r.c.Progress(*s)
	}
}

// Run resolves a copy of a drawn scenario and runs it. A panic in a node counts as a violation, because correct code
// does not panic on any message.
func (sp *Space) Run(runner Runner, s *scenario.Scenario) (out Outcome, err error) {
	c, err := sp.resolve(s)
	if err != nil {
		return Outcome{}, err
	}
	if c.Checks.LivenessBound == 0 && c.Federation == nil {
		c.Checks.LivenessBound = strict.Duration(Bound(sp.entry, c))
	}
	defer func() {
		if p := recover(); p != nil {
			out = Outcome{Verdict: Violation, Invariant: "panic", Node: -1, Detail: fmt.Sprintf("%v\n%s", p, debug.Stack())}
			err = nil
		}
	}()
	out, err = runner.Run(c)
	if err == nil && out.Verdict == NoProgress {
		if why := sp.excuseForStall(c); why != "" {
			out.Verdict, out.Invariant = Excused, why
		}
	}
	return out, err
}

// resolve returns a resolved copy of s. If the closed-loop clients of a federation have no think time, they get a
// default think time. The checkers often read the whole state of a ledger, and so could not keep up with a saturating
// load.
func (sp *Space) resolve(s *scenario.Scenario) (*scenario.Scenario, error) {
	c := cloneScenario(s)
	err := c.Resolve(sp.catalog)
	if err == nil && c.Federation != nil && c.Workload.Kind == "closed" && c.Workload.Think == 0 {
		c = cloneScenario(s)
		c.Workload.Think = strict.Duration(2 * time.Second)
		err = c.Resolve(sp.catalog)
	}
	return c, err
}

// excuseForStall returns the reason why a resolved scenario is allowed to stall, or "" if it must make progress.
func (sp *Space) excuseForStall(s *scenario.Scenario) string {
	for _, l := range s.Ledgers() {
		if why := sp.excuseForStall(l); why != "" {
			return why
		}
	}
	faulty := make(map[scenario.Node]bool)
	for _, a := range s.Adversaries {
		for _, n := range a.Nodes {
			if _, ok := n.Replica(); ok {
				faulty[n] = true
			}
		}
	}
	first := *s
	first.Faults = slices.DeleteFunc(slices.Clone(s.Faults), startsAfterRecovery)
	for _, n := range first.Forgetful() {
		faulty[n] = true
	}
	for _, f := range s.Faults {
		if f.Kind == "crash" && f.For == 0 {
			for _, n := range f.Nodes {
				if _, ok := n.Replica(); ok {
					faulty[n] = true
				}
			}
		}
	}
	if len(faulty) > s.F {
		return ExcuseBeyondF
	}
	if cut := failedLinks(s); cut != nil && !hasConnectedQuorum(cut, sp.entry.QuorumSize(s.N, s.F)) {
		return ExcuseCut
	}
	return ""
}
