// SPDX-License-Identifier: Apache-2.0

package agents

import (
	"math"
	"time"

	"github.com/edgebft/edgebft/internal/contract/clockview"
	"github.com/edgebft/edgebft/protocols"
)

// portalStandby is the state with which the collectors of several portals take turns. Only one collector should send
// ticks at a time, because concurrent requests from two portals make the Quorum protocol abort.
type portalStandby struct {
	observeLedger           func() clockview.Observation
	isWaitingForOtherPortal bool           // the last tick was another portal's
	waitingSince            protocols.Time // when the other portal's last tick was noticed
	// The value of Observation.Submitted when the other portal's tick was noticed.
	submittedOpsAtLastTick uint64
	initialAgeHandled      bool // the age of the last tick at startup (Observation.Age) is no longer needed
	// waitDerivedFromAge is set after startup if waitingSince was derived from the age of the ledger's last tick. The
	// next tick clears it.
	waitDerivedFromAge bool
	// ticksSeenWhileBusy counts consecutive ticks from other portals. It is reset if this portal submits no operation
	// between two ticks.
	ticksSeenWhileBusy int

	lastReadingMS uint64         // the reading of the last tick, in ms
	readAt        protocols.Time // when the last tick's clock reading was taken; see estimateReadingTime
}

// estimateReadingTime estimates when the reading of a new tick was taken. The tick's arrival time is not enough,
// because another collector may have held the tick back. The estimate uses the difference from the previous reading,
// plus a margin for drift, so it does not depend on the portal's wall clock.
func (s *portalStandby) estimateReadingTime(reading uint64, now protocols.Time) {
	if isSetBack(reading, s.lastReadingMS) {
		s.lastReadingMS = 0
	}
	if reading <= s.lastReadingMS {
		return
	}
	if gap := time.Duration(min(reading-s.lastReadingMS, math.MaxUint32)) * time.Millisecond; s.lastReadingMS > 0 {
		now = min(now, s.readAt.Add(gap+gap/64))
	}
	s.lastReadingMS, s.readAt = reading, now
}

const (
	// pollsPerPeriod is the number of times per tick period that a waiting collector polls its portal's ledger.
	pollsPerPeriod = 8
	// idleTakeoverDelay is how late a tick may be before an idle standby portal sends it. The delay is generous,
	// because a burst of requests at the active portal also delays ticks. A needless takeover makes the Quorum protocol
	// abort, whereas a late tick only pauses ledger time.
	idleTakeoverDelay = 2 * time.Second
)

// busyTicksToTakeOver applies to a standby portal that keeps submitting operations. After this many ticks from another
// portal, the standby portal takes over, even though the other portal is still running.
//
// Two busy portals thus alternate, and each sends several ticks in a row. This matters because a clock needs
// consecutive ticks from one collector to recover from a disk loss.
const busyTicksToTakeOver = 4

// Standby makes the collector send nothing while another portal's ticks appear in the ledger. The collector takes over
// when a tick is overdue, or when its own portal keeps submitting transactions. The ticks thus come from the portal
// that the devices use.
//
// Only portal 0 may send a tick as soon as it starts, because concurrent ticks could make the Quorum protocol abort.
// Call Standby before Start.
func (c *Collector) Standby(portal int, observe func() clockview.Observation) {
	c.standby = portalStandby{observeLedger: observe, isWaitingForOtherPortal: portal > 0, initialAgeHandled: portal > 0}
}

// tryPostponeTick postpones a due tick, by setting the timer, if another portal is expected to send that tick. It
// reports whether the tick was postponed.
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
		c.tick, c.sentPreviousTick = o.Tick+1, false
		c.recordAppliedReading(o.Now)
		if s.ticksSeenWhileBusy++; o.Submitted == s.submittedOpsAtLastTick {
			s.ticksSeenWhileBusy = 0
		}
		s.isWaitingForOtherPortal, s.waitDerivedFromAge, s.waitingSince, s.submittedOpsAtLastTick = true, false, c.env.Now(), o.Submitted
	}
	if o.Age != 0 && !s.initialAgeHandled {
		s.initialAgeHandled, s.waitDerivedFromAge, s.waitingSince = true, true, c.env.Now().Add(-max(o.Age, 0))
	}
	wait := period + idleTakeoverDelay
	// Take over sooner if this portal is submitting operations, because its requests already contend with those of the
	// active portal. The wait stays below two periods, because the ledger counts a longer gap as an outage.
	if o.Submitted != s.submittedOpsAtLastTick || s.waitDerivedFromAge {
		wait = min(wait, period+period/4)
	}
	stale := c.isPauseBudgetExceeded() && c.env.Now().Sub(s.readAt) >= period+period/2
	if !s.isWaitingForOtherPortal || stale || s.ticksSeenWhileBusy >= busyTicksToTakeOver ||
		c.env.Now().Sub(s.waitingSince) >= wait {
		s.isWaitingForOtherPortal, s.waitDerivedFromAge, s.ticksSeenWhileBusy = false, false, 0
		return false
	}
	c.resetTimer(period/pollsPerPeriod, timerTick)
	return true
}
