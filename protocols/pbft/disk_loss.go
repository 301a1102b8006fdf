// SPDX-License-Identifier: Apache-2.0

package pbft

import "github.com/edgebft/edgebft/protocols"

// learner is the state of a replica that has lost its disk. Its previous incarnation may have voted in any slot up to
// one window above its last stable checkpoint. Until its new stable checkpoint reaches that bound, the replica sends no
// vote, CHECKPOINT or VIEW-CHANGE, and counts as one of the f faulty replicas. It still learns decisions, executes
// them, replies to clients and serves reads.
type learner struct {
	lastExecuted []uint64 // per replica: the last executed slot in its REPLY-STABLE
	replied      []bool
}

func (o *Orderer) becomeLearner(rec LearnerRecord) {
	o.learner = &learner{lastExecuted: make([]uint64, o.cfg.N), replied: make([]bool, o.cfg.N)}
	o.diskLoss, o.peers.diskLoss[o.cfg.Self].incarnation = rec, rec.Life
	o.active = false
}

// peerDiskLoss describes the latest disk loss that this replica has accepted from a peer.
type peerDiskLoss struct {
	incarnation   uint32 // the incarnation that began with an empty disk; 0 if there was no loss
	hasAcceptedAt bool   // false if there was no loss, or it was restored from the log
	acceptedAt    protocols.Time
	firstVoteView uint64 // the peer reports that it has not voted below this view since the loss
	lastNullSlot  uint64 // limit for the null requests ordered for this peer; see proposeNullRequests

	// Rate limit of suspectLearnerPrimary.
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
	o.countViewRecord() // a Byzantine replica can claim any number of incarnations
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
// may be missing or implausible, and because the message makes the others leave any view whose primary is the learner.
func (l *learner) sendQueryStable(o *Orderer) {
	for _, id := range o.cfg.Replicas {
		if id == o.cfg.Self {
			continue
		}
		if l.replied[id] && !l.plausible(o, l.lastExecuted[id]) {
			l.replied[id] = false
		}
		o.env.Send(id, &QueryStable{Life: o.diskLoss.Life})
	}
}

// plausible reports whether the slot in a REPLY-STABLE is consistent with the slot that f+1 replicas report as
// delivered. No correct replica is more than one window above the highest stable checkpoint, which f+1 correct replicas
// have executed. A second window allows for outdated STATUS messages.
func (l *learner) plausible(o *Orderer, reached uint64) bool {
	return reached <= o.peers.delivered || reached-o.peers.delivered <= 2*uint64(o.cfg.Window)
}

// onQueryStable handles QUERY-STABLE.
func (o *Orderer) onQueryStable(from protocols.NodeID, m *QueryStable) {
	if !o.noteIncarnation(from, m.Life) || o.learner != nil {
		return
	}
	o.env.Send(from, &ReplyStable{Life: m.Life, Reached: o.delivered})
	o.suspectLearnerPrimary(from)
}

// suspectLearnerPrimary leaves the view if its primary r has lost its disk; with an external trigger, it only reports
// the suspicion to the shell. Such a primary sends neither proposals nor NEW-VIEW. No timer would detect that in an
// idle cluster, and an external trigger has no NEW-VIEW timer. A Byzantine replica that poses as a learner can end at
// most f+1 views per MaxTimeout.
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
	if l == nil || m.Life != o.diskLoss.Life || l.replied[from] {
		return
	}
	l.replied[from], l.lastExecuted[from] = true, m.Reached
	l.trySetRejoinSlot(o)
}

// trySetRejoinSlot determines the slot above which this replica may vote again: one window above the highest of 2f+1
// replies. That many replies arrive, because the learner is itself one of the f faulty replicas.
//
// The bound is safe: f+1 correct replicas executed up to any checkpoint that was stable at the previous incarnation,
// and any 2f+1 replies include one of them. Implausible replies do not count until STATUS confirms them, so a Byzantine
// replica can delay rejoining by at most three windows.
func (l *learner) trySetRejoinSlot(o *Orderer) {
	if o.diskLoss.Known {
		return
	}
	count, top := 0, uint64(0)
	for i := range l.replied {
		if l.replied[i] && l.plausible(o, l.lastExecuted[i]) {
			count++
			top = max(top, l.lastExecuted[i])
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
	for i := range o.peers.status {
		if c := &o.peers.status[i]; c.Active && c.View > o.view {
			above++
			low = min(low, c.View)
		}
	}
	if above < o.weak {
		return
	}
	o.view, o.voteView = low, low
	o.log.each(o.h, func(s *slot) { s.clearVotes() })
	o.normal.held.count, o.viewChange.lastChosen = 0, 0
	o.pruneOldViews()
	o.emitView()
}

// mayVote reports whether the window has moved past every slot in which the previous incarnation may have voted.
func (l *learner) mayVote(o *Orderer) bool { return o.diskLoss.Known && o.h >= o.diskLoss.Above }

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
		o.armResend()
	}
	// The state at h need not be durable, because the log still holds the decisions that rebuild it.
	o.diskLoss.Done, o.diskLoss.View = true, o.view
	rec := o.diskLoss
	o.logRecord(&rec)
	o.env.Post(o.env.Lane(), &rejoined{})
}

// rejoined is posted by a replica to itself, and arrives when its recovery is durable.
type rejoined struct{}

// Tag implements protocols.Message.
func (*rejoined) Tag() protocols.Tag { return 0 }
