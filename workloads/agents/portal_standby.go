// SPDX-License-Identifier: Apache-2.0

package agents

import (
	"math"
	"time"

	"github.com/edgebft/edgebft/internal/app/clockview"
	"github.com/edgebft/edgebft/protocols"
)

// portalStandby is the state with which the collectors of several portals take turns. Only one should send ticks,
// because concurrent requests from two portals make the Quorum protocol abort.
type portalStandby struct {
	observeLedger     func() clockview.Observation
	waiting           bool           // the last tick was another portal's
	waitingSince      protocols.Time // when that tick was noticed
	submittedAtTick   uint64         // Observation.Submitted at that time
	initialAgeHandled bool           // Observation.Age has been used, or is ignored
	resuming          bool           // no tick has been seen or sent since Observation.Age was used
	busyTicks         int            // consecutive ticks of other portals between which this portal submitted operations

	reading uint64         // the reading of the last tick, in ms
	readAt  protocols.Time // when it was taken; see estimateReadingTime
}

// estimateReadingTime estimates when the reading of a new tick was taken. The tick's arrival time is not enough,
// because another collector may have held the tick back. The estimate uses the difference from the previous reading,
// plus a margin for drift, so it does not depend on the portal's wall clock.
func (s *portalStandby) estimateReadingTime(reading uint64, now protocols.Time) {
	if reading <= s.reading {
		return
	}
	if gap := time.Duration(min(reading-s.reading, math.MaxUint32)) * time.Millisecond; s.reading > 0 {
		now = min(now, s.readAt.Add(gap+gap/64))
	}
	s.reading, s.readAt = reading, now
}

const (
	// pollsPerPeriod is how often a waiting collector looks at its portal's ledger.
	pollsPerPeriod = 8
	// idleTakeoverDelay is how late a tick may be before an idle portal sends it. The delay is generous, because a burst
	// of requests at the active portal also delays ticks. A needless takeover aborts Quorum, whereas a late tick only
	// pauses ledger time.
	idleTakeoverDelay = 2 * time.Second
)

// busyTicksToTakeOver is the value of busyTicks at which a busy portal takes over the ticks from a portal that is still
// running. If two portals are busy, each thus sends several ticks in a row. A clock needs consecutive ticks from one
// collector to recover from a disk loss.
const busyTicksToTakeOver = 4

// Standby makes the collector send nothing while another portal's ticks appear in the ledger. The collector takes over
// when a tick is overdue, or when its own portal keeps submitting transactions. The ticks thus come from the portal
// that the devices use.
//
// Only portal 0 may send a tick as soon as it starts, because concurrent ticks could abort Quorum. Call Standby before
// Start.
func (c *Collector) Standby(portal int, observe func() clockview.Observation) {
	c.standby = portalStandby{observeLedger: observe, waiting: portal > 0, initialAgeHandled: portal > 0}
}

// tryPostponeTick postpones a due tick if another portal is expected to send it, by setting the timer. It reports
// whether it did.
func (c *Collector) tryPostponeTick() bool {
	s := &c.standby
	if s.observeLedger == nil {
		return false
	}
	o, period := s.observeLedger(), c.cfg.Period
	if o.Tick > 0 {
		s.estimateReadingTime(o.Now, c.env.Now())
		c.pauses.observe(c.env.Now(), o.Paused, period+idleTakeoverDelay)
	}
	if o.Tick >= c.tick {
		c.tick, c.ledgerTime, c.synced = o.Tick+1, max(c.ledgerTime, o.Now), false
		if s.busyTicks++; o.Submitted == s.submittedAtTick {
			s.busyTicks = 0
		}
		s.waiting, s.resuming, s.waitingSince, s.submittedAtTick = true, false, c.env.Now(), o.Submitted
	}
	if o.Age != 0 && !s.initialAgeHandled {
		s.initialAgeHandled, s.resuming, s.waitingSince = true, true, c.env.Now().Add(-max(o.Age, 0))
	}
	wait := period + idleTakeoverDelay
	// A busy portal causes contention anyway, so it can take over early. It does so within two periods, after which the
	// ledger would count an outage.
	if o.Submitted != s.submittedAtTick || s.resuming {
		wait = min(wait, period+period/4)
	}
	stale := c.isPauseBudgetExceeded() && c.env.Now().Sub(s.readAt) >= period+period/2
	if !s.waiting || stale || s.busyTicks >= busyTicksToTakeOver || c.env.Now().Sub(s.waitingSince) >= wait {
		s.waiting, s.resuming, s.busyTicks = false, false, 0
		return false
	}
	c.resetTimer(period/pollsPerPeriod, timerTick)
	return true
}
