// SPDX-License-Identifier: Apache-2.0

package market

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/contract/bundle"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols"
)

func operationOf(transactions [][]byte) []byte {
	if len(transactions) == 1 {
		return transactions[0]
	}
	return bundle.Encode(transactions)
}

func snapshotOf(t testing.TB, s *State) []byte {
	var b bytes.Buffer
	require.NoError(t, s.Snapshot(&b))
	return b.Bytes()
}

// requireSameRows compares all rows except the counter of bundled transactions.
func requireSameRows(t testing.TB, single, bundled *State) {
	require.Equal(t, single.Position(), bundled.Position())
	c := bundled.clone(bundled.version)
	c.bundledTxCount.del(0)
	require.Equal(t, single.Root(), c.Root())
}

func applyTogether(t testing.TB, s *State, transactions [][]byte, verify protocols.Verify) [][]byte {
	result := s.Apply(operationOf(transactions), verify)
	if len(transactions) == 1 {
		return [][]byte{result}
	}
	each, ok := bundle.Results(result, len(transactions))
	require.True(t, ok)
	return each
}

func TestBundlesEqualSingleTransactions(t *testing.T) {
	for seed := range testenv.Size[uint64](2, 40) {
		single, rng := newTxGenerator(testWithRules{t, bundleRulesVersion}, seed+1), rand.New(rand.NewPCG(seed, 7))
		s := newTxGenerator(testWithRules{t, bundleRulesVersion}, seed+1).s
		for range 60 {
			var transactions, want [][]byte
			for size := 1 + rng.IntN(40); len(transactions) < size; {
				if tx := single.next(); bundle.CanContain(tx) {
					single.lastResult = single.s.Apply(tx, single.verify)
					transactions, want = append(transactions, tx), append(want, single.lastResult)
				}
			}
			version, position, root := s.Version(), s.Position(), s.Root()
			applyTogether(t, s, transactions, single.verify)
			s.Release(version)
			applyTogether(t, s, transactions, single.verify)
			require.NoError(t, s.Rollback(version))
			require.Equal(t, []any{position, root}, []any{s.Position(), s.Root()})

			require.Equal(t, want, applyTogether(t, s, transactions, single.verify))
			require.Equal(t, version+1, s.Version())
			if rng.IntN(4) == 0 {
				require.NoError(t, s.Restore(bytes.NewReader(snapshotOf(t, s))))
			}
			requireSameRows(t, single.s, s)
		}
	}
}

// One case replaces a device's key right after an insurance policy on the device is opened.
func TestRuleCasesInOneBundle(t *testing.T) {
	newFee := ruleCase{"a parameter changes", gains{"alice": -1, "bob": 1}, func(k *ruleKit) {
		k.mustSend("admin1", &ParamSet{Key: MinimumFee, Value: 1, EffectiveAt: 3}, k.signer("admin2", RoleAdmin))
		k.mustSend("alice", &Transfer{To: 121, Amount: 1})
		k.mustReject(ErrFee, "alice", &Transfer{To: 121, Amount: 1})
	}}
	for _, c := range append(slices.Clone(deviceKeyCases), newFee) {
		t.Run(c.name, func(t *testing.T) {
			k := c.run(t, bundleRulesVersion)
			s, err := New(k.genesis)
			require.NoError(t, err)
			applyTogether(t, s, k.log, k.verify)
			requireSameRows(t, k.s, s)
		})
	}
}

// independentTransactions returns valid transactions of different senders, one of which opens an account.
func independentTransactions(k *kit) (all [][]byte) {
	open := &AccountOpen{Scheme: 1, Key: modelledScheme.Public(seedOf("new"))}
	all = append(all, k.prepare("registrar", open, Signer{RoleNewKey, 0, seedOf("new")}).op())
	for _, name := range []string{"alice", "bob", "carol"} {
		all = append(all, k.prepare(name, &Transfer{To: 123, Amount: 1}).op())
	}
	return all
}

func TestForgeriesInABundleFailAlone(t *testing.T) {
	for forged := range 1 << 4 {
		k := newKit(testWithRules{t, bundleRulesVersion})
		transactions, want := independentTransactions(k), make([]Code, 4)
		for i, tx := range transactions {
			if forged>>i&1 == 1 {
				tx[len(tx)-len(Sig{})]++
				want[i] = ErrSignature
			}
		}
		require.Len(t, k.s.Checks(nil, bundle.Encode(transactions)), 5)
		for i, result := range applyTogether(t, k.s, transactions, k.verify) {
			require.Equal(t, want[i], CodeOf(result), "transaction %d with forgeries %04b", i, forged)
		}
	}
}

