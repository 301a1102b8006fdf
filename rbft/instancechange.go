// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"github.com/edgebft/edgebft/internal/consensus/vouch"
	"github.com/edgebft/edgebft/protocols"
)

// viewProgress tracks whether the instances make progress in the current view, for the timeouts in
// checkProgressTimeout.
//
// Invariant: changing is set from an instance change until the master has begun the new view. Throughput and latency
// comparisons cause no vote during that time or before graceUntil.
type viewProgress struct {
	changing          bool
	changedAt         protocols.Time // when this node left the previous view
	viewStartDeadline protocols.Time // deadline for the master to begin the view; 0 until a backup has begun it
	graceUntil        protocols.Time

	// masterIdleSince is the start of the current interval in which requests are pending and the master orders none.
	masterIdleSince protocols.Time
	// allInstancesIdleSince is the start of the current interval in which requests are pending and no instance orders
	// any.
	allInstancesIdleSince protocols.Time
	lastPropagateAt       protocols.Time // when nodes were last seen propagating an unexecuted request
	masterProgressed      bool           // false from an instance change until the master orders a request
	failedViews           uint           // consecutive views in which the master ordered nothing

	overdueSlot  slotOverduePost // the latest report
	overdueSince protocols.Time  // when that slot was first reported
}

// checkProgressTimeout votes for an instance change if a new master orders nothing, or if no instance has ordered
// anything for a long time. The timeout doubles with each failed view.
func (x *monitor) checkProgressTimeout(now protocols.Time) {
	if x.tracker.openCount > 0 && now.Sub(x.view.allInstancesIdleSince) >= x.limits.newViewTimeout/2 {
		x.timing.linkDelay = max(x.timing.linkDelay, sendQueueDelay(x.env, x.cfg))
	}
	if x.view.changing && x.tracker.openCount > 0 && x.view.viewStartDeadline > 0 && now >= x.view.viewStartDeadline {
		x.vote("the master does not begin a view that a backup has begun")
		return
	}
	wait := x.progressTimeout()
	if x.tracker.openCount == 0 || now.Sub(x.view.masterIdleSince) < wait ||
		x.view.masterProgressed && now.Sub(x.view.allInstancesIdleSince) < wait || x.congested(now) {
		return
	}
	for _, k := range x.tracker.pending {
		if t := x.tracker.requests[k]; t != nil && !t.masterOrdered() && x.tracker.finishedByMaster.has(k) {
			x.tracker.remove(k)
		}
	}
	if x.tracker.openCount > 0 {
		x.vote("the master orders nothing")
	}
}

// suspect votes for an instance change, except during a view change or its grace period.
func (x *monitor) suspect(why string) {
	if !x.view.changing && x.env.Now() >= x.view.graceUntil {
		x.vote(why)
	}
}

// vote votes for an instance change, and starts the change if this completes a quorum.
func (x *monitor) vote(why string) {
	x.suspectedUntil = max(x.suspectedUntil, x.env.Now())
	if !x.votes.own.voted {
		x.env.Emit(protocols.Event{
			Kind: protocols.EventSuspect, View: x.votes.view, Peer: primary(x.cfg, 0, x.votes.view), Note: why,
		})
	}
	x.votes.vote()
	if x.votes.hasQuorum(0) {
		x.changeView(x.votes.view + 1)
	}
}

// clearSuspicion is called when the master passes a throughput or latency check. It withdraws this node's vote for an
// instance change, unless the master has recently failed another check.
func (x *monitor) clearSuspicion(now protocols.Time) {
	if now.Sub(x.suspectedUntil) > x.limits.period+x.limits.maxRequestLatency {
		x.votes.withdraw()
	}
}

// onPrimaryDiskLost votes for an instance change when an instance's primary has lost its disk. Such a primary cannot
// propose until it has recovered, and cannot recover until another node proposes. In an idle cluster, the throughput
// and latency checks would never detect this deadlock. The vote is for the first view in which that node leads no
// instance.
func (x *monitor) onPrimaryDiskLost(m *primaryDiskLostPost) {
	if m.view != x.votes.view {
		return
	}
	if m.instance == 0 {
		x.vote("the master's primary lost its disk")
		return
	}
	x.votes.voteToSkipViews(m.instance)
	if m.instance <= maxViewsAhead && x.votes.hasQuorum(m.instance) {
		x.changeView(m.view + uint64(m.instance) + 1)
	}
}

