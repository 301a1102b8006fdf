// SPDX-License-Identifier: Apache-2.0

package steady

import (
	"github.com/edgebft/edgebft/experiments/internal/cycles"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
)

// metric is the figure that an adaptive window measures to its precision (window.metric).
type metric struct {
	name string
	// bySlice returns the metric in each slice of the window, in any unit.
	bySlice func(*result.Load) []int64
	// halfWidthPPM returns the half-width of the 95 % confidence interval, in millionths of the metric.
	halfWidthPPM func(*cycles.Variation, *result.Outcome) int64
	// isRate is set if the halves of the window must also agree in their counts of answers.
	isRate bool
}

func metricOf(s *scenario.Scenario) metric {
	if s.Window.Metric == "latency_p50" {
		return metric{name: "median latency", bySlice: medianBySlice, halfWidthPPM: latencyHalfWidthPPM}
	}
	accepted := func(l *result.Load) []int64 { return acceptedBySlice(&l.Slices) }
	return metric{name: "goodput", bySlice: accepted, halfWidthPPM: goodputHalfWidthPPM, isRate: true}
}

// halvesDiffer reports whether the metric differs between the halves of the window by more than the precision.
func (m metric) halvesDiffer(out *result.Outcome, precision int64) bool {
	return m.isRate && !out.Result.Steady.Steady || driftPPM(m.bySlice(out.Load)) > precision
}

// acceptedBySlice returns the number of accepted requests in each slice, in millionths of a request.
func acceptedBySlice(s *result.Slices) (values []int64) {
	for i := range s {
		values = append(values, int64(s[i].Accepted))
	}
	return values
}

func medianBySlice(l *result.Load) (values []int64) {
	for _, median := range l.SliceMedians {
		values = append(values, int64(median))
	}
	return values
}
