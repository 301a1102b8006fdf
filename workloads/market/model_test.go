// SPDX-License-Identifier: Apache-2.0

package market_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/marketmodel"
	"github.com/edgebft/edgebft/internal/testenv"
	"github.com/edgebft/edgebft/workloads/market"
)

// The marketplace does what its model does, whatever comes: in some worlds all times are multiples
// of 100 ms, so that much is due at once and the order in which it is done shows; in some an epoch waits
// for its verdict until long after the next ones.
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
		for seed, rules := range testenv.Sample([]uint8{1, 2, 3, 4, 4, 4, 4, 3}, 2) {
			t.Run(fmt.Sprintf("%s, version %d, seed %d", name, rules, seed), func(t *testing.T) {
				t.Parallel()
				judge, err := marketmodel.NewJudge(market.ChanceGenesis(rules, c.params...))
				require.NoError(t, err)
				w := market.NewChance(t, 1000+uint64(seed), c.grid, judge.State)
				for range testenv.Size(600, 2500) {
					judge.Apply(w.Next(), w.Verify)
					judge.Release(judge.Version())
					require.NoError(t, judge.Err())
				}
			})
		}
	}
}
