// SPDX-License-Identifier: Apache-2.0

package market_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/app/marketmodel"
	"github.com/edgebft/edgebft/workloads/market"
)

func TestTheModelAgreesOnOutages(t *testing.T) {
	for _, validators := range []int{4, 3} {
		g := market.ChanceGenesis(market.MaxRules(),
			market.GenesisParam{Key: market.TickPeriod, Value: 1}, market.GenesisParam{Key: market.MaxTickMS, Value: 20})
		g.Replicas, g.Minimum = g.Replicas[:validators], validators == 3
		judge, err := marketmodel.NewJudge(g)
		require.NoError(t, err)
		w := market.NewChance(t, 1, 0, judge.State)
		for range 600 {
			judge.Apply(w.Next(), w.Verify)
			require.NoError(t, judge.Err())
		}
		require.NotZero(t, judge.Clock().Paused)
	}
}
