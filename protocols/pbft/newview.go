// SPDX-License-Identifier: Apache-2.0

package pbft

import "github.com/edgebft/edgebft/protocols"

// tryNewView makes the new primary send NEW-VIEW once the acknowledged VIEW-CHANGEs determine its content. A
// VIEW-CHANGE counts after 2f-1 replicas have acknowledged it. Those replicas, its sender and the primary form a
// quorum, so f+1 correct replicas can vouch for the message.
func (o *Orderer) tryNewView() {
	if o.active || o.learner != nil || !o.isPrimary() || o.viewChange.ownMessage == nil ||
		o.viewChange.ownMessage.View != o.view {
		return
	}
	var set []*ViewChange
	var refs []ViewChangeRef
	for i := 0; i < o.cfg.N; i++ {
		k := viewChangeKey{o.view, protocols.NodeID(i)}
		e, ok := o.viewChange.messages[k]
		if !ok {
			continue
		}
		if k.replica != o.cfg.Self {
			votes := o.viewChange.acks[k]
			if o.quorum-2 > 0 && (votes == nil || votes.Count(e.digest) < o.quorum-2) {
				continue
			}
		}
		set = append(set, e.message)
		refs = append(refs, ViewChangeRef{k.replica, e.message.Life, e.digest})
	}
	d, ok := o.decide(set, o.quorum, o.weakQuorum, o.cfg.Window)
	if !ok || o.failpoints.Hit(&pointLateNewView) {
		return
	}
	if k := len(d.chosenSlots); k > 0 && d.chosenSlots[k-1].Seq > o.lowWatermark+uint64(o.cfg.Window) {
		// NEW-VIEW is the primary's vote for every chosen slot, and Q must record those votes. The primary therefore
		// catches up until its window covers them.
		o.forceStatus()
		o.armResendTimer()
		return
	}
	nv := &NewView{View: o.view, ViewChanges: refs, Stable: d.stableSlot, StableDigest: d.stableDigest, Chosen: d.chosenSlots}
	o.enterView(nv)
	o.env.Multicast(o.cfg.Replicas, nv)
	o.prepareChosenSlots()
	o.replayBufferedMessages()
	o.deliver()
}

// onNewView handles NEW-VIEW. The message is stored until the VIEW-CHANGEs that it refers to have arrived. One message
// is stored per sender, so that a Byzantine primary cannot displace another primary's NEW-VIEW.
func (o *Orderer) onNewView(from protocols.NodeID, m *NewView) {
	if m.View < o.view || m.View == o.view && o.active || m.View == 0 || from != o.cfg.Primary(m.View) ||
		from == o.cfg.Self || o.viewChange.unverifiedNewViews[from] != nil &&
		o.viewChange.unverifiedNewViews[from].View >= m.View {
		return
	}
	seen := make(map[protocols.NodeID]bool, len(m.ViewChanges))
	for _, r := range m.ViewChanges {
		if r.Replica < 0 || int(r.Replica) >= o.cfg.N || seen[r.Replica] {
			return
		}
		seen[r.Replica] = true
	}
	if len(m.ViewChanges) < o.quorum || len(m.Chosen) > o.cfg.Window {
		return
	}
	o.viewChange.unverifiedNewViews[from] = m
	o.tryAcceptNewViews()
	o.fetchViewChanges()
}

// tryAcceptNewViews retries the verification of every stored NEW-VIEW for a view that has not been entered.
func (o *Orderer) tryAcceptNewViews() {
	for i := range o.viewChange.unverifiedNewViews {
		if m := o.viewChange.unverifiedNewViews[i]; m != nil && (m.View > o.view || m.View == o.view && !o.active) {
			o.tryAcceptNewView(i, m)
		}
	}
}

// unverifiedNewView returns the stored NEW-VIEW for a view that has not been accepted yet, or nil.
func (o *Orderer) unverifiedNewView(view uint64) *NewView {
	if m := o.viewChange.unverifiedNewViews[o.cfg.Primary(view)]; m != nil && m.View == view {
		return m
	}
	return nil
}

