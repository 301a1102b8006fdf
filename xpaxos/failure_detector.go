// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// failureDetector identifies absent replicas, so that view changes can skip their groups. Each replica is in more than
// half of all groups. If all of these had to time out, one crash could stall a large cluster for a long time.
//
// Safety does not depend on the detector, because any active replica may end its view at any time.
//
// Liveness requires that a group of correct and synchronous replicas is not skipped forever. A replica that leaves a
// view broadcasts the SUSPECT, and every correct replica forwards it, so all of them send a message within 2Δ. They
// also send VC-FINAL regardless of faulty replicas. After GST they therefore never consider each other absent. Older
// suspicions expire after one cycle through all groups, and the next cycle doubles the timeouts. If more than t
// replicas appear absent, the network is assumed to be slow and no group is skipped.
type failureDetector struct {
	latestView []uint64 // per replica: the highest view that its messages have referred to
	// A replica counts as absent if its latestView is below absentBelowView. The value 0 marks no replica as absent.
	absentBelowView uint64
	// missedVCFinalView holds, per replica, the latest view that timed out waiting for its VC-FINAL, or 0.
	missedVCFinalView []uint64
	// expiresAt is when all suspicions expire. They carry over only between views that follow each other within 2Δ.
	// After a longer gap an absent replica may have recovered without having had a reason to send a message.
	expiresAt protocols.Time
}

func newFailureDetector(n int) failureDetector {
	return failureDetector{latestView: make([]uint64, n), missedVCFinalView: make([]uint64, n)}
}

// noteView records that a message from a replica referred to a view.
func (l *failureDetector) noteView(peer protocols.NodeID, view uint64) {
	if peer.IsReplica() && int(peer) < len(l.latestView) {
		l.latestView[peer] = max(l.latestView[peer], view)
	}
}

// onEnterView clears expired suspicions, and keeps the others for another 2Δ.
func (l *failureDetector) onEnterView(now protocols.Time, delta time.Duration) {
	if now > l.expiresAt {
		l.absentBelowView = 0
		clear(l.missedVCFinalView)
	}
	l.expiresAt = now.Add(2 * delta)
}

// absent reports whether a replica is considered absent in a view. A cycle of groups spans period view numbers.
func (l *failureDetector) absent(peer protocols.NodeID, view, period uint64) bool {
	return l.latestView[peer] < l.absentBelowView && view-l.absentBelowView < period ||
		l.missedVCFinalView[peer] > 0 && view-l.missedVCFinalView[peer] < period
}

// onSilenceTimeout marks as absent the replicas that have sent no message for the current view. If silenceTimeout has
// not elapsed yet, it waits for the remainder first.
func (x *Replica) onSilenceTimeout() {
	if left := x.silenceTimeout() - x.env.Now().Sub(x.timing.netTimerStart); left > 0 {
		x.env.SetTimer(left, timerSilence, x.view)
		return
	}
	x.detector.absentBelowView, x.detector.expiresAt = x.view, x.env.Now().Add(2*x.opt.delta)
	x.suspectIfMemberAbsent()
}

// recordMissingVCFinals records the active replicas whose VC-FINAL did not arrive before timer_vc expired.
func (x *Replica) recordMissingVCFinals() {
	if c := x.viewChange; c != nil && c.ownVCFinal != nil && x.phase == changingView {
		x.detector.expiresAt = x.env.Now().Add(2 * x.opt.delta)
		for i, f := range c.vcFinals {
			if f == nil {
				x.detector.missedVCFinalView[x.group.Members[i]] = x.view
			}
		}
	}
}

// suspectIfMemberAbsent ends a view that cannot start because an active replica is absent. It waits until n-t replicas
// have entered the view, because recovery from disk loss relies on that; see diskLoss.
func (x *Replica) suspectIfMemberAbsent() {
	if x.phase != changingView || !x.active() || !x.quorumEnteredView() {
		return
	}
	absent := func(r protocols.NodeID) bool {
		return x.detector.absent(r, x.view, x.order.span(x.view, x.groups.Period())) || x.unresponsive(r)
	}
	if x.hasAbsentMember(absent) {
		x.suspect("an active replica is absent", protocols.Nobody)
	}
}

// hasAbsentMember reports whether another active replica is absent. It returns false if more than t replicas are
// absent, which indicates a slow network.
func (x *Replica) hasAbsentMember(absent func(protocols.NodeID) bool) bool {
	count, member := 0, false
	for _, r := range x.cfg.Replicas {
		if r != x.env.Self() && absent(r) {
			count, member = count+1, member || x.group.Has(r)
		}
	}
	return member && count <= x.cfg.F
}
