// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"sort"

	"github.com/edgebft/edgebft/protocols"
)

// recover rebuilds the orderer from the durable log, which holds everything that this replica must not contradict: its
// view, the proposals that it accepted (Q) and the proposals that it prepared (P).
func (o *Orderer) recover(boot protocols.Boot) {
	if boot.Kind == protocols.Wiped || boot.Kind == protocols.Recovered && !o.cfg.Log || o.stateIsLost(boot) {
		o.becomeLearner(LearnerRecord{Life: max(boot.Incarnation, 1)})
		if o.cfg.Log {
			rec := o.diskLoss
			o.env.Compact(&rec)
		}
		o.stabiliseFetchedState()
		return
	}
	o.storage.replaying = true
	var decided []Entry
	for _, r := range boot.Records {
		switch m := r.Message.(type) {
		case *Summary:
			decided = o.recoverSummary(m)
		case *PrePrepare:
			digestRequests(o.env.Auth(), m.Requests)
			if s := o.recoverSlot(m.Seq, m.View); s != nil {
				s.accepted, s.digest, s.batch, s.hasBody, s.voted = true, m.Digest, m.Requests, true, true
				s.keepBody(m.Digest, m.Requests)
				s.markLogged(m.Digest)
				o.notePrePrepared(s, m.Digest, m.View)
				o.normal.lastAssignedSlot = max(o.normal.lastAssignedSlot, m.Seq)
				o.normal.highestSlotInUse = max(o.normal.highestSlotInUse, m.Seq)
			}
		case *PreparedRecord:
			if s := o.recoverSlot(m.Seq, m.View); s != nil && s.accepted && s.digest == m.Digest {
				s.prepared, s.hasPreparedEntry, s.preparedEntry = true, true, Entry{m.Seq, m.Digest, m.View}
			}
		case *BodyRecord:
			digestRequests(o.env.Auth(), m.Requests)
			if o.inWindow(m.Seq) {
				s, d := o.log.at(m.Seq), o.BatchDigest(m.Requests)
				s.keepBody(d, m.Requests)
				s.markLogged(d)
				if s.accepted && s.digest == d && !s.hasBody {
					s.batch, s.hasBody = m.Requests, true
				}
			}
		case *CommittedRecord:
			if o.inWindow(m.Seq) {
				s := o.log.at(m.Seq)
				s.isDecided, s.decidedDigest, s.decidedView = true, m.Digest, m.View
				decided = append(decided, Entry{m.Seq, m.Digest, m.View})
			}
		case *StableRecord:
			o.recoverStableCheckpoint(m, decided)
			decided = nil
		case *ViewChange:
			o.view, o.active, o.viewChange.ownMessage = m.View, false, m
		case *NewView:
			o.view, o.active, o.voteView = m.View, true, m.View
			o.viewChange.newView, o.viewChange.newViewDigest = m, o.digestOf(m)
			o.adoptView(m)
			o.log.each(o.lowWatermark, func(s *slot) {
				s.voted = s.voted || s.accepted && s.hasBody
			})
		case *LearnerRecord:
			if m.Done {
				o.learner = nil
				o.diskLoss, o.peers.diskLoss[o.cfg.Self].incarnation = *m, m.Life
				o.view, o.voteView, o.active = m.View, m.View, m.View == 0
			} else {
				o.becomeLearner(*m)
			}
		case *LifeRecord:
			if m.Replica >= 0 && int(m.Replica) < o.cfg.N {
				o.peers.diskLoss[m.Replica].incarnation = max(o.peers.diskLoss[m.Replica].incarnation, m.Life)
			}
		}
	}
	if o.viewChange.ownMessage != nil && o.viewChange.ownMessage.View >= o.view {
		o.storeViewChange(o.viewChange.ownMessage)
	}
	o.restoreDecisions(decided)
	// Count this replica's votes again. The other replicas retransmit theirs in response to STATUS.
	o.log.each(o.lowWatermark, func(s *slot) {
		if s.accepted && s.voted && o.cfg.Primary(o.voteView) != o.cfg.Self {
			s.prepares.Add(int(o.cfg.Self), s.digest)
		}
		if s.prepared {
			s.commits.Add(int(o.cfg.Self), s.digest)
		}
	})
	o.deliver()
	o.restoreInFlight()
	o.storage.replaying = false
	if o.learner != nil {
		o.active = false
	}
	o.stabiliseFetchedState()
	o.prepareChosenSlots()
}

// restoreInFlight marks the requests that a restarted primary had already proposed as in flight. That keeps it from
// proposing them twice in one view, which a shell may reject. Such requests could otherwise return to the queue in two
// ways: clients and backups resubmit them, and replaying NEW-VIEW from the log requeues all requests that the previous
// view left undelivered.
func (o *Orderer) restoreInFlight() {
	if !o.active || !o.isPrimary() {
		return
	}
	o.log.each(o.deliveredSlot, func(s *slot) {
		if s.accepted && s.hasBody {
			o.normal.markInFlight(s.batch)
		}
	})
}

// emitView reports the current view to observers, which track it separately for each incarnation.
func (o *Orderer) emitView() {
	ev := protocols.Event{Kind: protocols.EventViewChange, View: o.view, Peer: o.Primary()}
	switch {
	case o.learner != nil:
		ev.Note = protocols.NoteLearns
	case o.active:
		ev.Kind = protocols.EventNewView
	}
	o.env.Emit(ev)
}

