// SPDX-License-Identifier: Apache-2.0

package market

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
)

func TestLargeStateHashesAheadOfItsRoots(t *testing.T) {
	testenv.Slow(t)
	g := generatorGenesis(maxRulesVersion)
	for i := range uint64(40_000) {
		g.Measurements = append(g.Measurements, GenesisMeasurement{Measurement: Hash(numberedKey(i))})
	}
	plain, err := New(g)
	require.NoError(t, err)
	plain.skipBackgroundHashing = true
	c := newTxGenerator(testWithRules{t, maxRulesVersion}, 7)
	c.s, err = New(g)
	require.NoError(t, err)
	for range 3 {
		for range 5 * txsPerFlush {
			op := c.next()
			require.Equal(t, plain.Apply(op, c.verify), c.s.Apply(op, c.verify))
			require.LessOrEqual(t, c.s.unflushedTxs, uint64(txsPerFlush))
		}
		back := c.s.Version() - c.uint64N(3*txsPerFlush)
		require.NoError(t, plain.Rollback(back))
		require.NoError(t, c.s.Rollback(back))
		require.Equal(t, plain.Root(), c.s.Root())

		var snapshot bytes.Buffer
		require.NoError(t, c.s.Snapshot(&snapshot))
		require.Error(t, c.s.Restore(bytes.NewReader(snapshot.Bytes()[:snapshot.Len()-1000])))
		require.NoError(t, c.s.Restore(&snapshot))
	}
}
