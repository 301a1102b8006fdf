// SPDX-License-Identifier: Apache-2.0

package backup

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/protocols"
)

// newOrderLog returns a log in which a one-byte operation starts the instance with that number.
func newOrderLog() *orderLog {
	return &orderLog{
		onAppend: func(*orderLog) {},
		startsInstance: func(after uint64, op []byte) (uint64, bool) {
			return uint64(append(op, 0)[0]), len(op) == 1 && uint64(op[0]) > after
		},
	}
}

func snapshotOf(t interface {
	require.TestingT
	Helper()
}, o *orderLog,
) []byte {
	t.Helper()
	var w bytes.Buffer
	require.NoError(t, o.Snapshot(&w))
	return w.Bytes()
}

// After random snapshots, restores and rollbacks, a log equals one that applied only the surviving operations.
func TestOrderLogSurvivesRestoreAndRollback(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		o, clean := newOrderLog(), newOrderLog()
		var ops [][]byte
		for range rapid.IntRange(0, 60).Draw(t, "steps") {
			switch rapid.IntRange(0, 5).Draw(t, "step") {
			case 0:
				v := rapid.Uint64Range(o.releasedVersion, o.version).Draw(t, "back to")
				require.NoError(t, o.Rollback(v))
				ops = ops[:v]
			case 1:
				o.Release(rapid.Uint64Range(0, o.version).Draw(t, "release"))
			case 2:
				b, other := snapshotOf(t, o), newOrderLog()
				require.NoError(t, other.Restore(bytes.NewReader(b)))
				require.Equal(t, b, snapshotOf(t, other))
				require.Equal(t, o.Root(), other.Root())
				o = other
			default:
				op := rapid.SliceOfN(rapid.Byte(), 0, 3).Draw(t, "op")
				o.ApplyFrom(protocols.FirstClient, op, nil)
				ops = append(ops, op)
			}
		}
		for _, op := range ops {
			clean.ApplyFrom(protocols.FirstClient, op, nil)
		}
		require.Equal(t, clean.Root(), o.Root())
		require.Equal(t, clean.Version(), o.Version())
		for v := o.version - uint64(len(o.entries)) + 1; v <= o.version; v++ {
			require.Equal(t, clean.entryAt(v).op, o.entryAt(v).op)
		}
	})
}

// The log keeps the most recent requests, and its size stays bounded.
func TestOrderLogPrunesOldRequests(t *testing.T) {
	o := newOrderLog()
	for i := range 5 * retainedRequests {
		o.ApplyFrom(protocols.FirstClient, []byte{byte(i), byte(i >> 8)}, nil)
		o.Release(o.version)
		require.Less(t, len(o.entries), 2*retainedRequests+1)
	}
	require.NotNil(t, o.entryAt(o.version-retainedRequests+1))
	require.Nil(t, o.entryAt(1))
	other := newOrderLog()
	require.NoError(t, other.Restore(bytes.NewReader(snapshotOf(t, o))))
	require.Len(t, other.entries, retainedRequests)
	require.Equal(t, o.Root(), other.Root())
}

// FuzzRestore checks that an accepted snapshot re-encodes to the same bytes, and that the restored log is usable.
func FuzzRestore(f *testing.F) {
	o := newOrderLog()
	f.Add(snapshotOf(f, o))
	for i := range 5 {
		o.ApplyFrom(protocols.FirstClient, []byte{byte(i)}, nil)
		f.Add(snapshotOf(f, o))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		o, r := newOrderLog(), bytes.NewReader(b)
		if o.Restore(r) != nil {
			return
		}
		require.Equal(t, b[:len(b)-r.Len()], snapshotOf(t, o))
		version, root := o.Version(), o.Root()
		o.ApplyFrom(protocols.FirstClient, []byte{1}, nil)
		require.NoError(t, o.Rollback(version))
		require.Equal(t, root, o.Root())
	})
}

