// SPDX-License-Identifier: Apache-2.0

// Package bls implements BLS aggregate signatures on the curve BLS12-381: signatures lie in G1, public keys in G2. It
// is the scheme with proofs of possession of draft-irtf-cfrg-bls-signature.
//
// An aggregate signature is verified against the sum of its signers' public keys. This would allow a rogue-key attack:
// a signer who publishes its own key minus the other keys could sign for all of them. A key is therefore valid only
// with a proof of possession, which is the key holder's signature over the public key itself.
//
// The package is separate from protocols/auth so that the daemon for edge nodes does not link the curve.
package bls

import (
	"crypto/sha512"
	"sync"

	curve "github.com/cloudflare/circl/ecc/bls12381" //lint:ignore SA1019 released options and papers require it
)

// Sizes in bytes.
const (
	SignatureSize = curve.G1SizeCompressed
	keySize       = curve.G2SizeCompressed
	// PublicSize is the size of a public key together with its proof of possession.
	PublicSize = keySize + SignatureSize
)

// Signatures and proofs of possession use separate hash domains, so that a signature cannot serve as a proof.
const (
	signatureDomain = "BLS_SIG_BLS12381G1_XMD:SHA-256_SSWU_RO_POP_"
	proofDomain     = "BLS_POP_BLS12381G1_XMD:SHA-256_SSWU_RO_POP_"
)

// Scheme implements auth.SumScheme for one cluster. It caches each public key after verifying the key's proof of
// possession. The zero value is ready for use, and safe for concurrent use.
type Scheme struct {
	provenKeys sync.Map // [PublicSize]byte to *curve.G2
}

// derivePrivateKey derives a private key from a seed. It derives twice as many bits as the key has, and reduces them
// modulo the group order, so that the key is uniformly distributed.
func derivePrivateKey(seed [32]byte) *curve.Scalar {
	wide := sha512.Sum512(append([]byte("edgebft bls12-381"), seed[:]...))
	k := new(curve.Scalar)
	k.SetBytes(wide[:])
	return k
}

func sign(k *curve.Scalar, domain string, message []byte) []byte {
	var p curve.G1
	p.Hash(message, []byte(domain))
	p.ScalarMult(k, &p)
	return p.BytesCompressed()
}

// decodeSignature decodes a signature. It rejects curve points outside the subgroup.
func decodeSignature(p *curve.G1, signature []byte) bool {
	return len(signature) == SignatureSize && p.SetBytes(signature) == nil
}

// verify verifies a signature. It rejects the identity element as a public key, because under that key the identity
// element would be a valid signature of every message.
func verify(key *curve.G2, domain string, message, signature []byte) bool {
	var s, h curve.G1
	if key.IsIdentity() || !decodeSignature(&s, signature) || s.IsIdentity() {
		return false
	}
	h.Hash(message, []byte(domain))
	return curve.ProdPairFrac([]*curve.G1{&h, &s}, []*curve.G2{key, curve.G2Generator()}, []int{1, -1}).IsIdentity()
}

// Public returns the public key of a seed, followed by the proof of possession.
func (*Scheme) Public(seed [32]byte) []byte {
	k := derivePrivateKey(seed)
	var p curve.G2
	p.ScalarMult(k, curve.G2Generator())
	key := p.BytesCompressed()
	return append(key, sign(k, proofDomain, key)...)
}

// Sign signs a message.
func (*Scheme) Sign(seed [32]byte, message []byte) []byte {
	return sign(derivePrivateKey(seed), signatureDomain, message)
}

// Add returns the aggregate of the signatures, or nil if any of them is malformed.
func (*Scheme) Add(signatures [][]byte) []byte {
	var sum, p curve.G1
	sum.SetIdentity()
	for _, s := range signatures {
		if !decodeSignature(&p, s) {
			return nil
		}
		sum.Add(&sum, &p)
	}
	return sum.BytesCompressed()
}

// Verify reports whether every key has a valid proof of possession, and whether the parameter sum is the aggregate of
// those keys' signatures over the message.
func (s *Scheme) Verify(publics [][]byte, message, sum []byte) bool {
	var all curve.G2
	all.SetIdentity()
	for _, public := range publics {
		key := s.decodeKey(public)
		if key == nil {
			return false
		}
		all.Add(&all, key)
	}
	return verify(&all, signatureDomain, message, sum)
}

// Proven reports whether a public key has a valid proof of possession.
func (s *Scheme) Proven(public []byte) bool { return s.decodeKey(public) != nil }

// decodeKey decodes a public key. It returns nil if the proof of possession is invalid.
func (s *Scheme) decodeKey(public []byte) *curve.G2 {
	if len(public) != PublicSize {
		return nil
	}
	if key, ok := s.provenKeys.Load([PublicSize]byte(public)); ok {
		return key.(*curve.G2)
	}
	key := new(curve.G2)
	if key.SetBytes(public[:keySize]) != nil || !verify(key, proofDomain, public[:keySize], public[keySize:]) {
		return nil
	}
	s.provenKeys.Store([PublicSize]byte(public), key)
	return key
}
