// SPDX-License-Identifier: Apache-2.0

package arrival

import (
	"math/bits"
	"math/rand/v2"
	"slices"
	"time"
)

// Process yields arrival times in ascending order, as offsets from the start of
// the run. ok is false when there are no more.
type Process interface {
	Next() (at time.Duration, ok bool)
}

// forever is later than any run.
const forever = time.Duration(1<<63 - 1)

// rateSegments yields intervals of constant rate, each with its end time.
type rateSegments interface {
	next() (until time.Duration, rate Rate, ok bool)
}

// modulatedProcess is an arrival process whose rate varies over time. Its gaps are measured in work, which is the
// integral of the rate over time. When a gap is rounded up, the excess is credited to the next gap, so that the rate
// does not drift.
type modulatedProcess struct {
	nextGap         func() uint64 // work until the next arrival
	segments        rateSegments
	now, segmentEnd time.Duration
	rate            Rate
	workCredit      uint64
	hasSegment      bool
}

func newModulated(seg rateSegments, gap func() uint64) *modulatedProcess {
	m := &modulatedProcess{nextGap: gap, segments: seg}
	m.segmentEnd, m.rate, m.hasSegment = seg.next()
	return m
}

// Next implements Process.
func (m *modulatedProcess) Next() (time.Duration, bool) {
	if !m.hasSegment {
		return 0, false
	}
	need := m.nextGap()
	if need <= m.workCredit {
		m.workCredit -= need
		return m.now, true
	}
	need -= m.workCredit
	m.workCredit = 0
	for {
		if m.rate > 0 {
			r, left := uint64(m.rate), m.segmentEnd-m.now
			if dt := (need-1)/r + 1; dt <= uint64(left) {
				m.now += time.Duration(dt)
				m.workCredit = r*dt - need
				return m.now, true
			}
			need -= r * uint64(left) // less than need, so it cannot overflow
		}
		m.now = m.segmentEnd
		if m.segmentEnd, m.rate, m.hasSegment = m.segments.next(); !m.hasSegment {
			return 0, false
		}
	}
}

// exponentialGaps returns a source of exponentially distributed gaps whose mean is one unit of work.
func exponentialGaps(r *rand.PCG) func() uint64 {
	return func() uint64 { return log2ToExponential(negLog2(r.Uint64()), workPerOperation) }
}

// constantGap returns a source of constant gaps of workPerOperation. For a part created by [Config.Share], the source
// yields the gaps between that part's arrivals.
func (c *Config) constantGap() func() uint64 {
	gap := uint64(max(c.partCount, 1)) * workPerOperation
	next := uint64(c.partIndex+1) * workPerOperation
	return func() uint64 {
		now := next
		next = gap
		return now
	}
}

// log2ToExponential converts e, a result of negLog2 in Q56 fixed point, to an exponential variable with the given mean.
// It returns mean * ln 2 * e, capped at 2^62. The mean must be below 2^62.
func log2ToExponential(e, mean uint64) uint64 {
	const ln2 = 0xB17217F7D1CF79AB // ln 2 as Q64
	e, _ = bits.Mul64(e, ln2)
	hi, lo := bits.Mul64(e, mean)
	if hi>>(logFractionBits-2) != 0 {
		return 1 << 62
	}
	return max(1, min(hi<<(64-logFractionBits)|lo>>logFractionBits, 1<<62))
}

// constantRate is a rateSegments with a single, endless segment.
type constantRate struct {
	rate Rate
	done bool
}

func (s *constantRate) next() (time.Duration, Rate, bool) {
	if s.done || s.rate == 0 {
		return 0, 0, false
	}
	s.done = true
	return forever, s.rate, true
}

// Step sets the rate from time At onwards.
type Step struct {
	At   time.Duration
	Rate Rate
}

// piecewiseRate yields the segments of a piecewise rate. The last rate lasts forever.
type piecewiseRate struct {
	steps    []Step
	nextStep int
}

func (s *piecewiseRate) next() (time.Duration, Rate, bool) {
	if s.nextStep == len(s.steps) {
		return 0, 0, false
	}
	st := s.steps[s.nextStep]
	s.nextStep++
	if s.nextStep < len(s.steps) {
		return s.steps[s.nextStep].At, st.Rate, true
	}
	return forever, st.Rate, st.Rate > 0
}

// markovChain is the two-state Markov chain of an MMPP.
type markovChain struct {
	r            *rand.PCG
	rate         [2]Rate
	meanDuration [2]time.Duration
	state        int
	now          time.Duration
}

func newMarkovChain(r *rand.PCG, quiet, burst Rate, quietMean, burstMean time.Duration) *markovChain {
	c := &markovChain{r: r, rate: [2]Rate{quiet, burst}, meanDuration: [2]time.Duration{quietMean, burstMean}, state: 1}
	// Draw the first state from the stationary distribution. Store the opposite state, because the method next flips the
	// state before using it.
	if scaleToRange(r.Uint64(), uint64(quietMean+burstMean)) >= uint64(quietMean) {
		c.state = 0
	}
	return c
}

func (c *markovChain) next() (time.Duration, Rate, bool) {
	c.state = 1 - c.state
	stay := time.Duration(log2ToExponential(negLog2(c.r.Uint64()), uint64(c.meanDuration[c.state])))
	if stay > forever-c.now {
		return forever, c.rate[c.state], true
	}
	c.now += stay
	return c.now, c.rate[c.state], true
}

