// SPDX-License-Identifier: Apache-2.0

package agents

import (
	"math"
	"time"

	"github.com/edgebft/edgebft/internal/app/clockview"
	"github.com/edgebft/edgebft/protocols"
)

// standby lets the collectors of several portals take turns, because two portals that send requests make Quorum abort.
type standby struct {
	observe   func() clockview.Observation
	waiting   bool           // the last tick was another portal's
	since     protocols.Time // when that tick was noticed
	submitted uint64         // Observation.Submitted at that time
	started   bool           // Observation.Age has been used, or is ignored
	resuming  bool           // no tick has been seen or sent since then
	busyTicks int            // consecutive ticks of other portals between which this portal submitted operations

	reading uint64         // the reading of the last tick, in ms
	readAt  protocols.Time // when it was taken; see dateReading
}

// dateReading estimates when the reading of a new tick was taken, because its collector may have held it back. It uses
// the distance from the previous reading, with a margin for drift, so the portal's wall clock does not matter.
func (s *standby) dateReading(reading uint64, now protocols.Time) {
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
	// idleGrace is how late a tick may be before an idle portal sends it. A burst at the active portal delays ticks
	// too, and a needless takeover aborts Quorum, whereas a late tick only pauses ledger time.
	idleGrace = 2 * time.Second
)

// preemptTicks is the value of busyTicks at which a portal takes the clock from one that is still running. It also
// gives each of two busy portals consecutive ticks, which a clock needs after a disk loss.
const preemptTicks = 4

// Standby makes the collector send nothing while its portal's ledger shows the ticks of another portal. It takes over
// when a tick is overdue, or when its own portal keeps submitting transactions, so the clock moves to the portal that
// the devices use. Only portal 0 may tick as soon as it starts: the others could abort Quorum. Call Standby before Start.
func (c *Collector) Standby(portal int, observe func() clockview.Observation) {
	c.standby = standby{observe: observe, waiting: portal > 0, started: portal > 0}
}

// leavesTickToOthers reports whether a due tick is postponed. If so, it sets the timer.
func (c *Collector) leavesTickToOthers() bool {
	s := &c.standby
	if s.observe == nil {
		return false
	}
	o, period := s.observe(), c.cfg.Period
	if o.Tick > 0 {
		s.dateReading(o.Now, c.env.Now())
		c.pauses.observe(c.env.Now(), o.Paused, period+idleGrace)
	}
	if o.Tick >= c.tick {
		c.tick, c.now, c.synced = o.Tick+1, max(c.now, o.Now), false
		if s.busyTicks++; o.Submitted == s.submitted {
			s.busyTicks = 0
		}
		s.waiting, s.resuming, s.since, s.submitted = true, false, c.env.Now(), o.Submitted
	}
	if o.Age != 0 && !s.started {
		s.started, s.resuming, s.since = true, true, c.env.Now().Add(-max(o.Age, 0))
	}
	wait := period + idleGrace
	// A busy portal contends anyway, so it ticks before the ledger counts an outage, at two periods.
	if o.Submitted != s.submitted || s.resuming {
		wait = min(wait, period+period/4)
	}
	stale := c.distrustsOthers() && c.env.Now().Sub(s.readAt) >= period+period/2
	if !s.waiting || stale || s.busyTicks >= preemptTicks || c.env.Now().Sub(s.since) >= wait {
		s.waiting, s.resuming, s.busyTicks = false, false, 0
		return false
	}
	c.arm(period/pollsPerPeriod, timerTick)
	return true
}
