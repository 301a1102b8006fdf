// SPDX-License-Identifier: Apache-2.0

// Package jitter turns a distribution of delays into the delay of a path over time. The simulator and the traffic
// shaper share it.
//
// A connection delivers in order. If each message drew an independent random delay, every message would wait behind the
// most delayed recent message, and the delay would grow with the message rate. Here a drawn delay stays in effect for
// an interval that is long compared with the delay itself, so that only the few messages right after a drop in delay
// wait for their predecessors.
//
// No single interval length suits a heavy-tailed distribution: a short interval inflates the tail, and a long interval
// keeps the usual delays constant for a whole run. The distribution is therefore split into bands of quantiles, each
// with its own interval. In each of its intervals, a band draws a random quantile below its upper boundary. The delay
// is set by the highest band whose drawn quantile lies within that band. At any instant, the delay has exactly the
// given distribution.
package jitter

import (
	"math"
	"math/bits"
)

// Distribution is a quantile function: Sample returns the delay, in nanoseconds, at the quantile u/2^64.
type Distribution interface{ Sample(u uint64) int64 }

// Uniform is the uniform distribution from 0 to its value.
type Uniform int64

// Sample implements Distribution.
func (d Uniform) Sample(u uint64) int64 {
	v, _ := bits.Mul64(u, uint64(d)+1)
	return int64(v)
}

// Delay returns the delay of a path at the given time. Keep a Process instead if speed matters.
func Delay(d Distribution, path uint64, at int64) int64 {
	p := New(d)
	return d.Sample(p.Quantile(path, at))
}

// quantileBandBounds holds the boundaries of the quantile bands, as fractions of 2^64: 1, 511/512, 63/64, 7/8 and 0.
var quantileBandBounds = [...]uint64{math.MaxUint64, 511 << 55, 63 << 58, 7 << 61, 0}

// redrawIntervalFactor sets how often each quantile band draws a new random delay. The interval between draws is this
// factor times the difference between the band's largest delay and the minimum delay.
//
// The value is an assumption. A larger factor reduces the bias from in-order delivery, but runs then take longer to
// sample the whole distribution.
const redrawIntervalFactor = 3

// Process selects a quantile of a distribution as a pure function of path and time.
type Process struct {
	redrawFrequencies [len(quantileBandBounds) - 1]uint64 // random draws per 2^64 ns, for each quantile band
}

// New returns the process for a distribution.
func New(d Distribution) Process {
	var p Process
	for i := range p.redrawFrequencies {
		spread := max(d.Sample(quantileBandBounds[i])-d.Sample(0), 1)
		p.redrawFrequencies[i] = math.MaxUint64 / redrawIntervalFactor / uint64(spread)
	}
	return p
}

// Quantile returns the argument for Distribution.Sample at the given time, which is in nanoseconds. path holds 64
// uniform bits that identify one direction between two hosts.
func (p *Process) Quantile(path uint64, at int64) (u uint64) {
	t := uint64(at) + path>>2 // shift the time per path, so that the paths' delays do not all change at once
	for i, frequency := range &p.redrawFrequencies {
		interval, _ := bits.Mul64(t, frequency)
		if u, _ = bits.Mul64(mix(path+(interval<<2+uint64(i))*0x9e3779b97f4a7c15),
			quantileBandBounds[i]); u >= quantileBandBounds[i+1] {
			break
		}
	}
	return u
}

// mix scrambles the bits of x.
func mix(x uint64) uint64 {
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	return (x ^ x>>27) * 0x94d049bb133111eb
}
