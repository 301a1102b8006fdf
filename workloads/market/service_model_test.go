// SPDX-License-Identifier: Apache-2.0

package market_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/app/marketmodel"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/workloads/market"
)

// Each case checks its own outcome. Its operations are then replayed and compared with the reference model.
func TestHonestPartiesOfServices(t *testing.T) {
	testenv.Slow(t)
	verify := market.NewChance(t, 0, 0, nil).Verify
	market.EachContractCase(t, func(t *testing.T, g *market.Genesis, ops [][]byte) {
		judge, err := marketmodel.NewJudge(g)
		require.NoError(t, err)
		for _, op := range ops {
			judge.Apply(op, verify)
		}
		require.NoError(t, judge.Err())
	})
}
