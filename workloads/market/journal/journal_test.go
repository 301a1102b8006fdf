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

func newGenesisState(t require.TestingT) *market.State {
	s, err := market.New(genesis)
	require.NoError(t, err)
	return s
}

func ask(t require.TestingT, l *Ledger, q []byte) Answer {
	a, err := Decode(l.Apply(q, verify))
	require.NoError(t, err)
	return a
}

// largeOperation returns an operation so large that the journal retains only four. The marketplace rejects it.
func largeOperation(b byte) []byte { return bytes.Repeat([]byte{b}, maxRetainedBytes*2/9) }

// After any sequence of rollbacks, releases, snapshots and restores, the journal's state and replies match a direct
// execution of the remaining operations.
func TestLedgerIsAnApplication(t *testing.T) {
	w := market.Wallet{Scheme: scheme, Chain: 7, Account: 10, Seed: payer}
	ops := [][]byte{After(0), After(3), After(9), Piece(0, 0), Piece(0, maxChunkBytes), []byte(magic), []byte("nonsense"), largeOperation(1), largeOperation(2), nil}
	for range 6 {
		op, err := w.Tx(&market.Transfer{To: 11, Amount: 5})
		require.NoError(t, err)
		ops = append(ops, op)
	}
	rapid.Check(t, func(t *rapid.T) {
		l := New(newGenesisState(t))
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
				require.Error(t, New(newGenesisState(t)).Restore(bytes.NewReader(b.Bytes()[:b.Len()-1])))
				other := New(newGenesisState(t))
				require.NoError(t, other.Restore(&b))
				l, released = other, len(done)
			}
		}
		direct := New(newGenesisState(t))
		for i, op := range done {
			require.Equal(t, results[i], direct.Apply(op, verify))
		}
		require.Equal(t, uint64(len(done)), l.Version())
		require.Equal(t, direct.Root(), l.Root())
		require.LessOrEqual(t, l.visibleBytes, maxRetainedBytes)
	})
}

// A snapshot with a corrupt journal is rejected, or yields a different root.
func TestCorruptSnapshot(t *testing.T) {
	l := New(newGenesisState(t))
	l.Apply([]byte("one"), verify)
	l.servedSnapshot = l.copyState()
	var b bytes.Buffer
	require.NoError(t, l.Snapshot(&b))
	whole := New(newGenesisState(t))
	require.NoError(t, whole.Restore(bytes.NewReader(b.Bytes())))
	for i := range b.Bytes() {
		data := bytes.Clone(b.Bytes())
		data[i] ^= 1
		other := New(newGenesisState(t))
		if other.Restore(bytes.NewReader(data)) == nil {
			require.NotEqual(t, whole.Root(), other.Root(), "byte %d of %d", i, len(data))
		}
	}
}

// follower replays the journal as a portal does.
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
	l := New(newGenesisState(t))
	w := market.Wallet{Scheme: scheme, Chain: 7, Account: 10, Seed: payer}
	pay := func(n int) {
		for range n {
			op, err := w.Tx(&market.Transfer{To: 11, Amount: 1})
			require.NoError(t, err)
			require.Equal(t, market.OK, market.CodeOf(l.Apply(op, verify)))
		}
		l.Release(l.Version())
	}
	f := &follower{t, l, newGenesisState(t)}
	pay(3)
	a := ask(t, l, After(0))
	require.Len(t, a.Operations, 3)
	f.run(a.Operations)
	require.Equal(t, f.s.Root(), a.Root)
	require.Equal(t, uint64(3), a.Version)
	require.Empty(t, ask(t, l, After(3)).Operations, "queries are not journalled")
	require.True(t, ask(t, l, After(4)).Gone, "from the future")

	pay(Kept)
	require.Len(t, ask(t, l, After(3)).Operations, Kept)
	pay(1)
	require.True(t, ask(t, l, After(3)).Gone)

	// The follower fetches a snapshot while the marketplace continues.
	first := ask(t, l, Piece(0, 0))
	require.False(t, first.Gone)
	data := bytes.Clone(first.Data)
	require.Len(t, data, int(first.Size))
	require.Equal(t, first.Version, ask(t, l, Piece(0, 0)).Version, "all followers share one snapshot")
	pay(5)
	f.s = newGenesisState(t)
	require.NoError(t, f.s.Restore(bytes.NewReader(data)))
	require.Equal(t, first.Root, f.s.Root())
	a = ask(t, l, After(first.Version))
	require.Len(t, a.Operations, 5)
	f.run(a.Operations)
	require.Equal(t, a.Root, f.s.Root())
}

// A snapshot's chunks stay consistent while other operations execute. The snapshot is dropped once requests for it
// stop.
func TestCopy(t *testing.T) {
	l := New(newGenesisState(t))
	l.servedSnapshot = &stateCopy{version: 0, data: bytes.Repeat([]byte("0123456789"), maxChunkBytes/4)}
	var data []byte
	for at := uint64(0); uint64(len(data)) < 10*(maxChunkBytes/4); {
		l.Apply([]byte("meanwhile"), verify)
		a := ask(t, l, Piece(at, uint64(len(data))))
		require.False(t, a.Gone)
		at, data = a.Version, append(data, a.Data...)
	}
	require.Equal(t, bytes.Repeat([]byte("0123456789"), maxChunkBytes/4), data)

	l.servedSnapshot = &stateCopy{lastRequestVersion: l.Version(), data: make([]byte, 2*maxChunkBytes)}
	for range Patience {
		l.Apply(nil, verify)
	}
	require.NotNil(t, l.servedSnapshot)
	l.Apply(nil, verify)
	l.Apply(nil, verify)
	require.Nil(t, l.servedSnapshot)
}

// Memory use stays bounded with large operations.
func TestMemory(t *testing.T) {
	l := New(newGenesisState(t))
	for range 100 {
		l.Apply(largeOperation(1), verify)
		l.Release(l.Version())
		require.LessOrEqual(t, l.totalBytes, 3*maxRetainedBytes)
		require.Equal(t, totalOpBytes(l.ops), l.totalBytes)
	}
}

func FuzzDecode(f *testing.F) {
	l := New(newGenesisState(f))
	for _, q := range [][]byte{[]byte("op"), After(0), After(7), Piece(0, 0)} {
		f.Add(l.Apply(q, verify))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		a, err := Decode(b)
		require.True(t, err != nil || a.Gone || a.Operations != nil || len(b) >= 41)
	})
}

// The journal shows a follower at which operation the validators changed. An operation cannot forge such an entry.
func TestCommitteeInTheJournal(t *testing.T) {
	l, own := New(newGenesisState(t)), newGenesisState(t)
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
