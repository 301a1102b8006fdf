// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
)

var (
	scheme  = auth.ModelledApp(1)
	payer   = [32]byte{1}
	genesis = &market.Genesis{Chain: 7, Replicas: []uint64{1}, Accounts: []market.GenesisAccount{
		{ID: 1, Key: scheme.Public([32]byte{3})}, {ID: 10, Key: scheme.Public(payer), Balance: 1 << 40}, {ID: 11, Key: scheme.Public([32]byte{2})},
	}}
)

func verify(c protocols.SigCheck) bool { return scheme.Verify(c.Key, c.Message, c.Signature) }

func state(t require.TestingT) *market.State {
	s, err := market.New(genesis)
	require.NoError(t, err)
	return s
}

func ask(t require.TestingT, l *Ledger, q []byte) Answer {
	a, err := Decode(l.Apply(q, verify))
	require.NoError(t, err)
	return a
}

// long is an operation of which the journal keeps four. The marketplace refuses it.
func long(b byte) []byte { return bytes.Repeat([]byte{b}, keptBytes*2/9) }

// Whatever is taken back, released, written and read, the journal is where the operations lead, and so are its answers.
func TestLedgerIsAnApplication(t *testing.T) {
	w := market.Wallet{Scheme: scheme, Chain: 7, Account: 10, Seed: payer}
	ops := [][]byte{After(0), After(3), After(9), Piece(0, 0), Piece(0, pieceBytes), []byte(magic), []byte("nonsense"), long(1), long(2), nil}
	for range 6 {
		op, err := w.Tx(&market.Transfer{To: 11, Amount: 5})
		require.NoError(t, err)
		ops = append(ops, op)
	}
	rapid.Check(t, func(t *rapid.T) {
		l := New(state(t))
		var done, results [][]byte
		released := 0
		for range rapid.IntRange(1, 40).Draw(t, "steps") {
			switch rapid.IntRange(0, 7).Draw(t, "what") {
			default:
				op := rapid.SampledFrom(ops).Draw(t, "operation")
				done, results = append(done, op), append(results, bytes.Clone(l.Apply(op, verify)))
			case 5:
				to := rapid.IntRange(released, len(done)).Draw(t, "back to")
				require.NoError(t, l.Rollback(uint64(to)))
				done, results = done[:to], results[:to]
			case 6:
				released = rapid.IntRange(released, len(done)).Draw(t, "release")
				l.Release(uint64(released))
			case 7:
				var b bytes.Buffer
				require.NoError(t, l.Snapshot(&b))
				require.Error(t, New(state(t)).Restore(bytes.NewReader(b.Bytes()[:b.Len()-1])))
				other := New(state(t))
				require.NoError(t, other.Restore(&b))
				l, released = other, len(done)
			}
		}
		direct := New(state(t))
		for i, op := range done {
			require.Equal(t, results[i], direct.Apply(op, verify))
		}
		require.Equal(t, uint64(len(done)), l.Version())
		require.Equal(t, direct.Root(), l.Root())
		require.LessOrEqual(t, l.size, keptBytes)
	})
}

// A damaged journal in a snapshot leads to another root, or is refused.
func TestDamagedSnapshot(t *testing.T) {
	l := New(state(t))
	l.Apply([]byte("one"), verify)
	l.copy = l.take()
	var b bytes.Buffer
	require.NoError(t, l.Snapshot(&b))
	whole := New(state(t))
	require.NoError(t, whole.Restore(bytes.NewReader(b.Bytes())))
	for i := range b.Bytes() {
		data := bytes.Clone(b.Bytes())
		data[i] ^= 1
		other := New(state(t))
		if other.Restore(bytes.NewReader(data)) == nil {
			require.NotEqual(t, whole.Root(), other.Root(), "byte %d of %d", i, len(data))
		}
	}
}

// follower does what a portal does.
type follower struct {
	t *testing.T
	l *Ledger
	s *market.State
}

func (f *follower) run(ops [][]byte) {
	for _, op := range ops {
		f.s.Apply(op, verify)
	}
}

