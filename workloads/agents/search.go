// SPDX-License-Identifier: Apache-2.0

package agents

import "time"

// disagreementTimeout is how long a quorum of clocks may answer without agreeing on a tick. The collector then looks up
// the ledger's last tick with an ordered operation. That operation also makes lagging replicas catch up, and makes
// speculative replicas reconcile their histories.
const disagreementTimeout = time.Second

// tickSearch is an exponential search for the last tick of a ledger that has no Ask operation. Each probe is a tick
// that carries no reports. Such a tick changes nothing, and its verdict shows whether its number is already applied,
// next, or too high.
type tickSearch struct {
	// The highest probed tick that was already applied, and the lowest that was too far ahead; 0 if none.
	highestAppliedTick, lowestPrematureTick uint64
	probedTick, stride                      uint64
}

// lookUpNextTick starts the search for the ledger's next tick, using ordered operations. The caller must then call
// invokeNext.
func (c *Collector) lookUpNextTick() {
	c.collecting = false
	if c.cfg.Ledger.Ask != nil {
		c.isQueryingLastTick, c.pendingOwnOp = true, c.cfg.Ledger.Ask
		return
	}
	c.search = &tickSearch{stride: 1}
	c.probe(c.tick)
}

// onQueryResult handles the result of Ledger.Ask.
func (c *Collector) onQueryResult(result []byte) {
	if tick, now, ok := c.cfg.Ledger.Answer(result); ok {
		c.tick, c.ledgerTimeMS = tick+1, now
		c.triesLowestReadings = !c.triesLowestReadings
	}
	c.resumeAt(c.tick)
}

// resumeAt continues with the tick that the ledger expects, even if clocks have reported later ones.
func (c *Collector) resumeAt(tick uint64) {
	c.tick, c.isQueryingLastTick, c.search, c.alreadyAppliedTicks, c.reserve.newestTick = tick, false, nil, 0, 0
	clear(c.lastReports)
	c.resetTimer(0, timerTick)
}

// probe prepares a tick without reports to test a tick number, unless the search is complete.
func (c *Collector) probe(tick uint64) {
	op, err := c.cfg.Ledger.Tick(tick, nil)
	if err != nil || tick <= c.search.highestAppliedTick {
		c.resumeAt(c.search.highestAppliedTick + 1)
		return
	}
	c.search.probedTick, c.pendingOwnOp = tick, op
}

// onProbeVerdict narrows the search with the verdict on the last probe.
func (c *Collector) onProbeVerdict(v Verdict) {
	s := c.search
	switch v {
	case Passed:
		s.highestAppliedTick = s.probedTick
	case Early:
		s.lowestPrematureTick = s.probedTick
	default:
		s.highestAppliedTick, s.lowestPrematureTick = s.probedTick-1, s.probedTick
	}
	next := s.highestAppliedTick + (s.lowestPrematureTick-s.highestAppliedTick)/2
	if s.lowestPrematureTick == 0 {
		next = s.highestAppliedTick + s.stride
	} else if s.highestAppliedTick == 0 && 0 < s.stride && s.stride < s.lowestPrematureTick {
		next = s.lowestPrematureTick - s.stride
	}
	s.stride *= 2
	c.probe(next)
}
