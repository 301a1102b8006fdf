// SPDX-License-Identifier: Apache-2.0

//go:build !amd64 || purego

package edverify

import "filippo.io/edwards25519/field"

// element is an integer modulo 2^255-19.
type element = field.Element

func add(z, x, y *element) { z.Add(x, y) }
func sub(z, x, y *element) { z.Subtract(x, y) }
func mul(z, x, y *element) { z.Multiply(x, y) }
func square(z, x *element) { z.Square(x) }
func invert(z, x *element) { z.Invert(x) }

// butterfly replaces x and y by x+y and x-y.
func butterfly(x, y *element) {
	old := *x
	x.Add(&old, y)
	y.Subtract(&old, y)
}

// fromBytes reads 255 bits, which need not be reduced.
func fromBytes(b [32]byte) (x element) {
	_, _ = x.SetBytes(b[:]) // fails only if the input is not 32 bytes long
	return x
}

// toBytes returns the canonical encoding.
func toBytes(x element) [32]byte { return [32]byte(x.Bytes()) }