// tryAcceptNewView enters the view of m, sent by replica i, if all its VIEW-CHANGEs are available and the decision
// procedure reproduces its content. Alternatively, f+1 replicas may report in STATUS that they accepted the same
// NEW-VIEW: one of them is correct and has verified it.
func (o *Orderer) tryAcceptNewView(i int, m *NewView) {
	if o.usesVoidViewChange(m) {
		return
	}
	vouchers, sum := 0, o.digestOf(m)
	for i := range o.peers.latestStatus {
		if c := &o.peers.latestStatus[i]; c.Active && c.View == m.View && c.NewView == sum {
			vouchers++
		}
	}
	if vouchers < o.weakQuorum {
		if o.learner != nil {
			return
		}
		set := make([]*ViewChange, 0, len(m.ViewChanges))
		for _, ref := range m.ViewChanges {
			vc := o.findViewChange(m.View, ref)
			if vc == nil {
				return
			}
			set = append(set, vc)
		}
		d, ok := o.decide(set, o.quorum, o.weakQuorum, o.cfg.Window)
		if !ok || !d.equals(m) {
			o.env.Emit(protocols.Event{
				Kind: protocols.EventSuspect, View: m.View, Peer: o.cfg.Primary(m.View),
				Note: "NEW-VIEW does not follow from its VIEW-CHANGEs",
			})
			o.viewChange.unverifiedNewViews[i] = nil
			if !o.cfg.ExternalTrigger {
				o.startViewChange(m.View + 1)
			}
			return
		}
	}
	if o.learner != nil && !o.learner.mayVote(o) {
		return
	}
	o.viewChange.unverifiedNewViews[i] = nil
	o.enterView(m)
	o.prepareChosenSlots()
	o.replayBufferedMessages()
	o.deliver()
}

func (d newViewContent) equals(m *NewView) bool {
	if d.stableSlot != m.Stable || d.stableDigest != m.StableDigest || len(d.chosenSlots) != len(m.Chosen) {
		return false
	}
	for i := range d.chosenSlots {
		if d.chosenSlots[i] != m.Chosen[i] {
			return false
		}
	}
	return true
}

// findViewChange returns the VIEW-CHANGE that a NEW-VIEW refers to, or nil. The message must have come directly from
// its sender, or as identical copies from f+1 replicas.
func (o *Orderer) findViewChange(view uint64, ref ViewChangeRef) *ViewChange {
	k := viewChangeKey{view, ref.Replica}
	if e, ok := o.viewChange.messages[k]; ok && e.digest == ref.Digest && e.message.Life == ref.Life {
		return e.message
	}
	if c := o.viewChange.fetchedCopies[k]; c != nil && c.votes.Count(ref.Digest) >= o.weakQuorum {
		for _, e := range c.messages {
			if e.digest == ref.Digest && e.message.Life == ref.Life {
				return e.message
			}
		}
	}
	return nil
}

// fetchViewChanges requests the VIEW-CHANGEs that are missing to verify the current view's NEW-VIEW.
func (o *Orderer) fetchViewChanges() {
	m := o.unverifiedNewView(o.view)
	if m == nil || o.active || o.learner != nil {
		return
	}
	for _, ref := range m.ViewChanges {
		if o.findViewChange(m.View, ref) == nil {
			o.env.Multicast(o.cfg.Replicas, &FetchViewChange{View: m.View, Replica: ref.Replica, Digest: ref.Digest})
		}
	}
}

func (o *Orderer) onFetchViewChange(from protocols.NodeID, m *FetchViewChange) {
	if e, ok := o.viewChange.messages[viewChangeKey{m.View, m.Replica}]; ok && e.digest == m.Digest {
		o.resend.budget.Send(from, &ViewChangeCopy{ViewChange: *e.message}, m.View, uint64(m.Replica))
	}
}

func (o *Orderer) onViewChangeCopy(from protocols.NodeID, m *ViewChangeCopy) {
	vc := &m.ViewChange
	if vc.View != o.view { // copies are requested only for the current view
		return
	}
	nv := o.unverifiedNewView(vc.View)
	if nv == nil || !vc.validate(o.cfg.Window, o.cfg.Interval) {
		return
	}
	var want *ViewChangeRef
	for i := range nv.ViewChanges {
		if nv.ViewChanges[i].Replica == vc.Replica {
			want = &nv.ViewChanges[i]
		}
	}
	if want == nil || o.digestOf(vc) != want.Digest || vc.Life < o.peers.diskLoss[vc.Replica].incarnation {
		return
	}
	k := viewChangeKey{vc.View, vc.Replica}
	c := o.viewChange.fetchedCopies[k]
	if c == nil {
		c = &viewChangeCopies{}
		o.viewChange.fetchedCopies[k] = c
	}
	c.votes.Add(int(from), want.Digest)
	if len(c.messages) == 0 {
		c.messages = append(c.messages, storedViewChange{vc, want.Digest})
	}
	o.tryAcceptNewViews()
}

// enterView logs nv and makes the replica active in its view.
func (o *Orderer) enterView(nv *NewView) {
	if nv.View > o.view {
		o.view = nv.View
		o.pruneOldViews()
	}
	o.active, o.voteView, o.viewChange.enteredAt = true, nv.View, o.env.Now()
	o.viewChange.newView, o.viewChange.newViewDigest = nv, o.digestOf(nv)
	o.cancelTimer(&o.viewChange.timer)
	o.logRecord(nv)
	o.adoptView(nv)
	o.countViewRecord()
	o.env.Emit(protocols.Event{Kind: protocols.EventNewView, View: nv.View, Peer: o.Primary()})
}

