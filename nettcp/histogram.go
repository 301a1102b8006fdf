// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"sync/atomic"
	"time"
)

// DurationBounds are the upper bounds of the histogram buckets, in ascending order; the last bucket is unbounded. Each
// bound is at most 1.5 times the previous one, which limits the error of a quantile.
var DurationBounds = [numBucketBounds]time.Duration{
	100e3, 150e3, 200e3, 300e3, 500e3, 700e3,
	1e6, 1.5e6, 2e6, 3e6, 5e6, 7e6,
	10e6, 15e6, 20e6, 30e6, 50e6, 70e6,
	100e6, 150e6, 200e6, 300e6, 500e6, 700e6,
	1e9, 1.5e9, 2e9, 3e9, 5e9, 7e9,
	10e9,
}

const numBucketBounds = 31

// histogram is a lock-free histogram of durations. It is safe for concurrent use.
type histogram struct {
	buckets [numBucketBounds + 1]atomic.Uint64
	sum     atomic.Int64
}

// bucketOf returns the index of the bucket for a duration.
func bucketOf(t time.Duration) int {
	low, high := 0, numBucketBounds
	for low < high {
		if middle := (low + high) / 2; t > DurationBounds[middle] {
			low = middle + 1
		} else {
			high = middle
		}
	}
	return low
}

func (d *histogram) add(t time.Duration) {
	d.buckets[bucketOf(t)].Add(1)
	d.sum.Add(int64(t))
}

// Durations is a histogram snapshot: the count in each bucket and the sum of all durations.
type Durations struct {
	Classes [numBucketBounds + 1]uint64
	Sum     time.Duration
}

func (d *histogram) snapshot() (out Durations) {
	for i := range d.buckets {
		out.Classes[i] = d.buckets[i].Load()
	}
	out.Sum = time.Duration(d.sum.Load())
	return out
}
