// SPDX-License-Identifier: Apache-2.0

package agents

import "time"

// splitTimeout is how long a quorum of clocks may answer without agreeing on a tick. The collector then looks up the
// ledger's last tick. That operation also makes lagging replicas catch up, and speculative ones reconcile their
// histories.
const splitTimeout = time.Second

// search is an exponential search for the last tick of a ledger that has no Ask operation. It probes with ticks without
// reports. Such a tick changes nothing, and its verdict shows whether its number is already applied, next, or too high.
type search struct {
	passed, early uint64 // the highest Passed tick and the lowest Early tick so far, or 0
	tried, step   uint64
}

// locate finds the ledger's next tick by ordered operations. The caller must call pump.
func (c *Collector) locate() {
	c.collecting = false
	if c.cfg.Ledger.Ask != nil {
		c.querying, c.ready = true, c.cfg.Ledger.Ask
		return
	}
	c.search = &search{step: 1}
	c.probe(c.tick)
}

// onQueryResult handles the result of Ledger.Ask.
func (c *Collector) onQueryResult(result []byte) {
	if tick, now, ok := c.cfg.Ledger.Answer(result); ok {
		c.tick, c.now = tick+1, now
	}
	c.resumeAt(c.tick)
}

// resumeAt continues with the tick that the ledger expects, even if clocks have reported later ones.
func (c *Collector) resumeAt(tick uint64) {
	c.tick, c.querying, c.search, c.passed, c.reserve.newest = tick, false, nil, 0, 0
	clear(c.lastReports)
	c.arm(0, timerTick)
}

// probe tries a tick number, unless the search is complete.
func (c *Collector) probe(tick uint64) {
	op, err := c.cfg.Ledger.Tick(tick, nil)
	if err != nil || tick <= c.search.passed {
		c.resumeAt(c.search.passed + 1)
		return
	}
	c.search.tried, c.ready = tick, op
}

// onProbeVerdict narrows the search with the verdict on the last probe.
func (c *Collector) onProbeVerdict(v Verdict) {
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
