// SPDX-License-Identifier: Apache-2.0

package agents

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// A standby tolerates that late ticks of other collectors pause ledger time for at most 1/pauseBudgetDivisor of the
// time.
const pauseBudgetDivisor = 32

// pauseBudget is a leaky bucket that fills while ledger time is paused. The ledger counts only part of a long gap
// between ticks, and treats the rest as a pause. A faulty portal could thus slow ledger time by sending each tick just
// before a standby would take over. A standby tolerates that only until the bucket overflows.
type pauseBudget struct {
	hasTotal      bool
	totalPausedMS uint64         // the last total, in ms
	emptyAt       protocols.Time // when the bucket has drained
	exceededUntil protocols.Time
}

// observe records the total time, in ms, for which ledger time has been paused. The parameter timeout is the standby's
// takeover timeout.
//
// A stale tick and a fresh tick can be at most two timeouts apart, so a longer pause is an outage. One outage fills the
// bucket but does not overflow it.
func (b *pauseBudget) observe(now protocols.Time, paused uint64, timeout time.Duration) {
	if b.hasTotal && paused > b.totalPausedMS {
		added := time.Duration(min(paused-b.totalPausedMS, uint64(2*timeout.Milliseconds()))) * time.Millisecond
		size := pauseBudgetDivisor * 2 * timeout
		b.emptyAt = min(max(b.emptyAt, now).Add(pauseBudgetDivisor*added), now.Add(2*size))
		b.exceededUntil = b.emptyAt.Add(-size)
	}
	b.hasTotal, b.totalPausedMS = true, max(b.totalPausedMS, paused)
}

// isPauseBudgetExceeded reports whether the ledger has paused for more than the budget.
func (c *Collector) isPauseBudgetExceeded() bool { return c.env.Now() < c.pauses.exceededUntil }
