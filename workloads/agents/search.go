// SPDX-License-Identifier: Apache-2.0

package agents

// search finds the last tick of a ledger that cannot be asked for it, with about twice as many operations as that number has bits. A tick
// without reports changes nothing, and its verdict says whether its number is passed, the next one, or early. The clocks are left
// alone: they would not sign a lower number after a higher one.
type search struct {
	passed, early uint64 // the nearest ticks of which that is known; early is 0 while there is none
	tried         uint64
}

// probe tries the next number, or goes on from the one that was found.
func (c *Collector) probe() {
	s := c.search
	if s.tried = 2 * s.passed; s.early > 0 {
		s.tried = s.passed + (s.early-s.passed)/2
	}
	op, err := c.cfg.Ledger.Tick(s.tried, nil)
	if err == nil && s.tried > s.passed {
		c.ready = op // pump follows
		return
	}
	c.search, c.tick, c.passed = nil, s.passed+1, 0
	c.arm(0, timerTick)
}

// probed takes the verdict on a number.
func (c *Collector) probed(v Verdict) {
	switch s := c.search; v {
	case Passed:
		s.passed = s.tried
	case Early:
		s.early = s.tried
	default:
		s.passed, s.early = s.tried-1, s.tried
	}
	c.probe()
}
