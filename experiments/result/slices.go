// SPDX-License-Identifier: Apache-2.0

package result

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
