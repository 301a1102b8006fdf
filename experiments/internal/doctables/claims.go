// SPDX-License-Identifier: Apache-2.0

package main

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/suite"
)

// findChecks returns the checks of the claims that the column refers to. A claim is an expected ratio between results,
// and is defined in the suite.
func (c *column) findChecks(s *suite.Suite) (checks []suite.Check, err error) {
	if len(c.Claims) == 0 && c.Inverse {
		return nil, errors.New("inverse needs claims")
	}
	if c.Range && c.Max {
		return nil, errors.New("range cannot be combined with max")
	}
	if len(c.Claims) > 0 && (c.Metric != "" || c.Load != "" || c.To != nil || c.Max) {
		return nil, errors.New("claims cannot be combined with metric, load, to or max")
	}
	for _, id := range c.Claims {
		i := slices.IndexFunc(s.Claims, func(x suite.Claim) bool {
			return x.ID == id && x.Check.Ratio != "" && len(x.Check.ForEach) > 0
		})
		if i < 0 {
			return nil, fmt.Errorf("the suite %s has no claim %q with ratio and for_each", s.Name, id)
		}
		checks = append(checks, s.Claims[i].Check)
	}
	return checks, nil
}

// claimCells returns the suite cells from which an entry's claimed ratios are computed. The first result holds the
// cells of the numerators, and the second result holds the cells of the denominators.
func (t *table) claimCells(e *entry) (subjects, bases []*suite.Cell) {
	for _, cell := range t.selectedCells(e.where) {
		for _, p := range cell.Positions() {
			g := stats.Group{Run: p.Run, Axes: p.Axes, Scenario: cell.Scenario}
			matches := func(m suite.Match) bool { return m.Matches(g.Run, g.Axes, g.Scenario) }
			for _, check := range e.column.checks {
				if !matches(e.where) || !matches(check.Of) || slices.ContainsFunc(check.Except, matches) {
					continue
				}
				same := suite.Match{}
				for _, key := range check.ForEach {
					same[key] = g.Value(key)
				}
				subjects, bases = append(subjects, cell), append(bases, t.selectedCells(mergeMatches(same, check.To))...)
			}
		}
	}
	return subjects, bases
}

// formatClaims returns the lowest ratio of an entry's claims, or the range of the ratios.
func (e *entry) formatClaims(s *suite.Suite, groups []*stats.Group) (string, error) {
	usable := map[string]bool{}
	for _, g := range groups {
		for _, r := range g.Records {
			usable[r.Manifest.Cell] = true
		}
	}
	// The entry is undecided if any run is unusable, because that run might have had the worst ratio.
	if slices.ContainsFunc(e.cells, func(c *suite.Cell) bool { return !usable[c.ID] }) {
		return "", errUndecided
	}
	c, lo, hi := e.column, math.Inf(1), math.Inf(-1)
	for _, check := range c.checks {
		for _, x := range stats.Cases(s, check, groups) {
			if e.where.Matches(x.Group.Run, x.Group.Axes, x.Group.Scenario) {
				lo, hi = min(lo, x.Value), max(hi, x.Value)
			}
		}
	}
	if math.IsNaN(lo) {
		return "", errUndecided
	}
	if c.Inverse && lo == 0 {
		return "∞", nil
	}
	if c.Inverse {
		lo, hi = 1/lo, 1/hi
	}
	if c.Range && c.formatNumber(lo) != c.formatNumber(hi) {
		return c.formatNumber(min(lo, hi)) + " to " + c.formatNumber(max(lo, hi)), nil
	}
	return c.formatNumber(lo), nil
}
