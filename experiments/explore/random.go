// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"hash/fnv"
	"math/rand/v2"
	"sort"
	"strconv"
	"time"
)

// randomStream returns an independent random stream for one part of a schedule, so that an extra draw in one part does
// not affect the others.
func (sp *Space) randomStream(seed int64, part string) draw {
	return draw{rand.New(rand.NewPCG(uint64(seed), sp.streamKey^hashString(part)))}
}

func hashString(s string) uint64 {
	h := fnv.New64a()
	_, _ = h.Write([]byte(s)) // never fails
	return h.Sum64()
}

// draw provides the random distributions from which schedules are drawn.
type draw struct{ *rand.Rand }

// oneIn returns true with a probability of 1/n.
func (d draw) oneIn(n int) bool { return d.IntN(n) == 0 }

// percentChance returns true with a probability of p percent.
func (d draw) percentChance(p int) bool { return d.IntN(100) < p }

func oneOf[T any](d draw, choices ...T) T { return choices[d.IntN(len(choices))] }

// intString draws an integer from lo to hi, both included, and formats it as the value of an option.
func (d draw) intString(lo, hi int) string {
	return strconv.FormatInt(d.between(int64(lo), int64(hi)), 10)
}

// between draws uniformly from lo to hi, both included.
func (d draw) between(lo, hi int64) int64 {
	if hi <= lo {
		return lo
	}
	return lo + d.Int64N(hi-lo+1)
}

// logUniform draws an integer from lo to hi such that every power-of-two range is equally likely, which favours small
// values.
func (d draw) logUniform(lo, hi int64) int64 {
	if hi <= lo {
		return lo
	}
	width := hi - lo
	bits := 0
	for width>>bits != 0 {
		bits++
	}
	top := int64(1) << d.IntN(bits+1)
	return lo + d.Int64N(min(top, width+1))
}

// duration draws a duration with logUniform, in whole microseconds for readability.
func (d draw) duration(lo, hi time.Duration) time.Duration {
	lo = max(lo, time.Microsecond)
	return time.Duration(d.logUniform(int64(lo/time.Microsecond), int64(hi/time.Microsecond))) * time.Microsecond
}

// subset draws a non-empty subset of 0..n-1 with at most maxSize elements, in ascending order.
func (d draw) subset(n, maxSize int) []int {
	out := d.Perm(n)[:d.between(1, int64(min(maxSize, n)))]
	sort.Ints(out)
	return out
}

// timeScaleExponent draws the exponent of the power of two that scales all durations of a schedule.
func (d draw) timeScaleExponent() int64 {
	if d.oneIn(4) {
		return 0
	}
	return d.between(-6, 3)
}

// scaleByPowerOfTwo returns v times two to the power of p.
func scaleByPowerOfTwo(v, p int64) int64 {
	if p < 0 {
		return v >> -p
	}
	return v << p
}
