// SPDX-License-Identifier: Apache-2.0

package agents

import "time"

// splitTimeout is for how long a quorum of clocks may answer without agreeing on a tick. The collector then locates the
// ledger. That operation also makes lagging replicas catch up, and speculative ones reconcile their histories.
const splitTimeout = time.Second

// search finds the last tick of a ledger that cannot be asked for it, in steps that double and then halve. A tick
// without reports changes nothing, and its verdict says whether its number is passed, the next one, or early.
type search struct {
	passed, early uint64 // the nearest ticks of which that is known, or 0
	tried, step   uint64
}

// locate finds the ledger's next tick by ordered operations. The caller must call pump.
func (c *Collector) locate() {
	c.asking = false
	if c.cfg.Ledger.Ask != nil {
		c.reading, c.ready = true, c.cfg.Ledger.Ask
		return
	}
	c.search = &search{step: 1}
	c.probe(c.tick)
}

// learn takes the result of Ledger.Ask.
func (c *Collector) learn(result []byte) {
	if tick, now, ok := c.cfg.Ledger.Answer(result); ok {
		c.tick, c.now = tick+1, now
	}
	c.resumeAt(c.tick)
}

// resumeAt continues with the tick that the ledger expects, even if clocks have reported later ones.
func (c *Collector) resumeAt(tick uint64) {
	c.tick, c.reading, c.search, c.passed, c.reserve.newest = tick, false, nil, 0, 0
	clear(c.heard)
	c.arm(0, timerTick)
}

// probe tries a number, unless the search is complete.
func (c *Collector) probe(tick uint64) {
	op, err := c.cfg.Ledger.Tick(tick, nil)
	if err != nil || tick <= c.search.passed {
		c.resumeAt(c.search.passed + 1)
		return
	}
	c.search.tried, c.ready = tick, op
}

// probed takes the verdict on a number.
func (c *Collector) probed(v Verdict) {
	s := c.search
	switch v {
	case Passed:
		s.passed = s.tried
	case Early:
		s.early = s.tried
	default:
		s.passed, s.early = s.tried-1, s.tried
	}
	next := s.passed + (s.early-s.passed)/2
	if s.early == 0 {
		next = s.passed + s.step
	} else if s.passed == 0 && 0 < s.step && s.step < s.early {
		next = s.early - s.step
	}
	s.step *= 2
	c.probe(next)
}
