// SPDX-License-Identifier: Apache-2.0

// Package loadcheck checks that a workload gave the replicas useful work during the measured window, and that the
// measurements are physically possible. The simulator and real clusters apply the same rules.
package loadcheck

import (
	"fmt"
	"slices"
	"time"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/workloads"
	"github.com/edgebft/edgebft/workloads/load"
	"github.com/edgebft/edgebft/workloads/market"
)

const (
	// maxDelayedArrivalPercent bounds the share of open-loop arrivals for which the generator had no request ready. The
	// latency of such a request is measured from its arrival, so it includes a delay that the measured system did not
	// cause.
	maxDelayedArrivalPercent = 1
	// maxIdlePercent bounds the share of the window that the clients of a closed loop spend waiting for the generator.
	maxIdlePercent = 5
)

// Counts are the sums of the generators' counters over the processes of correct clients, at one moment.
type Counts struct {
	delayedArrivals uint64
	idleTime        time.Duration
}

// Add adds the counters of one process.
func (c *Counts) Add(s *load.Stats) {
	c.delayedArrivals += s.Held
	c.idleTime += s.Idle
}

func hasSampleReports(c result.Class) bool {
	return c.Name == market.TypeSampleReport.String() && c.Committed > 0
}

// Apply fills in the parts of r.Validity that concern the workload. r must already contain the measurements of l and
// the run's counters. The parameters "from" and "to" are the generators' counts at the start and the end of the window.
func Apply(r *result.Result, l *result.Load, w *workloads.Workload, from, to Counts) {
	invalid := func(format string, args ...any) {
		r.Validity.Valid = false
		r.Validity.Reasons = append(r.Validity.Reasons, fmt.Sprintf(format, args...))
	}
	if held := int64(to.delayedArrivals - from.delayedArrivals); held*100 > l.Offered*maxDelayedArrivalPercent {
		invalid("the workload had nothing to send for %d of %d requests when they were due; at most %d %% is allowed: "+
			"lower the rate, or give it more to do (keys, services, a shorter tick, another mix, "+
			"workload.options.start: steady; with a steady start, a larger workload.options.horizon)", held, l.Offered, maxDelayedArrivalPercent)
	}
	if r.Rejected*2 > r.Committed && !w.App.Contended {
		invalid("%d of %d requests were refused by rule; at most half are allowed: the counters in summary.json give the reasons",
			r.Rejected, r.Committed)
	}
	if r.Counters["sampled_surplus"] > 0 && slices.ContainsFunc(r.Classes, hasSampleReports) {
		r.Labels = append(r.Labels, "services were sampled for lack of epochs to vote on; raise workload.options.services or epochs")
	}
	idlePerUser := (to.idleTime - from.idleTime) / time.Duration(max(r.Clients*w.Outstanding, 1))
	r.Validity.GeneratorLimited = idlePerUser > time.Duration(r.DurationS)/100*maxIdlePercent
	if r.Validity.GeneratorLimited && l.Offered == 0 {
		invalid("the workload had nothing to send in the measured window: its channels or epochs of services are used up, " +
			"or nothing was due; make a new cluster, or one with more keys or epochs")
	}
}

// RequireGenerator returns a usage error if a program's own application cannot generate load. own is nil for the
// built-in applications.
func RequireGenerator(own *workloads.App) error {
	if own == nil || own.NewGenerator != nil {
		return nil
	}
	return exit.Errorf(exit.Usage, "the application %s has no load generator, which this command needs; "+
		"pass a function that returns a random operation to edgebft.NewApplication", own.Name)
}
