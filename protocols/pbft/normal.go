// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"time"

	"github.com/edgebft/edgebft/internal/consensus/backoff"
	"github.com/edgebft/edgebft/internal/consensus/edge"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// normalCase holds the requests and proposals on their way through the three phases. The primary always proposes in the
// slot after the last assigned one, so it assigns each slot at most once per view. Submit never queues a request that
// is already in flight.
type normalCase struct {
	pending  *smr.Pending                      // requests waiting to be ordered
	inFlight map[protocols.RequestKey]struct{} // requests proposed by this replica or chosen by NEW-VIEW
	// lastAssignedSlot is the last slot that has a proposal. The primary proposes in the next one.
	lastAssignedSlot uint64
	highestSlotInUse uint64 // highest slot with a proposal or f+1 votes
	heldProposals    heldProposals

	pacer         backoff.Pacer // shrinks batches if the primary's uplink is the bottleneck
	batchTimer    protocols.TimerID
	batchDeadline protocols.Time
}

func newNormalCase(maxPending, maxPerClient int) normalCase {
	return normalCase{
		pending:  smr.NewFairPending(maxPending, maxPerClient),
		inFlight: make(map[protocols.RequestKey]struct{}),
	}
}

// markInFlight moves the requests of a batch from the queue to inFlight.
func (n *normalCase) markInFlight(batch []protocols.Request) {
	for i := range batch {
		n.inFlight[batch[i].Key()] = struct{}{}
		n.pending.Remove(batch[i].Key())
	}
}

// heldProposals counts the proposals that are held back because their requests are not ready. All of them are between
// firstSlot and lastSlot inclusive; that range is empty if firstSlot > lastSlot.
type heldProposals struct {
	count               int
	firstSlot, lastSlot uint64
}

func (h *heldProposals) add(seq uint64) {
	h.count++
	if h.firstSlot > h.lastSlot {
		h.firstSlot, h.lastSlot = seq, seq
	}
	h.firstSlot, h.lastSlot = min(h.firstSlot, seq), max(h.lastSlot, seq)
}

// tryPropose proposes pending requests if this replica is the active primary.
func (o *Orderer) tryPropose() { o.propose(false) }

// propose assigns slots to pending requests, as far as the pipeline and the watermarks allow. delayExpired is true if
// the first batch has already waited for the batch delay.
func (o *Orderer) propose(delayExpired bool) {
	if !o.active || o.storage.replaying || o.learner != nil || !o.isPrimary() {
		return
	}
	for o.normal.pending.Len() > 0 {
		inFlight := int(o.normal.lastAssignedSlot - min(o.deliveredSlot, o.normal.lastAssignedSlot))
		if inFlight >= o.cfg.Pipeline || !o.inWindow(o.normal.lastAssignedSlot+1) ||
			o.failpointDefersProposal(inFlight) {
			return
		}
		if o.cfg.edge && o.normal.pending.Len() < o.cfg.BatchMax && edge.DefersPartialBatch(o.cfg.N, inFlight) {
			return
		}
		delay := o.cfg.BatchDelay
		if inFlight == 0 {
			delay = o.cfg.IdleDelay
		}
		if !delayExpired && delay > 0 && o.normal.pending.Len() < o.cfg.BatchMax &&
			!o.failpoints.Hit(&pointFlushEarly) {
			// A running timer may have been set for the longer of BatchDelay and IdleDelay, so shorten it if necessary.
			if at := o.env.Now().Add(delay); o.normal.batchTimer == 0 || at < o.normal.batchDeadline {
				o.cancelTimer(&o.normal.batchTimer)
				o.normal.batchTimer, o.normal.batchDeadline = o.env.SetTimer(delay, timerBatch, 0), at
			}
			return
		}
		delayExpired = false
		size, maxBytes := 0, o.cfg.BatchBytes
		if o.normal.pending.Len() > 1 {
			maxBytes = o.normal.pacer.Limit(o.env, o.cfg.Replicas, o.cfg.F, o.ProgressTimeout(), maxBytes)
		}
		if o.progress.timeouts.Failures() > 0 {
			maxBytes = min(maxBytes, backoff.FirstBatch)
		}
		maxRequests := min(o.normal.pending.Len(), o.cfg.BatchMax)
		if maxRequests > 1 && o.failpoints.Hit(&pointSplitBatch) {
			maxRequests /= 2
		}
		batch := make([]protocols.Request, 0, maxRequests)
		for len(batch) < maxRequests {
			r := o.nextRequest()
			if r == nil || len(batch) > 0 && size+requestBytes(r) > maxBytes {
				break
			}
			o.normal.pending.Remove(r.Key())
			if o.executionLayer.Done(r.Key()) || !o.executionLayer.MayPropose(r) {
				continue
			}
			o.normal.inFlight[r.Key()] = struct{}{}
			size += requestBytes(r)
			batch = append(batch, *r)
		}
		if len(batch) == 0 {
			return
		}
		o.normal.pacer.Sent(o.env.Now(), size)
		o.sendPrePrepare(batch)
	}
}

