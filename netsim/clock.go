// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"fmt"

	"github.com/edgebft/edgebft/internal/base/arith"
)

// ClockShape is the form of a wall clock's error.
type ClockShape uint8

// Shapes of clock error, as in TigerBeetle's simulator VOPR.
const (
	// ClockLinear has an error of Offset plus Drift parts per billion of the elapsed time.
	ClockLinear ClockShape = iota
	// ClockPeriodic adds a sine wave with the given Amplitude and Period to the linear error.
	ClockPeriodic
	// ClockStep adds a jump of Amplitude at the end of every Period to the linear error.
	ClockStep
	// ClockNoisy is like ClockPeriodic, with a random phase per period. It adds uniform noise of up to Amplitude/8,
	// redrawn 64 times per period.
	ClockNoisy
)

// ClockSpec is the error of a host's wall clock. The zero value is a perfect
// clock. Env.Now is never affected.
type ClockSpec struct {
	Shape ClockShape
	// Offset is in ns, and Drift is in parts per billion.
	Offset, Drift int64
	// Amplitude and Period are in ns. ClockLinear ignores them.
	Amplitude, Period int64
}

type clock struct {
	ClockSpec
	sim           *Sim
	host          int32
	specStartTime int64 // when the spec took effect
}

// Bounds of clock errors.
const (
	maxClockOffset = int64(1) << 60
	maxClockDrift  = 900_000_000
)

func (c *clock) set(s *Sim, host int32, spec ClockSpec) error {
	switch {
	case spec.Shape > ClockNoisy:
		return fmt.Errorf("clock shape %d; allowed are 0 to %d", spec.Shape, ClockNoisy)
	case spec.Offset > maxClockOffset || spec.Offset < -maxClockOffset || spec.Amplitude > maxClockOffset ||
		spec.Amplitude < -maxClockOffset:
		return fmt.Errorf("clock offset %d ns, amplitude %d ns; at most %d either way", spec.Offset, spec.Amplitude,
			maxClockOffset)
	case spec.Drift > maxClockDrift || spec.Drift < -maxClockDrift:
		return fmt.Errorf("clock drift of %d ppb; at most %d either way", spec.Drift, maxClockDrift)
	case spec.Shape != ClockLinear && spec.Period < 64:
		return fmt.Errorf("clock period of %d ns; this shape needs at least 64", spec.Period)
	}
	*c = clock{ClockSpec: spec, sim: s, host: host, specStartTime: s.now}
	return nil
}

// read returns the wall clock reading at virtual time now.
func (c *clock) read(now int64) int64 {
	t := now - c.specStartTime
	err := c.Offset + signedMulDiv(t, c.Drift, 1_000_000_000)
	switch c.Shape {
	case ClockPeriodic:
		err += sine(t, c.Period, c.Amplitude)
	case ClockStep:
		err += t / c.Period * c.Amplitude
	case ClockNoisy:
		phase := int64(uniformBelow(c.sim.draw(drawClock, c.host, 0, uint64(t/c.Period)), uint64(c.Period)/8))
		err += sine(t+phase, c.Period, c.Amplitude)
		if a := c.Amplitude / 8; a > 0 {
			err += int64(uniformBelow(c.sim.draw(drawClock, c.host, 1, uint64(t/(c.Period/64))), uint64(2*a))) - a
		}
	}
	return int64(c.sim.cfg.Epoch) + now + err
}

func signedMulDiv(a, b, d int64) int64 {
	if (a < 0) != (b < 0) {
		return -int64(arith.MulDivSigned(abs(a), abs(b), uint64(d)))
	}
	return int64(arith.MulDivSigned(abs(a), abs(b), uint64(d)))
}

func abs(a int64) uint64 {
	if a < 0 {
		return uint64(-a)
	}
	return uint64(a)
}

// quarterSineTable holds sin(i*pi/64)*2^15 for i = 0..32. A table is used because floating-point results would differ
// between architectures.
var quarterSineTable = [33]int64{
	0, 1608, 3212, 4808, 6393, 7962, 9512, 11039, 12539, 14010, 15446, 16846, 18204, 19519, 20787, 22005, 23170, 24279,
	25329, 26319, 27245, 28105, 28898, 29621, 30273, 30852, 31356, 31785, 32137, 32412, 32609, 32728, 32767,
}

// sine returns amplitude*sin(2*pi*t/period).
func sine(t, period, amplitude int64) int64 {
	// A period is divided into 128 table intervals, each with 256 interpolation steps.
	const steps = 128 << 8
	x := int64(arith.MulDivSigned(uint64(t%period), steps, uint64(period)))
	neg := x >= steps/2
	if neg {
		x -= steps / 2
	}
	if x > steps/4 {
		x = steps/2 - x
	}
	i, f := x>>8, x&255
	v := quarterSineTable[i]
	if f > 0 {
		v += (quarterSineTable[i+1] - quarterSineTable[i]) * f >> 8
	}
	if neg {
		v = -v
	}
	return signedMulDiv(amplitude, v, 1<<15)
}
