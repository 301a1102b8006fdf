// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// maxFutureViews bounds how many views ahead a buffered SUSPECT may be.
const maxFutureViews = 1024

// viewHistory holds the SUSPECTs that lead from one view to the next.
//
// Invariant: suspectChain holds one SUSPECT per view, without gaps, and ends with the view before the current view. It
// is shortened only when a checkpoint proof lets a lagging replica skip the earlier views.
type viewHistory struct {
	// suspectChainStart is a checkpoint proof from the first view in suspectChain. It proves that this view started.
	suspectChainStart  Proof
	suspectChain       []Suspect
	futureSuspects     map[uint64]*Suspect // SUSPECTs for views that this replica has not reached, keyed by view
	peerViews          []uint64            // per replica: the highest view that it is known to have entered
	changesSinceCommit uint64              // the number of view changes since the last new commit
}

// pruneTo drops the SUSPECTs before the view of a stable checkpoint, whose proof lets a lagging replica skip them.
func (h *viewHistory) pruneTo(p *Proof) {
	h.suspectChain = slices.DeleteFunc(h.suspectChain, func(s Suspect) bool { return s.View < p.View })
	if p.View >= h.suspectChainStart.View {
		h.suspectChainStart = *p
	}
}

// suspect ends the current view, for which one active replica's SUSPECT suffices. If a request timed out, client names
// its sender, which also gets the SUSPECT.
func (x *Replica) suspect(reason string, client protocols.NodeID) {
	if x.wal.replaying || !x.group.Has(x.env.Self()) {
		return
	}
	auth := x.env.Auth()
	s := &Suspect{View: x.view, Replica: x.env.Self()}
	s.Signature = auth.Sign(TagSuspect, s.digest(auth))
	x.env.Emit(protocols.Event{Kind: protocols.EventSuspect, View: x.view, Peer: x.group.Primary, Note: reason})
	x.onSuspect(x.env.Self(), s)
	if client.IsClient() {
		// Send the SUSPECT to the client only after logging the view change. This replica then stays out of the old
		// view even if it crashes now. Other replicas rely on that when they recover from a disk loss; see diskLoss.
		x.send(client, s)
	}
}

// onSuspect handles SUSPECT. A SUSPECT for a future view is buffered, and never makes the replica skip a view.
func (x *Replica) onSuspect(from protocols.NodeID, s *Suspect) {
	if !x.order.upcoming(x.view, s.View) || x.views.futureSuspects[s.View] != nil ||
		!x.groups.At(s.View).Has(s.Replica) {
		return
	}
	x.views.futureSuspects[s.View] = s
	if s.View > x.view {
		x.multicast(x.cfg.Replicas, s)
		if from.IsReplica() {
			x.sendStatus(from)
		}
	}
	x.advanceView()
}

// advanceView moves to the next view for as long as there is a SUSPECT for the current view.
func (x *Replica) advanceView() {
	rec := &ViewRecord{}
	for s := x.views.futureSuspects[x.view]; s != nil; s = x.views.futureSuspects[x.view] {
		delete(x.views.futureSuspects, x.view)
		rec.Suspects = append(rec.Suspects, *s)
		x.views.suspectChain = append(x.views.suspectChain, *s)
		x.view = x.order.after(x.view, 1)
		x.views.changesSinceCommit++
	}
	if len(rec.Suspects) > 0 {
		x.enterView(rec)
	}
}

// broadcastSuspects broadcasts the SUSPECTs that made this replica leave its view. Replicas that may be in an earlier
// view get the whole chain from that view on: their VIEW-CHANGEs must arrive within 2Δ, which leaves them no time to
// request the chain.
func (x *Replica) broadcastSuspects(ended []Suspect) {
	var upToDate protocols.Group
	for _, r := range x.cfg.Replicas {
		if x.views.peerViews[r] >= ended[0].View {
			upToDate = append(upToDate, r)
		} else if r != x.env.Self() {
			x.sendSuspectChain(r, x.views.peerViews[r])
		}
	}
	if len(ended) == 1 {
		s := ended[0]
		x.multicast(upToDate, &s)
	} else {
		x.multicast(upToDate, &Chain{Suspects: slices.Clone(ended)})
	}
}

