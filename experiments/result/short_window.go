// SPDX-License-Identifier: Apache-2.0

package result

import (
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/workloads"
)

const (
	// shortWindowPrefix is the prefix of the warnings that ShortWindow looks for. It must not change, because stored
	// results contain it too.
	shortWindowPrefix = "the window is too short for "
	// ampleAnswersPerClient is the minimum number of answers per client at which the boundaries of the window hardly
	// affect the measured throughput.
	ampleAnswersPerClient = 10
	// littlesLawTolerancePercent bounds the difference between throughput × latency and the number of outstanding
	// requests in a closed loop.
	littlesLawTolerancePercent = 25
	// Throughput counts as even if the window has at least minAnswersForEvenThroughput answers, and the goodput of each
	// time slice is within maxSliceDeviationPercent percent of the mean.
	minAnswersForEvenThroughput, maxSliceDeviationPercent = 100, 20
)

// ShortWindow reports whether the window of a closed loop was too short for its latency. The throughput then depends on
// where the window lies, and can be wrong by any factor.
func (r *Result) ShortWindow() bool {
	if r.Load != string(workloads.Closed) || r.Validity.GeneratorLimited {
		return false
	}
	return r.Committed == 0 && r.Safety.Liveness == Pass ||
		slices.ContainsFunc(r.Warnings, func(text string) bool { return strings.HasPrefix(text, shortWindowPrefix) })
}

func (r *Result) warnOfShortWindow(s *scenario.Scenario, l *Load) {
	const remedy = "; raise window.warmup and window.measure"
	switch w := &s.Workload; {
	case w.Kind != workloads.Closed || w.Think > 0 || len(w.Phases) > 0 || r.Committed == 0:
	case r.hasEvenThroughput(l):
		if r.Committed < int64(s.Clients) {
			r.Warnings = append(r.Warnings, "the throughput is even, but the window misses some clients' latency"+remedy)
		}
	case r.Committed < int64(s.Clients):
		r.Warnings = append(r.Warnings, shortWindowPrefix+"one request of each client"+remedy)
	case r.violatesLittlesLaw(s):
		r.Warnings = append(r.Warnings, shortWindowPrefix+"throughput and latency to agree by Little's law"+remedy)
	}
}

// hasEvenThroughput reports whether every slice of the window had about the same goodput, as it does behind a long
// queue. The measured throughput is then reliable, even if the latency is long compared with the window.
func (r *Result) hasEvenThroughput(l *Load) bool {
	mean := FixedRatio(r.Committed-r.Rejected, int64(len(l.Slices)))
	for _, slice := range l.Slices {
		if max(slice.Accepted-mean, mean-slice.Accepted) >= mean/100*maxSliceDeviationPercent {
			return false
		}
	}
	return r.Committed >= minAnswersForEvenThroughput
}

// violatesLittlesLaw reports whether a closed loop deviates from Little's law because its window is too short. It
// returns false if another cause is possible, such as a fault or a timeout.
func (r *Result) violatesLittlesLaw(s *scenario.Scenario) bool {
	users, l := int64(s.Clients*max(s.Workload.Outstanding, 1)), r.LatencyMS
	if r.Committed >= ampleAnswersPerClient*users || l.Count == 0 || l.Censored > 0 || r.Validity.GeneratorLimited {
		return false
	}
	if _, _, changes := s.NetworkVariation(); changes+len(s.Faults)+len(s.Adversaries) > 0 || s.Membership != nil {
		return false
	}
	implied := int64(s.Window.Measure) / r.Committed * users
	return max(int64(l.Mean)-implied, implied-int64(l.Mean)) > implied/100*littlesLawTolerancePercent
}