// onSlotOverdue votes for an instance change if a slot stays overdue for the monitor's own timeout, which also allows
// for the propagation of requests. See decision 30 of package pbft.
func (x *monitor) onSlotOverdue(m *slotOverduePost) {
	now := x.env.Now()
	if *m != x.view.overdueSlot {
		x.view.overdueSlot, x.view.overdueSince = *m, now
	}
	if m.view == x.votes.view && now.Sub(x.view.overdueSince) >= x.progressTimeout() && !x.congested(now) {
		x.suspect(vouch.NoteOverdue)
	}
}

// onInstanceChange handles INSTANCE_CHANGE. The sender of a vote for an old view has missed votes, so this node replies
// that it has already left that view.
func (x *monitor) onInstanceChange(from int, m *InstanceChange) {
	if m.Stays && m.CPI >= x.votes.view {
		x.votes.remove(from, m.CPI)
		return
	}
	if last := x.votes.view; m.CPI < last && !m.Again {
		x.env.Send(protocols.NodeID(from), &InstanceChange{CPI: m.CPI, Again: true})
		if m.CPI < last-1 {
			x.env.Send(protocols.NodeID(from), &InstanceChange{CPI: last - 1, Again: true})
		}
	}
	if c, ok := x.votes.add(from, m.CPI); ok {
		x.changeView(c + 1)
	} else if m.Again && x.votes.reinstate(m.CPI) {
		x.vote("another node has left, perhaps on this one's word")
	} else {
		x.votes.armJoinTimer()
	}
}

// changeView performs an instance change: it moves all local instances to view cpi.
func (x *monitor) changeView(cpi uint64) {
	now := x.env.Now()
	if !x.view.masterProgressed {
		x.view.failedViews = min(x.view.failedViews+1, 32)
	}
	x.votes.advanceToView(cpi)
	x.suspendAnnounce(0)
	x.env.Emit(protocols.Event{
		Kind: protocols.EventProtocol, View: cpi, Peer: primary(x.cfg, 0, cpi), Note: NoteChange,
	})
	x.view.changing, x.view.masterProgressed, x.view.changedAt, x.view.viewStartDeadline = true, false, now, 0
	x.resetMeasurements(now)
	x.postView()
	x.armTick()
}

// resetMeasurements restarts all throughput and latency measurements.
func (x *monitor) resetMeasurements(now protocols.Time) {
	x.period.restart(now)
	clear(x.clientLatency)
	x.overallLatency = newLatencyWindows(x.instanceCount, now)
	x.view.masterIdleSince, x.view.allInstancesIdleSince, x.suspectedUntil = now, now, now
	for _, k := range x.tracker.pending {
		if t := x.tracker.requests[k]; t != nil && !t.masterOrdered() {
			t.start = now
			if t.maxLatency > 0 { // the backups will not order it again, so it must keep a limit
				t.maxLatency = max(t.maxLatency, inheritedLatencyFactor*x.limits.maxRequestLatency)
			}
		}
	}
}

func (x *monitor) postView() {
	for k := range x.instanceCount {
		x.env.Post(laneFirstInstance+k, &changeViewPost{x.votes.view})
	}
}

// onViewStatus handles an instance's report of its view. An instance that is ahead of the monitor has evidence of a
// change, from f+1 nodes or a NEW-VIEW, so all instances follow it.
func (x *monitor) onViewStatus(m *viewStatusPost) {
	switch {
	case m.view > x.votes.view:
		x.changeView(m.view)
	case m.view < x.votes.view:
		x.env.Post(laneFirstInstance+m.instance, &changeViewPost{x.votes.view})
		return
	}
	if m.instance > 0 && m.active && x.view.changing && x.view.viewStartDeadline == 0 {
		x.view.viewStartDeadline = x.view.changedAt.Add(x.viewStartTimeout(x.env.Now().Sub(x.view.changedAt)))
	}
	if m.instance == 0 && m.active && x.view.changing {
		now := x.env.Now()
		x.view.changing, x.view.graceUntil = false, now.Add(x.limits.grace)
		x.resetMeasurements(now)
	}
}
