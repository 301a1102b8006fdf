// SPDX-License-Identifier: Apache-2.0

package loadcheck

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/workloads"
	"github.com/edgebft/edgebft/workloads/arrival"
)

// checkOfferedLoad checks that an open loop offered about as many requests in the window as the scenario specifies.
// Loads that follow a timetable are not checked, because most of their requests are triggered by earlier answers.
func checkOfferedLoad(l *result.Load, s *scenario.Scenario, e Evidence) []string {
	if s.Workload.Kind != workloads.Open || len(e.Taps) == 0 {
		return nil
	}
	// Each process counts arrival times from its own start.
	first, last := e.Taps[0].start, e.Taps[0].start
	for _, t := range e.Taps {
		first, last = min(first, t.start), max(last, t.start)
	}
	low, _, ok := expectedArrivals(s, s.Window.Start()-first, s.Window.End()-last)
	_, high, _ := expectedArrivals(s, s.Window.Start()-last, s.Window.End()-first)
	if !ok {
		return nil
	}
	low, high = low-arrivalTolerance(s, low), high+arrivalTolerance(s, high)
	if e.Stopped || len(e.Taps) < len(s.Spread()) || slices.ContainsFunc(s.Faults, stopsClients) {
		low = 0
	}
	if l.Offered >= low && l.Offered <= high {
		return nil
	}
	return []string{fmt.Sprintf("%d requests were offered in the window, but the requested load has %d to %d",
		l.Offered, max(low, 0), high)}
}

func expectedArrivals(s *scenario.Scenario, from, to time.Duration) (low, high int64, ok bool) {
	if t := s.Spec().Trace; t != nil {
		n := int64(t.Between(from, max(from, to)))
		return n, n, true
	}
	return arrival.Expected(arrival.Seeded(s.Workload.Process, uint64(s.Seed)), from, to)
}

// arrivalTolerance returns how far the number of arrivals in a correct run may be from its expected value.
func arrivalTolerance(s *scenario.Scenario, mean int64) int64 {
	// Rates are rounded, and a real process may stop before its last arrivals.
	n := mean/100 + 2
	if a := arrival.WithDefaults(s.Workload.Process); s.Workload.Trace != "" || a.Devices > 0 ||
		a.Kind == arrival.Constant || a.Gaps == arrival.Constant {
		return n + int64(s.ClientHosts)
	}
	// By Bernstein's inequality, a Poisson count of any mean exceeds its mean by sqrt(2*k*mean) + 2*k/3 with a
	// probability below exp(-k), and likewise falls short of it. exp(-21) is less than one in a billion.
	const k = 21
	return n + int64(math.Sqrt(float64(2*k*mean))) + 2*k/3
}

// stopsClients reports whether a fault can keep a client process from generating its share of the load.
func stopsClients(f scenario.Fault) bool {
	isClient := func(n scenario.Node) bool { _, is := n.Client(); return is }
	return (f.Kind == "crash" || f.Kind == "pause") && slices.ContainsFunc(f.Nodes, isClient)
}
