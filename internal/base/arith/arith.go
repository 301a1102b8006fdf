// SPDX-License-Identifier: Apache-2.0

// Package arith scales integers through a 128-bit product, so that no intermediate result overflows.
package arith

import (
	"math"
	"math/bits"
)

// MulDiv returns ⌊a·b/d⌋, saturating at MaxUint64. d must not be zero.
func MulDiv(a, b, d uint64) uint64 {
	hi, lo := bits.Mul64(a, b)
	if hi >= d {
		return math.MaxUint64
	}
	q, _ := bits.Div64(hi, lo, d)
	return q
}

// MulDivUp returns ⌈a·b/d⌉, saturating at MaxUint64. d must not be zero.
func MulDivUp(a, b, d uint64) uint64 {
	hi, lo := bits.Mul64(a, b)
	lo, carry := bits.Add64(lo, d-1, 0)
	hi += carry // cannot wrap: the high half of a product is below 2^64-1
	if hi >= d {
		return math.MaxUint64
	}
	q, _ := bits.Div64(hi, lo, d)
	return q
}

// MulDivSigned is like MulDiv, but saturates at MaxInt64, so that the result can be converted to an int64.
func MulDivSigned(a, b, d uint64) uint64 { return min(MulDiv(a, b, d), math.MaxInt64) }
