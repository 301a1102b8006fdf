// SPDX-License-Identifier: Apache-2.0

package market

import (
	"math"
	"math/bits"

	"github.com/edgebft/edgebft/internal/base/arith"
)

// addSat returns a+b, saturating at MaxUint64. A deadline of MaxUint64 never expires.
func addSat(a, b uint64) uint64 {
	if s, over := bits.Add64(a, b, 0); over == 0 {
		return s
	}
	return math.MaxUint64
}

// applyBasisPoints returns ⌊v·rate/10⁴⌋, using a 128-bit intermediate. rate must be at most 10⁴.
func applyBasisPoints(v, rate uint64) uint64 { return arith.MulDiv(v, rate, 10_000) }

// mulChecked returns a·b, and reports whether the product fits into a uint64.
func mulChecked(a, b uint64) (uint64, bool) {
	hi, lo := bits.Mul64(a, b)
	return lo, hi == 0
}

// isProductAtLeast reports whether a·b ≥ c·d.
func isProductAtLeast(a, b, c, d uint64) bool {
	ah, al := bits.Mul64(a, b)
	ch, cl := bits.Mul64(c, d)
	return ah > ch || ah == ch && al >= cl
}

// mulSat returns a·b, saturating at MaxUint64.
func mulSat(a, b uint64) uint64 {
	if p, ok := mulChecked(a, b); ok {
		return p
	}
	return math.MaxUint64
}
