// SPDX-License-Identifier: Apache-2.0

package topology

import (
	"math"
	"sort"
	"time"

	"github.com/edgebft/edgebft/internal/base/arith"
	"github.com/edgebft/edgebft/internal/base/ratetrace"
)

// Rate is the capacity of one direction of an [Uplink] over time: a constant, or a trace that repeats. It is immutable.
// Times are in nanoseconds from the start of the run.
type Rate struct {
	trace string // name of the file; "" for a constant rate
	// The link can carry bytes[i] by times[i]. Both begin with 0 and end with one period.
	times, bytes []int64
}

// ConstantRate returns a rate in bit/s, which is clamped to the range of 1kbit/s to 40Gbit/s.
func ConstantRate(bitsPerSecond int64) *Rate {
	return newRate("", []ratetrace.Step{{Millis: 8000, Bytes: min(max(bitsPerSecond, minUplinkRate), ratetrace.MaxRate)}})
}

func newRate(trace string, steps []ratetrace.Step) *Rate {
	r := &Rate{trace: trace, times: make([]int64, len(steps)+1), bytes: make([]int64, len(steps)+1)}
	for i, s := range steps {
		r.times[i+1], r.bytes[i+1] = r.times[i]+s.Millis*int64(time.Millisecond), r.bytes[i]+s.Bytes
	}
	return r
}

func (r *Rate) period() (duration, bytes int64) {
	return r.times[len(r.times)-1], r.bytes[len(r.bytes)-1]
}

// Trace returns the name and the length of the recording that the rate follows, or "" and 0 for a constant rate.
func (r *Rate) Trace() (name string, length int64) {
	if r.trace != "" {
		length, _ = r.period()
	}
	return r.trace, length
}

// Mean returns the mean rate in bit/s.
func (r *Rate) Mean() int64 {
	duration, bytes := r.period()
	return mulDiv(bytes, 8e9, duration)
}

// Doubled returns twice the rate.
func (r *Rate) Doubled() *Rate {
	d := &Rate{trace: r.trace, times: r.times, bytes: make([]int64, len(r.bytes))}
	for i, b := range r.bytes {
		d.bytes[i] = 2 * b
	}
	return d
}

// BytesBy returns the number of bytes that the link can carry from time 0 to time at.
func (r *Rate) BytesBy(at int64) int64 {
	duration, bytes := r.period()
	rest := at % duration
	i := sort.Search(len(r.times), func(i int) bool { return r.times[i] > rest }) - 1
	return min(mulDiv(at/duration, bytes, 1), math.MaxInt64/2) + r.bytes[i] +
		mulDiv(rest-r.times[i], r.bytes[i+1]-r.bytes[i], r.times[i+1]-r.times[i])
}

// TimeFor returns the earliest time at which BytesBy reaches total, which must be positive.
func (r *Rate) TimeFor(total int64) int64 {
	duration, bytes := r.period()
	rest := (total-1)%bytes + 1
	i := sort.Search(len(r.bytes), func(i int) bool { return r.bytes[i] >= rest })
	return min(mulDiv((total-1)/bytes, duration, 1), math.MaxInt64/2) + r.times[i] -
		mulDiv(r.bytes[i]-rest, r.times[i]-r.times[i-1], r.bytes[i]-r.bytes[i-1])
}

func mulDiv(a, b, d int64) int64 { return int64(arith.MulDivSigned(uint64(a), uint64(b), uint64(d))) }
