// SPDX-License-Identifier: Apache-2.0

package tune

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/suite"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads"
)

// Plan holds the searches of a suite: one for each protocol and each value of tune.by that has no setting yet.
type Plan struct {
	suite     *suite.Suite
	catalog   *scenario.Catalog
	objective *objective
	subjects  []*subject
	seeds     []int64
	// runBudget is the maximum number of runs of each search.
	runBudget int
}

// subject is a protocol, or a variant of a protocol, for which one set of option values (a setting) is searched.
type subject struct {
	where suite.Match
	// cells lists the suite's cells that will use the tuned options. selectedCells is the subset that matches tune.where.
	cells, selectedCells []*suite.Cell
	// loads lists the simulated scenarios, which differ only in their load. The list is empty if the search space is
	// empty.
	loads []*scenario.Scenario
	space space
	// trials caches the cells of the search, because every Step repeats the search from its start.
	trials map[trial]*suite.Cell
}

type trial struct {
	setting              setting
	seedIndex, loadIndex int
}

// NewPlan validates the suite's "tune" section against the suite's cells. s.Tune must not be nil.
func NewPlan(s *suite.Suite, cells []*suite.Cell, catalog *scenario.Catalog) (*Plan, error) {
	p := &Plan{suite: s, catalog: catalog, subjects: groupIntoSubjects(s.Tune, cells), seeds: unusedSeeds(s.Tune.Seed, cells)}
	var first *subject
	fallback := "goodput"
	for _, sub := range p.subjects {
		if err := p.prepareSearch(sub); err != nil {
			return nil, err
		}
		switch {
		case len(sub.loads) == 0:
		case first == nil:
			first, p.runBudget = sub, len(sub.loads)*maxRuns(math.MaxInt, maxOptions)
			if len(sub.loads) == 1 && sub.loads[0].Workload.Kind != workloads.Closed {
				fallback = "latency_p99" // all settings that sustain the offered load have equal goodput
			}
		case len(sub.loads) != len(first.loads):
			return nil, p.errorf("the budgets would differ, because the number of loads is %d for %s and %d for %s; "+
				"select the same loads with tune.where",
				len(first.loads), Name(first.where), len(sub.loads), Name(sub.where))
		}
		p.runBudget = max(p.runBudget, len(sub.loads)*maxRuns(math.MaxInt, len(sub.space)))
	}
	if runs := p.runBudget * len(p.subjects); runs > suite.MaxCells {
		return nil, p.errorf("tuning needs up to %d runs; the limit is %d, so shorten tune.by", runs, suite.MaxCells)
	}
	var err error
	p.objective, err = newObjective(s, fallback)
	return p, err
}

func (p *Plan) errorf(format string, args ...any) error {
	return p.suite.Document().Errorf("tune", format, args...)
}

// groupIntoSubjects groups the cells that are not tuned yet. The cells of one subject will share their option values.
func groupIntoSubjects(t *suite.Tuning, cells []*suite.Cell) []*subject {
	var all []*subject
	byKey := map[string]*subject{}
	for _, c := range cells {
		for _, at := range c.Positions() {
			if SettingOf(t, at, c.Scenario) != nil {
				continue
			}
			where := Subject(t, at, c.Scenario)
			sub := byKey[fmt.Sprint(where)]
			if sub == nil {
				sub = &subject{where: where, trials: map[trial]*suite.Cell{}}
				byKey[fmt.Sprint(where)], all = sub, append(all, sub)
			}
			sub.cells = append(sub.cells, c)
			if c.Auto == nil && t.Where.Matches(at.Run, at.Axes, c.Scenario) {
				sub.selectedCells = append(sub.selectedCells, c)
			}
		}
	}
	return all
}

// Subject returns a Match for all cells that use the same tuned options as the given cell.
func Subject(t *suite.Tuning, at scenario.Position, s *scenario.Scenario) suite.Match {
	where := suite.Match{}
	for _, key := range append([]string{"protocol"}, t.By...) {
		where[key] = suite.Field(key, s)
		for _, a := range append([]scenario.Axis{{Path: "run", Value: at.Run}}, at.Axes...) {
			if a.Path == key {
				where[key] = a.Value
			}
		}
	}
	return where
}

