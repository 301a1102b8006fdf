// SPDX-License-Identifier: Apache-2.0

// Package bls implements BLS aggregate signatures on the curve BLS12-381: signatures lie in G1, public keys in G2. It
// is the scheme with proofs of possession of draft-irtf-cfrg-bls-signature.
//
// An aggregate signature is verified against the sum of its signers' public keys. This would allow a rogue-key attack:
// a signer who publishes its own key minus the other keys could sign for all of them. A key is therefore valid only
// with a proof of possession, its holder's signature over it.
//
// The package is separate from protocols/auth so that the daemon for edge nodes does not link the curve.
package bls

import (
	"crypto/sha512"
	"sync"

	curve "github.com/cloudflare/circl/ecc/bls12381"
)

// Sizes in bytes.
const (
	SignatureSize = curve.G1SizeCompressed
	keySize       = curve.G2SizeCompressed
	// PublicSize is that of a key and its proof.
	PublicSize = keySize + SignatureSize
)

// Signatures and proofs hash to the curve apart, so that no signature is a proof.
const (
	signing = "BLS_SIG_BLS12381G1_XMD:SHA-256_SSWU_RO_POP_"
	proving = "BLS_POP_BLS12381G1_XMD:SHA-256_SSWU_RO_POP_"
)

// Scheme implements auth.SumScheme. It remembers the keys of one cluster whose proofs were good. The zero value is ready, and safe for concurrent use.
type Scheme struct {
	proven sync.Map // [PublicSize]byte to *curve.G2
}

// secret takes twice the bits that it needs, so that all values are as likely.
func secret(seed [32]byte) *curve.Scalar {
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

// decode also refuses points of the curve that lie outside the group.
func decode(p *curve.G1, signature []byte) bool {
	return len(signature) == SignatureSize && p.SetBytes(signature) == nil
}

// verify refuses the key zero, under which zero would be a signature of everything.
func verify(key *curve.G2, domain string, message, signature []byte) bool {
	var s, h curve.G1
	if key.IsIdentity() || !decode(&s, signature) || s.IsIdentity() {
		return false
	}
	h.Hash(message, []byte(domain))
	return curve.ProdPairFrac([]*curve.G1{&h, &s}, []*curve.G2{key, curve.G2Generator()}, []int{1, -1}).IsIdentity()
}

// Public returns the public key of a seed, followed by the proof of possession.
func (*Scheme) Public(seed [32]byte) []byte {
	k := secret(seed)
	var p curve.G2
	p.ScalarMult(k, curve.G2Generator())
	key := p.BytesCompressed()
	return append(key, sign(k, proving, key)...)
}

// Sign signs a message.
func (*Scheme) Sign(seed [32]byte, message []byte) []byte {
	return sign(secret(seed), signing, message)
}

// Add returns the sum of signatures; nil if one is malformed.
func (*Scheme) Add(signatures [][]byte) []byte {
	var sum, p curve.G1
	sum.SetIdentity()
	for _, s := range signatures {
		if !decode(&p, s) {
			return nil
		}
		sum.Add(&sum, &p)
	}
	return sum.BytesCompressed()
}

// Verify reports whether every key is proven, and sum is that of their signatures over a message.
func (s *Scheme) Verify(publics [][]byte, message, sum []byte) bool {
	var all curve.G2
	all.SetIdentity()
	for _, public := range publics {
		key := s.key(public)
		if key == nil {
			return false
		}
		all.Add(&all, key)
	}
	return verify(&all, signing, message, sum)
}

// Proven reports whether a public key comes with a good proof.
func (s *Scheme) Proven(public []byte) bool { return s.key(public) != nil }

// key returns nil unless the proof is good.
func (s *Scheme) key(public []byte) *curve.G2 {
	if len(public) != PublicSize {
		return nil
	}
	if key, ok := s.proven.Load([PublicSize]byte(public)); ok {
		return key.(*curve.G2)
	}
	key := new(curve.G2)
	if key.SetBytes(public[:keySize]) != nil || !verify(key, proving, public[:keySize], public[keySize:]) {
		return nil
	}
	s.proven.Store([PublicSize]byte(public), key)
	return key
}
