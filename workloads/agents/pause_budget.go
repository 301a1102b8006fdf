// SPDX-License-Identifier: Apache-2.0

package agents

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// The ticks of other collectors may pause the ledger for 1/pauseShare of the time.
const pauseShare = 32

// pauseBudget is a leaky bucket of the ledger's pauses. A faulty portal can send each tick just before a standby would
// take over, which is too late to count in full. A standby tolerates that only within this budget.
type pauseBudget struct {
	known       bool
	paused      uint64         // the last total, in ms
	emptyAt     protocols.Time // when the bucket has drained
	exceededEnd protocols.Time
}

// observe records the total of the ledger's pauses. timeout is the standby's takeover timeout: a stale tick and a fresh
// one can be twice that far apart. A longer pause is an outage, which fills the bucket but does not overflow it by
// itself.
func (b *pauseBudget) observe(now protocols.Time, paused uint64, timeout time.Duration) {
	if b.known && paused > b.paused {
		added := time.Duration(min(paused-b.paused, uint64(2*timeout.Milliseconds()))) * time.Millisecond
		size := pauseShare * 2 * timeout
		b.emptyAt = min(max(b.emptyAt, now).Add(pauseShare*added), now.Add(2*size))
		b.exceededEnd = b.emptyAt.Add(-size)
	}
	b.known, b.paused = true, max(b.paused, paused)
}

// distrustsOthers reports whether the ledger has paused for more than the budget.
func (c *Collector) distrustsOthers() bool { return c.env.Now() < c.pauses.exceededEnd }
