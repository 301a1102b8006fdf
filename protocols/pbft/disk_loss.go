// SPDX-License-Identifier: Apache-2.0

package pbft

import "github.com/edgebft/edgebft/protocols"

// learner is the state of a replica that has lost its disk. Its previous incarnation may have voted in any slot up to
// one window above its last stable checkpoint. Until its new stable checkpoint reaches that bound, the replica sends no
// vote, CHECKPOINT or VIEW-CHANGE, and counts as one of the f faulty replicas. It still learns decisions, executes
// them, replies to clients and serves reads.
type learner struct {
	// lastExecutedSlots holds the slot that each replica reported in its REPLY-STABLE.
	lastExecutedSlots []uint64
	hasReplied        []bool
}

func (o *Orderer) becomeLearner(rec LearnerRecord) {
	o.learner = &learner{lastExecutedSlots: make([]uint64, o.cfg.N), hasReplied: make([]bool, o.cfg.N)}
	o.diskLoss, o.peers.diskLoss[o.cfg.Self].incarnation = rec, rec.Life
	o.active = false
}

// peerDiskLoss describes the latest disk loss that this replica has accepted from a peer.
type peerDiskLoss struct {
	incarnation uint32 // the incarnation that began with an empty disk; 0 if there was no loss
	// hasAcceptedAt is true if acceptedAt is set. A disk loss that was restored from the log has no such time.
	hasAcceptedAt bool
	acceptedAt    protocols.Time
	// firstVoteView is the lowest view in which the peer reports that it may have voted since the loss.
	firstVoteView uint64
	// maxSlotForNullRequests is the highest slot in which proposeNullRequests may order a null request for this peer.
	maxSlotForNullRequests uint64

	// These fields limit how often suspectLearnerPrimary suspects this peer.
	suspicions        int
	lastSuspectedAt   protocols.Time
	lastSuspectedView uint64
}

// noteIncarnation records that replica r began an incarnation with an empty disk, and reports whether that incarnation
// is now the accepted one. The VIEW-CHANGEs of earlier incarnations become void, because r has no record of them and
// may vote in lower views again.
//
// A Byzantine replica could use this to retract its VIEW-CHANGE and invalidate a pending view. Therefore only one disk
// loss per replica is accepted per MaxTimeout; a replica that loses its disk again sooner must wait.
func (o *Orderer) noteIncarnation(r protocols.NodeID, incarnation uint32) bool {
	l := &o.peers.diskLoss[r]
	if incarnation <= l.incarnation {
		return incarnation == l.incarnation
	}
	if l.hasAcceptedAt && o.env.Now().Sub(l.acceptedAt) < o.cfg.MaxTimeout {
		return false
	}
	*l = peerDiskLoss{incarnation: incarnation, hasAcceptedAt: true, acceptedAt: o.env.Now()}
	o.dropViewChangesOf(r)
	o.logRecord(&LifeRecord{Replica: r, Life: incarnation})
	// A Byzantine replica can claim any number of incarnations, so these records must count towards log compaction.
	o.countViewRecord()
	return true
}

// usesVoidViewChange reports whether a NEW-VIEW refers to a VIEW-CHANGE whose sender has since lost its disk, and may
// have contradicted that message by voting in a lower view.
func (o *Orderer) usesVoidViewChange(m *NewView) bool {
	for _, ref := range m.ViewChanges {
		l := &o.peers.diskLoss[ref.Replica]
		if ref.Life < l.incarnation && m.View > l.firstVoteView && (ref.Replica != o.cfg.Self || o.mayHaveVoted()) {
			return true
		}
	}
	return false
}

// mayHaveVoted reports whether this replica may have voted since it lost its disk.
func (o *Orderer) mayHaveVoted() bool {
	return !o.diskLoss.Done || o.diskLoss.View == 0 || o.viewChange.newView != nil
}

// sendQueryStable sends QUERY-STABLE to all other replicas. It is repeated until the learner rejoins, because replies
// may be missing or implausible. The message also makes its receivers leave a view whose primary is the learner.
func (l *learner) sendQueryStable(o *Orderer) {
	for _, id := range o.cfg.Replicas {
		if id == o.cfg.Self {
			continue
		}
		if l.hasReplied[id] && !l.isPlausibleSlot(o, l.lastExecutedSlots[id]) {
			l.hasReplied[id] = false
		}
		o.env.Send(id, &QueryStable{Life: o.diskLoss.Life})
	}
}

// isPlausibleSlot reports whether the slot in a REPLY-STABLE is at most two windows above the slot that f+1 replicas
// report as delivered. One window is needed because a correct replica can be that far above the highest stable
// checkpoint, which f+1 correct replicas have executed. The second window allows for outdated STATUS messages.
func (l *learner) isPlausibleSlot(o *Orderer, reached uint64) bool {
	return reached <= o.peers.deliveredSlot || reached-o.peers.deliveredSlot <= 2*uint64(o.cfg.Window)
}

// onQueryStable handles QUERY-STABLE.
func (o *Orderer) onQueryStable(from protocols.NodeID, m *QueryStable) {
	if !o.noteIncarnation(from, m.Life) || o.learner != nil {
		return
	}
	o.env.Send(from, &ReplyStable{Life: m.Life, Reached: o.deliveredSlot})
	o.suspectLearnerPrimary(from)
}

