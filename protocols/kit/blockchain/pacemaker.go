// SPDX-License-Identifier: Apache-2.0

package blockchain

import (
	"time"

	"github.com/edgebft/edgebft/protocols/kit"
)

// pacemaker holds the timers of the current view.
type pacemaker struct {
	skip kit.FastSkip
	// In multiples of the delay bound: the time that has passed, the time at which viewTimer expires, and the
	// earliest later time for which a rule waits (0 if none does).
	elapsed, deadline, awaited int
	viewTimer                  *kit.Timer
	// timeouts counts the views that have timed out here since the last commit.
	timeouts uint64

	// emptyTimer delays an empty block.
	emptyTimer *kit.Timer
	emptyDue   bool
}

func (c *Chain) initPacemaker() {
	c.skip = kit.NewFastSkip(c.replica.Config)
	c.viewTimer = c.replica.NewTimer(func() { c.elapsed = c.deadline })
	c.emptyTimer = c.replica.NewTimer(func() { c.emptyDue = true })
}

// Expired reports whether the current view has lasted a multiple of D, the assumed bound on the message delay. D is
// half of option round_timeout; it grows on slow networks and while views time out. The timer starts only when the
// cluster has work. Every wait ends at once if the proposal is invalid, or if the leader has been silent since it
// missed a view (fast skip).
func (c *Chain) Expired(multiple int) bool {
	r := c.round(c.view)
	switch {
	case c.elapsed >= multiple:
		return true
	case c.stallLevel(c.view) > 0:
	case r != nil && r.invalid, (r == nil || r.proposal == nil) && c.skip.Skips(c.leader(c.view)):
		return c.active()
	}
	if c.awaited == 0 || multiple < c.awaited {
		c.awaited = multiple
	}
	return false
}

// stallLevel returns the distance of a view above the committed view, in units of n+viewWindow views, which is more
// than one rotation of the leaders.
func (c *Chain) stallLevel(view uint64) uint64 {
	return (view - min(view, c.committed.View)) / uint64(viewWindow+c.replica.N)
}

// active reports whether the replica should advance views. It returns false while the replica is idle. After many views
// without a commit, it also returns false while fewer than a quorum of replicas are in recent views.
func (c *Chain) active() bool {
	if !c.replica.HasWork() && !c.busy() {
		return false
	}
	if c.stallLevel(c.view) == 0 {
		return true
	}
	c.peerViews[c.replica.Self] = c.view
	return kit.KthHighest(c.peerViews, c.replica.Quorum()) >= c.view-viewWindow
}

// slowdown returns how often all waits are doubled because views pass without a commit.
func (c *Chain) slowdown() uint64 { return max(c.stallLevel(c.view), 2) - 2 }

// emptyBlockDue reports whether an active leader without new requests should extend a block. It first waits for D/2 if
// the votes in flight will probably commit that block, or if empty blocks have not led to a commit for many views.
func (c *Chain) emptyBlockDue(parent *node) bool {
	needed := c.spec.Chained || parent == c.root && c.replica.PeerWaiting()
	if stalls := c.stallLevel(c.view); c.emptyDue || stalls == 1 || stalls == 0 && needed {
		return true
	}
	c.emptyTimer.StartAdaptive(func() time.Duration { return c.replica.RoundTimeout(c.slowdown()) / 4 })
	return false
}

func (c *Chain) resetTimers() {
	c.viewTimer.Stop()
	c.emptyTimer.Stop()
	c.elapsed, c.emptyDue = 0, false
}

func (c *Chain) updateTimers() {
	switch {
	case !c.active():
		c.resetTimers()
	case c.awaited > 0 && (!c.viewTimer.Running() || c.awaited < c.deadline):
		c.deadline = c.awaited
		c.viewTimer.Stop()
		c.viewTimer.StartAdaptive(c.viewTimeout)
	}
}

// viewTimeout returns the duration of viewTimer. It doubles after f+1 timeouts, since f may be due to faulty leaders.
func (c *Chain) viewTimeout() time.Duration {
	doublings := max(c.timeouts/uint64(c.replica.F+1), c.slowdown())
	return c.replica.RoundTimeout(doublings) / 2 * time.Duration(c.deadline-c.elapsed)
}

// suspectLeader is called before a timeout vote in the current view.
func (c *Chain) suspectLeader() {
	r, leader := c.round(c.view), c.leader(c.view)
	switch {
	case r.invalid:
		c.replica.Suspect(leader, c.view, "invalid proposal")
	case c.elapsed > 0:
		c.timeouts++
		c.replica.Suspect(leader, c.view, "the view has timed out")
		if r.proposal == nil && !c.leads() {
			c.skip.Missed(leader)
		}
	}
}
