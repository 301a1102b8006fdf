// SPDX-License-Identifier: Apache-2.0

package nines

import (
	"fmt"
	"math"
	"math/big"
	"strings"
)

// Unbounded is the number of nines of probability 1.
const Unbounded = math.MaxInt

// Of returns the nines of a probability: the largest k with 10^-k >= 1-p, or [Unbounded] for 1. p is clamped to the
// range from 0 to 1.
func Of(p *big.Rat) int {
	q := complement(p)
	if q.Sign() == 0 {
		return Unbounded
	}
	// The result is the largest k with 10^k <= 1/q. That is the number of digits in the integer part of 1/q, minus one.
	return len(new(big.Int).Quo(q.Denom(), q.Num()).Text(10)) - 1
}

// Failure formats the failure probability 1-p with the given number of significant digits (at least one), for example
// 2.9997e-4. It rounds half up.
func Failure(p *big.Rat, digits int) string {
	q := complement(p)
	if q.Sign() == 0 {
		return "0"
	}
	// Choose the exponent so that the mantissa has one digit before the decimal point: 10^-exponent <= q <
	// 10^(1-exponent).
	exponent := Of(p)
	scaled := new(big.Rat).Mul(q, new(big.Rat).SetInt(pow10(exponent)))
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

// complement returns 1-p, clamped to the range from 0 to 1.
func complement(p *big.Rat) *big.Rat {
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
