// SPDX-License-Identifier: Apache-2.0

package mix

import (
	"crypto/sha512"

	"filippo.io/edwards25519"

	"github.com/edgebft/edgebft/protocols"
)

// insecureFastSigner makes valid Ed25519 signatures at the cost of one hash, by using a fixed nonce. Each signature
// therefore REVEALS THE SIGNER'S PRIVATE KEY. That is harmless only for the generated accounts, whose keys anybody can
// derive (seedOf).
//
// One generator stands for thousands of devices, which would each sign on their own processor. With ordinary signing,
// the generator would limit the request rate, and would take CPU time from replicas on the same host. Verification
// costs the same for any nonce.
type insecureFastSigner struct {
	protocols.AppScheme
	nonce      *edwards25519.Scalar
	commitment [32]byte // R
	lastSeed   [32]byte
}

// generatorScheme returns the scheme with which a generator signs for its accounts.
func generatorScheme(host protocols.AppScheme) protocols.AppScheme {
	if _, ed25519 := host.(protocols.BatchScheme); !ed25519 {
		return host
	}
	digest := sha512.Sum512([]byte("edgebft/mix/nonce"))
	// the scalar setters fail only on a wrong input length
	nonce, _ := edwards25519.NewScalar().SetUniformBytes(digest[:])
	return &insecureFastSigner{AppScheme: host, nonce: nonce, commitment: [32]byte(new(edwards25519.Point).ScalarBaseMult(nonce).Bytes())}
}

// Verify implements protocols.AppScheme. A generator verifies only signatures that it has just created, so Verify first
// tries a shortcut: it signs the message again with the last key used, and compares the signatures.
func (s *insecureFastSigner) Verify(key [32]byte, message, signature []byte) bool {
	if key == s.Public(s.lastSeed) {
		if own := s.Sign(s.lastSeed, message); string(own[:]) == string(signature) {
			return true
		}
	}
	return s.AppScheme.Verify(key, message, signature)
}

// Sign implements protocols.AppScheme.
func (s *insecureFastSigner) Sign(seed [32]byte, message []byte) (signature [64]byte) {
	s.lastSeed = seed
	var private, k edwards25519.Scalar
	expanded, public := sha512.Sum512(seed[:]), s.Public(seed)
	_, _ = private.SetBytesWithClamping(expanded[:32])
	input := append(make([]byte, 0, 256), s.commitment[:]...)
	digest := sha512.Sum512(append(append(input, public[:]...), message...))
	_, _ = k.SetUniformBytes(digest[:])
	copy(signature[:], s.commitment[:])
	copy(signature[32:], k.MultiplyAdd(&k, &private, s.nonce).Bytes())
	return signature
}