// sendPrePrepare proposes a batch for the next slot.
func (o *Orderer) sendPrePrepare(batch []protocols.Request) {
	o.normal.lastAssignedSlot++
	pp := &PrePrepare{View: o.view, Seq: o.normal.lastAssignedSlot, Digest: o.BatchDigest(batch), Requests: batch}
	s := o.log.at(pp.Seq)
	o.acceptProposal(s, pp.Digest, batch)
	s.voted = true
	s.markLogged(pp.Digest)
	o.logRecord(pp)
	o.multicastProposal(pp)
	o.advance(s)
}

// failpointDefersProposal reports whether a failpoint makes the primary postpone its proposal. The primary retries when
// a batch in flight is delivered or the next checkpoint becomes stable.
func (o *Orderer) failpointDefersProposal(inFlight int) bool {
	if o.failpoints == nil {
		return false
	}
	return inFlight > 0 && o.failpoints.Hit(&pointNarrowPipeline) ||
		o.normal.lastAssignedSlot >= o.lowWatermark+uint64(o.cfg.Interval) && o.failpoints.Hit(&pointSmallWindow)
}

// nextRequest returns the oldest pending request, or nil. After two consecutive views without progress, it returns only
// signed requests. A request whose MACs are invalid at the backups keeps its whole batch from preparing, so a client
// that plants one at every replica could stall every view. A signature is valid at all replicas, and waiting clients
// have retransmitted with signatures by then.
func (o *Orderer) nextRequest() *protocols.Request {
	if o.progress.timeouts.Failures() < 2 {
		return o.normal.pending.Oldest()
	}
	r, _ := o.normal.pending.OldestAwaited()
	return r
}

// acceptProposal makes d the slot's proposal in the current view.
func (o *Orderer) acceptProposal(s *slot, d protocols.Digest, batch []protocols.Request) {
	s.accepted, s.digest, s.batch, s.hasBody = true, d, batch, true
	s.heldProposal = nil
	s.acceptedAt, s.latencyValid = o.env.Now(), s.prepares.Len() == 0 && s.commits.Len() == 0
	if len(batch) > 0 {
		o.progress.rttMeter.NoteRequest(len(batch[0].Op))
	}
	s.keepBody(d, batch)
	o.notePrePrepared(s, d, o.voteView)
	o.normal.highestSlotInUse = max(o.normal.highestSlotInUse, s.seq)
	o.executionLayer.Accepted(s.seq, d, batch)
}

// notePrePrepared adds d to the set Q of pre-prepared digests. A slot keeps more than minQPerSlot digests only while
// its batches need no more memory than minQPerSlot full batches. Byzantine primaries thus cannot exhaust memory.
func (o *Orderer) notePrePrepared(s *slot, d protocols.Digest, view uint64) {
	s.addToQ(d, view, qCapacity(o.cfg.Window), minQPerSlot*o.cfg.BatchBytes)
}

