// SPDX-License-Identifier: Apache-2.0

package page

import (
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/portal/internal/monitor"
	"github.com/edgebft/edgebft/workloads/market"
)

// stallNotice explains why ledger time lags behind the wall clock. Every page shows Cause, and the operator's page adds
// Remedy.
type stallNotice struct {
	Behind, Cause, Remedy string
	// Silent is true if the cause is that the validators do not answer or do not order transactions.
	Silent bool
}

var stallNotices = map[monitor.ClockProblem]stallNotice{
	monitor.NoCollector: {
		Cause:  "No portal collects the validators' clock readings, so no deadline expires.",
		Remedy: `Run a portal without --no-clock, or "edgebft portal clock".`,
	},
	monitor.TooFewAnswers: {
		Cause:  "Too few validators answer this portal.",
		Remedy: `Check "edgebft cluster status", the network and the validators' system clocks.`, Silent: true,
	},
	monitor.NotOrdered: {
		Cause:  "This portal cannot commit transactions.",
		Remedy: `Check "edgebft cluster status", and the logs of this portal and of the validators.`, Silent: true,
	},
	monitor.PortalLags: {
		Cause:  "This portal lags behind the validators, or its system clock is ahead. Deadlines keep running.",
		Remedy: "Check its log, its load and its system clock.",
	},
}

// currentStall returns the notice for a lagging ledger time. It returns nil if ledger time is current, or if the portal
// cannot observe the validators.
func (s *server) currentStall() *stallNotice {
	if s.options.ClockProblem == nil {
		return nil
	}
	var now, period uint64
	s.ledger.View(func(v *ledger.View) { now, period = v.Now(), v.Param(market.TickPeriod) })
	behind := s.options.Now().Sub(s.displayTime(now).at)
	if s.options.TickDelay != nil {
		behind = max(behind, s.options.TickDelay())
	}
	if behind <= max(maxClockLag, 2*milliseconds(period)) {
		return nil
	}
	x := stallNotices[s.options.ClockProblem()]
	x.Behind = formatDuration(behind)
	return &x
}
