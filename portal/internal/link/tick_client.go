// SPDX-License-Identifier: Apache-2.0

package link

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/edgebft/edgebft/internal/app/batcher"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/market"
)

// holdCheck is the interval at which a withheld result is reconsidered.
const holdCheck = 100 * time.Millisecond

// maxTickWait is how long a tick may wait for its result while the portal is ready.
const maxTickWait = 10 * time.Second

// tickClient submits the collector's clock ticks, one at a time, and reports their latency. It delays the next tick by
// withholding the result of the last, so that each tick still carries fresh clock readings.
type tickClient struct {
	protocols.Client
	onLatency func(time.Duration)
	minPeriod func() time.Duration // may be nil
	ledger    *ledger.Ledger
	env       protocols.Env
	checked   protocols.Time // when the result was last withheld
	idle      time.Duration  // how long the result has been withheld
	invoked   protocols.Time
	result    protocols.Completion

	pendingSince atomic.Pointer[time.Time] // nil unless a tick waits for its result
}

// CheckCommits returns an error if the portal's clock tick is overdue. A standby sends ticks once it sees no others.
func (l *Link) CheckCommits() error {
	if since := l.ticks.pendingSince.Load(); since != nil && time.Since(*since) > maxTickWait {
		return fmt.Errorf("the validators did not commit a clock tick within %v; check edgebft cluster status", maxTickWait)
	}
	return nil
}

// Start implements protocols.Node.
func (c *tickClient) Start(env protocols.Env, boot protocols.Boot) {
	c.env = env.Sub("pace")
	batcher.Intercept(c.Client, c.completed).Start(env, boot)
}

// Invoke implements protocols.Client.
func (c *tickClient) Invoke(id uint64, op []byte) {
	c.invoked = c.env.Now()
	c.pendingSince.Store(new(time.Now()))
	if c.idle > 0 {
		op, c.idle = c.declareIdle(op), 0
	}
	c.Client.Invoke(id, op)
}

// declareIdle adds the delay to a tick if the ledger would otherwise take it for an outage.
func (c *tickClient) declareIdle(op []byte) []byte {
	pauses := false
	c.ledger.View(func(v *ledger.View) { pauses = v.MaxAdvance(0) != market.Forever })
	x, p, err := market.DecodeTx(op)
	tick, ok := p.(*market.ClockTick)
	if err != nil || !ok || !pauses {
		return op
	}
	tick.IdleMS = uint64(c.idle.Milliseconds())
	declared, err := market.Sign(nil, market.Envelope{Chain: x.Chain, Nonce: x.Nonce, ValidUntil: x.ValidUntil}, tick)
	if err != nil {
		return op
	}
	return declared
}

// Timeout implements protocols.Node.
func (c *tickClient) Timeout(t protocols.Timer) {
	if t.Path == c.env.Path() {
		c.idle += min(c.env.Now().Sub(c.checked), 5*holdCheck) // a portal that was suspended was down, not idle
		c.release()
	} else {
		c.Client.Timeout(t)
	}
}

func (c *tickClient) release() {
	if c.minPeriod != nil && c.env.Now().Sub(c.invoked) < c.minPeriod() {
		c.checked = c.env.Now()
		c.env.SetTimer(holdCheck, 1, 0)
	} else {
		c.env.Complete(c.result)
	}
}

func (c *tickClient) completed(now protocols.Time, r protocols.Completion) {
	c.pendingSince.Store(nil)
	c.onLatency(now.Sub(c.invoked))
	c.result = r
	c.release()
}
