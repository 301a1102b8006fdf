// SPDX-License-Identifier: Apache-2.0

package market

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestTemplateCopiesAreIndependent applies different random histories to copies of one template. Each copy must behave
// like a state that New built, whatever the earlier copies executed.
func TestTemplateCopiesAreIndependent(t *testing.T) {
	snapshot := func(s *State) []byte {
		var b bytes.Buffer
		require.NoError(t, s.Snapshot(&b))
		return b.Bytes()
	}
	for version := uint8(1); version <= maxRulesVersion; version++ {
		template, err := NewTemplate(generatorGenesis(version))
		require.NoError(t, err)
		for seed := range uint64(3) {
			c, copied := newTxGenerator(testWithRules{t, version}, seed+1), template.New()
			require.Equal(t, snapshot(c.s), snapshot(copied))
			require.Equal(t, indices(c.s), indices(copied))
			first := copied.Root()
			for i := range 500 {
				op := c.next()
				require.Equal(t, c.s.Apply(op, c.verify), copied.Apply(op, c.verify), "rules %d, transaction %d", version, i)
			}
			require.Equal(t, snapshot(c.s), snapshot(copied))
			require.NoError(t, copied.Rollback(0))
			require.Equal(t, first, copied.Root())
			for range 100 { // change this copy further, which must not affect the next copy
				copied.Apply(c.next(), c.verify)
			}
			copied.Root()
		}
	}
}
