// SPDX-License-Identifier: Apache-2.0

package nines

import (
	"fmt"
	"math"
	"math/big"
	"strings"
)

// Unbounded is the number of nines of certainty.
const Unbounded = math.MaxInt

// Of returns the nines of a probability: the largest k with 10^-k >= 1-p, and
// [Unbounded] for 1. What is no probability counts as the nearest one.
func Of(p *big.Rat) int {
	q := failure(p)
	if q.Sign() == 0 {
		return Unbounded
	}
	// 10^k <= 1/q, so k is one less than the number of digits before the point of 1/q.
	return len(new(big.Int).Quo(q.Denom(), q.Num()).Text(10)) - 1
}

// Failure writes 1-p, the probability of the opposite, with so many significant digits
// (at least one), for example 2.9997e-4. It rounds to the nearest, halves up.
func Failure(p *big.Rat, digits int) string {
	q := failure(p)
	if q.Sign() == 0 {
		return "0"
	}
	// One digit before the point: 10^-exponent <= q < 10^(1-exponent).
	exponent := Of(p)
	scaled := new(big.Rat).Mul(q, new(big.Rat).SetInt(tenTo(exponent)))
	if scaled.Cmp(big.NewRat(1, 1)) < 0 {
		exponent++
		scaled.Mul(scaled, big.NewRat(10, 1))
	}
	mantissa := scaled.FloatString(max(digits, 1) - 1)
	if strings.HasPrefix(mantissa, "10") { // rounded up to the next power
		exponent--
		mantissa = new(big.Rat).SetInt64(1).FloatString(max(digits, 1) - 1)
	}
	return fmt.Sprintf("%se-%d", mantissa, exponent)
}

// failure returns 1-p, from 0 to 1.
func failure(p *big.Rat) *big.Rat {
	one := big.NewRat(1, 1)
	q := new(big.Rat).Sub(one, p)
	if q.Sign() < 0 {
		return new(big.Rat)
	}
	if q.Cmp(one) > 0 {
		return one
	}
	return q
}
