// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// isolatedPeer tracks a replica that waits alone for the next view while the others are active in the current one.
type isolatedPeer struct {
	awaitedView uint64 // the view that the peer waits for; 0 if it is not isolated
	// waitingSince is the arrival time of the peer's first STATUS for the awaited view.
	waitingSince protocols.Time
	// viewChangeCount is the number of view changes started for this peer, most recently at lastViewChangeAt.
	viewChangeCount  uint
	lastViewChangeAt protocols.Time
}

// followIsolatedPeer moves to the next view if a peer has been waiting there alone for timeoutsBeforeJoiningPeer times
// the timeout. The peer cannot return to the current view: a new primary could still use its VIEW-CHANGE, which would
// lack any later votes. While the peer does not vote, one more crash stalls the cluster for a timeout.
//
// A Byzantine replica can feign isolation, so the view changes on behalf of one peer are rate-limited. The minimum
// interval between them starts at MaxTimeout and doubles each time. It is capped at maxIsolationBackoff, so that a
// correct replica can rejoin however often it has been partitioned before.
func (o *Orderer) followIsolatedPeer(from protocols.NodeID, m *Status) {
	l, now := &o.peers.isolated[from], o.env.Now()
	if !o.active || o.learner != nil || o.cfg.ExternalTrigger || m.Active || m.View != o.view+1 ||
		o.peers.highestViewChange[from] != m.View {
		l.awaitedView = 0
		return
	}
	if l.awaitedView != m.View {
		l.awaitedView, l.waitingSince = m.View, now
	}
	interval := min(o.cfg.MaxTimeout<<min(l.viewChangeCount-1, 16), max(o.cfg.MaxTimeout, maxIsolationBackoff))
	if now.Sub(l.waitingSince) < timeoutsBeforeJoiningPeer*o.cfg.Timeout ||
		l.viewChangeCount > 0 && now.Sub(l.lastViewChangeAt) < interval {
		return
	}
	l.viewChangeCount, l.lastViewChangeAt = l.viewChangeCount+1, now
	o.startViewChange(m.View)
}

const (
	timeoutsBeforeJoiningPeer = 4
	maxIsolationBackoff       = time.Hour
)
