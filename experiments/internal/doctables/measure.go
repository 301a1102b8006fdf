// SPDX-License-Identifier: Apache-2.0

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"path/filepath"
	"slices"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/internal/codediff"
	"github.com/edgebft/edgebft/experiments/internal/display"
	"github.com/edgebft/edgebft/experiments/internal/runner"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/experiments/suite"
	"github.com/edgebft/edgebft/experiments/sweep"
)

// recorder reads and records cells in a results directory.
type recorder struct {
	dir   string
	jobs  int
	rerun map[store.Status]bool
	log   io.Writer
	env   *store.Environment
}

// measureCells runs the missing cells and returns the results of all given cells. The directory's recorded suite,
// figures and report stay as they are.
func (r *recorder) measureCells(ctx context.Context, s *suite.Suite, cells []*suite.Cell) ([]*stats.Group, error) {
	name, catalog := s.Name, run.Catalog()
	if r.env == nil {
		r.env = store.Discover("")
		r.env.Same = codediff.New(r.env.Revision, catalog).Same
	}
	st, err := store.Open(filepath.Join(r.dir, name))
	if err != nil {
		return nil, err
	}
	rep, err := sweep.Sweep(ctx, sweep.Config{
		Suite: &suite.Suite{Name: name}, Cells: cells, Store: st, Run: runner.New(catalog, deploy.RunOptions{}),
		Env: r.env, Jobs: r.jobs, Rerun: r.rerun, Stderr: r.log, Memory: r.env.Host.Usable(),
		Estimate:  func(c *suite.Cell) (float64, int64) { return run.Estimate(c.Scenario) },
		CellLimit: s.CellLimit.Std(),
	})
	if err = cmp.Or(err, ctx.Err()); err != nil {
		return nil, err
	}
	for _, c := range rep.Cells {
		if c.State == result.Failed || c.State == result.Violated {
			return nil, fmt.Errorf("cell %s (%s): %s", c.ID, c.Label, c.Reason)
		}
	}
	positions, err := sweep.Positions(cells, st)
	if err != nil {
		return nil, err
	}
	records := slices.DeleteFunc(rep.Records, func(x *store.Record) bool { return positions[x.Manifest.Cell] == nil })
	if slices.ContainsFunc(records, func(x *store.Record) bool { return !r.env.Current(x.Manifest) }) {
		fmt.Fprintf(r.log, "%s: some results predate changes to the code; -rerun stale renews them\n", name)
	}
	groups, err := stats.GroupsAt(records, positions)
	if omitted := stats.Omitted(records, groups); err == nil && omitted != "" {
		fmt.Fprintf(r.log, "%s: %s\n", name, omitted)
	}
	return groups, err
}

// fillEntries measures the cells of the given table entries, and sets each entry's text.
func (r *recorder) fillEntries(ctx context.Context, t *table, entries []*entry) error {
	needed := slices.DeleteFunc(slices.Clone(t.cells), func(c *suite.Cell) bool {
		return !slices.ContainsFunc(entries, func(e *entry) bool { return slices.Contains(e.cells, c) })
	})
	groups, err := r.measureCells(ctx, t.suite, needed)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if len(e.cells) == 0 {
			continue
		}
		if e.text, err = e.formatWithInterval(t.suite, groups); errors.Is(err, errUndecided) {
			e.text = "undecided"
		} else if err != nil {
			return fmt.Errorf("column %q at %v: %w", e.column.Title, e.where, err)
		}
	}
	return nil
}

var (
	errUndecided = errors.New("no usable run")
	errAmbiguous = errors.New("several configurations match; narrow where, or set load")
)

// formatWithInterval formats an entry, and marks its value if that depends on a run that missed its precision. The mark
// is the confidence interval if the value is the metric of one configuration, and "(imprecise)" otherwise.
func (e *entry) formatWithInterval(s *suite.Suite, groups []*stats.Group) (string, error) {
	text, err := e.formatWithWindowNote(s, groups)
	if err != nil {
		return "", err
	}
	if precise, err := e.formatWithWindowNote(s, withoutImpreciseRuns(groups)); err == nil && precise == text {
		return text, nil
	}
	c := e.column
	own := c.withLoad(stats.Select(groups, e.where))
	if m, err := stats.FindMetric(c.Metric); err == nil && len(own) == 1 && c.To == nil && len(c.Claims) == 0 {
		if v := own[0].WithRunInterval(m, stats.Summarise(own[0].Values(m))); v.HasCI {
			return text + " [" + c.formatNumber(v.Lo) + ", " + c.formatNumber(v.Hi) + "]", nil
		}
	}
	return text + " (imprecise)", nil
}

func withoutImpreciseRuns(groups []*stats.Group) []*stats.Group {
	isImprecise := func(r *store.Record) bool { return r.Result.Steady.Imprecise }
	var kept []*stats.Group
	for _, g := range groups {
		precise := *g
		precise.Records = slices.DeleteFunc(slices.Clone(g.Records), isImprecise)
		if len(precise.Records) > 0 {
			kept = append(kept, &precise)
		}
	}
	return kept
}

