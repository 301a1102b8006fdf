// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"time"

	"github.com/edgebft/edgebft/internal/consensus/backoff"
	"github.com/edgebft/edgebft/protocols"
)

// tryPropose proposes what is pending, if this replica is an active primary.
func (o *Orderer) tryPropose() { o.propose(false) }

// propose assigns slots to pending requests within the pipeline and the
// watermarks. due says that the batch delay has run out.
func (o *Orderer) propose(due bool) {
	if !o.active || o.recovering || o.learner != nil || !o.isPrimary() {
		return
	}
	for o.pending.Len() > 0 {
		inFlight := int(o.next - min(o.delivered, o.next))
		if inFlight >= o.cfg.Pipeline || !o.inWindow(o.next+1) || o.waits(inFlight) {
			return
		}
		delay := o.cfg.BatchDelay
		if inFlight == 0 {
			delay = o.cfg.IdleDelay
		}
		if !due && delay > 0 && o.pending.Len() < o.cfg.BatchMax && !o.points.Hit(&pointFlushEarly) {
			if at := o.env.Now().Add(delay); o.batchTimer == 0 || at < o.batchAt { // the last one may have waited for something else
				o.cancel(&o.batchTimer)
				o.batchTimer, o.batchAt = o.env.SetTimer(delay, timerBatch, 0), at
			}
			return
		}
		due = false
		size, room := 0, o.cfg.BatchBytes
		if o.pending.Len() > 1 {
			room = o.pacer.Limit(o.env, o.cfg.Replicas, o.cfg.F, o.ProgressTimeout(), room)
		}
		if o.timeouts.Failures() > 0 {
			room = min(room, backoff.FirstBatch)
		}
		most := min(o.pending.Len(), o.cfg.BatchMax)
		if most > 1 && o.points.Hit(&pointSplitBatch) {
			most /= 2
		}
		batch := make([]protocols.Request, 0, most)
		for len(batch) < most {
			r := o.nextRequest()
			if r == nil || len(batch) > 0 && size+weight(r) > room {
				break
			}
			o.pending.Remove(r.Key())
			if o.shell.Done(r.Key()) || !o.shell.MayPropose(r) {
				continue
			}
			o.inFlight[r.Key()] = struct{}{}
			size += weight(r)
			batch = append(batch, *r)
		}
		if len(batch) == 0 {
			return
		}
		o.pacer.Sent(o.env.Now(), size)
		o.put(batch)
	}
}

// put proposes a batch for the next slot.
func (o *Orderer) put(batch []protocols.Request) {
	o.next++
	pp := &PrePrepare{View: o.view, Seq: o.next, Digest: o.BatchDigest(batch), Requests: batch}
	s := o.log.at(pp.Seq)
	o.accept(s, pp.Digest, batch)
	s.voted = true
	s.needsLog(pp.Digest)
	o.record(pp)
	o.env.Multicast(o.cfg.Replicas, pp)
	o.advance(s)
}

// waits reports whether the primary lets this chance to propose pass, which exploration may ask for. A
// batch in flight, or the next stable checkpoint, brings another chance.
func (o *Orderer) waits(inFlight int) bool {
	if o.points == nil {
		return false
	}
	return inFlight > 0 && o.points.Hit(&pointNarrowPipeline) ||
		o.next >= o.h+uint64(o.cfg.Interval) && o.points.Hit(&pointSmallWindow)
}

// nextRequest is the pending request to propose next: the oldest, or nil. After two
// views in a row without progress the batches of this one hold signed requests only.
// One request whose authenticator is bad at the backups keeps its whole batch from
// preparing, and a client that leaves one at every replica could spoil view after view;
// a signature is good everywhere, and clients that still wait have signed by then.
func (o *Orderer) nextRequest() *protocols.Request {
	if o.timeouts.Failures() < 2 {
		return o.pending.Oldest()
	}
	r, _ := o.pending.OldestAwaited()
	return r
}

// accept makes d the proposal of the slot in the present view.
func (o *Orderer) accept(s *slot, d protocols.Digest, batch []protocols.Request) {
	s.accepted, s.digest, s.batch, s.hasBody = true, d, batch, true
	s.held = nil
	s.acceptedAt, s.timed = o.env.Now(), s.prepares.Len() == 0 && s.commits.Len() == 0
	if len(batch) > 0 {
		o.meter.NoteRequest(len(batch[0].Op))
	}
	s.keepBody(d, batch)
	o.notePrePrepared(s, d, o.voteView)
	o.highest = max(o.highest, s.seq)
	o.shell.Accepted(s.seq, d, batch)
}