// SettingOf returns the tuned option values that apply to a cell, or nil if there are none.
func SettingOf(t *suite.Tuning, at scenario.Position, s *scenario.Scenario) *suite.Setting {
	for i, x := range t.Settings {
		if x.Where.Matches(at.Run, at.Axes, s) {
			return &t.Settings[i]
		}
	}
	return nil
}

// unusedSeeds returns the seeds of the tuning runs. They differ from the suite's seeds, so the suite is not measured on
// seeds that it was tuned on.
func unusedSeeds(seed int64, cells []*suite.Cell) (seeds []int64) {
	used := map[int64]bool{}
	for _, c := range cells {
		used[c.Scenario.Seed] = true
	}
	for next := 1_000_001 + 100*seed; len(seeds) < searchSeedCount+freshSeedCount; next++ {
		if !used[next] {
			seeds = append(seeds, next)
		}
	}
	return seeds
}

// prepareSearch sets sub.space, the option values to search, and sub.loads, the scenarios on which they are measured.
func (p *Plan) prepareSearch(sub *subject) error {
	if sub.cells[0].Scenario.Entry().Hosts&protocols.OnSimulator == 0 {
		return nil
	}
	if len(sub.selectedCells) == 0 {
		return p.errorf("tune.where selects no cell with a fixed load for %s; every protocol needs one", Name(sub.where))
	}
	var conditions string
	seen := map[string]bool{}
	for i, c := range sub.selectedCells {
		s, err := p.tuningScenario(c.Scenario)
		if err != nil {
			return err
		}
		unloaded := *s
		unloaded.Clients, unloaded.ClientHosts, unloaded.Workload.Rate = 0, 0, 0
		text, err := unloaded.MarshalJSON()
		if err != nil {
			return err
		}
		if i > 0 && string(text) != conditions {
			return p.errorf("the cells %q and %q differ in more than seed and load; select one with tune.where, or "+
				"tune each with tune.by", sub.selectedCells[0].Label(), c.Label())
		}
		conditions = string(text)
		if err := s.Resolve(p.catalog); err != nil {
			return err
		}
		if !seen[s.ID()] {
			seen[s.ID()], sub.loads = true, append(sub.loads, s)
		}
	}
	declared, err := newSpace(sub.loads[0].Entry(), sub.loads[0].Options.Set)
	if err != nil {
		return err
	}
	if sub.space, err = declared.withEdge(sub.loads[0]); len(sub.space) == 0 {
		sub.loads = nil
	}
	return err
}

// tuningScenario returns the unresolved scenario that a cell is tuned on.
func (p *Plan) tuningScenario(s *scenario.Scenario) (*scenario.Scenario, error) {
	doc := s.Document().Clone()
	if file := p.suite.Document(); file.Has("tune.set") {
		pairs, err := file.At("tune.set").Pairs()
		if err != nil {
			return nil, err
		}
		for _, kv := range pairs {
			if err := doc.SetNode(kv.Key, kv.Value.Node, ""); err != nil {
				return nil, kv.Value.Errorf("%v", err)
			}
		}
	}
	for _, key := range []string{"mode", "fsync", "seed"} {
		doc.Delete(key)
	}
	return scenario.FromDocument(doc)
}

// trialCell returns the cell that runs one combination of option values, load and seed. Cells are cached.
func (p *Plan) trialCell(sub *subject, t trial) (*suite.Cell, error) {
	if c := sub.trials[t]; c != nil {
		return c, nil
	}
	options, seed := sub.space.options(t.setting), fmt.Sprint(p.seeds[t.seedIndex])
	set := []string{"seed=" + seed}
	for _, name := range slices.Sorted(maps.Keys(options)) {
		set = append(set, "options."+name+"="+options[name])
	}
	s, err := sub.loads[t.loadIndex].Clone(set...)
	if err == nil {
		err = s.Resolve(p.catalog)
	}
	if err != nil {
		return nil, fmt.Errorf("tuning %s: %w", Name(sub.where), err)
	}
	axes := []scenario.Axis{{Path: suite.Variant, Value: Options(options)}, {Path: "seed", Value: seed}}
	sub.trials[t] = &suite.Cell{ID: s.ID(), Scenario: s, Run: Name(sub.where), Axes: axes, Repetition: t.seedIndex + 1}
	return sub.trials[t], nil
}