// stepsPerDay is the resolution of the diurnal rate: a quarter of an hour.
const stepsPerDay = 96

// cosines[k] is cos(2 pi k/stepsPerDay) in Q30 fixed point. The table is computed by the recurrence
// cos((k+1)x) = 2 cos x cos kx - cos((k-1)x).
var cosines = makeCosines()

func makeCosines() (c [stepsPerDay]int64) {
	const one = 1 << 30
	// cos(2 pi/96) as Q60; in this precision the recurrence loses less than one
	// part in 2^50 over a day.
	const step int64 = 1150453011165618976
	prev, cur := step, int64(1)<<60
	for k := range c {
		c[k] = (cur + one/2) >> 30
		prev, cur = cur, mulQ60(step, cur)<<1-prev
	}
	return c
}

func mulQ60(a, b int64) int64 {
	neg := (a < 0) != (b < 0)
	hi, lo := bits.Mul64(uint64(max(a, -a)), uint64(max(b, -b)))
	v := int64(hi<<4 | lo>>60)
	if neg {
		return -v
	}
	return v
}

// diurnalRate is rate * (1 + amplitude cos(2 pi (t-peak)/day)).
type diurnalRate struct {
	rate      Rate
	amplitude Milli
	day, peak time.Duration
	stepIndex int64
}

func (d *diurnalRate) next() (time.Duration, Rate, bool) {
	at := time.Duration(d.stepIndex) * (d.day / stepsPerDay)
	d.stepIndex++
	// The phase at the middle of the step, in steps from the peak.
	phase := int64((at + d.day/stepsPerDay/2 - d.peak) % d.day * stepsPerDay / d.day)
	if phase < 0 {
		phase += stepsPerDay
	}
	scale := 1000<<30 + int64(d.amplitude)*cosines[phase] // in thousandths, Q30
	return at + d.day/stepsPerDay, d.rate.scaledBy(uint64(scale), 1000<<30), true
}

// workdayRate models the arrival of cars at workplace chargers as two Gaussian peaks with a standard deviation of 50
// minutes: 70 % around 08:45 and the rest around 17:30.
type workdayRate struct {
	rates        [stepsPerDay]Rate
	stepDuration time.Duration
	stepIndex    int64
}

func newWorkday(mean Rate, day time.Duration) *workdayRate {
	// bell is exp(-d^2 / (2 * 100^2)) as Q31, for a distance d in half minutes.
	bell := func(d int) uint64 {
		const log2e = 103957133576908768 // Q56
		return exp2neg(log2e/20_000*uint64(min(d*d, 1_000_000))) >> 32
	}
	var weights [stepsPerDay]uint64
	sum := uint64(0)
	for k := range weights {
		middle := 30*k + 15
		weights[k] = 7*bell(middle-2*(8*60+45)) + 3*bell(middle-2*(17*60+30))
		sum += weights[k]
	}
	w := &workdayRate{stepDuration: day / stepsPerDay}
	for k, v := range weights {
		w.rates[k] = mean.scaledBy(v*stepsPerDay, sum)
	}
	return w
}

func (w *workdayRate) next() (time.Duration, Rate, bool) {
	w.stepIndex++
	return time.Duration(w.stepIndex) * w.stepDuration, w.rates[(w.stepIndex-1)%stepsPerDay], w.stepIndex < int64(MaxDuration/w.stepDuration)
}

// waveProcess yields arrivals in waves. Each wave consists of arrivalsPerWave independently drawn times, in ascending
// order.
type waveProcess struct {
	draw                  func() time.Duration
	arrivalsPerWave       int
	start, repeatInterval time.Duration // if repeatInterval is 0, there is only one wave
	waveTimes             []time.Duration
	nextIndex             int
	begun                 bool
}

// Next implements Process.
func (w *waveProcess) Next() (time.Duration, bool) {
	if w.nextIndex == len(w.waveTimes) {
		switch {
		case !w.begun:
			w.begun = true
			w.waveTimes = make([]time.Duration, w.arrivalsPerWave)
		case w.repeatInterval == 0 || w.start > forever-2*w.repeatInterval:
			return 0, false
		default:
			w.start += w.repeatInterval
		}
		for i := range w.waveTimes {
			w.waveTimes[i] = w.start + w.draw()
		}
		slices.Sort(w.waveTimes)
		w.nextIndex = 0
	}
	w.nextIndex++
	return w.waveTimes[w.nextIndex-1], true
}

// newUniformSampler returns a source of uniform times in [0, over).
func newUniformSampler(r *rand.PCG, over time.Duration) func() time.Duration {
	return func() time.Duration { return time.Duration(scaleToRange(r.Uint64(), uint64(over))) }
}

// newBetaSampler returns a source of Beta(3,4) times in [0, over). Each is the third smallest of six uniform variables.
func newBetaSampler(r *rand.PCG, over time.Duration) func() time.Duration {
	return func() time.Duration {
		var u [6]uint64
		for i := range u {
			x := r.Uint64()
			j := i
			for ; j > 0 && u[j-1] > x; j-- {
				u[j] = u[j-1]
			}
			u[j] = x
		}
		return time.Duration(scaleToRange(u[2], uint64(over)))
	}
}

// Exponential maps a uniform 64-bit value to an exponentially distributed time
// with this mean, at least 1 ns.
func Exponential(x uint64, mean time.Duration) time.Duration {
	return time.Duration(log2ToExponential(negLog2(x), uint64(mean)))
}