func TestFollow(t *testing.T) {
	l := New(state(t))
	w := market.Wallet{Scheme: scheme, Chain: 7, Account: 10, Seed: payer}
	pay := func(n int) {
		for range n {
			op, err := w.Tx(&market.Transfer{To: 11, Amount: 1})
			require.NoError(t, err)
			require.Equal(t, market.OK, market.CodeOf(l.Apply(op, verify)))
		}
		l.Release(l.Version())
	}
	f := &follower{t, l, state(t)}
	pay(3)
	a := ask(t, l, After(0))
	require.Len(t, a.Operations, 3)
	f.run(a.Operations)
	require.Equal(t, f.s.Root(), a.Root)
	require.Equal(t, uint64(3), a.Version)
	require.Empty(t, ask(t, l, After(3)).Operations, "questions are no news")
	require.True(t, ask(t, l, After(4)).Gone, "from the future")

	pay(Kept)
	require.Len(t, ask(t, l, After(3)).Operations, Kept)
	pay(1)
	require.True(t, ask(t, l, After(3)).Gone)

	// It takes the state, while the marketplace goes on.
	first := ask(t, l, Piece(0, 0))
	require.False(t, first.Gone)
	data := bytes.Clone(first.Data)
	require.Len(t, data, int(first.Size))
	require.Equal(t, first.Version, ask(t, l, Piece(0, 0)).Version, "there is one for all who come")
	pay(5)
	f.s = state(t)
	require.NoError(t, f.s.Restore(bytes.NewReader(data)))
	require.Equal(t, first.Root, f.s.Root())
	a = ask(t, l, After(first.Version))
	require.Len(t, a.Operations, 5)
	f.run(a.Operations)
	require.Equal(t, a.Root, f.s.Root())
}

// A copy in pieces is one state, whatever happens meanwhile, and goes when nobody wants it any more.
func TestCopy(t *testing.T) {
	l := New(state(t))
	l.copy = &copied{at: 0, data: bytes.Repeat([]byte("0123456789"), pieceBytes/4)}
	var data []byte
	for at := uint64(0); uint64(len(data)) < 10*(pieceBytes/4); {
		l.Apply([]byte("meanwhile"), verify)
		a := ask(t, l, Piece(at, uint64(len(data))))
		require.False(t, a.Gone)
		at, data = a.Version, append(data, a.Data...)
	}
	require.Equal(t, bytes.Repeat([]byte("0123456789"), pieceBytes/4), data)

	l.copy = &copied{used: l.Version(), data: make([]byte, 2*pieceBytes)}
	for range Patience {
		l.Apply(nil, verify)
	}
	require.NotNil(t, l.copy)
	l.Apply(nil, verify)
	l.Apply(nil, verify)
	require.Nil(t, l.copy)
}

// Large operations are not kept for long either.
func TestMemory(t *testing.T) {
	l := New(state(t))
	for range 100 {
		l.Apply(long(1), verify)
		l.Release(l.Version())
		require.LessOrEqual(t, l.all, 3*keptBytes)
		require.Equal(t, length(l.ops), l.all)
	}
}

func FuzzDecode(f *testing.F) {
	l := New(state(f))
	for _, q := range [][]byte{[]byte("op"), After(0), After(7), Piece(0, 0)} {
		f.Add(l.Apply(q, verify))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		a, err := Decode(b)
		require.True(t, err != nil || a.Gone || a.Operations != nil || len(b) >= 41)
	})
}

// A follower learns from the journal with which operation the validators changed. No operation can pass for that.
func TestCommitteeInTheJournal(t *testing.T) {
	l, own := New(state(t)), state(t)
	c := &market.Committee{Epoch: 3, Rules: 2, Seats: []market.Seat{{Replica: 4, Key: market.Key{4}, Account: 11}}}
	l.Apply([]byte("before"), verify)
	l.Apply(entryOf(c, []byte("forged")), verify)
	require.False(t, l.Seated())
	l.SetCommittee(c)
	l.Apply([]byte("first"), verify)
	l.Apply([]byte("second"), verify)

	a := ask(t, l, After(0))
	var seen []*market.Committee
	for _, entry := range a.Operations {
		got, op, err := Split(entry)
		require.NoError(t, err)
		own.SetCommittee(got)
		own.Apply(op, verify)
		seen = append(seen, got)
	}
	require.Equal(t, []*market.Committee{nil, c, nil}, seen)
	require.Equal(t, a.Root, own.Root())
	_, _, err := Split([]byte(magic + "short"))
	require.Error(t, err)
}