// adoptView prepares the message log for a new view. It clears the old view's votes, requeues the requests of
// undelivered slots, and installs the digests that NEW-VIEW chose.
func (o *Orderer) adoptView(nv *NewView) {
	now := o.env.Now()
	var undelivered []*protocols.Request
	o.log.each(o.lowWatermark, func(s *slot) {
		if s.seq > o.deliveredSlot && s.heldProposal == nil {
			for i := range s.batch {
				undelivered = append(undelivered, &s.batch[i])
			}
		}
		delivered := s.seq <= o.deliveredSlot
		d, batch := s.digest, s.batch
		if delivered {
			s.keepBody(d, batch)
		}
		s.clearVotes()
	})
	o.normal.heldProposals.count = 0
	clear(o.normal.inFlight)
	for _, r := range undelivered {
		if o.mayRequeue(r) {
			o.normal.pending.Add(r, now)
		}
	}
	o.viewChange.lastChosenSlot = nv.Stable
	if k := len(nv.Chosen); k > 0 {
		o.viewChange.lastChosenSlot = nv.Chosen[k-1].Seq
	}
	o.normal.lastAssignedSlot = max(o.viewChange.lastChosenSlot, o.deliveredSlot, o.lowWatermark)
	o.normal.highestSlotInUse = max(o.viewChange.lastChosenSlot, o.deliveredSlot, o.lowWatermark)
	o.progress.awaitingDelivery = false
	// The NEW-VIEW's checkpoint does not become stable here. This replica may be its only correct holder, so it keeps
	// its log until 2f+1 replicas have sent that CHECKPOINT (see decision 13 in doc.go).
	if nv.Stable > o.deliveredSlot {
		o.catchUp.targetCheckpoint = CheckpointEntry{nv.Stable, nv.StableDigest}
		o.executionLayer.Behind(nv.Stable, nv.StableDigest, o.checkpointHolders(nv.Stable, nv.StableDigest))
	}
	o.applyChosenSlots()
	o.resetResendBackoff()
	o.armResendTimer()
}

// applyChosenSlots installs the digests that NEW-VIEW chose as the proposals of their slots, as far as the window
// reaches.
func (o *Orderer) applyChosenSlots() {
	if o.viewChange.newView == nil || o.viewChange.newView.View != o.voteView || !o.active {
		return
	}
	for _, c := range o.viewChange.newView.Chosen {
		if !o.inWindow(c.Seq) {
			continue
		}
		s := o.log.at(c.Seq)
		if s.accepted {
			continue
		}
		s.accepted, s.digest, s.acceptedAt = true, c.Digest, o.env.Now()
		o.notePrePrepared(s, c.Digest, o.voteView)
		o.normal.highestSlotInUse = max(o.normal.highestSlotInUse, c.Seq)
		if batch, ok := s.body(c.Digest); ok {
			if !o.storage.replaying && c.Seq > o.deliveredSlot && len(batch) > 0 &&
				o.failpoints.Hit(&pointRefetchBody) {
				// Treat the batch as missing. It is attached when a peer sends it, or at the next resend timeout.
				continue
			}
			o.attachBody(s, batch)
		}
	}
}

// attachBody supplies the batch for a slot whose digest was chosen by NEW-VIEW.
func (o *Orderer) attachBody(s *slot, batch []protocols.Request) {
	s.batch, s.hasBody, s.fetchingBatch = batch, true, false
	s.keepBody(s.digest, batch)
	o.normal.markInFlight(batch)
	if len(batch) > 0 {
		o.executionLayer.Accepted(s.seq, s.digest, batch)
	}
}

// prepareChosenSlots votes for the slots that NEW-VIEW chose. Backups send PREPARE; the primary's vote is the NEW-VIEW
// itself. A backup votes only once it holds the batch, so that every prepared batch can be fetched from f+1 correct
// replicas.
func (o *Orderer) prepareChosenSlots() {
	if !o.active || o.learner != nil || o.viewChange.lastChosenSlot <= o.lowWatermark {
		return
	}
	o.log.each(o.lowWatermark, func(s *slot) {
		if !s.accepted || s.seq > o.viewChange.lastChosenSlot || s.voted || s.votedForOtherDigest ||
			o.viewChange.newView != nil && s.seq <= o.viewChange.newView.Stable {
			return // slots up to the view's starting checkpoint get no vote, even if they were decided earlier
		}
		if !s.hasBody {
			o.fetchBatch(s, s.digest)
			return
		}
		o.voteForChosenSlot(s)
	})
}

func (o *Orderer) voteForChosenSlot(s *slot) {
	if o.learner != nil || !o.active {
		return
	}
	o.logBody(s, s.digest, s.batch)
	// Make sure that the set Q has the digest. applyChosenSlots normally adds it, but skips slots that a quorum of
	// COMMITs has already decided.
	o.notePrePrepared(s, s.digest, o.voteView)
	if o.isPrimary() {
		s.voted = true
	} else {
		o.sendPrepare(s)
	}
	o.advance(s)
}