// stateIsLost reports whether the log was compacted up to a slot whose state is no longer readable. The remaining log
// is then useless, and the replica recovers as if it had lost its disk.
func (o *Orderer) stateIsLost(boot protocols.Boot) bool {
	for _, r := range boot.Records {
		if m, ok := r.Message.(*Summary); ok && m.Stable > o.deliveredSlot {
			o.env.Emit(protocols.Event{
				Kind: protocols.EventProtocol, Seq: m.Stable, Note: "the state that the log begins with is lost",
			})
			return true
		}
	}
	return false
}

// restoreDecisions marks the slots with logged decisions as committed.
func (o *Orderer) restoreDecisions(decided []Entry) {
	sort.SliceStable(decided, func(i, j int) bool { return decided[i].Seq < decided[j].Seq })
	for _, e := range decided {
		s := o.peekInWindow(e.Seq)
		if s == nil {
			continue
		}
		if batch, ok := s.body(e.Digest); ok {
			// If the digests differ, this replica voted for a conflicting proposal of an equivocating primary.
			s.votedForOtherDigest = s.votedForOtherDigest || s.voted && s.digest != e.Digest
			s.voted = s.voted && s.accepted && s.digest == e.Digest
			s.accepted, s.hasBody, s.committed = true, true, true
			s.digest, s.batch = e.Digest, batch
		}
	}
}

// recoverStableCheckpoint replays a checkpoint that became stable after the last durable snapshot. It delivers the
// logged decisions up to the checkpoint and then moves the window.
func (o *Orderer) recoverStableCheckpoint(m *StableRecord, decided []Entry) {
	if m.Seq <= o.lowWatermark {
		return
	}
	o.restoreDecisions(decided)
	o.deliver()
	if o.deliveredSlot < m.Seq {
		return // cannot happen with a complete log
	}
	o.executionLayer.Stable(m.Seq, m.Digest)
	o.moveWindow(m.Seq, m.Digest)
}

func (o *Orderer) recoverSlot(seq, view uint64) *slot {
	if !o.inWindow(seq) {
		return nil
	}
	if view > o.voteView { // cannot happen with a complete log
		return nil
	}
	return o.log.at(seq)
}

func (o *Orderer) recoverSummary(m *Summary) []Entry {
	o.view, o.active, o.voteView = m.View, m.Active, m.VoteView
	o.lowWatermark, o.stableDigest = m.Stable, m.StableDigest
	o.checkpoints.dropOwnUpTo(o.lowWatermark)
	if len(m.NewView) == 1 {
		nv := m.NewView[0]
		o.viewChange.newView, o.viewChange.newViewDigest = &nv, o.digestOf(&nv)
		o.viewChange.lastChosenSlot = nv.Stable
		if k := len(nv.Chosen); k > 0 {
			o.viewChange.lastChosenSlot = nv.Chosen[k-1].Seq
		}
		o.normal.lastAssignedSlot = max(o.normal.lastAssignedSlot, o.viewChange.lastChosenSlot)
	}
	if len(m.ViewChange) == 1 {
		vc := m.ViewChange[0]
		o.viewChange.ownMessage = &vc
	}
	for i := range min(len(m.Lives), o.cfg.N) {
		o.peers.diskLoss[i].incarnation = m.Lives[i]
	}
	if o.diskLoss = m.Learner; o.diskLoss.Life > 0 && !o.diskLoss.Done {
		o.becomeLearner(m.Learner)
	}
	bodies := make(map[protocols.Digest][]protocols.Request, len(m.Bodies))
	for _, b := range m.Bodies {
		digestRequests(o.env.Auth(), b.Requests)
		bodies[o.BatchDigest(b.Requests)] = b.Requests
	}
	for _, e := range m.PrePrepared {
		if !o.inWindow(e.Seq) {
			continue
		}
		s := o.log.at(e.Seq)
		s.prePreparedEntries = append(s.prePreparedEntries, e)
		if b, ok := bodies[e.Digest]; ok {
			s.keepBody(e.Digest, b)
			s.markLogged(e.Digest)
		}
		if e.View == o.voteView {
			s.accepted, s.digest = true, e.Digest
			s.batch, s.hasBody = s.body(e.Digest)
			s.voted = s.hasBody
			// Only a proposal of the current view marks its slot as assigned. If the primary also skipped the slots
			// that were used only in earlier views, it would leave gaps.
			o.normal.lastAssignedSlot = max(o.normal.lastAssignedSlot, e.Seq)
		}
		o.normal.highestSlotInUse = max(o.normal.highestSlotInUse, e.Seq)
	}
	o.log.each(o.lowWatermark, func(s *slot) {
		sort.SliceStable(s.prePreparedEntries,
			func(i, j int) bool { return s.prePreparedEntries[i].View < s.prePreparedEntries[j].View })
	})
	for _, e := range m.Prepared {
		if !o.inWindow(e.Seq) {
			continue
		}
		s := o.log.at(e.Seq)
		s.hasPreparedEntry, s.preparedEntry = true, e
		if b, ok := bodies[e.Digest]; ok {
			s.keepBody(e.Digest, b)
			s.markLogged(e.Digest)
		}
		s.prepared = s.accepted && s.digest == e.Digest && e.View == o.voteView
	}
	for _, e := range m.Committed {
		if !o.inWindow(e.Seq) {
			continue
		}
		s := o.log.at(e.Seq)
		s.isDecided, s.decidedDigest, s.decidedView = true, e.Digest, e.View
		if b, ok := bodies[e.Digest]; ok {
			s.keepBody(e.Digest, b)
			s.markLogged(e.Digest)
		}
	}
	return append([]Entry(nil), m.Committed...)
}
