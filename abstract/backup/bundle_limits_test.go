// SPDX-License-Identifier: Apache-2.0

package backup

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/contract/bundle"
	"github.com/edgebft/edgebft/protocols"
)

// bundleAsks returns requests whose operations have the prefix and the length of the largest bundle.
func bundleAsks(count int) [][]byte {
	op := append([]byte(bundle.Domain), make([]byte, bundle.MaxBytes-len(bundle.Domain))...)
	return slices.Repeat([][]byte{encode(&Ask{Op: op})}, count)
}

func newLimitedLog() *orderLog {
	o := newOrderLog()
	o.limitsBundles = true
	return o
}

func TestOrderLogLimitsBundlesWithoutChangingItsRoot(t *testing.T) {
	o, unlimited := applyAll(newLimitedLog(), bundleAsks(20)...), applyAll(newOrderLog(), bundleAsks(20)...)
	o.Release(18)
	unlimited.Release(18)
	require.Equal(t, 16+2, len(o.entries))
	require.Equal(t, 20, len(unlimited.entries))
	require.Equal(t, unlimited.Root(), o.Root())

	restored := newLimitedLog()
	require.NoError(t, restored.Restore(bytes.NewReader(snapshotOf(t, unlimited))))
	for _, version := range []uint64{20, 18} {
		require.NoError(t, o.Rollback(version))
		require.NoError(t, restored.Restore(bytes.NewReader(snapshotOf(t, o))))
		require.Equal(t, 16, len(restored.entries))
		require.Equal(t, o.Root(), restored.Root())
	}
	require.ErrorIs(t, newOrderLog().Restore(bytes.NewReader(snapshotOf(t, o))), errMalformedSnapshot)
	o.baseState, o.entries = o.entries[0].logState, o.entries[1:]
	require.ErrorIs(t, restored.Restore(bytes.NewReader(snapshotOf(t, o))), errMalformedSnapshot, "a bundle is omitted")
}

// The replica does not count a malformed request towards logging its position, so it must not shorten the log either.
func TestMalformedRequestCarriesNoBundle(t *testing.T) {
	op := bundleAsks(1)[0]
	for _, malformed := range [][]byte{nil, op[:2], op[:len(op)-1], append(op, tailMark)} {
		require.Zero(t, len(newLimitedLog().BundleIn(malformed)))
	}
}

// If the search for a head reached pruned entries, one request could make all replicas abstain.
func TestReassembleStaysWithinRetainedBundles(t *testing.T) {
	parts := splitRequest(Ask{Instance: 2, Timestamp: 1, Op: make([]byte, protocols.MaxOperation)})
	for between, valid := range map[int]bool{8: true, 9: false, 17: false} {
		o := applyAll(newLimitedLog(), parts[0])
		for _, op := range bundleAsks(between) {
			o.ApplyFrom(protocols.FirstClient+1, op, nil)
		}
		applyAll(o, parts[1]).Release(o.Version())
		m, known := o.reassemble(o.Version())
		require.True(t, known, between)
		require.Equal(t, valid, m.Instance == 2, between)
	}
}

func TestBacklogOfBundlesIsDeliveredInSlices(t *testing.T) {
	b := startBackup(t)
	require.True(t, b.newestLog.limitsBundles)
	b.deliverOrdered(applyAll(newLimitedLog(), bundleAsks(8)...))
	require.EqualValues(t, 1, b.replica.Place())
	b.host.Advance(b.replica, 8*time.Millisecond)
	require.EqualValues(t, 8, b.replica.Place())
}