// onPrePrepare handles PRE-PREPARE. A backup accepts the primary's proposal if it is for the current view, is between
// the watermarks, is the first for its slot and matches its digest. The proposal is held back until the shell reports
// all its requests as ready.
func (o *Orderer) onPrePrepare(from protocols.NodeID, m *PrePrepare, v protocols.Verdicts) {
	if m.View > o.view || m.View == o.view && !o.active && o.learner == nil {
		o.bufferForFutureView(from, m.View, m, v)
		return
	}
	if m.View != o.voteView || from != o.cfg.Primary(m.View) || from == o.cfg.Self ||
		!o.inWindow(m.Seq) || m.Seq <= o.viewChange.lastChosenSlot || !o.withinBatchLimits(m.Requests) {
		return
	}
	s := o.log.at(m.Seq)
	if !o.active && o.learner == nil {
		// This replica has left the view and no longer votes, but it still counts COMMITs. Keeping the batch saves a
		// fetch.
		if len(s.bodies) == 0 && o.BatchDigest(m.Requests) == m.Digest {
			s.keepDecidedBody(m.Digest, m.Requests)
			o.advance(s)
		}
		return
	}
	if s.accepted || s.heldProposal != nil {
		first := s.digest
		if s.heldProposal != nil {
			first = s.heldProposal.Digest
		}
		if first != m.Digest {
			o.env.Emit(protocols.Event{
				Kind: protocols.EventSuspect, View: m.View, Seq: m.Seq, Peer: from, Note: "two proposals for one slot",
			})
		}
		return
	}
	if o.BatchDigest(m.Requests) != m.Digest {
		o.env.Emit(protocols.Event{
			Kind: protocols.EventSuspect, View: m.View, Seq: m.Seq, Peer: from, Note: "digest does not match batch",
		})
		return
	}
	s.heldProposal = m
	s.acceptedAt = o.env.Now()
	o.normal.highestSlotInUse = max(o.normal.highestSlotInUse, m.Seq)
	s.invalidAuthIndexes.Clear()
	for i := range m.Requests {
		if !v.OK(i) {
			s.invalidAuthIndexes.Add(i)
		}
	}
	o.normal.heldProposals.add(m.Seq)
	o.tryAcceptHeldProposal(s)
	o.watchProgress()
	o.armResendTimer()
}

// tryAcceptHeldProposal accepts a held proposal if its requests are now ready, or if f+1 PREPAREs show that a correct
// replica found them ready. A replica that has left the view accepts nothing, because the VIEW-CHANGE that it has
// already sent would not report the vote.
func (o *Orderer) tryAcceptHeldProposal(s *slot) {
	m := s.heldProposal
	if m == nil || !o.active && o.learner == nil {
		return
	}
	if o.cfg.StrictReady || s.prepares.Count(m.Digest) < o.weakQuorum {
		for n := range m.Requests {
			if i := (s.lastUnreadyIndex + n) % len(m.Requests); !o.executionLayer.Ready(&m.Requests[i], !s.invalidAuthIndexes.Has(i)) {
				s.lastUnreadyIndex = i
				return
			}
		}
	}
	o.normal.heldProposals.count--
	o.acceptProposal(s, m.Digest, m.Requests)
	if o.learner == nil {
		s.markLogged(m.Digest)
		o.logRecord(m)
		o.sendPrepare(s)
	}
	o.advance(s)
}

// Recheck implements smr.Orderer.
func (o *Orderer) Recheck() {
	if o.normal.heldProposals.count == 0 {
		return
	}
	first, last := max(o.normal.heldProposals.firstSlot, o.lowWatermark+1), min(o.normal.heldProposals.lastSlot, o.lowWatermark+o.log.window)
	for seq, start := first, first; seq >= start && seq <= last; seq++ {
		s := o.log.peek(seq)
		if s != nil {
			o.tryAcceptHeldProposal(s)
		}
		if seq == first && (s == nil || s.heldProposal == nil) {
			first++
			o.normal.heldProposals.firstSlot = first
		}
	}
}

// sendPrepare sends PREPARE for the slot's proposal.
func (o *Orderer) sendPrepare(s *slot) {
	s.voted = true
	s.prepares.Add(int(o.cfg.Self), s.digest)
	o.env.Multicast(o.cfg.Replicas, &Prepare{View: o.voteView, Seq: s.seq, Digest: s.digest})
}