// notePrePrepared enters d into Q. What a slot keeps beyond its usual digests may
// take as much as those: batches of lying primaries are no reason to fill memory.
func (o *Orderer) notePrePrepared(s *slot, d protocols.Digest, view uint64) {
	s.prePrepared(d, view, tracked(o.cfg.Window), minTracked*o.cfg.BatchBytes)
}

// onPrePrepare handles PRE-PREPARE: a backup accepts the primary's proposal if it
// is of the present view and within the watermarks, it has accepted no other for
// the slot, the digest is right, and every request is ready here; otherwise it
// holds the proposal back until that is so.
func (o *Orderer) onPrePrepare(from protocols.NodeID, m *PrePrepare, v protocols.Verdicts) {
	if m.View > o.view || m.View == o.view && !o.active && o.learner == nil {
		o.hold(from, m.View, m, v)
		return
	}
	if m.View != o.voteView || from != o.cfg.Primary(m.View) || from == o.cfg.Self ||
		!o.inWindow(m.Seq) || m.Seq <= o.chosenTop || !o.fits(m.Requests) {
		return
	}
	s := o.log.at(m.Seq)
	if !o.active && o.learner == nil {
		// This replica has left the view and votes no more, but it counts COMMITs, and would have to fetch the batch.
		if len(s.bodies) == 0 && o.BatchDigest(m.Requests) == m.Digest {
			s.keepDecided(m.Digest, m.Requests)
			o.advance(s)
		}
		return
	}
	if s.accepted || s.held != nil {
		first := s.digest
		if s.held != nil {
			first = s.held.Digest
		}
		if first != m.Digest {
			o.env.Emit(protocols.Event{Kind: protocols.EventSuspect, View: m.View, Seq: m.Seq, Peer: from, Note: "two proposals for one slot"})
		}
		return
	}
	if o.BatchDigest(m.Requests) != m.Digest {
		o.env.Emit(protocols.Event{Kind: protocols.EventSuspect, View: m.View, Seq: m.Seq, Peer: from, Note: "digest does not match batch"})
		return
	}
	s.held = m
	s.acceptedAt = o.env.Now()
	o.highest = max(o.highest, m.Seq)
	s.heldUnready.Clear()
	for i := range m.Requests {
		if !v.OK(i) {
			s.heldUnready.Add(i)
		}
	}
	o.heldSlots++
	if o.heldFrom > o.heldTo {
		o.heldFrom, o.heldTo = m.Seq, m.Seq
	}
	o.heldFrom, o.heldTo = min(o.heldFrom, m.Seq), max(o.heldTo, m.Seq)
	o.reconsider(s)
	o.watch()
	o.armResend()
}

// fits reports whether a batch is within the bounds that propose keeps. An empty one is a null request; see fill.
func (o *Orderer) fits(batch []protocols.Request) bool {
	size := 0
	for i := range batch {
		size += weight(&batch[i])
	}
	return len(batch) <= 1 || len(batch) <= o.cfg.BatchMax && size <= o.cfg.BatchBytes
}

// weight is what a request adds to a batch, in bytes: with many replicas the
// authenticator is most of it.
func weight(r *protocols.Request) int { return len(r.Op) + len(r.Auth) }

// reconsider accepts a held proposal if its requests are ready now, or if f+1
// PREPAREs show that a correct replica found them ready. Once this replica has left
// the view, it accepts nothing in it any more: its VIEW-CHANGE could not report that.
func (o *Orderer) reconsider(s *slot) {
	m := s.held
	if m == nil || !o.active && o.learner == nil {
		return
	}
	if o.cfg.StrictReady || s.prepares.Count(m.Digest) < o.weak {
		for n := range m.Requests {
			if i := (s.heldAt + n) % len(m.Requests); !o.shell.Ready(&m.Requests[i], !s.heldUnready.Has(i)) {
				s.heldAt = i
				return
			}
		}
	}
	o.heldSlots--
	o.accept(s, m.Digest, m.Requests)
	if o.learner == nil {
		s.needsLog(m.Digest)
		o.record(m)
		o.prepare(s)
	}
	o.advance(s)
}

// Recheck implements smr.Orderer.
func (o *Orderer) Recheck() {
	if o.heldSlots == 0 {
		return
	}
	first, last := max(o.heldFrom, o.h+1), min(o.heldTo, o.h+o.log.window)
	for seq, start := first, first; seq >= start && seq <= last; seq++ {
		s := o.log.peek(seq)
		if s != nil {
			o.reconsider(s)
		}
		if seq == first && (s == nil || s.held == nil) {
			first++
			o.heldFrom = first
		}
	}
}

