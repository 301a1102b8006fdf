// SPDX-License-Identifier: Apache-2.0

package agents

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// reserve keeps a collector idle while another collector advances ledger time. The idle collector polls the clocks for
// their latest reports, which puts no load on the ledger. The reports show progress, because a clock signs a new tick
// only after the previous tick was applied.
type reserve struct {
	timeout    time.Duration // 0 for a collector that is always active
	onChange   func(works bool)
	idle       bool
	newest     uint64         // the highest tick that f+1 clocks have reached
	advancedAt protocols.Time // when newest last increased
	rechecked  bool           // the clocks were polled once more after the timeout
	passed     int            // consecutive ticks that other collectors had already applied
	paused     []uint64       // the total of the ledger's pauses, by clock
}

// Reserve keeps the collector idle until ledger time has not advanced for the timeout patience, which is raised to at
// least three periods. The collector becomes idle again when it detects another active collector. place is its rank
// among the reserve collectors, from 0: they take over in this order, three periods apart. tell, if set, is called
// whenever the collector becomes active or idle. Call Reserve before Start.
func (c *Collector) Reserve(patience time.Duration, place int, tell func(works bool)) {
	c.reserve = reserve{timeout: max(patience, 3*c.cfg.Period) + time.Duration(3*place)*c.cfg.Period, onChange: tell}
}

func (r *reserve) setActive(active bool) {
	r.idle = !active
	if r.onChange != nil {
		r.onChange(active)
	}
}

// deactivate makes the collector idle.
func (c *Collector) deactivate() {
	r := &c.reserve
	r.advancedAt, r.passed = c.env.Now(), 0
	r.setActive(false)
	c.collecting, c.synced = false, false
	c.pollClocks()
}

// pollClocks requests the clocks' latest reports, or takes over if the ticks have stalled.
func (c *Collector) pollClocks() {
	c.refreshClocks()
	r := &c.reserve
	left := r.timeout - c.env.Now().Sub(r.advancedAt)
	nextPoll := min(r.timeout/4, left)
	switch {
	case left > 0 && !c.distrustsOthers():
		r.rechecked = false
	case !r.rechecked: // another collector may have taken over since the last poll
		r.rechecked, nextPoll = true, c.cfg.Period
	default:
		r.rechecked = false
		r.setActive(true)
		c.catchUp()
		c.collect()
		return
	}
	c.env.Multicast(c.cfg.Agents, &ClockRequest{}) // no tick has this number
	c.arm(nextPoll, timerPoll)
}

// onIdleReport records a report that arrives while the collector is idle, to track the progress of other collectors.
func (c *Collector) onIdleReport(i int, m *ClockReport) {
	if m.Tick <= c.lastReports[i].Tick || !c.verifyReport(i, m) {
		return
	}
	c.lastReports[i] = *m
	if t := c.confirmedTick(); t > c.reserve.newest {
		c.reserve.newest, c.reserve.advancedAt = t, c.env.Now()
	}
}

// onPauseReport records one clock's total of the ledger's pauses. The pause budget uses the highest total that f+1
// clocks, and thus a correct clock, have reached.
func (c *Collector) onPauseReport(i int, ms uint64) {
	r := &c.reserve
	if !r.idle {
		return
	}
	if r.paused == nil {
		r.paused = make([]uint64, len(c.cfg.Agents))
	}
	r.paused[i] = ms + 1 // 0 is a clock that has not answered
	if total := slices.Sorted(slices.Values(r.paused))[len(r.paused)-c.cfg.Weak]; total > 0 {
		c.pauses.observe(c.env.Now(), total-1, r.timeout+r.timeout/4+c.cfg.Period)
	}
}

// overtaken counts a Passed verdict, and reports whether another collector is advancing time. A single Passed tick may
// be a leftover of the previous collector. Two in a row cannot be, nor can one that follows this collector's own tick.
func (c *Collector) overtaken() bool {
	c.reserve.passed++
	return c.reserve.timeout > 0 && !c.distrustsOthers() && (c.synced || c.reserve.passed > 1)
}