// onPrepare handles PREPARE. A PREPARE from the primary is ignored, because its proposal already counts as its vote.
func (o *Orderer) onPrepare(from protocols.NodeID, m *Prepare) {
	if m.View > o.view || m.View == o.view && !o.active {
		o.bufferForFutureView(from, m.View, m, protocols.Verdicts{})
		return
	}
	if m.View != o.voteView || !o.active || !o.inWindow(m.Seq) || from == o.cfg.Primary(m.View) {
		return
	}
	s := o.log.at(m.Seq)
	s.prepares.Add(int(from), m.Digest)
	o.noteSlotInUse(s)
	if s.heldProposal != nil {
		o.tryAcceptHeldProposal(s)
	}
	o.advance(s)
	o.armResendTimer()
}

// noteSlotInUse marks a slot as in use once f+1 replicas have voted in it. The threshold keeps Byzantine replicas from
// making this replica wait for a slot that was never proposed.
func (o *Orderer) noteSlotInUse(s *slot) {
	if s.prepares.Len() >= o.weakQuorum || s.commits.Len() >= o.weakQuorum {
		o.normal.highestSlotInUse = max(o.normal.highestSlotInUse, s.seq)
	}
}

// onCommit handles COMMIT. During a view change, the replica still counts the COMMITs of the view that it left.
func (o *Orderer) onCommit(from protocols.NodeID, m *Commit) {
	if m.View > o.view || m.View == o.view && !o.active && o.learner == nil {
		o.bufferForFutureView(from, m.View, m, protocols.Verdicts{})
		return
	}
	if m.View != o.voteView || !o.inWindow(m.Seq) {
		return
	}
	s := o.log.at(m.Seq)
	s.commits.Add(int(from), m.Digest)
	o.noteSlotInUse(s)
	o.advance(s)
	o.armResendTimer()
}

// advance moves a slot through its phases. The slot is prepared with the proposal and 2f matching PREPAREs, and
// committed with 2f+1 matching COMMITs.
func (o *Orderer) advance(s *slot) {
	if s.accepted && s.hasBody && s.voted && !s.prepared && o.active && s.prepares.Count(s.digest) >= o.quorum-1 {
		o.markPrepared(s)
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
		// A quorum committed a batch that this replica has not accepted.
		batch, ok := s.body(d)
		if !ok && s.heldProposal != nil && s.heldProposal.Digest == d {
			batch, ok = s.heldProposal.Requests, true
		}
		if !ok { // the proposal is probably in transit; otherwise onResendTimeout fetches it
			o.armResendTimer()
			return
		}
		if s.accepted && s.digest != d && s.hasBody {
			o.requeue(s.batch)
		}
		s.batch, s.hasBody = batch, true
		if !s.accepted {
			if s.heldProposal != nil {
				s.heldProposal = nil
				o.normal.heldProposals.count--
			}
			s.accepted, s.digest = true, d
		}
	}
	s.committed = true
	if s.digest != d {
		// This replica accepted a conflicting proposal from an equivocating primary, and must not vote twice.
		s.votedForOtherDigest = s.votedForOtherDigest || s.voted
		s.digest, s.voted = d, false
	}
	s.isDecided, s.decidedDigest, s.decidedView = true, d, o.voteView
	s.keepBody(d, s.batch)
	o.logBody(s, d, s.batch)
	if o.cfg.Log {
		o.env.LogLazily(&CommittedRecord{View: o.voteView, Seq: s.seq, Digest: d})
	}
	o.deliver()
}

// LastPrepared returns the highest slot that is delivered, or that other replicas may have committed with this replica's
// COMMIT. A slot that prepared in an earlier view no longer counts once a new view has begun without it.
func (o *Orderer) LastPrepared() uint64 {
	last := max(o.deliveredSlot, o.lowWatermark)
	o.log.each(o.lowWatermark, func(s *slot) {
		if s.hasPreparedEntry && (s.accepted || !o.active) {
			last = max(last, s.seq)
		}
	})
	return last
}

// markPrepared adds the slot's proposal to P, logs that, and counts this replica's COMMIT.
func (o *Orderer) markPrepared(s *slot) {
	s.prepared = true
	s.hasPreparedEntry, s.preparedEntry = true, Entry{Seq: s.seq, Digest: s.digest, View: o.voteView}
	o.logRecord(&PreparedRecord{View: o.voteView, Seq: s.seq, Digest: s.digest})
	s.commits.Add(int(o.cfg.Self), s.digest)
}

