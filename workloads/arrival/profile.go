// SPDX-License-Identifier: Apache-2.0

package arrival

import (
	"iter"
	"math/big"
	"time"
)

// Seeded returns the configuration for a run with the given seed. For an mmpp, the result makes all client processes
// burst together.
func Seeded(c Config, seed uint64) Config {
	if c.Kind == MMPP && c.Background == 0 {
		c.Background = seed*2 + 1
	}
	return c
}

// WithDefaults returns the configuration with the defaults of its kind in place of zero values.
func WithDefaults(c Config) Config {
	c.setDefaults()
	return c
}

// Bursts yields the start and end of each burst of a valid, [Seeded] mmpp. The sequence is infinite.
func Bursts(c Config) iter.Seq2[time.Duration, time.Duration] {
	return func(yield func(from, to time.Duration) bool) {
		p, _ := New(c, 0, 0)
		states := p.(*modulatedProcess).segments.(*markovChain)
		for from := time.Duration(0); states.state == 0 || yield(from, states.now); states.next() {
			from = states.now
		}
	}
}

// Expected returns bounds on the mean number of arrivals in [from, to) for a [Seeded] process. It takes the actual
// burst times into account. The bounds differ if the interval covers only part of a wave. ok is false for a
// configuration that [New] rejects.
func Expected(c Config, from, to time.Duration) (low, high int64, ok bool) {
	c.setDefaults()
	switch p, _ := New(c, 0, 0); p := p.(type) {
	case *modulatedProcess:
		var work, part big.Int // exact, because a segment may have far less than one arrival
		for ; p.hasSegment && p.now < to; p.segmentEnd, p.rate, p.hasSegment = p.segments.next() {
			part.SetInt64(int64(max(min(p.segmentEnd, to)-max(p.now, from), 0)))
			work.Add(&work, part.Mul(&part, big.NewInt(int64(p.rate))))
			p.now = p.segmentEnd
		}
		mean := work.Quo(&work, big.NewInt(workPerOperation)).Int64()
		return mean, mean, true
	case *waveProcess:
		for start := p.start; start < to; start += p.repeatInterval {
			end := start + max(c.Over, c.Jitter, 1)
			if start >= from && end <= to {
				low += int64(p.arrivalsPerWave)
			}
			if end > from {
				high += int64(p.arrivalsPerWave)
			}
			if p.repeatInterval == 0 {
				break
			}
		}
		return low, high, true
	}
	return 0, 0, false
}