// prepare sends PREPARE for the slot's proposal.
func (o *Orderer) prepare(s *slot) {
	s.voted = true
	s.prepares.Add(int(o.cfg.Self), s.digest)
	o.env.Multicast(o.cfg.Replicas, &Prepare{View: o.voteView, Seq: s.seq, Digest: s.digest})
}

// onPrepare handles PREPARE. The primary's proposal is its vote; a PREPARE of the
// primary does not count.
func (o *Orderer) onPrepare(from protocols.NodeID, m *Prepare) {
	if m.View > o.view || m.View == o.view && !o.active {
		o.hold(from, m.View, m, protocols.Verdicts{})
		return
	}
	if m.View != o.voteView || !o.active || !o.inWindow(m.Seq) || from == o.cfg.Primary(m.View) {
		return
	}
	s := o.log.at(m.Seq)
	s.prepares.Add(int(from), m.Digest)
	o.seen(s)
	if s.held != nil {
		o.reconsider(s)
	}
	o.advance(s)
	o.armResend()
}

// seen notes that a slot is in use once f+1 replicas vote there. Votes of liars for slots that
// nobody has proposed do not make this replica wait for them.
func (o *Orderer) seen(s *slot) {
	if s.prepares.Len() >= o.weak || s.commits.Len() >= o.weak {
		o.highest = max(o.highest, s.seq)
	}
}

// onCommit handles COMMIT. A replica that left its last view for the next still
// learns what was decided there.
func (o *Orderer) onCommit(from protocols.NodeID, m *Commit) {
	if m.View > o.view || m.View == o.view && !o.active && o.learner == nil {
		o.hold(from, m.View, m, protocols.Verdicts{})
		return
	}
	if m.View != o.voteView || !o.inWindow(m.Seq) {
		return
	}
	s := o.log.at(m.Seq)
	s.commits.Add(int(from), m.Digest)
	o.seen(s)
	o.advance(s)
	o.armResend()
}

// advance moves a slot on: to prepared with the proposal and 2f matching PREPAREs,
// to committed with 2f+1 matching COMMITs.
func (o *Orderer) advance(s *slot) {
	if s.accepted && s.hasBody && s.voted && !s.prepared && o.active && s.prepares.Count(s.digest) >= o.quorum-1 {
		o.prepared(s)
		o.env.Multicast(o.cfg.Replicas, &Commit{View: o.voteView, Seq: s.seq, Digest: s.digest})
	}
	if s.committed {
		return
	}
	if s.commits.Len() < o.quorum {
		return
	}
	d, count := s.commits.Leader()
	if count < o.quorum {
		return
	}
	if !s.accepted || s.digest != d || !s.hasBody {
		// The others have decided on a batch that did not reach this replica.
		batch, ok := s.body(d)
		if !ok && s.held != nil && s.held.Digest == d {
			batch, ok = s.held.Requests, true
		}
		if !ok { // the proposal is probably on its way; onResend asks for it if not
			o.armResend()
			return
		}
		if s.accepted && s.digest != d && s.hasBody {
			o.putBack(s.batch)
		}
		s.batch, s.hasBody = batch, true
		if !s.accepted {
			if s.held != nil {
				s.held = nil
				o.heldSlots--
			}
			s.accepted, s.digest = true, d
		}
	}
	s.committed = true
	if s.digest != d {
		// This replica voted for another proposal of a lying primary, and never
		// votes twice.
		s.spent = s.spent || s.voted
		s.digest, s.voted = d, false
	}
	s.isDecided, s.decided, s.decidedIn = true, d, o.voteView
	s.keepBody(d, s.batch)
	o.logBody(s, d, s.batch)
	if o.cfg.Log {
		o.env.LogLazily(&CommittedRecord{View: o.voteView, Seq: s.seq, Digest: d})
	}
	o.deliver()
}

// prepared notes that the slot's proposal is prepared here.
func (o *Orderer) prepared(s *slot) {
	s.prepared = true
	s.hasP, s.p = true, Entry{Seq: s.seq, Digest: s.digest, View: o.voteView}
	o.record(&PreparedRecord{View: o.voteView, Seq: s.seq, Digest: s.digest})
	s.commits.Add(int(o.cfg.Self), s.digest)
}

