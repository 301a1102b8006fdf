// SPDX-License-Identifier: Apache-2.0

package result

import (
	"bytes"
	"fmt"
	"strings"

	"github.com/HdrHistogram/hdrhistogram-go"
)

const windowTag = "window/"

// Interval is one histogram of latency.hlog.
type Interval struct {
	// Class is the operation class. If Window is set, the histogram covers all requests with an intended send time in the
	// measured window. Otherwise it covers the second that begins at StartMS.
	Class   string
	Window  bool
	StartMS int64
	Hist    *hdrhistogram.Histogram
}

// ReadWindow reads only the histograms of the measured window. It skips the per-second histograms, which take most of
// the decoding time.
func ReadWindow(data []byte) ([]Interval, error) {
	var kept []byte
	for line := range bytes.Lines(data) {
		if !bytes.HasPrefix(line, []byte("Tag=")) || bytes.HasPrefix(line, []byte("Tag="+windowTag)) {
			kept = append(kept, line...)
		}
	}
	return ReadLog(kept)
}

// ReadLog reads latency.hlog.
func ReadLog(data []byte) (out []Interval, err error) {
	defer func() {
		// The library can panic on malformed input. Report a corrupt file as an error instead.
		if p := recover(); p != nil {
			out, err = nil, fmt.Errorf("latency log: corrupt: %v", p)
		}
	}()
	r := hdrhistogram.NewHistogramLogReader(bytes.NewReader(data))
	for {
		h, err := r.NextIntervalHistogram()
		if err != nil {
			return nil, fmt.Errorf("latency log: %w", err)
		}
		if h == nil {
			return out, nil
		}
		class, window := strings.CutPrefix(h.Tag(), windowTag)
		out = append(out, Interval{Class: class, Window: window, StartMS: h.StartTimeMs(), Hist: h})
	}
}

// WindowHistogram returns the latency histogram of the measured window. It combines all operation classes.
func WindowHistogram(intervals []Interval) *hdrhistogram.Histogram {
	var hs []*hdrhistogram.Histogram
	for _, i := range intervals {
		if i.Window {
			hs = append(hs, i.Hist)
		}
	}
	return Merge(hs...)
}

// Merge returns a new histogram with the values of all histograms in hs, or nil if there are no histograms.
// Distributions of several runs are combined in this way.
func Merge(hs ...*hdrhistogram.Histogram) *hdrhistogram.Histogram {
	var highest int64
	for _, h := range hs {
		if h != nil {
			highest = max(highest, h.HighestTrackableValue())
		}
	}
	if highest == 0 {
		return nil
	}
	sum := hdrhistogram.New(1, highest, significantDigits)
	for _, h := range hs {
		if h != nil {
			sum.Merge(h)
		}
	}
	return sum
}