// suspectLearnerPrimary leaves the view if its primary r has lost its disk. With OrdererConfig.ExternalTrigger, it only
// reports the suspicion. Such a primary sends neither proposals nor NEW-VIEW, and timers may not detect that: an idle
// cluster runs no progress timer, and ExternalTrigger disables the NEW-VIEW timer. A Byzantine replica that poses as a
// learner can end at most f+1 views per OrdererConfig.MaxTimeout.
func (o *Orderer) suspectLearnerPrimary(r protocols.NodeID) {
	if r != o.Primary() || !o.active && !o.cfg.ExternalTrigger {
		return
	}
	l, now := &o.peers.diskLoss[r], o.env.Now()
	if l.suspicions > 0 && now.Sub(l.lastSuspectedAt) >= o.cfg.MaxTimeout {
		l.suspicions = 0
	}
	if l.suspicions > 0 && l.lastSuspectedView == o.view || l.suspicions > o.cfg.F {
		return
	}
	l.suspicions, l.lastSuspectedAt, l.lastSuspectedView = l.suspicions+1, now, o.view
	o.env.Emit(protocols.Event{Kind: protocols.EventSuspect, View: o.view, Peer: r, Note: protocols.NoteLost})
	if !o.cfg.ExternalTrigger {
		o.startViewChange(o.view + 1)
	}
}

// onReplyStable handles REPLY-STABLE.
func (o *Orderer) onReplyStable(from protocols.NodeID, m *ReplyStable) {
	l := o.learner
	if l == nil || m.Life != o.diskLoss.Life || l.hasReplied[from] {
		return
	}
	l.hasReplied[from], l.lastExecutedSlots[from] = true, m.Reached
	l.trySetRejoinSlot(o)
}

// trySetRejoinSlot determines the slot above which this replica may vote again after a disk loss. It takes the highest
// executed slot in 2f+1 REPLY-STABLEs and adds one window. This replica counts as one of the f faulty ones, so 2f+1
// others are correct and will reply.
//
// The result is safe. Before the loss, this replica voted at most one window above its stable checkpoint. f+1 correct
// replicas have executed up to that checkpoint, and any 2f+1 replies include one of them.
//
// A reply with an implausibly high slot counts only once STATUS messages confirm it, so a Byzantine replica can delay
// rejoining by at most three windows.
func (l *learner) trySetRejoinSlot(o *Orderer) {
	if o.diskLoss.Known {
		return
	}
	count, top := 0, uint64(0)
	for i := range l.hasReplied {
		if l.hasReplied[i] && l.isPlausibleSlot(o, l.lastExecutedSlots[i]) {
			count++
			top = max(top, l.lastExecutedSlots[i])
		}
	}
	if count < min(o.quorum, o.cfg.N-1) {
		return
	}
	o.diskLoss.Known, o.diskLoss.Above = true, top+uint64(o.cfg.Window)
	rec := o.diskLoss
	o.logRecord(&rec)
	o.tryRejoin()
}

// onStatus updates the learner after a STATUS. If f+1 replicas are active in later views, it adopts the lowest of them.
func (l *learner) onStatus(o *Orderer) {
	l.trySetRejoinSlot(o)
	if o.learner == nil {
		return
	}
	above := 0
	low := ^uint64(0)
	for i := range o.peers.latestStatus {
		if c := &o.peers.latestStatus[i]; c.Active && c.View > o.view {
			above++
			low = min(low, c.View)
		}
	}
	if above < o.weakQuorum {
		return
	}
	o.view, o.voteView = low, low
	o.log.each(o.lowWatermark, func(s *slot) { s.clearVotes() })
	o.normal.heldProposals.count, o.viewChange.lastChosenSlot = 0, 0
	o.pruneOldViews()
	o.emitView()
}

// mayVote reports whether the window has moved past every slot in which the previous incarnation may have voted.
func (l *learner) mayVote(o *Orderer) bool {
	return o.diskLoss.Known && o.lowWatermark >= o.diskLoss.Above
}

// tryRejoin turns a learner back into a voting replica once that is safe. In view 0 the replica is active immediately.
// In a later view it first needs the NEW-VIEW, which the primary sends in response to STATUS.
func (o *Orderer) tryRejoin() {
	if o.learner == nil || o.storage.replaying || !o.learner.mayVote(o) {
		return
	}
	o.learner = nil
	if o.view == 0 {
		o.active, o.voteView = true, 0
		o.emitView()
	} else {
		o.armResendTimer()
	}
	// The state at h need not be durable, because the log still holds the decisions that rebuild it.
	o.diskLoss.Done, o.diskLoss.View = true, o.view
	rec := o.diskLoss
	o.logRecord(&rec)
	o.env.Post(o.env.Lane(), &rejoinedNotice{})
}

// rejoinedNotice is posted by a replica to itself, and arrives when its recovery is durable.
type rejoinedNotice struct{}

// Tag implements protocols.Message.
func (*rejoinedNotice) Tag() protocols.Tag { return 0 }
