// SPDX-License-Identifier: Apache-2.0

package market_test

import (
	"flag"
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/app/marketmodel"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/workloads/market"
)

var modelSeedCount = flag.Int("market.model", testenv.Size(1, 3),
	"seeds for version 5 of the rules in TestTheModelAgrees")

// The marketplace must match its reference model on random transactions. In some runs all times are multiples of 100
// ms, so that many deadlines coincide and their order matters. In other runs, an epoch still awaits its verdict long
// after later epochs have ended.
func TestTheModelAgrees(t *testing.T) {
	if testing.Short() {
		t.Skip("slow, and adds no coverage for the race detector; run without -short")
	}
	for name, c := range map[string]struct {
		grid   uint64
		params []market.GenesisParam
	}{
		"any time":      {},
		"all at once":   {grid: 100},
		"long verdicts": {params: []market.GenesisParam{{Key: market.FinalTenths, Value: 27}, {Key: market.QMode, Value: 1}}},
	} {
		type versions struct{ first, last uint8 }
		worlds := slices.Concat(
			testenv.Sample([]versions{{1, 1}, {2, 2}, {3, 3}, {4, 4}, {4, 4}, {4, 4}, {4, 4}, {3, 3}}, 2),
			slices.Repeat([]versions{{5, 5}, {4, 5}, {6, 6}}, *modelSeedCount), slices.Repeat([]versions{{7, 7}}, *modelSeedCount))
		for seed, rules := range worlds {
			t.Run(fmt.Sprintf("%s, version %d to %d, seed %d", name, rules.first, rules.last, seed), func(t *testing.T) {
				t.Parallel()
				judge, err := marketmodel.NewJudge(market.ChanceGenesis(rules.first, c.params...))
				require.NoError(t, err)
				w := market.NewChance(t, 1000+uint64(seed), c.grid, judge.State)
				n := testenv.Size(600, 2500)
				for i := range n {
					if i == n/2 && rules.last > rules.first {
						market.RaiseRules(judge.State)
					}
					judge.Apply(w.Next(), w.Verify)
					judge.Release(judge.Version())
					require.NoError(t, judge.Err())
				}
				require.EqualValues(t, rules.last, judge.Param(market.RulesVersion))
			})
		}
	}
}

var budgetSeedCount = flag.Int("market.budget", testenv.Size(1, 8), "seeds for each case in TestTheModelAgreesOnTheBudget")

// The model counts all objects again after every operation, so it also checks the marketplace's incremental count.
func TestTheModelAgreesOnTheBudget(t *testing.T) {
	if testing.Short() {
		t.Skip("slow, and adds no coverage for the race detector; run without -short")
	}
	type change struct {
		at    int
		key   market.Param
		value uint64
	}
	for name, changes := range map[string][]change{
		"tight":            {{0, market.StateBudget, 100_000}, {0, market.MinRetain, 300}},
		"short retentions": {{0, market.StateBudget, 70_000}, {0, market.MinRetain, 1}, {0, market.TRetain, 3000}},
		"started later": {
			{0, market.MinRetain, 2000},
			{200, market.TRetain, 90_000},
			{500, market.StateBudget, 120_000},
			{1200, market.TRetain, 5000},
			{1300, market.ReadingsKept, 128},
			{1400, market.StateBudget, 66_000},
		},
	} {
		for seed := range uint64(*budgetSeedCount) {
			t.Run(fmt.Sprintf("%s, seed %d", name, seed), func(t *testing.T) {
				t.Parallel()
				g := market.ChanceGenesis(market.MaxRules())
				for _, c := range changes {
					if c.at == 0 {
						g.Params = append(g.Params, market.GenesisParam{Key: c.key, Value: c.value})
					}
				}
				judge, err := marketmodel.NewJudge(g)
				require.NoError(t, err)
				w, rejected := market.NewChance(t, 2000+seed, 0, judge.State), 0
				for i := 1; i <= 2500; i++ {
					op := w.Next()
					if at := slices.IndexFunc(changes, func(c change) bool { return c.at == i }); at >= 0 {
						op = w.SetParam(changes[at].key, changes[at].value)
					}
					if code := market.CodeOf(judge.Apply(op, w.Verify)); code == market.ErrStateFull || code == market.ErrShareFull {
						rejected++
					}
					judge.Release(judge.Version())
					require.NoError(t, judge.Err())
				}
				require.NotZero(t, rejected)
				last := changes[len(changes)-1]
				require.Equal(t, last.value, judge.Param(last.key))
			})
		}
	}
}

// The handwritten cases are compared with the model too, because they reach durations and limits that random
// transactions do not.
func TestTheModelAgreesOnRuleCases(t *testing.T) {
	verify := market.NewChance(t, 0, 0, nil).Verify
	market.EachRuleCase(t, func(t *testing.T, g *market.Genesis, ops [][]byte, raisedAt int) {
		judge, err := marketmodel.NewJudge(g)
		require.NoError(t, err)
		for i, op := range ops {
			if i == raisedAt {
				market.RaiseRules(judge.State)
			}
			judge.Apply(op, verify)
		}
		require.NoError(t, judge.Err())
	})
}
