// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"cmp"
	"math/bits"

	"github.com/edgebft/edgebft/internal/base/arith"
)

// nic is one direction of a host's access link: a FIFO server described by the
// time until which it is busy, with the fraction of a nanosecond carried along.
type nic struct {
	rate      uint64 // bit/s, 0 for unlimited
	busyUntil int64
	remainder uint64 // fraction of a nanosecond after busyUntil, in units of 1/rate
	// framing is added to the size of each TCP packet. burstTime is the time in which the link's token bucket fills: a
	// TCP packet leaves up to that much earlier than busyUntil.
	framing, burstTime int64
}

// newNIC takes the values of a topology.Link.
func newNIC(rate, framing, burst int64) nic {
	n := nic{rate: uint64(rate), framing: cmp.Or(framing, etherOverhead)}
	if burst > 0 {
		q, _ := serialisationTime(burst, n.rate)
		n.burstTime = int64(q)
	}
	return n
}

// readyAt returns the time by which all queued TCP packets have left.
func (n *nic) readyAt() int64 { return n.busyUntil - n.burstTime }

// servePacket queues a TCP packet of the given IP size and returns the time at which it has left.
func (n *nic) servePacket(now, size int64) int64 {
	q, r := serialisationTime(size+n.framing, n.rate)
	n.serve(now, q, r)
	return max(n.readyAt(), now)
}

const bitsPerByteTimesNanosPerSecond = 8e9 // bits per byte times nanoseconds per second

// serialisationTime returns bytes*8e9/rate, in ns, as quotient and remainder, saturating at endOfTime. The product
// needs 128 bits above 2.3 GB. With a rate limit the result is at least 1 ns, so that even terabit links transmit in
// sequence.
func serialisationTime(bytes int64, rate uint64) (q, r uint64) {
	if rate == 0 {
		return 0, 0
	}
	hi, lo := bits.Mul64(uint64(bytes), bitsPerByteTimesNanosPerSecond)
	if hi == 0 {
		if lo < rate {
			return 1, 0
		}
		return lo / rate, lo % rate
	}
	if hi >= rate {
		return uint64(endOfTime), 0
	}
	if q, r = bits.Div64(hi, lo, rate); q >= uint64(endOfTime) {
		return uint64(endOfTime), 0
	}
	return q, r
}

// serve queues a transmission and returns its completion time, rounded down. ready is its earliest start. Its duration
// is q + r/n.rate nanoseconds, the quotient and remainder from serialisationTime.
func (n *nic) serve(ready int64, q, r uint64) int64 {
	if ready > n.busyUntil {
		n.busyUntil, n.remainder = ready, 0
	}
	n.busyUntil = saturatingAdd(n.busyUntil, int64(q))
	n.remainder += r
	if n.remainder >= n.rate && n.rate > 0 {
		n.remainder -= n.rate
		n.busyUntil++
	}
	return n.busyUntil
}

// bytesIn returns the number of bytes that a link of rate bit/s carries in a duration, which may be negative.
func bytesIn(duration int64, rate uint64) int64 {
	return int64(arith.MulDivSigned(uint64(max(duration, 0)), rate, bitsPerByteTimesNanosPerSecond))
}

// drainTime returns the time in ns to transmit a queue of the given size in bytes at rate bit/s. It returns MaxInt64 if
// the rate or the queue is unlimited.
func drainTime(queue int64, rate uint64) int64 {
	if rate == 0 || queue > 1<<50 {
		return 1<<63 - 1
	}
	q, _ := serialisationTime(queue, rate)
	return int64(q)
}