// notePeerView records that a replica has entered a view, and retries the steps that wait for n-t replicas to enter.
func (x *Replica) notePeerView(peer protocols.NodeID, view uint64) {
	if int(peer) < len(x.views.peerViews) {
		x.views.peerViews[peer] = max(x.views.peerViews[peer], view)
	}
	x.detector.noteView(peer, view)
	x.suspectIfBarred()
	x.suspectIfMemberAbsent()
	if c := x.viewChange; c != nil && c.netTimerExpired && !c.vcTimerStarted {
		x.trySendVCFinal()
	}
}

// quorumEnteredView reports whether n-t replicas are known to have reached the current view.
func (x *Replica) quorumEnteredView() bool {
	entered := 1
	for r, view := range x.views.peerViews {
		if view >= x.view && protocols.NodeID(r) != x.env.Self() {
			entered++
		}
	}
	return entered >= x.cfg.N-x.cfg.F
}

// sendSuspectChainIfBehind sends the SUSPECT chain to a replica in an older view, subject to the rate limit.
func (x *Replica) sendSuspectChainIfBehind(peer protocols.NodeID, view uint64) {
	if view < x.view && x.allowCatchUp(peer) {
		x.sendSuspectChain(peer, view)
	}
}

// sendSuspectChain sends the SUSPECTs of the given view and all later views. If the oldest of them are pruned, it adds
// the checkpoint proof that lets the receiver skip to the start of the chain.
func (x *Replica) sendSuspectChain(to protocols.NodeID, view uint64) {
	m := &Chain{}
	i := slices.IndexFunc(x.views.suspectChain, func(s Suspect) bool { return s.View >= view })
	if x.views.suspectChainStart.View > view {
		m.Proof = x.views.suspectChainStart
	}
	if i >= 0 {
		m.Suspects = slices.Clone(x.views.suspectChain[i:])
	}
	if m.Proof.Seq > 0 || len(m.Suspects) > 0 {
		x.sendBudgeted(to, m, x.view, 0)
	}
}

// onChain handles a SUSPECT chain. Views are entered in sequence; only a checkpoint proof, signed by all active
// replicas of a later view, lets the replica skip views.
func (x *Replica) onChain(m *Chain) {
	if m.Proof.Seq > 0 {
		x.onLazyCheckpoint(&m.Proof)
	}
	for i := range m.Suspects {
		s := &m.Suspects[i]
		if x.order.upcoming(x.view, s.View) && x.views.futureSuspects[s.View] == nil &&
			x.groups.At(s.View).Has(s.Replica) {
			x.views.futureSuspects[s.View] = s
		}
	}
	x.advanceView()
}

// skipToView enters the view of a checkpoint proof, which shows that the view has started.
func (x *Replica) skipToView(p *Proof) {
	x.view, x.views.suspectChain, x.views.suspectChainStart, x.group = p.View, nil, *p, x.groups.At(p.View)
	for v := range x.views.futureSuspects {
		if v < x.view {
			delete(x.views.futureSuspects, v)
		}
	}
	x.phase, x.viewChange, x.diskLoss.recalls = running, nil, nil
	clear(x.checkpoints.votes)
	clear(x.normal.earlyPrepares)
	x.logRecord(&ViewRecord{View: x.view, Proof: *p})
	x.env.Emit(protocols.Event{
		Kind: protocols.EventViewChange, View: x.view, Peer: x.group.Primary, Note: x.roleNote(),
	})
	x.catchUp.progressCount++
	if x.active() { // this replica signed the proof but has no record of the view
		x.suspect("lost its part in the view", protocols.Nobody)
	}
	x.advanceView()
	x.handleDeferred()
}
