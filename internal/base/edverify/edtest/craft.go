// SPDX-License-Identifier: Apache-2.0

// Package edtest crafts Ed25519 signatures for tests. ZIP-215 accepts these signatures, and crypto/ed25519 rejects
// them.
package edtest

import (
	"crypto/ed25519"
	"crypto/sha512"
	"slices"

	"filippo.io/edwards25519"
)

// Craft returns a signature that ZIP-215 accepts and crypto/ed25519 rejects. The signature may reveal the private key.
func Craft(key ed25519.PrivateKey, message []byte) []byte {
	return CraftWith(key, key[32:], message, make([]byte, 32)) // y = 0 has order 4
}

// CraftWith signs for the given encoding of the public key, and adds a point of small order to R.
func CraftWith(key ed25519.PrivateKey, public, message, small []byte) []byte {
	expanded := sha512.Sum512(key.Seed())
	private := must(edwards25519.NewScalar().SetBytesWithClamping(expanded[:32]))
	nonce := hashToScalar(message)
	r := Shift(new(edwards25519.Point).ScalarBaseMult(nonce).Bytes(), small)
	k := hashToScalar(slices.Concat(r, public, message))
	return append(r, k.MultiplyAdd(k, private, nonce).Bytes()...)
}

// Shift returns the sum of two curve points. The arguments and the result are encoded.
func Shift(a, b []byte) []byte {
	p := must(new(edwards25519.Point).SetBytes(a))
	return p.Add(p, must(new(edwards25519.Point).SetBytes(b))).Bytes()
}

func hashToScalar(data []byte) *edwards25519.Scalar {
	digest := sha512.Sum512(data)
	return must(edwards25519.NewScalar().SetUniformBytes(digest[:]))
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