// formatWithWindowNote formats an entry, and appends "(short window)" if its value depends on a run whose window was
// too short. A column with "load: peak" omits those runs instead, as a sweep's summary does.
func (e *entry) formatWithWindowNote(s *suite.Suite, groups []*stats.Group) (string, error) {
	kept, affected := stats.WithoutShortWindows(groups)
	without, err := e.format(s, kept)
	if len(affected) == 0 || e.column.Load == "peak" {
		return without, err
	}
	text, err := e.format(s, groups)
	if err == nil && text != without {
		text += " (short window)"
	}
	return text, err
}

func (e *entry) format(s *suite.Suite, groups []*stats.Group) (string, error) {
	c := e.column
	if len(c.Claims) > 0 {
		return e.formatClaims(s, groups)
	}
	v, mark, err := e.value(s, groups)
	if err != nil {
		return "", err
	}
	text := mark + c.formatNumber(v)
	if !c.Range {
		return text, nil
	}
	var values []float64
	for seed, ofSeed := range groupsBySeed(groups) {
		if !c.includesSeed(s, stats.Select(groups, e.where), seed) {
			continue
		}
		if v, _, err := e.value(s, ofSeed); err == nil && !math.IsNaN(v) { // a seed may lack a usable run
			values = append(values, v)
		}
	}
	if len(values) > 1 {
		text += " (" + c.formatNumber(slices.Min(values)) + " to " + c.formatNumber(slices.Max(values)) + ")"
	}
	return text, nil
}

// includesSeed reports whether a seed contributes to the column's value. For a peak, a seed that ran only at loads far
// from the peak does not contribute.
func (c *column) includesSeed(s *suite.Suite, groups []*stats.Group, seed int64) bool {
	ok := true
	if latency, err := stats.FindMetric(s.Auto.Metric); err == nil && c.Metric == stats.PeakThroughput {
		_, ok = stats.Capacity(groups, latency, float64(s.Auto.Cap)/1e6).BySeed[seed]
	} else if c.Load == "peak" {
		_, ok = stats.PeakGoodput(groups).BySeed[seed]
	}
	return ok
}

// groupsBySeed splits the result groups into groups of one record each, keyed by the record's seed.
func groupsBySeed(groups []*stats.Group) map[int64][]*stats.Group {
	out := map[int64][]*stats.Group{}
	for _, g := range groups {
		for _, r := range g.Records {
			one := *g
			one.Records = []*store.Record{r}
			out[r.Manifest.Seed] = append(out[r.Manifest.Seed], &one)
		}
	}
	return out
}

// value returns the numeric value of an entry. The second result, "mark", is set if the value depends on a peak that
// the measured loads did not reach: it is "~" if that peak is the denominator of a ratio, and "≥" otherwise.
func (e *entry) value(s *suite.Suite, groups []*stats.Group) (v float64, mark string, err error) {
	c := e.column
	v, lowerBound, err := c.value(s, stats.Select(groups, e.where))
	if err != nil {
		return 0, "", err
	}
	if lowerBound {
		mark = "≥"
	}
	if c.To != nil {
		base, baseBound, err := c.value(s, stats.Select(groups, mergeMatches(e.where, c.To)))
		if err != nil {
			return 0, "", err
		}
		if v /= base; baseBound {
			mark = "~"
		}
	}
	return v, mark, nil
}

func (c *column) formatNumber(v float64) string {
	if c.Percent {
		v *= 100
	}
	if c.Decimals != nil {
		return display.Decimals(v, *c.Decimals)
	}
	return display.Number(v)
}

// value returns the column's metric for the groups of an entry.
func (c *column) value(s *suite.Suite, groups []*stats.Group) (v float64, lowerBound bool, err error) {
	groups = c.withLoad(groups)
	switch {
	case len(groups) == 0:
		return 0, false, errUndecided
	case c.Metric == stats.PeakThroughput: // apply the same latency cap as the suite's own checks
		latency, err := stats.FindMetric(s.Auto.Metric)
		if err != nil {
			return 0, false, err
		}
		return stats.Capacity(groups, latency, float64(s.Auto.Cap)/1e6).Median(), false, nil
	case c.Load == "peak":
		cards := stats.Scorecards(nil, "", groups)
		if len(cards) != 1 || cards[0].Compares() || cards[0].Scores[0].MostReplicas > 0 {
			return 0, false, errors.New("a peak needs fault-free cells that differ only in their load; narrow where")
		}
		if score := cards[0].Scores[0]; c.Metric == "goodput" {
			return score.Throughput, score.LowerBound, nil
		}
		return medianOfMetric(c.Metric, stats.PeakGoodput(groups).Runs), false, nil
	case c.Max:
		for _, g := range groups {
			v = max(v, medianOfMetric(c.Metric, g))
		}
		return v, false, nil
	case len(groups) > 1:
		return 0, false, errAmbiguous
	}
	return medianOfMetric(c.Metric, groups[0]), false, nil
}

// withLoad returns the distinct groups that have the column's load.
func (c *column) withLoad(groups []*stats.Group) []*stats.Group {
	return slices.DeleteFunc(stats.Distinct(groups), func(g *stats.Group) bool { return !c.hasLoad(g.Scenario) })
}

func medianOfMetric(metric string, g *stats.Group) float64 {
	m, _ := stats.FindMetric(metric) // layOut has checked the name
	return stats.Summarise(g.Values(m)).Median
}
