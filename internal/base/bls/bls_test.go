// SPDX-License-Identifier: Apache-2.0

package bls

import (
	"slices"
	"testing"

	curve "github.com/cloudflare/circl/ecc/bls12381" //lint:ignore SA1019 released options and papers require it
	"github.com/stretchr/testify/require"
)

// A rogue key, which is the attacker's key minus the victim's key, would let the attacker sign for both.
func TestRogueKeyIsRejected(t *testing.T) {
	var s Scheme
	message, attacker := []byte("block"), [32]byte{2}
	victim, own := s.Public([32]byte{1}), s.Public(attacker)
	forged := s.Sign(attacker, message)

	rogue, both := *s.decodeKey(victim), new(curve.G2)
	rogue.Neg()
	rogue.Add(&rogue, s.decodeKey(own))
	both.Add(&rogue, s.decodeKey(victim))
	require.True(t, verify(both, signatureDomain, message, forged), "without proofs the forgery works")

	key := rogue.BytesCompressed()
	for _, proof := range [][]byte{nil, own[keySize:], victim[keySize:], sign(derivePrivateKey(attacker), proofDomain, key)} {
		require.False(t, s.Verify([][]byte{victim, slices.Concat(key, proof)}, message, forged))
	}
}

func TestSignatureIsRejectedAsProofOfPossession(t *testing.T) {
	var s Scheme
	seed := [32]byte{1}
	key := s.Public(seed)[:keySize]
	require.Nil(t, s.decodeKey(slices.Concat(key, s.Sign(seed, key))))
}

func TestIdentitySignatureIsRejected(t *testing.T) {
	var s Scheme
	var key curve.G2
	key.SetIdentity()
	zero := s.Add(nil)
	require.False(t, s.Verify(nil, []byte("block"), zero))
	require.False(t, s.Verify([][]byte{slices.Concat(key.BytesCompressed(), zero)}, []byte("block"), zero))
	require.False(t, s.Verify([][]byte{s.Public([32]byte{1})}, []byte("block"), zero))
}
