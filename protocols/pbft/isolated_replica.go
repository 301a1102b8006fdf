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
	// followCount is the number of view changes started for this peer, most recently at lastFollowedAt.
	followCount    uint
	lastFollowedAt protocols.Time
}

// followIsolatedPeer starts a view change if a peer has waited alone for the next view for isolationWaitInTimeouts
// timeouts. The peer cannot return to the current view, because its VIEW-CHANGE can still be used and would not report
// its new votes. While it is missing, one more crash stalls the cluster for a timeout.
//
// A Byzantine replica can feign isolation, so each peer is followed at most once per MaxTimeout, and that interval
// doubles each time. It is capped at maxFollowInterval, so that a correct replica can rejoin however often it has been
// partitioned before.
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
	interval := min(o.cfg.MaxTimeout<<min(l.followCount-1, 16), max(o.cfg.MaxTimeout, maxFollowInterval))
	if now.Sub(l.waitingSince) < isolationWaitInTimeouts*o.cfg.Timeout ||
		l.followCount > 0 && now.Sub(l.lastFollowedAt) < interval {
		return
	}
	l.followCount, l.lastFollowedAt = l.followCount+1, now
	o.startViewChange(m.View)
}

const (
	isolationWaitInTimeouts = 4
	maxFollowInterval       = time.Hour
)
