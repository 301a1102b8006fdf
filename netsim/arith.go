// SPDX-License-Identifier: Apache-2.0

package netsim

import "math/bits"

// endOfTime is the time, about 36 years, at which all time arithmetic saturates. The sum of a few such values still
// fits in an int64.
const endOfTime = int64(1) << 60

// saturatingAdd returns min(at+d, endOfTime) for non-negative values.
func saturatingAdd(at, d int64) int64 {
	if d > endOfTime-at {
		return endOfTime
	}
	return at + d
}

// scaleByPermille returns ps*permille/1000 for non-negative values.
func scaleByPermille(ps, permille int64) int64 {
	if permille == 1000 {
		return ps
	}
	hi, lo := bits.Mul64(uint64(ps), uint64(permille))
	if hi >= 1000 {
		return 1<<62 - 1
	}
	q, _ := bits.Div64(hi, lo, 1000)
	return int64(q)
}

// ceilNanos rounds picoseconds up to nanoseconds.
func ceilNanos(ps int64) int64 { return (ps + 999) / 1000 }
