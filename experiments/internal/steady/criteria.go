// SPDX-License-Identifier: Apache-2.0

package steady

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/edgebft/edgebft/experiments/internal/cycles"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/workloads"
)

const (
	// minWarmupLatencies and minWindowLatencies are the minimum lengths of the warm-up and the window, as multiples of
	// the mean latency. Slices of the window that are not clearly longer than a request would be correlated, and their
	// confidence interval too narrow.
	minWarmupLatencies, minWindowLatencies = 3, 10
	// studentQuantile is the 97.5th percentile of Student's t, in thousandths, for the six slices of a window.
	studentQuantile = 2571
	// studentPairsQuantile is the 97.5th percentile of Student's t for three pairs of slices. normalQuantile is the
	// 97.5th percentile of the normal distribution, for a known variance. Both are in thousandths.
	studentPairsQuantile, normalQuantile = 3182, 1960
	// maxLatencyTrendPercent limits how much the latency of an open loop may change within a steady window. Checking the
	// goodput is not enough, because it stays close to the arrival rate even while a queue builds up or drains.
	maxLatencyTrendPercent = 25
	// maxUsableHalfWidthPPM is the widest interval with which a value is still shown. It equals the loosest precision
	// that a scenario may request.
	maxUsableHalfWidthPPM = 500_000
	// minTrendScore is the number by which the rising and the falling pairs of six slices must differ to show a trend
	// (the Mann-Kendall test). Independent slices reach it with a probability of 5.6 %.
	minTrendScore = 11
	million       = 1_000_000
)

// assessSteadiness returns why an attempt is not a steady measurement, or "" if it is steady. The result "factor" is
// the multiplier for the length of the next window; it is 1 if this window was merely too short for the latency.
func assessSteadiness(
	s *scenario.Scenario, v *cycles.Variation, w scenario.Window, out *result.Outcome,
) (reason string, factor int64) {
	precision := int64(s.Window.Precision)
	if l := meanLatency(out); isTooShort(w, l) {
		return fmt.Sprintf("the mean latency rose to %v", l.Round(time.Millisecond)), 1
	}
	// Accept a window in which the conditions change, because a longer window would only dilute the change.
	if v.LastChange(w) > 0 {
		return "", 1
	}
	m := metricOf(s)
	if width := m.halfWidthPPM(v, out); width > precision {
		// The confidence interval narrows with the square root of the window's length, so the factor is the squared ratio.
		return fmt.Sprintf("the %s is only known to within %d %%", m.name, (100*width+million-1)/million),
			min(width*width/(precision*precision)+1, 4)
	}
	switch {
	case !v.Bursty && m.halvesDiffer(out, precision):
		return "the " + m.name + " differs between the halves of the window", 2
	case s.Workload.Kind == workloads.Open && hasLatencyTrend(v, &out.Load.Slices):
		return "the latency is still rising or falling", 2
	case lacksOutcome(out.Result):
		return "the workload completed no outcome", 2
	}
	return "", 1
}

// isOnlyImprecise reports whether an attempt that is not a steady measurement still gives a usable value, because its
// metric is noisy but has no trend.
func isOnlyImprecise(s *scenario.Scenario, v *cycles.Variation, w scenario.Window, out *result.Outcome) bool {
	m := metricOf(s)
	values := m.bySlice(out.Load)
	switch state, _ := out.Result.Judge(); {
	case state != result.OK, isTooShort(w, meanLatency(out)), lacksOutcome(out.Result):
		return false
	case s.Workload.Kind == workloads.Open && hasLatencyTrend(v, &out.Load.Slices):
		return false
	case hasTrend(values) && driftPPM(values) > int64(s.Window.Precision):
		return false
	}
	// Halves that differ by more than the interval's whole width are two levels rather than noise.
	width := m.halfWidthPPM(v, out)
	return width <= maxUsableHalfWidthPPM && (v.Bursty || driftPPM(values) <= 2*width)
}

// hasTrend reports whether the values by slice rise or fall almost throughout.
func hasTrend(values []int64) bool {
	score := 0
	for i, earlier := range values {
		for _, later := range values[i+1:] {
			score += cmp.Compare(later, earlier)
		}
	}
	return max(score, -score) >= minTrendScore
}

func isTooShort(w scenario.Window, latency time.Duration) bool {
	return w.Warmup.Std() < minWarmupLatencies*latency || w.Measure.Std() < minWindowLatencies*latency
}

// lacksOutcome reports whether the workload defines outcomes, but completed none.
func lacksOutcome(r *result.Result) bool {
	completed := func(o result.WorkloadOutcome) bool { return o.Count > 0 }
	return len(r.Outcomes) > 0 && !slices.ContainsFunc(r.Outcomes, completed)
}

// meanLatency returns the mean latency in the window, or in the whole run if no request arrived in the window.
func meanLatency(out *result.Outcome) time.Duration {
	if l := out.Result.LatencyMS; l.Count > 0 {
		return time.Duration(l.Mean)
	}
	return out.Load.MeanService
}

