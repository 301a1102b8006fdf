// SPDX-License-Identifier: Apache-2.0

//go:build !purego

package edverify

import "github.com/cloudflare/circl/math/fp25519"

// element is an integer modulo 2^255-19. On amd64, four 64-bit limbs with MULX and ADX are the fastest representation.
type element = fp25519.Elt

func add(z, x, y *element) { fp25519.Add(z, x, y) }
func sub(z, x, y *element) { fp25519.Sub(z, x, y) }
func mul(z, x, y *element) { fp25519.Mul(z, x, y) }
func square(z, x *element) { fp25519.Sqr(z, x) }
func invert(z, x *element) { fp25519.Inv(z, x) }

// butterfly replaces x and y by x+y and x-y.
func butterfly(x, y *element) { fp25519.AddSub(x, y) }

// fromBytes reads 255 bits, which need not be reduced.
func fromBytes(b [32]byte) element {
	b[31] &= 0x7f
	return b
}

// toBytes returns the canonical encoding.
func toBytes(x element) [32]byte {
	fp25519.Modp(&x)
	return x
}