// FuzzAsk checks that decoding never panics, and that a decoded request survives a round trip.
func FuzzAsk(f *testing.F) {
	for _, a := range []Ask{{}, {Instance: 3, Timestamp: 1 << 32, Op: []byte("op"), Init: []abstract.Abort{{Instance: 2, Next: 3, History: abstract.History{Stable: []abstract.Mark{{}}}}}}} {
		b, err := a.MarshalMsg(nil)
		require.NoError(f, err)
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		a, ok := decode(b)
		if !ok {
			require.Equal(t, Ask{}, a)
			return
		}
		again, err := a.MarshalMsg(nil)
		require.NoError(t, err)
		b2, ok := decode(again)
		require.True(t, ok)
		require.Equal(t, a, b2)
	})
}

// Restore rejects a snapshot whose oldest requests were removed, although its state root is unchanged. A replica that
// accepted it would lack these requests, and would have to abstain from the current Backup.
func TestRestoreRejectsOmittedRequests(t *testing.T) {
	o := newOrderLog()
	o.ApplyFrom(protocols.FirstClient, []byte{1}, nil)
	o.ApplyFrom(protocols.FirstClient, []byte{2}, nil)
	root := o.Root()
	require.NoError(t, newOrderLog().Restore(bytes.NewReader(snapshotOf(t, o))))
	o.baseState, o.entries = o.entries[0].logState, o.entries[1:]
	require.Equal(t, root, o.Root())
	require.ErrorIs(t, newOrderLog().Restore(bytes.NewReader(snapshotOf(t, o))), errMalformedSnapshot)
}

func TestOrderLogKeepsBatchBoundaries(t *testing.T) {
	logOf := func(recordsBatches bool, sizes ...int) *orderLog {
		o := newOrderLog()
		o.recordsBatches = recordsBatches
		for _, size := range sizes {
			o.BeginBatch()
			for range size {
				o.Apply([]byte("operation"), nil)
			}
		}
		return o
	}
	o := logOf(true, 3, 2)
	require.NotEqual(t, logOf(true, 2, 3).Root(), o.Root())
	require.Equal(t, logOf(false, 2, 3).Root(), logOf(false, 3, 2).Root())

	restored := logOf(true)
	require.NoError(t, restored.Restore(bytes.NewReader(snapshotOf(t, o))))
	require.True(t, restored.recordsBatches)
	require.Equal(t, o.entries, restored.entries)

	require.NoError(t, o.Rollback(1))
	for range 4 {
		o.Apply([]byte("operation"), nil)
	}
	require.Equal(t, restored.entries, o.entries)
}

func TestOrderLogRollsBackToReleasedVersion(t *testing.T) {
	o := applyAll(newOrderLog(), nil, nil, nil)
	o.Release(1)
	require.Error(t, o.Rollback(0))
	require.NoError(t, o.Rollback(1))
}

func TestOrderLogKeepsUnreadEntriesBelowByteLimit(t *testing.T) {
	for unread, kept := range map[int]bool{maxUnreadBytes - 1: true, maxUnreadBytes: false} {
		o, transferred := applyAll(newOrderLog(), make([][]byte, 2*retainedRequests)...), newOrderLog()
		o.hasUnreadEntries, o.unreadBytes = true, unread
		require.NoError(t, transferred.Restore(bytes.NewReader(snapshotOf(t, o))))
		transferred.prepend(o)
		require.Equal(t, kept, transferred.entryAt(retainedRequests) != nil, "after a transfer")
		o.Release(o.Version())
		require.Equal(t, kept, o.entryAt(retainedRequests) != nil, "after a release")
	}
}

func TestRestoreLimitsOperationSizeAndVersion(t *testing.T) {
	long := applyAll(newOrderLog(), make([][]byte, retainedRequests)...)
	for excess, want := range []error{nil, errMalformedSnapshot} {
		large := applyAll(newOrderLog(), make([]byte, protocols.MaxOperation+excess))
		require.ErrorIs(t, newOrderLog().Restore(bytes.NewReader(snapshotOf(t, large))), want)
		long.version = 1<<62 + uint64(excess)
		require.ErrorIs(t, newOrderLog().Restore(bytes.NewReader(snapshotOf(t, long))), want)
	}
}
