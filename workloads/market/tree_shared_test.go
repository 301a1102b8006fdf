// SPDX-License-Identifier: Apache-2.0

package market

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

// Copies of a template lag, diverge and roll back. Each is compared with a state that has its own tree.
func TestSharedTreeGivesEachCopyItsRoot(t *testing.T) {
	c := newTxGenerator(testWithRules{t, maxRulesVersion}, 3)
	ops := make([][]byte, 1200)
	for i := range ops {
		ops[i] = c.next()
		c.lastResult = c.s.Apply(ops[i], c.verify)
	}
	for _, limit := range []int{maxTreeHistoryBytes, 200_000, 20_000, 0} {
		template, err := NewTemplate(generatorGenesis(maxRulesVersion))
		require.NoError(t, err)
		shared, random := template.tree, rand.New(rand.NewPCG(1, uint64(limit)))
		shared.maxBytes = limit
		var pairs [4][2]*State
		for i := range pairs {
			own, err := New(generatorGenesis(maxRulesVersion))
			require.NoError(t, err)
			pairs[i] = [2]*State{own, template.New()}
		}
		for range 400 {
			pair, diverges := pairs[random.IntN(len(pairs))], random.IntN(4) == 0
			before := pair[0].Version()
			for _, op := range ops[before:][:10] {
				if !diverges || random.IntN(3) > 0 {
					pair[0].Apply(op, c.verify)
					pair[1].Apply(op, c.verify)
				}
			}
			require.Equal(t, pair[0].Root(), pair[1].Root())
			if diverges {
				require.NoError(t, pair[0].Rollback(before))
				require.NoError(t, pair[1].Rollback(before))
			}
			if random.IntN(5) == 0 {
				require.EqualValues(t, pair[0].Root(), pair[1].currentTree().Root())
			}
			require.True(t, shared.bytes <= limit || len(shared.steps) == 1)
			require.LessOrEqual(t, len(shared.versions), 2*len(shared.steps)+1)
		}
		if limit == maxTreeHistoryBytes {
			require.Less(t, len(shared.steps), 350, "equal changes are hashed once")
			for _, pair := range pairs {
				require.NotNil(t, pair[1].sharedTree)
			}
		}
	}
}
