// SPDX-License-Identifier: Apache-2.0

package agents

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// pauseBudgetDivisor limits the pauses of ledger time that late ticks may cause. A standby collector takes over if the
// pauses exceed 1/pauseBudgetDivisor of the elapsed time.
const pauseBudgetDivisor = 32

// pauseBudget is a leaky bucket that fills while ledger time is paused. The ledger counts only part of a long gap
// between ticks, and treats the rest as a pause. A faulty portal could thus slow ledger time by sending each tick just
// before a standby would take over. A standby tolerates that only until the bucket overflows.
type pauseBudget struct {
	hasPauseTotal bool
	totalPausedMS uint64         // the total pause of ledger time at the last observation, in ms
	emptyAt       protocols.Time // when the bucket has drained
	exceededUntil protocols.Time
}

// observe adds new pauses of ledger time to the leaky bucket. The parameter paused is the total pause so far, in ms.
// The parameter timeout is the standby's takeover timeout.
//
// Late ticks can cause a pause of at most two timeouts, so a longer pause must be a real outage. Each pause is capped
// at that length. A single outage thus fills the bucket but does not overflow it.
func (b *pauseBudget) observe(now protocols.Time, paused uint64, timeout time.Duration) {
	if b.hasPauseTotal && paused > b.totalPausedMS {
		added := time.Duration(min(paused-b.totalPausedMS, uint64(2*timeout.Milliseconds()))) * time.Millisecond
		size := pauseBudgetDivisor * 2 * timeout
		b.emptyAt = min(max(b.emptyAt, now).Add(pauseBudgetDivisor*added), now.Add(2*size))
		b.exceededUntil = b.emptyAt.Add(-size)
	}
	b.hasPauseTotal, b.totalPausedMS = true, max(b.totalPausedMS, paused)
}

// isPauseBudgetExceeded reports whether the ledger has paused for more than the budget.
func (c *Collector) isPauseBudgetExceeded() bool { return c.env.Now() < c.pauses.exceededUntil }
