// SPDX-License-Identifier: Apache-2.0

package ledger

import (
	"encoding/binary"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
)

// echoScheme accepts a signature that equals its message, and counts the verifications.
type echoScheme struct {
	protocols.AppScheme
	checks int
}

func (c *echoScheme) Verify(_ [32]byte, message, signature []byte) bool {
	c.checks++
	return string(message) == string(signature)
}

func TestGoodSignaturesAreCheckedOnce(t *testing.T) {
	scheme := new(echoScheme)
	l := &Ledger{scheme: scheme}
	a := protocols.SigCheck{Key: [32]byte{1}, Message: []byte("a"), Signature: []byte("a")}
	for range 3 {
		require.True(t, l.verify(a))
	}
	require.Equal(t, 1, scheme.checks)
	for i, c := range []protocols.SigCheck{
		{Key: [32]byte{1}, Message: []byte("a"), Signature: []byte("b")},
		{Key: [32]byte{1}, Message: []byte("b"), Signature: []byte("a")},
		{Key: [32]byte{1}, Message: nil, Signature: []byte("aa")},
	} {
		for range 2 {
			require.False(t, l.verify(c), "%d", i)
		}
	}
	a.Key[0] = 2 // another key misses the cache
	require.True(t, l.verify(a))
	require.Equal(t, 8, scheme.checks)
	for i := range 2 * signaturesKept {
		m := binary.BigEndian.AppendUint32(nil, uint32(i))
		require.True(t, l.verify(protocols.SigCheck{Message: m, Signature: m}))
	}
	require.Len(t, l.validSignatures.validIDs, signaturesKept)
	require.Len(t, l.validSignatures.ring, signaturesKept)
}

// batchLog records the size of each batch.
type batchLog struct {
	protocols.AppScheme
	sizes []int
}

func (b *batchLog) VerifyAll(checks []protocols.SigCheck) []int {
	b.sizes = append(b.sizes, len(checks))
	return b.AppScheme.(protocols.BatchScheme).VerifyAll(checks)
}

func TestBlockIsVerifiedInOneBatch(t *testing.T) {
	scheme := &batchLog{AppScheme: auth.RealApp()}
	g := &market.Genesis{Chain: 1, Rules: market.MaxRules(), Replicas: []uint64{1}, AdminQuorum: 1}
	var ops [][]byte
	for i := range uint64(8) {
		w := market.Wallet{Scheme: scheme, Chain: 1, Account: i + 1, Seed: [32]byte{byte(i)}}
		g.Accounts = append(g.Accounts, market.GenesisAccount{ID: w.Account, Key: scheme.Public(w.Seed), Balance: 100})
		if i == 5 {
			w.Seed[1] = 1 // sign with the wrong key
		}
		op, err := w.Tx(&market.Transfer{To: w.Account%8 + 1, Amount: 1})
		require.NoError(t, err)
		ops = append(ops, op)
	}
	l, v := newLedgerAndValidators(t, g, scheme)
	require.NoError(t, l.Apply(v.certifyBlock(ops...)), "the root is the certified one")
	require.Equal(t, []int{8, 1}, scheme.sizes, "only the forgery is verified again")
}

// countingScheme accepts all signatures and counts the verifications.
type countingScheme struct {
	protocols.AppScheme
	verifications int
}

func (s *countingScheme) Verify([32]byte, []byte, []byte) bool {
	s.verifications++
	return true
}

func TestOnlyAStrictVerdictServesBothSignatureRules(t *testing.T) {
	for cofactoredFirst, want := range map[bool]int{false: 1, true: 2} {
		scheme := new(countingScheme)
		l := &Ledger{scheme: scheme}
		require.True(t, l.verify(protocols.SigCheck{Cofactored: cofactoredFirst}))
		require.True(t, l.verify(protocols.SigCheck{Cofactored: !cofactoredFirst}))
		require.Equal(t, want, scheme.verifications)
	}
}
