// SPDX-License-Identifier: Apache-2.0

package arrival

import (
	"math/big"
	"math/bits"
)

// Logarithms are stored in Q56 fixed point, that is, with 56 fractional bits. The integer part can then hold the value
// 64, which is the largest base-2 logarithm in this package.
const (
	logFractionBits = 56
	logOne          = 1 << logFractionBits
)

// rootsOfHalf[k] is 2^(-2^-k) for k = 1..logFractionBits, in Q64 fixed point (64 fractional bits).
var rootsOfHalf = makeRootsOfHalf()

func makeRootsOfHalf() (r [logFractionBits + 1]uint64) {
	const p = 192 // working precision in bits
	v := new(big.Int).Lsh(big.NewInt(1), p-1)
	for k := 1; k <= logFractionBits; k++ {
		v.Lsh(v, p)
		v.Sqrt(v)
		r[k] = new(big.Int).Rsh(v, p-64).Uint64()
	}
	return r
}

// exp2neg returns 2^-e as Q63, for e >= 0 in Q56. Its relative error is below
// 2^-57 as long as the result keeps that many bits.
func exp2neg(e uint64) uint64 {
	shift := e >> logFractionBits
	if shift > 63 {
		return 0
	}
	v := ^uint64(0)
	for k, f := 1, e<<(64-logFractionBits); f != 0; k, f = k+1, f<<1 {
		if f>>63 == 1 {
			v, _ = bits.Mul64(v, rootsOfHalf[k])
		}
	}
	return v >> (1 + shift)
}

// log2 returns the base-2 logarithm of an integer x >= 1. The result is in Q56 fixed point, rounded down. The
// computation needs one squaring per fractional bit.
func log2(x uint64) uint64 {
	n := bits.Len64(x) - 1
	m := x << (63 - n) // the mantissa in [1,2) as Q63
	l := uint64(n)
	for i := 0; i < logFractionBits; i++ {
		hi, lo := bits.Mul64(m, m) // in [1,4) as Q126
		l <<= 1
		if hi>>63 == 1 {
			l |= 1
			m = hi
		} else {
			m = hi<<1 | lo>>63
		}
	}
	return l
}

// logTableBits is the number of index bits of logTable. Each random draw needs a logarithm, and interpolates it in that
// table for speed. The absolute error is below 1.1e-8.
const logTableBits = 12

var logTable = makeLogTable()

func makeLogTable() *[1<<logTableBits + 1]uint64 {
	t := new([1<<logTableBits + 1]uint64)
	for i := range t {
		t[i] = log2(1<<logTableBits+uint64(i)) - logTableBits<<logFractionBits
	}
	return t
}

// negLog2 returns -log2(u) in Q56 for the uniform variable u = x/2^64. The result is exponentially distributed with
// mean 1/ln 2. x = 0 counts as 1.
func negLog2(x uint64) uint64 {
	if x == 0 {
		x = 1
	}
	n := bits.Len64(x) - 1
	m := x << (64 - n) // fraction of the mantissa, without its leading one
	i := m >> (64 - logTableBits)
	step, _ := bits.Mul64(logTable[i+1]-logTable[i], m<<logTableBits)
	return 64<<logFractionBits - (uint64(n)<<logFractionBits + logTable[i] + step)
}

// scaleToRange maps a uniform 64-bit value x to [0, n) by multiply-shift.
func scaleToRange(x, n uint64) uint64 {
	hi, _ := bits.Mul64(x, n)
	return hi
}
