// SPDX-License-Identifier: Apache-2.0

package agents

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// reserve lets a collector rest while another one makes ledger time advance. It asks the clocks for what they signed last, which
// costs the ledger nothing: they sign a new tick only after the one before was applied.
type reserve struct {
	patience time.Duration // 0 for a collector that always works
	tell     func(works bool)
	resting  bool
	newest   uint64         // tick that f+1 clocks were heard to have signed
	news     protocols.Time // when that last grew
	sure     bool           // the clocks were asked once more after the patience ended
	passed   int            // ticks in a row that others had applied
	paused   []uint64       // the total of the ledger's pauses, by clock
}

// Reserve makes a collector rest until time has not advanced for so long, at least three periods, and rest again when it finds another one
// at work. place is its place among those in reserve, from 0: they take over in this order, three periods one after the other. tell, if not nil,
// is told whenever the collector begins to work or to rest. Reserve is called before Start.
func (c *Collector) Reserve(patience time.Duration, place int, tell func(works bool)) {
	c.reserve = reserve{patience: max(patience, 3*c.cfg.Period) + time.Duration(3*place)*c.cfg.Period, tell: tell}
}

func (r *reserve) say(works bool) {
	r.resting = !works
	if r.tell != nil {
		r.tell(works)
	}
}

// rest ends the collector's turn.
func (c *Collector) rest() {
	r := &c.reserve
	r.news, r.passed = c.env.Now(), 0
	r.say(false)
	c.asking, c.synced = false, false
	c.listen()
}

// listen asks the clocks how far they are, or takes over if they stand still.
func (c *Collector) listen() {
	c.follow()
	r := &c.reserve
	left := r.patience - c.env.Now().Sub(r.news)
	again := min(r.patience/4, left)
	switch {
	case left > 0 && !c.distrustsOthers():
		r.sure = false
	case !r.sure: // somebody may have taken over since they were asked
		r.sure, again = true, c.cfg.Period
	default:
		r.sure = false
		r.say(true)
		c.catchUp()
		c.collect()
		return
	}
	c.env.Multicast(c.cfg.Agents, &ClockRequest{}) // no tick has this number
	c.arm(again, timerListen)
}

// overhear notes what a clock signed for somebody else.
func (c *Collector) overhear(i int, m *ClockReport) {
	if m.Tick <= c.heard[i].Tick || !c.signed(i, m) {
		return
	}
	c.heard[i] = *m
	if t := c.reached(); t > c.reserve.newest {
		c.reserve.newest, c.reserve.news = t, c.env.Now()
	}
}

// overhearPauses takes the total of the ledger's pauses from a clock, and uses one that a correct clock has reached.
func (c *Collector) overhearPauses(i int, ms uint64) {
	r := &c.reserve
	if !r.resting {
		return
	}
	if r.paused == nil {
		r.paused = make([]uint64, len(c.cfg.Agents))
	}
	r.paused[i] = ms + 1 // 0 is a clock that has not answered
	if total := slices.Sorted(slices.Values(r.paused))[len(r.paused)-c.cfg.Weak]; total > 0 {
		c.pauses.observe(c.env.Now(), total-1, r.patience+r.patience/4+c.cfg.Period)
	}
}

// overtaken says whether others make time advance: a tick that was passed may be the one that somebody left behind, but not two, nor the
// one after a tick of this collector's own.
func (c *Collector) overtaken() bool {
	c.reserve.passed++
	return c.reserve.patience > 0 && !c.distrustsOthers() && (c.synced || c.reserve.passed > 1)
}
