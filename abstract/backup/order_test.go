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

// newOrder returns an order in which operations of one byte begin the instance of that
// number.
func newOrder() *order {
	return &order{
		ordered: func(*order) {},
		begins: func(after uint64, op []byte) (uint64, bool) {
			return uint64(append(op, 0)[0]), len(op) == 1 && uint64(op[0]) > after
		},
	}
}

func snapshotOf(t interface {
	require.TestingT
	Helper()
}, o *order,
) []byte {
	t.Helper()
	var w bytes.Buffer
	require.NoError(t, o.Snapshot(&w))
	return w.Bytes()
}

// An order goes on from its snapshot as if nothing had happened, and what is taken back
// leaves no trace.
func TestOrder(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		o, clean := newOrder(), newOrder()
		var ops [][]byte
		for range rapid.IntRange(0, 60).Draw(t, "steps") {
			switch rapid.IntRange(0, 5).Draw(t, "step") {
			case 0:
				v := rapid.Uint64Range(o.released, o.version).Draw(t, "back to")
				require.NoError(t, o.Rollback(v))
				ops = ops[:v]
			case 1:
				o.Release(rapid.Uint64Range(0, o.version).Draw(t, "release"))
			case 2:
				b, other := snapshotOf(t, o), newOrder()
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
		for v := o.version - uint64(len(o.asks)) + 1; v <= o.version; v++ {
			require.Equal(t, clean.at(v).op, o.at(v).op)
		}
	})
}

// More requests than an order remembers: the last ones are there, and its table is bounded.
func TestOrderForgets(t *testing.T) {
	o := newOrder()
	for i := range 5 * recent {
		o.ApplyFrom(protocols.FirstClient, []byte{byte(i), byte(i >> 8)}, nil)
		o.Release(o.version)
		require.Less(t, len(o.asks), 2*recent+1)
	}
	require.NotNil(t, o.at(o.version-recent+1))
	require.Nil(t, o.at(1))
	other := newOrder()
	require.NoError(t, other.Restore(bytes.NewReader(snapshotOf(t, o))))
	require.Len(t, other.asks, recent)
	require.Equal(t, o.Root(), other.Root())
}

// FuzzRestore: a snapshot that is not refused is the one that the restored order writes, and
// that order works.
func FuzzRestore(f *testing.F) {
	o := newOrder()
	f.Add(snapshotOf(f, o))
	for i := range 5 {
		o.ApplyFrom(protocols.FirstClient, []byte{byte(i)}, nil)
		f.Add(snapshotOf(f, o))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		o, r := newOrder(), bytes.NewReader(b)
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

// FuzzAsk: what clients have ordered is decoded without a panic, and has one encoding.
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

// The root does not cover how many requests a snapshot holds. A replica that accepted too few would have to abstain from
// the current Backup.
func TestRestoreRejectsOmittedRequests(t *testing.T) {
	o := newOrder()
	o.ApplyFrom(protocols.FirstClient, []byte{1}, nil)
	o.ApplyFrom(protocols.FirstClient, []byte{2}, nil)
	root := o.Root()
	require.NoError(t, newOrder().Restore(bytes.NewReader(snapshotOf(t, o))))
	o.first, o.asks = o.asks[0].point, o.asks[1:]
	require.Equal(t, root, o.Root())
	require.ErrorIs(t, newOrder().Restore(bytes.NewReader(snapshotOf(t, o))), errOrder)
}