// voteLate casts the votes that this replica skipped because the slot was decided before its proposal was received or
// ready. If one of the original voters loses its disk, a lagging replica needs these votes for a quorum. They are safe:
// 2f+1 COMMITs in this view show that f+1 correct replicas prepared the proposal.
func (o *Orderer) voteLate(s *slot) {
	if !o.active || !s.committed || s.prepared || s.votedForOtherDigest || s.decidedView != o.voteView ||
		s.digest != s.decidedDigest {
		return
	}
	// A view orders nothing up to its starting checkpoint.
	if o.viewChange.newView != nil && s.seq <= o.viewChange.newView.Stable {
		return
	}
	if !s.voted {
		if o.isPrimary() {
			return
		}
		s.voted = true
		o.notePrePrepared(s, s.digest, o.voteView)
		s.markLogged(s.digest)
		o.logRecord(&PrePrepare{View: o.voteView, Seq: s.seq, Digest: s.digest, Requests: s.batch})
		s.prepares.Add(int(o.cfg.Self), s.digest)
	}
	o.markPrepared(s)
}

// requeue returns a proposal's requests to the queue after another batch won its slot. Otherwise a primary that lost
// the record of a proposal and reused its slot would treat these requests as in flight forever.
func (o *Orderer) requeue(batch []protocols.Request) {
	for i := range batch {
		r := &batch[i]
		delete(o.normal.inFlight, r.Key())
		if o.mayRequeue(r) {
			o.normal.pending.Add(r, o.env.Now())
		}
	}
}

// mayRequeue reports whether a request of an abandoned proposal may return to the queue. Under the option edge
// its authenticator may be incomplete or forged, so it must pass the same check as a REQUEST.
func (o *Orderer) mayRequeue(r *protocols.Request) bool {
	if o.executionLayer.Done(r.Key()) || !o.executionLayer.MayPropose(r) {
		return false
	}
	if !o.cfg.edge {
		return true
	}
	part := r.Part(o.env.Auth(), protocols.OuterPath(o.env.Path()))
	return o.env.Auth().VerifyPart(&part, int(o.cfg.Self), o.cfg.N)
}

// deliver hands decided slots to the shell, in order.
func (o *Orderer) deliver() {
	progress, waited := false, time.Duration(0)
	for {
		s := o.log.peek(o.deliveredSlot + 1)
		if s == nil || !s.committed || !o.inWindow(o.deliveredSlot+1) || o.catchUp.awaitingState {
			break
		}
		o.deliveredSlot++
		o.measureLatency(s)
		o.env.Emit(protocols.Event{Kind: protocols.EventCommitted, View: o.voteView, Seq: s.seq, Digest: s.digest})
		for i := range s.batch {
			k := s.batch[i].Key()
			o.normal.pending.Remove(k)
			delete(o.normal.inFlight, k)
			// Requests that were already executed do not count as progress; otherwise a primary could stay in charge by
			// replaying them.
			if !o.executionLayer.Done(k) {
				if !progress {
					progress, waited = true, o.timeWaitedFor(s)
				}
				o.progress.fairness.Served(o.env.Now(), k, len(s.batch[i].Op))
			}
		}
		if len(s.batch) == 0 && o.normal.pending.Awaited() == 0 {
			// A null request restarts the progress timeout only if no signed request is waiting.
			o.progress.waitingSince = o.env.Now()
		}
		o.resend.budget.Ordered(s.batch...)
		o.executionLayer.Deliver(s.seq, o.voteView, s.digest, s.batch)
		if s.seq%uint64(o.cfg.Interval) == 0 {
			o.executionLayer.CheckpointDue(s.seq)
		}
	}
	if progress {
		o.noteProgress(waited)
	}
	o.normal.lastAssignedSlot = max(o.normal.lastAssignedSlot, o.deliveredSlot)
	o.tryPropose()
	o.watchProgress()
}

// pruneDoneRequests removes the requests that no longer need ordering from the queue.
func (o *Orderer) pruneDoneRequests() {
	o.normal.pending.Each(func(r *protocols.Request) bool {
		if o.executionLayer.Done(r.Key()) {
			o.normal.pending.Remove(r.Key())
		}
		return true
	})
}
