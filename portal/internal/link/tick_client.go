// SPDX-License-Identifier: Apache-2.0

package link

import (
	"sync/atomic"
	"time"

	"github.com/edgebft/edgebft/internal/contract/batcher"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/market"
)

// releaseCheckInterval is how often a tickClient checks whether it may release the result that it is withholding.
const releaseCheckInterval = 100 * time.Millisecond

// tickClient submits the collector's clock ticks, one at a time, and reports their latency. To enforce minPeriod, it
// withholds the result of the previous tick from the collector. Delaying the next tick instead would make that tick's
// clock readings stale.
type tickClient struct {
	protocols.Client
	onLatency      func(time.Duration)
	minPeriod      func() time.Duration // may be nil
	ledger         *ledger.Ledger
	env            protocols.Env
	lastCheckAt    protocols.Time // when the result was last withheld
	withheldFor    time.Duration  // how long the result has been withheld
	invokedAt      protocols.Time
	withheldResult protocols.Completion

	pendingSince atomic.Pointer[time.Time] // nil unless a tick waits for its result
}

// Start implements protocols.Node.
func (c *tickClient) Start(env protocols.Env, boot protocols.Boot) {
	c.env = env.Sub("pace")
	batcher.Intercept(c.Client, c.onCompletion).Start(env, boot)
}

// Invoke implements protocols.Client.
func (c *tickClient) Invoke(id uint64, op []byte) {
	c.invokedAt = c.env.Now()
	c.pendingSince.Store(new(time.Now()))
	if c.withheldFor > 0 {
		op, c.withheldFor = c.withIdleTime(op), 0
	}
	c.Client.Invoke(id, op)
}

// withIdleTime returns the clock tick with IdleMS set to the time for which this client deliberately sent no tick. The
// ledger would otherwise mistake that time for an outage. The tick is returned unchanged if the ledger does not pause
// its time during outages.
func (c *tickClient) withIdleTime(op []byte) []byte {
	pauses := false
	c.ledger.View(func(v *ledger.View) { pauses = v.MaxAdvance(0) != market.Forever })
	x, p, err := market.DecodeTx(op)
	tick, ok := p.(*market.ClockTick)
	if err != nil || !ok || !pauses {
		return op
	}
	tick.IdleMS = uint64(c.withheldFor.Milliseconds())
	declared, err := market.Sign(nil, market.Envelope{Chain: x.Chain, Nonce: x.Nonce, ValidUntil: x.ValidUntil}, tick)
	if err != nil {
		return op
	}
	return declared
}

// Timeout implements protocols.Node.
func (c *tickClient) Timeout(t protocols.Timer) {
	if t.Path == c.env.Path() {
		// Limit the increment, so that any time for which the process was suspended does not count as deliberate idle time.
		c.withheldFor += min(c.env.Now().Sub(c.lastCheckAt), 5*releaseCheckInterval)
		c.releaseResultIfDue()
	} else {
		c.Client.Timeout(t)
	}
}

func (c *tickClient) releaseResultIfDue() {
	if c.minPeriod != nil && c.env.Now().Sub(c.invokedAt) < c.minPeriod() {
		c.lastCheckAt = c.env.Now()
		c.env.SetTimer(releaseCheckInterval, 1, 0)
	} else {
		c.env.Complete(c.withheldResult)
	}
}

func (c *tickClient) onCompletion(now protocols.Time, r protocols.Completion) {
	c.pendingSince.Store(nil)
	c.onLatency(now.Sub(c.invokedAt))
	c.withheldResult = r
	c.releaseResultIfDue()
}
