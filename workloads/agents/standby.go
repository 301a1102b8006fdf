// SPDX-License-Identifier: Apache-2.0

package agents

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// reserveCollectorState keeps a collector idle while another collector advances ledger time. The idle collector polls
// the clocks for their latest reports, which puts no load on the ledger. The reports show progress, because a clock
// signs a new tick only after the previous tick was applied.
type reserveCollectorState struct {
	timeout             time.Duration // 0 for a collector that is always active
	onChange            func(works bool)
	idle                bool
	newestTick          uint64         // the highest tick that f+1 clocks have reached
	lastProgressAt      protocols.Time // when newestTick last increased
	polledAfterTimeout  bool           // the clocks were polled once more after the timeout
	alreadyAppliedTicks int            // consecutive ticks that other collectors had already applied
	reportedPausesMS    []uint64       // the total pause of ledger time that each clock reported, in ms, plus 1
}

// Reserve keeps the collector idle until ledger time stalls. The collector becomes idle again when it detects another
// active collector. Call Reserve before Start. The parameters are:
//   - patience: how long ledger time must stall; it is raised to at least three periods.
//   - place: the rank among the reserve collectors, from 0. They take over in this order, three periods apart.
//   - tell: an optional callback, called whenever the collector becomes active or idle.
func (c *Collector) Reserve(patience time.Duration, place int, tell func(works bool)) {
	c.reserve = reserveCollectorState{timeout: max(patience, 3*c.cfg.Period) + time.Duration(3*place)*c.cfg.Period, onChange: tell}
}

func (r *reserveCollectorState) setActive(active bool) {
	r.idle = !active
	if r.onChange != nil {
		r.onChange(active)
	}
}

// deactivate makes the collector idle.
func (c *Collector) deactivate() {
	r := &c.reserve
	r.lastProgressAt, r.alreadyAppliedTicks = c.env.Now(), 0
	r.setActive(false)
	c.collecting, c.sentPreviousTick = false, false
	c.pollClocks()
}

// pollClocks requests the clocks' latest reports, or takes over if the ticks have stalled.
func (c *Collector) pollClocks() {
	c.refreshClocks()
	r := &c.reserve
	left := r.timeout - c.env.Now().Sub(r.lastProgressAt)
	nextPoll := min(r.timeout/4, left)
	switch {
	case left > 0 && !c.isPauseBudgetExceeded():
		r.polledAfterTimeout = false
	case !r.polledAfterTimeout: // another collector may have taken over since the last poll
		r.polledAfterTimeout, nextPoll = true, c.cfg.Period
	default:
		r.polledAfterTimeout = false
		r.setActive(true)
		c.catchUp()
		c.startCollecting()
		return
	}
	c.env.Multicast(c.cfg.Agents, &ClockRequest{}) // tick 0 does not exist, so this is only a poll
	c.resetTimer(nextPoll, timerPoll)
}

// onIdleReport records a report that arrives while the collector is idle, to track the progress of other collectors.
func (c *Collector) onIdleReport(i int, m *ClockReport) {
	if m.Tick <= c.lastReports[i].Tick || !c.verifyReport(i, m) {
		return
	}
	c.lastReports[i] = *m
	if t := c.confirmedTick(); t > c.reserve.newestTick {
		c.reserve.newestTick, c.reserve.lastProgressAt = t, c.env.Now()
	}
}

// onPauseReport records the total pause of ledger time that clock i reported. The pause budget uses the highest total
// that f+1 clocks have reached, because at least one of these clocks is correct.
func (c *Collector) onPauseReport(i int, ms uint64) {
	r := &c.reserve
	if !r.idle {
		return
	}
	if r.reportedPausesMS == nil {
		r.reportedPausesMS = make([]uint64, len(c.cfg.Agents))
	}
	r.reportedPausesMS[i] = ms + 1 // add 1, because 0 marks a clock that has not answered
	if total := slices.Sorted(slices.Values(r.reportedPausesMS))[len(r.reportedPausesMS)-c.cfg.Weak]; total > 0 {
		c.pauses.observe(c.env.Now(), total-1, r.timeout+r.timeout/4+c.cfg.Period)
	}
}

// recordAlreadyAppliedTick is called when the ledger had already applied the tick that this collector sent. It returns
// true if another collector must be active, so that this reserve collector should become idle.
//
// A single duplicate may be caused by a delayed tick of the previous collector. Another collector is assumed to be
// active only after two duplicates in a row, or after a duplicate that follows this collector's own successful tick.
func (c *Collector) recordAlreadyAppliedTick() bool {
	c.reserve.alreadyAppliedTicks++
	return c.reserve.timeout > 0 && !c.isPauseBudgetExceeded() &&
		(c.sentPreviousTick || c.reserve.alreadyAppliedTicks > 1)
}
