// SPDX-License-Identifier: Apache-2.0

// Package arith has the integer arithmetic that the packages of the simulator share.
package arith

import (
	"math"
	"math/bits"
)

// MulDiv returns ⌊a·b/d⌋, computed with a 128-bit product and saturating at MaxInt64. d must not be zero.
func MulDiv(a, b, d uint64) uint64 {
	hi, lo := bits.Mul64(a, b)
	if hi >= d {
		return math.MaxInt64
	}
	q, _ := bits.Div64(hi, lo, d)
	return min(q, math.MaxInt64)
}