// ErrPending is the error of a Lookup for a cell that has yet to run.
var ErrPending = errors.New("the cell has not run yet")

// Lookup returns the recorded result of a cell, which is nil if the run failed.
type Lookup func(*suite.Cell) (*result.Result, error)

// Step advances every search as far as the recorded results allow. It returns the report on the finished searches, and
// the cells that the unfinished searches need next. The parameter "only" is an optional filter on the suite's cells. An
// unfinished search is skipped if the filter rejects all cells that use its setting.
func (p *Plan) Step(lookup Lookup, only func(*suite.Cell) bool) (*Report, []*suite.Cell, error) {
	rep := p.newReport()
	next := map[string]*suite.Cell{}
	for _, sub := range p.subjects {
		if len(sub.space) == 0 {
			rep.Results = append(rep.Results, untunableResult(sub))
			continue
		}
		r := searchReplay{p, sub, lookup, map[string]bool{}, map[string]*suite.Cell{}}
		out, err := search(sub.space, p.suite.Tune.Seed, r.measure)
		switch {
		case err == nil:
			rep.Results = append(rep.Results, p.result(sub, out, len(r.recordedCellIDs)))
		case !errors.Is(err, ErrPending):
			return nil, nil, err
		case only == nil || slices.ContainsFunc(sub.cells, only):
			maps.Copy(next, r.pending)
			rep.PendingRuns += len(sub.loads)*sub.maxRuns() - len(r.recordedCellIDs)
			rep.Pending = append(rep.Pending, sub.describe())
		}
	}
	var cells []*suite.Cell
	for _, id := range slices.Sorted(maps.Keys(next)) {
		cells = append(cells, next[id])
	}
	return rep, cells, nil
}

func (sub *subject) maxRuns() int { return maxRuns(len(sub.space.all()), len(sub.space)) }

// Forecast returns a cell with default options for each run that the searches may need, so that the searches' cost can
// be estimated.
func (p *Plan) Forecast() (cells []*suite.Cell) {
	for _, sub := range p.subjects {
		for _, s := range sub.loads {
			cells = append(cells, slices.Repeat([]*suite.Cell{{Scenario: s}}, sub.maxRuns())...)
		}
	}
	return cells
}

// searchReplay feeds recorded results to the search of one subject, and collects the cells that the search requests, by
// id.
type searchReplay struct {
	plan            *Plan
	subject         *subject
	lookup          Lookup
	recordedCellIDs map[string]bool
	pending         map[string]*suite.Cell
}

// measure implements measureFunc. The score of a setting and seed is the best score over all loads. It returns
// ErrPending if any of the runs is not recorded yet.
func (r *searchReplay) measure(settings []setting, first, end int) ([][]score, error) {
	scores := make([][]score, len(settings))
	for i, s := range settings {
		for seed := first; seed < end; seed++ {
			var loads []score
			for load := range r.subject.loads {
				c, err := r.plan.trialCell(r.subject, trial{s, seed, load})
				if err != nil {
					return nil, err
				}
				res, err := r.lookup(c)
				switch {
				case err == nil:
					r.recordedCellIDs[c.ID] = true
				case errors.Is(err, ErrPending):
					r.pending[c.ID] = c
				default:
					return nil, err
				}
				loads = append(loads, r.plan.objective.score(res))
			}
			scores[i] = append(scores[i], slices.MinFunc(loads, score.compare))
		}
	}
	if len(r.pending) > 0 {
		return nil, ErrPending
	}
	return scores, nil
}
