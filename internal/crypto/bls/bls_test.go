// SPDX-License-Identifier: Apache-2.0

package bls

import (
	"slices"
	"testing"

	curve "github.com/cloudflare/circl/ecc/bls12381"
	"github.com/stretchr/testify/require"
)

// A key that is the liar's own minus the victim's would let the liar sign for both.
func TestRogueKeyDoesNotCount(t *testing.T) {
	var s Scheme
	message, liar := []byte("block"), [32]byte{2}
	victim, own := s.Public([32]byte{1}), s.Public(liar)
	forged := s.Sign(liar, message)

	rogue, both := *s.key(victim), new(curve.G2)
	rogue.Neg()
	rogue.Add(&rogue, s.key(own))
	both.Add(&rogue, s.key(victim))
	require.True(t, verify(both, signing, message, forged), "without proofs the forgery works")

	key := rogue.BytesCompressed()
	for _, proof := range [][]byte{nil, own[keySize:], victim[keySize:], sign(secret(liar), proving, key)} {
		require.False(t, s.Verify([][]byte{victim, slices.Concat(key, proof)}, message, forged))
	}
}

func TestSignatureIsNoProof(t *testing.T) {
	var s Scheme
	seed := [32]byte{1}
	key := s.Public(seed)[:keySize]
	require.Nil(t, s.key(slices.Concat(key, s.Sign(seed, key))))
}

func TestZeroSignsNothing(t *testing.T) {
	var s Scheme
	var key curve.G2
	key.SetIdentity()
	zero := s.Add(nil)
	require.False(t, s.Verify(nil, []byte("block"), zero))
	require.False(t, s.Verify([][]byte{slices.Concat(key.BytesCompressed(), zero)}, []byte("block"), zero))
	require.False(t, s.Verify([][]byte{s.Public([32]byte{1})}, []byte("block"), zero))
}
