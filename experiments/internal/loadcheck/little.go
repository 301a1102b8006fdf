// SPDX-License-Identifier: Apache-2.0

package loadcheck

import (
	"fmt"
	"math"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/workloads"
)

// littlesLawTolerance is the relative error that checkLittlesLaw accepts. It can be small because Little's law holds
// exactly for every run, not only on average.
const littlesLawTolerance = 0.001

// checkLittlesLaw checks a closed loop against Little's law for a finite window of length T:
//
//	users × T − pauses = requests × mean latency + edges
//
// The requests and the mean latency come from the result. The other terms are measured independently, by each [Tap].
//
// The term "edges" corrects for the window's boundaries. It adds the waiting time in the window that no reported
// latency includes (earlier requests, and waits beyond the timeout). It subtracts the reported time after the window.
//
// The pauses are measured rather than calculated, because a busy host extends think times. They must be zero for a load
// that has no reason to pause.
func checkLittlesLaw(r *result.Result, s *scenario.Scenario, e Evidence) []string {
	w := &s.Workload
	if w.Kind != workloads.Closed {
		return nil
	}
	mayPause := w.Think > 0 || len(w.Phases) > 0 || r.Counters["starved"] > 0
	var busy, edges float64
	var sent, answered int64
	for _, t := range e.Taps {
		t.finish()
		window := t.spans.Window()
		c := window.Counts
		if mayPause {
			busy += c.inFlightNanos
		} else {
			busy += float64(float64(t.clientCount*w.Outstanding) * overlap(window, t.start, t.start+s.Window.Total()))
		}
		edges += c.inFlightNanos - c.latencyNanos
		sent, answered = sent+c.sentCount, answered+c.answeredCount
	}
	differs := func(got, want, rounding float64) bool { return math.Abs(got-want)-rounding > littlesLawTolerance*want }
	count, window := r.LatencyMS.Count, float64(s.Window.Measure)
	if implied := float64(count*int64(r.LatencyMS.Mean)) + edges; differs(implied, busy, float64(count)) {
		return []string{fmt.Sprintf("by Little's law, the request rate and mean latency imply %.4g outstanding requests, "+
			"but the clients had %.4g", implied/window, busy/window)}
	}
	// Also compare the counts. If some requests waited through an outage, they dominate the sum above, which then hides
	// errors in the number of short requests.
	if differs(float64(count), float64(sent), 0) || differs(float64(r.Committed), float64(answered), 0) {
		return []string{fmt.Sprintf("the samples show %d requests and %d answers in the window, but the clients had "+
			"%d and %d", count, r.Committed, sent, answered)}
	}
	return nil
}
