// SPDX-License-Identifier: Apache-2.0

package cycles

import (
	"time"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/arith"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/workloads/arrival"
)

const (
	// maxWindowExtension bounds the time that Cover adds to a run.
	maxWindowExtension = 4 * time.Hour
	// A window must contain at least minBursts bursts, and its length must be at least minBursts times the mean cycle
	// length.
	minBursts = 3
	// maxSkippedBursts bounds the bursts that Cover adds to the warm-up.
	maxSkippedBursts = 128
	// coverTolerancePercent bounds two inaccuracies of a measurement window. The first is the share of the window that
	// lies in an incomplete cycle. The second is the relative deviation of the window's time in bursts from the long-run
	// average.
	coverTolerancePercent = 2
)

// Cover lengthens the measurement window w until it meets two conditions:
//   - It includes every topology change, reconfiguration and start of an attack after the warm-up.
//   - It can be split into equal parts that each span whole cycles of the load and the network. The parameter "parts"
//     is the number of these parts, not a duration.
//
// Random bursts have no fixed cycle, so the window as a whole has the right share of bursts, but its parts may not. Any
// error is a usage error that names a remedy.
func (v *Variation) Cover(w scenario.Window, parts time.Duration) (scenario.Window, error) {
	start, length, limit := max(w.Start(), v.arrivals.Start), w.Measure.Std(), w.End()+maxWindowExtension
	if last := v.lastChangeAt; last > start {
		// Extend the window beyond the last change by at least the mean time between changes.
		if length = max(length, last+(last/time.Duration(v.changeCount)).Round(time.Millisecond)); start+length > limit {
			return w, exit.Errorf(exit.Usage, "the scenario's conditions change until %s, but a window grows by at most %s; "+
				"remove the later changes, or raise window.measure to %s",
				strict.Duration(last), strict.Duration(maxWindowExtension), strict.Duration(length))
		}
	}
	switch {
	case v.SingleWave:
		return w, exit.Errorf(exit.Usage, "a single wave of arrivals has no steady state; repeat it with "+
			"workload.arrivals=%s:every=%s, or set window.precision=0%% for a fixed window",
			v.arrivals.Kind, strict.Duration(v.arrivals.Over))
	case v.Bursty && v.lastChangeAt > start: // the window must start between bursts, so it could miss the changes
		return w, exit.Errorf(exit.Usage, "an adaptive window cannot cover both bursts and conditions that change "+
			"until %s; raise window.warmup to that time, or set workload.arrivals=poisson", strict.Duration(v.lastChangeAt))
	case v.Bursty:
		start, length = v.coverBursts(start, length, limit)
	case v.Cyclic():
		step := parts * max(v.Load, v.Network)
		length = (length + step - 1) / step * step
		for start+length <= limit && !hasWholeCycles(length/parts, min(v.Load, v.Network), coverTolerancePercent) {
			length += step
		}
	}
	if start+length > limit {
		return w, v.cycleTooLongError()
	}
	w.Warmup, w.Measure = strict.Duration(start), strict.Duration(length)
	return w, nil
}

func (v *Variation) cycleTooLongError() error {
	subject, remedy := "the arrivals "+v.arrivals.Kind, "shorten the cycle in workload.arrivals"
	switch {
	case v.Network > v.Load:
		subject, remedy = "the topology's rate traces", "use shorter traces"
	case v.arrivals.Day > 0:
		remedy = "shorten the day with workload.arrivals=" + v.arrivals.Kind + ":day=10m"
	case v.Bursty:
		remedy += ", try another seed"
	}
	return exit.Errorf(exit.Usage, "%s have a cycle of %s, and covering whole cycles would lengthen the run by more "+
		"than %s; %s, or set window.precision=0%% for a fixed window",
		subject, strict.Duration(max(v.Load, v.Network)), strict.Duration(maxWindowExtension), remedy)
}

// coverBursts returns the first window that has the requested mean rate under bursty arrivals. Such a window begins in
// a quiet phase, ends with a quiet phase, and spends the long-run share of its time in bursts. An arbitrary window
// would need hundreds of cycles to approach that share. The seed determines the bursts, however, so a short window can
// be picked in advance. If no window fits, the returned window ends later than the given limit.
func (v *Variation) coverBursts(minStart, minLength, limit time.Duration) (start, length time.Duration) {
	type quietPhase struct {
		from, to  time.Duration
		bursts    int // number of bursts after this quiet phase
		burstTime time.Duration
	}
	var phases []quietPhase
	minLength = max(minLength, minBursts*v.Load)
	quietFrom := minStart
	for from, to := range arrival.Bursts(v.arrivals) {
		if from > limit {
			break
		}
		if from >= quietFrom && len(phases) < maxSkippedBursts {
			phases = append(phases, quietPhase{from: quietFrom, to: from})
		}
		for i := range phases {
			p := &phases[i]
			ideal := scaleDuration(p.burstTime, v.Load, v.arrivals.Burst)
			start = max(min(max(from-ideal, p.from), p.to).Truncate(time.Millisecond), minStart)
			length = (from - start).Truncate(time.Millisecond)
			if p.bursts >= minBursts && length >= minLength && (length-ideal).Abs() <= length/100*coverTolerancePercent &&
				hasWholeCycles(length, v.Network, maxPartialCyclePercent) {
				return start, length
			}
			p.bursts, p.burstTime = p.bursts+1, p.burstTime+to-from
		}
		quietFrom = max(to, minStart)
	}
	return limit, minLength
}

// scaleDuration returns d*num/den, at most arrival.MaxDuration.
func scaleDuration(d, num, den time.Duration) time.Duration {
	return time.Duration(min(arith.MulDiv(uint64(d), uint64(num), uint64(den)), uint64(arrival.MaxDuration)))
}
