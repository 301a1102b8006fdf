// SPDX-License-Identifier: Apache-2.0

package result

import "github.com/HdrHistogram/hdrhistogram-go"

// Slices divide the measured window into parts of equal length. Their spread gives a confidence interval from a single
// run (the method of batch means).
type Slices [6]struct {
	// The field Accepted counts the accepted requests. Each request is spread evenly over the time from its arrival to
	// its answer, and each slice gets its fraction, so that a large batch of answers near a boundary does not look like a
	// change of goodput.
	Accepted Fixed
	// The field Arrived counts the requests that arrived in the slice, and LatencyMicros is the sum of their latencies.
	Arrived, LatencyMicros int64
}

// add records a request. Times are in nanoseconds, and arrival counts from the start of the window.
func (s *Slices) add(window, arrival, latency int64, accepted bool) {
	width, latency := max(window/int64(len(s)), 1), max(latency, 1)
	for i := max(arrival/width, 0); i < int64(len(s)) && i*width < arrival+latency; i++ {
		if arrival >= i*width {
			s[i].Arrived++
			s[i].LatencyMicros += latency / 1000
		}
		if accepted {
			overlap := min(arrival+latency, (i+1)*width) - max(arrival, i*width)
			s[i].Accepted += Fixed(overlap * 1_000_000 / latency) // a latency is at most two hours
		}
	}
}

// sliceLatencies holds the latencies of the requests that arrived in each slice. An entry is nil until it is needed.
type sliceLatencies [len(Slices{})]*hdrhistogram.PackedHistogram

// add records a request that arrived in the window. Times are as for Slices.add.
func (l *sliceLatencies) add(window, arrival, latency, maxLatency int64) {
	i := min(arrival/max(window/int64(len(l)), 1), int64(len(l)-1))
	if l[i] == nil {
		l[i] = hdrhistogram.NewPacked(1, maxLatency, significantDigits)
	}
	_ = l[i].RecordValue(latency) // the caller has clamped the latency to the range
}

func (l *sliceLatencies) medians() (out [len(Slices{})]Millis) {
	for i, h := range l {
		if h != nil {
			out[i] = Millis(quantiles(h, 500)[0])
		}
	}
	return out
}