// voteLate makes up for the votes that this replica did not give because the others had decided on the slot before the
// proposal was here, or ready. When one of them loses its disk, nobody who lacks the decision gets a quorum without this
// replica. It saw 2f+1 COMMITs of this view: the proposal is known, and was prepared by f+1 correct replicas.
func (o *Orderer) voteLate(s *slot) {
	if !o.active || !s.committed || s.prepared || s.spent || s.decidedIn != o.voteView || s.digest != s.decided {
		return
	}
	if o.newView != nil && s.seq <= o.newView.Stable { // this view proposes nothing there
		return
	}
	if !s.voted {
		if o.isPrimary() {
			return
		}
		s.voted = true
		o.notePrePrepared(s, s.digest, o.voteView)
		s.needsLog(s.digest)
		o.record(&PrePrepare{View: o.voteView, Seq: s.seq, Digest: s.digest, Requests: s.batch})
		s.prepares.Add(int(o.cfg.Self), s.digest)
	}
	o.prepared(s)
}

// putBack returns the requests of a proposal to the queue when another batch got its slot. A primary
// that has forgotten what it proposed would otherwise believe for ever that they are under way.
func (o *Orderer) putBack(batch []protocols.Request) {
	for i := range batch {
		r := &batch[i]
		delete(o.inFlight, r.Key())
		if !o.shell.Done(r.Key()) && o.shell.MayPropose(r) {
			o.pending.Add(r, o.env.Now())
		}
	}
}

// deliver hands decided slots to the shell, in order.
func (o *Orderer) deliver() {
	progress, waited := false, time.Duration(0)
	for {
		s := o.log.peek(o.delivered + 1)
		if s == nil || !s.committed || !o.inWindow(o.delivered+1) || o.awaits {
			break
		}
		o.delivered++
		o.timeSlot(s)
		o.env.Emit(protocols.Event{Kind: protocols.EventCommitted, View: o.voteView, Seq: s.seq, Digest: s.digest})
		for i := range s.batch {
			k := s.batch[i].Key()
			o.pending.Remove(k)
			delete(o.inFlight, k)
			// Requests that were executed before are no progress: a primary that orders them again
			// and again serves nobody.
			if !o.shell.Done(k) {
				if !progress {
					progress, waited = true, o.waited(s)
				}
				o.served.Served(o.env.Now(), k.Client, len(s.batch[i].Op))
			}
		}
		if len(s.batch) == 0 && o.pending.Awaited() == 0 { // nobody is served later for it
			o.waitingSince = o.env.Now()
		}
		o.budget.Ordered(s.batch...)
		o.shell.Deliver(s.seq, o.voteView, s.digest, s.batch)
		if s.seq%uint64(o.cfg.Interval) == 0 {
			o.shell.CheckpointDue(s.seq)
		}
	}
	if progress {
		o.noteProgress(waited)
	}
	o.next = max(o.next, o.delivered)
	o.tryPropose()
	o.watch()
}

// hold keeps a message of a view that this replica has not entered yet. Each
// sender has a share, and of proposals, which are large, the primary of their view
// has one per slot of the log; what exceeds that is lost and will be sent again on
// STATUS.
func (o *Orderer) hold(from protocols.NodeID, view uint64, m protocols.Message, v protocols.Verdicts) {
	if o.futureCount[from] >= min(heldMax, 4*o.cfg.Window) || o.learner != nil {
		return
	}
	if p, ok := m.(*PrePrepare); ok {
		// The view may begin a window above this replica's.
		if from != o.cfg.Primary(view) || p.Seq <= o.h || p.Seq-o.h > 2*uint64(o.cfg.Window) || !o.fits(p.Requests) ||
			o.futureProposals[from] >= o.cfg.Window {
			return
		}
		o.futureProposals[from]++
	}
	o.futureCount[from]++
	o.future = append(o.future, futureMessage{from, view, m, v})
}

// dropHeld forgets the held messages of views below low.
func (o *Orderer) dropHeld(low uint64) {
	held := o.future
	o.future = o.future[:0]
	clear(o.futureCount)
	clear(o.futureProposals)
	for _, f := range held {
		if f.view >= low {
			o.futureCount[f.from]++
			if f.msg.Tag() == TagPrePrepare {
				o.futureProposals[f.from]++
			}
			o.future = append(o.future, f)
		}
	}
	clear(held[len(o.future):])
}

// replayHeld handles the messages held for the view just entered.
func (o *Orderer) replayHeld() {
	var now []futureMessage
	for _, f := range o.future {
		if f.view == o.view {
			now = append(now, f)
		}
	}
	o.dropHeld(o.view + 1)
	for _, f := range now {
		switch m := f.msg.(type) {
		case *PrePrepare:
			o.onPrePrepare(f.from, m, f.v)
		case *Prepare:
			o.onPrepare(f.from, m)
		case *Commit:
			o.onCommit(f.from, m)
		}
	}
}
