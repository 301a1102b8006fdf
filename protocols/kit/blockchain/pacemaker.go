// SPDX-License-Identifier: Apache-2.0

package blockchain

import (
	"time"

	"github.com/edgebft/edgebft/protocols/kit"
)

// pacemaker holds the timers of the current view.
type pacemaker struct {
	fastSkip kit.FastSkip
	// These fields are times since the start of the view, in multiples of the assumed bound on the message delay:
	//   - elapsedDelays is the time that has already passed.
	//   - deadlineDelays is the time at which viewTimer expires.
	//   - awaitedDelays is the next time that a rule waits for, or 0.
	elapsedDelays, deadlineDelays, awaitedDelays int
	viewTimer                                    *kit.Timer
	// timeoutsSinceCommit counts the views that have timed out at this replica since the last commit.
	timeoutsSinceCommit uint64

	// emptyBlockTimer delays an empty block.
	emptyBlockTimer        *kit.Timer
	emptyBlockTimerExpired bool
}

func (c *Chain) initPacemaker() {
	c.fastSkip = kit.NewFastSkip(c.replica.Config)
	c.viewTimer = c.replica.NewTimer(func() { c.elapsedDelays = c.deadlineDelays })
	c.emptyBlockTimer = c.replica.NewTimer(func() { c.emptyBlockTimerExpired = true })
}

// Expired reports whether the current view has lasted at least multiple*D, where D is the assumed bound on the message
// delay. D is half of the option round_timeout; it grows on slow networks and while views time out. The timer starts
// only when the cluster has work.
//
// Expired returns true without waiting if the proposal is invalid, or if the leader has been silent since it missed a
// view (fast skip).
func (c *Chain) Expired(multiple int) bool {
	r := c.viewMessages(c.view)
	switch {
	case c.elapsedDelays >= multiple:
		return true
	case c.stallLevel(c.view) > 0:
	case r != nil && r.invalid, (r == nil || r.proposal == nil) && c.fastSkip.Skips(c.leader(c.view)):
		return c.shouldAdvanceViews()
	}
	if c.awaitedDelays == 0 || multiple < c.awaitedDelays {
		c.awaitedDelays = multiple
	}
	return false
}

// stallLevel measures how long the chain has gone without a commit. It returns the number of views since the committed
// view, divided by n+viewWindow. Each level thus spans more than one rotation of the leaders.
func (c *Chain) stallLevel(view uint64) uint64 {
	return (view - min(view, c.committed.View)) / uint64(viewWindow+c.replica.N)
}

// shouldAdvanceViews reports whether the replica should advance views. It returns false while the replica is idle.
// After many views without a commit, it also returns false while fewer than a quorum of replicas are in recent views.
func (c *Chain) shouldAdvanceViews() bool {
	if !c.replica.HasWork() && !c.isBusy() {
		return false
	}
	if c.stallLevel(c.view) == 0 {
		return true
	}
	c.peerViews[c.replica.Self] = c.view
	return kit.KthHighest(c.peerViews, c.replica.Quorum()) >= c.view-viewWindow
}

// stallDoublings returns how many times to double the timeouts because many views have passed without a commit.
func (c *Chain) stallDoublings() uint64 { return max(c.stallLevel(c.view), 2) - 2 }

// emptyBlockDue reports whether a leader without new requests should now propose an empty child of the given block. The
// leader first waits for a quarter of the round timeout in two cases:
//   - The votes in flight will probably commit the parent anyway.
//   - Empty blocks have not led to a commit for many views.
func (c *Chain) emptyBlockDue(parent *node) bool {
	needed := c.spec.Chained || parent == c.root && c.replica.PeerWaiting()
	if stalls := c.stallLevel(c.view); c.emptyBlockTimerExpired || stalls == 1 || stalls == 0 && needed {
		return true
	}
	c.emptyBlockTimer.StartAdaptive(func() time.Duration { return c.replica.RoundTimeout(c.stallDoublings()) / 4 })
	return false
}

func (c *Chain) resetTimers() {
	c.viewTimer.Stop()
	c.emptyBlockTimer.Stop()
	c.elapsedDelays, c.emptyBlockTimerExpired = 0, false
}

func (c *Chain) updateTimers() {
	switch {
	case !c.shouldAdvanceViews():
		c.resetTimers()
	case c.awaitedDelays > 0 && (!c.viewTimer.Running() || c.awaitedDelays < c.deadlineDelays):
		c.deadlineDelays = c.awaitedDelays
		c.viewTimer.Stop()
		c.viewTimer.StartAdaptive(c.viewTimeout)
	}
}

// viewTimeout returns the duration of viewTimer. The duration doubles only after f+1 timeouts, since up to f timeouts
// may be due to faulty leaders rather than a slow network.
func (c *Chain) viewTimeout() time.Duration {
	doublings := max(c.timeoutsSinceCommit/uint64(c.replica.F+1), c.stallDoublings())
	return c.replica.RoundTimeout(doublings) / 2 * time.Duration(c.deadlineDelays-c.elapsedDelays)
}

// suspectLeader reports the current leader as suspect if its proposal was invalid or the view has timed out. It is
// called before a timeout vote.
func (c *Chain) suspectLeader() {
	r, leader := c.viewMessages(c.view), c.leader(c.view)
	switch {
	case r.invalid:
		c.replica.Suspect(leader, c.view, "invalid proposal")
	case c.elapsedDelays > 0:
		c.timeoutsSinceCommit++
		c.replica.Suspect(leader, c.view, "the view has timed out")
		if r.proposal == nil && !c.isLeader() {
			c.fastSkip.Missed(leader)
		}
	}
}
