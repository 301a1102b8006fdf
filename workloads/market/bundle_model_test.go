// SPDX-License-Identifier: Apache-2.0

package market_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/app/marketmodel"
	"github.com/edgebft/edgebft/internal/contract/bundle"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/workloads/market"
)

func TestModelAgreesOnBundles(t *testing.T) {
	for seed := range testenv.Size[uint64](2, 40) {
		g := market.ChanceGenesis(market.MaxRules())
		judge, err := marketmodel.NewJudge(g)
		require.NoError(t, err)
		single, err := market.New(g)
		require.NoError(t, err)
		w := market.NewChance(t, seed+1, 0, single)
		for size := 2; size < 60; size++ {
			var transactions [][]byte
			for len(transactions) < size {
				if tx := w.Next(); bundle.CanContain(tx) {
					single.Apply(tx, w.Verify)
					transactions = append(transactions, tx)
				}
			}
			require.Equal(t, market.OK, market.CodeOf(judge.Apply(bundle.Encode(transactions), w.Verify)))
			require.NoError(t, judge.Err())
		}
	}
}