// deviationPPM returns the distance of v from a positive reference, in millionths of the reference. The result is
// capped at one million (100 %).
func deviationPPM(v, reference int64) int64 {
	return int64(result.FixedRatio(min(max(v-reference, reference-v), reference), reference))
}

// goodputHalfWidthPPM returns the half-width of the goodput's 95 % confidence interval, in millionths of the
// goodput. It combines the spread of the slices with the error of counting whole batches at the edges of the window.
func goodputHalfWidthPPM(v *cycles.Variation, out *result.Outcome) int64 {
	s := &out.Load.Slices
	h, n := sumByHalf(acceptedBySlice(s)), int64(len(s))
	total := h[0] + h[1]
	if total == 0 {
		return million
	}
	var squares int64
	switch {
	// Under bursts, the slices of a window cannot be compared with each other. The window was chosen to have the mean
	// rate, so the error comes only from the number of arrivals and from the backlog.
	case v.Bursty:
		backlog := deviationPPM(out.Result.Committed, max(out.Load.Offered, 1))
		squares = normalQuantile*normalQuantile*million/max(out.Load.Offered, 1) + backlog*backlog
	case v.Cyclic(): // slices half a window apart cover the same phase of the cycle
		for i := range n / 2 {
			d := deviationPPM(total+int64(s[i].Accepted-s[i+n/2].Accepted), total) * studentPairsQuantile / 1000
			squares += d * d
		}
	default:
		for i := range s {
			d := deviationPPM(int64(s[i].Accepted)*n, total) * studentQuantile / 1000
			squares += d * d
		}
		squares /= n * (n - 1)
	}
	edges := deviationPPM((out.Result.Committed-out.Result.Rejected)*million, total)
	return int64(math.Sqrt(float64(squares + edges*edges))) // square roots are exact on every architecture
}

// latencyHalfWidthPPM returns the half-width of the median latency's 95 % confidence interval, in millionths of that
// median. It measures the spread of the slices' medians around the window's median (the method of sectioning), because
// the mean of the slices' medians is biased if the slices hold few requests.
func latencyHalfWidthPPM(v *cycles.Variation, out *result.Outcome) int64 {
	medians, median := medianBySlice(out.Load), int64(out.Result.LatencyMS.P50)
	if median <= 0 || slices.Contains(medians, 0) {
		return million
	}
	n := int64(len(medians))
	var squares int64
	if v.Cyclic() && !v.Bursty { // slices half a window apart cover the same phase of the cycle
		for i := range n / 2 {
			d := deviationPPM(median+(medians[i]-medians[i+n/2])/n, median) * studentPairsQuantile / 1000
			squares += d * d
		}
	} else {
		for _, m := range medians {
			d := deviationPPM(median+(m-median)/n, median) * n * studentQuantile / 1000 // dividing first avoids the cap
			squares += d * d
		}
		squares /= n * (n - 1)
	}
	return int64(math.Sqrt(float64(squares)))
}

// sumByHalf returns the sums of the first and the second half of the values.
func sumByHalf(values []int64) (sums [2]int64) {
	for i, v := range values {
		sums[2*i/len(values)] += v
	}
	return sums
}

// driftPPM returns the difference between the two halves of a metric's values by slice, in millionths of the higher
// half.
func driftPPM(values []int64) int64 {
	h := sumByHalf(values)
	return deviationPPM(min(h[0], h[1]), max(h[0], h[1], 1))
}

// beginsInTransient reports whether a metric's values by slice are stable in the second half of the window, while the
// first slice is far from that stable value. Such a run needs a longer warm-up rather than a longer window.
func beginsInTransient(values []int64, precision int64) bool {
	level := max(sumByHalf(values)[1]/int64(len(values)/2), 1)
	for _, v := range values[len(values)/2:] {
		if deviationPPM(v, level) > precision/2 {
			return false
		}
	}
	return deviationPPM(values[0], level) > 2*precision
}

// hasLatencyTrend reports whether the mean latency rises from each third of the window to the next, or whether the
// first third still has the backlog of a transient. If the conditions are cyclic, it compares the two halves instead.
// If the load is bursty, it returns false, because no parts of the window are comparable.
func hasLatencyTrend(v *cycles.Variation, s *result.Slices) bool {
	if v.Cyclic() {
		var sum, count [2]int64
		for i := range s {
			sum[2*i/len(s)] += s[i].LatencyMicros
			count[2*i/len(s)] += s[i].Arrived
		}
		a, b := sum[0]/max(count[0], 1), sum[1]/max(count[1], 1)
		return !v.Bursty && max(a, b)*100 > min(a, b)*(100+maxLatencyTrendPercent)
	}
	var mean [3]int64
	for i := range mean {
		a, b := s[2*i], s[2*i+1]
		mean[i] = (a.LatencyMicros + b.LatencyMicros) / max(a.Arrived+b.Arrived, 1)
	}
	return mean[0] < mean[1] && mean[1] < mean[2] && mean[2]*100 > mean[0]*(100+maxLatencyTrendPercent) ||
		mean[0]*100 > max(mean[1], mean[2])*(100+maxLatencyTrendPercent)
}
