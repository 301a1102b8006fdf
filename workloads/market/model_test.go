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