func TestRejectedBundleChangesNothing(t *testing.T) {
	valid := independentTransactions(newKit(t))
	whole := bundle.Encode(valid)
	for name, c := range map[string]struct {
		rules uint8
		op    []byte
	}{
		"earlier rules": {rulesV6, whole},
		"truncated":     {bundleRulesVersion, whole[:len(whole)-1]},
		"nested":        {bundleRulesVersion, bundle.Encode([][]byte{valid[0], whole})},
		"read":          {bundleRulesVersion, bundle.Encode([][]byte{valid[0], NewRead(NewQuery(QueryRoot))})},
		"oversized":     {bundleRulesVersion, bundle.Encode(slices.Repeat(valid, bundle.MaxTransactions))},
	} {
		k := newKit(testWithRules{t, c.rules})
		require.Empty(t, k.s.Checks(nil, c.op), name)
		require.Equal(t, ErrEncoding, k.apply(c.op), name) // apply compares the roots
		require.EqualValues(t, 1, k.s.Position(), name)
	}
}

func TestFullBundleRollsBackSeparately(t *testing.T) {
	k := newKit(testWithRules{t, bundleRulesVersion})
	valid := independentTransactions(k)
	applyTogether(t, k.s, append(slices.Repeat(valid[1:2], bundle.MaxTransactions-1), valid[2]), k.verify)
	root := k.s.Root()
	k.s.Apply(valid[3], k.verify)
	require.NoError(t, k.s.Rollback(1))
	require.Equal(t, root, k.s.Root())
	require.EqualValues(t, kitBalance+2, k.balance("dave"), "repeats have no effect")
}

// A transaction that fails after paying its fee undoes its body. That must not undo an earlier transaction, however
// many lie between the two.
func TestFailuresInAFullBundleUndoOnlyThemselves(t *testing.T) {
	k := newKit(testWithRules{t, bundleRulesVersion})
	s := newKit(testWithRules{t, bundleRulesVersion}).s
	var transactions, want [][]byte
	for i := range bundle.MaxTransactions {
		tx := k.prepare("alice", &Transfer{To: 123, Amount: 2 * kitBalance}).op()
		if i%2 == 1 { // changes a table that the failing transfer does not touch
			later := &ParamSet{Key: OpenObjects, Value: 1, EffectiveAt: uint64(1<<20 + i)}
			tx = k.prepare("admin1", later, k.signer("admin2", RoleAdmin)).op()
		}
		transactions, want = append(transactions, tx), append(want, k.s.Apply(tx, k.verify))
	}
	require.Equal(t, ErrFunds, CodeOf(want[bundle.MaxTransactions-2]))
	require.Equal(t, OK, CodeOf(want[bundle.MaxTransactions-1]))
	root := s.Root()
	require.Equal(t, want, applyTogether(t, s, transactions, k.verify))
	requireSameRows(t, k.s, s)
	require.NoError(t, s.Rollback(0))
	require.Equal(t, root, s.Root())
}

func TestSnapshotCannotShiftPositions(t *testing.T) {
	for _, committee := range []*Committee{nil, committeeOf(1, 1, 0, 1, 2, 3)} {
		k := newKit(testWithRules{t, bundleRulesVersion})
		k.s.SetCommittee(committee)
		applyTogether(t, k.s, independentTransactions(k), k.verify)
		snapshot := snapshotOf(t, k.s)
		require.NoError(t, k.s.Restore(bytes.NewReader(snapshot)))
		require.EqualValues(t, 4, k.s.Position())
		counter := &snapshot[len(snapshot)-len(Hash{})-1]
		require.EqualValues(t, 3, *counter)
		*counter++
		require.ErrorContains(t, k.s.Restore(bytes.NewReader(snapshot)), "rows lead to root")
	}
}

func TestLastChangesCoverOneTransaction(t *testing.T) {
	k := newKit(testWithRules{t, bundleRulesVersion})
	valid := independentTransactions(k)
	var changed [][]uint64
	k.s.ApplyEach(bundle.Encode([][]byte{valid[1], valid[1], valid[2]}), k.verify, func(_, _ []byte) {
		var accounts []uint64
		k.s.LastChanges(&Watcher{Account: func(id uint64, _, _ *Account) { accounts = append(accounts, id) }})
		changed = append(changed, accounts)
	})
	require.Equal(t, [][]uint64{{120, 123}, nil, {121, 123}}, changed)
}
