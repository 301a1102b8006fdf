// SPDX-License-Identifier: Apache-2.0

package contention

import (
	"math"
	"slices"
	"time"
)

// delaySamples is the number of equally likely delays that approximate a link's distribution. tableSteps is the number
// of intervals into which Divergence.table divides the range of possible times between two requests.
const (
	delaySamples = 2048
	tableSteps   = 4096
)

// Divergence computes the probability that replicas receive two requests in different orders, for independent links
// with the same delay distribution.
type Divergence struct {
	replicaCount int
	delays       []float64 // ascending, in ns
	delaySpread  float64   // longest minus shortest delay; requests further apart keep their order
	table        []float64 // probability by time between the requests; NaN until computed
}

// NewDivergence returns a Divergence for n replicas. The callback "delay" maps a uniform random value to a link's
// one-way delay in nanoseconds, and must be non-decreasing.
func NewDivergence(n int, delay func(uniform uint64) int64) *Divergence {
	d := &Divergence{replicaCount: n, delays: make([]float64, delaySamples), table: make([]float64, tableSteps+2)}
	for i := range d.delays {
		d.delays[i] = float64(delay(uint64(2*i+1) * (math.MaxUint64/(2*delaySamples) + 1)))
	}
	slices.Sort(d.delays)
	d.delaySpread = d.delays[delaySamples-1] - d.delays[0]
	for i := range d.table {
		d.table[i] = math.NaN()
	}
	return d
}

// At returns the probability that replicas receive two requests in different orders, given the gap between the send
// times.
func (d *Divergence) At(gap time.Duration) float64 {
	x := math.Abs(float64(gap))
	if x >= d.delaySpread {
		return 0
	}
	i, frac := math.Modf(x / d.delaySpread * tableSteps)
	return (1-frac)*d.tableEntry(int(i)) + frac*d.tableEntry(int(i)+1)
}

func (d *Divergence) tableEntry(i int) float64 {
	if math.IsNaN(d.table[i]) {
		d.table[i] = d.exactProbability(float64(i) / tableSteps * d.delaySpread)
	}
	return d.table[i]
}

// exactProbability computes the probability by counting the pairs of delays with which the later request overtakes the
// earlier request.
func (d *Divergence) exactProbability(gap float64) float64 {
	pairs, below, equal := 0.0, 0, 0
	for _, first := range d.delays { // the delay of the earlier request
		for below < delaySamples && d.delays[below]+gap < first {
			below++
		}
		for equal = max(equal, below); equal < delaySamples && d.delays[equal]+gap <= first; equal++ {
		}
		pairs += float64(below) + float64(equal-below)/2
	}
	return Differ(d.replicaCount, pairs/(delaySamples*delaySamples))
}

// Differ returns the probability that n replicas disagree on the order of two requests, if each receives them in
// reverse order with probability q.
func Differ(n int, q float64) float64 {
	return 1 - math.Pow(q, float64(n)) - math.Pow(1-q, float64(n))
}

// Normal returns the probability that a link with normally distributed jitter reorders two requests sent gap apart.
func Normal(gap, deviation time.Duration) float64 {
	return math.Erfc(float64(gap)/(2*float64(deviation))) / 2
}
