// SPDX-License-Identifier: Apache-2.0

package market

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/contract/bundle"
	"github.com/edgebft/edgebft/protocols"
)

func TestSharedExecutionLimitsBundlesInBytes(t *testing.T) {
	const window, windowBytes, size = 128, 128 * bundleBytesPerOperation, 8 << 10
	x, c := newGeneratorExecution(t, bundleRulesVersion, window), newTxGenerator(testWithRules{t, bundleRulesVersion}, 1)
	replicas := []protocols.Application{x.newReplica(), x.newReplica()}
	var ops [][]byte
	for range 100 {
		op := bundle.Encode([][]byte{c.next(), make([]byte, size)})
		ops = append(ops, op)
		want := c.s.Apply(op, c.verify)
		for _, r := range replicas {
			require.Equal(t, want, r.Apply(op, c.verify))
			r.Release(r.Version())
		}
	}
	require.EqualValues(t, len(ops), x.executedOps)
	require.LessOrEqual(t, len(slices.Concat(x.recentNodes...)), windowBytes/size+2, "reusable nodes")
	require.LessOrEqual(t, int(x.copies[0].version-x.copies[0].releasedVersion), windowBytes/2/size+2, "journal")
	last, retained := replicas[0].(*sharedReplica).current(), 0
	for n := last; n.parent != nil; n = n.parent {
		retained++
	}
	require.LessOrEqual(t, retained, max(2*window, last.rowCount/2)*bundleBytesPerOperation/size, "nodes since a base")

	late := x.newReplica()
	for _, op := range ops {
		late.Apply(op, c.verify)
	}
	require.Equal(t, replicas[0].Root(), late.Root())
}

func TestSharedExecutionDecodesBundleOnceForChecks(t *testing.T) {
	x, c := newGeneratorExecution(t, bundleRulesVersion, 128), newTxGenerator(testWithRules{t, bundleRulesVersion}, 1)
	first, second := x.newReplica(), x.newReplica()
	for range 200 {
		op := bundle.Encode([][]byte{c.next(), c.next(), c.next()})
		want := c.s.Checks(nil, op)
		buffer := slices.Clone(op)
		require.True(t, slices.EqualFunc(want, first.Checks(nil, buffer), equalChecks))
		decoded := x.decodeBundle(buffer)
		clear(buffer) // the cache must not alias the caller's memory
		require.True(t, slices.EqualFunc(want, second.Checks(nil, op), equalChecks))
		require.Same(t, decoded, x.decodeBundle(op))
		c.s.Apply(op, c.verify)
		first.Apply(op, c.verify)
		second.Apply(op, c.verify)
	}
}

func equalChecks(a, b protocols.SigCheck) bool { return sameCheck(&a, &b) }

func TestLaggingReplicaReadsClockWithoutRollback(t *testing.T) {
	x, c := newGeneratorExecution(t, bundleRulesVersion, 128), newTxGenerator(testWithRules{t, bundleRulesVersion}, 1)
	ahead, lagging, q := x.newReplica(), x.newReplica(), NewQuery(QueryClock)
	ticks := 0
	for range 300 {
		want, before, op := c.s.Query(q), c.s.Now(), c.next()
		c.s.Apply(op, c.verify)
		ahead.Apply(op, c.verify)
		require.Equal(t, want, lagging.Query(q))
		if c.s.Now() != before {
			ticks++
			require.Equal(t, ahead.Version(), x.copies[0].version)
		}
		lagging.Apply(op, c.verify)
	}
	require.Positive(t, ticks)
}
