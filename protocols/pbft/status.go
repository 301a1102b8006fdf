// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/consensus/backoff"
	"github.com/edgebft/edgebft/internal/consensus/budget"
	"github.com/edgebft/edgebft/protocols"
)

// resendState paces this replica's STATUS messages and its answers to those of its peers. The timer is armed only if
// the replica may be behind, so an idle, up-to-date replica sends no STATUS of its own accord.
type resendState struct {
	// These fields schedule the STATUS messages with which this replica requests retransmissions.
	backoff                backoff.Interval
	timer                  protocols.TimerID
	deadline               protocols.Time
	lastStatusAt           protocols.Time // when the timer last caused a STATUS
	deliveredAtLastTimeout uint64         // Orderer.deliveredSlot when the timer last fired
	// statusForced makes the timer send STATUS even if no message is known to be missing; see forceStatus.
	statusForced   bool
	statusForcedAt protocols.Time

	// These fields limit the retransmissions to peers. The slices are indexed by replica.
	statusAnsweredAt   []protocols.Time
	budget             *budget.Budget // limits the bytes that each peer can request
	viewChangeBackoffs []viewChangeResend
}

// viewChangeResend is the backoff for retransmitting this replica's VIEW-CHANGE to one peer.
type viewChangeResend struct {
	view     uint64
	sentAt   protocols.Time
	interval time.Duration
}

func newResendState(n int) resendState {
	const longAgo = -1 << 62
	return resendState{
		statusAnsweredAt:   slices.Repeat([]protocols.Time{longAgo}, n),
		viewChangeBackoffs: make([]viewChangeResend, n),
	}
}

// maxResendSlots limits the slots whose votes are retransmitted in response to one STATUS.
const maxResendSlots = 64

// minResendPeriod returns OrdererConfig.Resend, raised if the network is slow.
func (o *Orderer) minResendPeriod() time.Duration {
	return max(o.cfg.Resend, minRoundTripsPerResend*o.progress.rttMeter.Trip())
}

// maxResendPeriod returns the longest interval between retransmissions. It depends on the round trip rather than on the
// progress timeout, because message loss raises only the latter. A lossy network thus gets more retransmissions per
// timeout.
func (o *Orderer) maxResendPeriod() time.Duration {
	if o.cfg.ExternalTrigger {
		// The shell triggers view changes with a timeout of its own, which does not grow with ProgressTimeout. Use a
		// lower limit, so that retransmissions happen before that timeout expires.
		return 4 * o.minResendPeriod()
	}
	return 16 * o.minResendPeriod()
}

// mayBeBehind reports whether this replica may be missing messages or state that other replicas have.
func (o *Orderer) mayBeBehind() bool {
	return !o.active || o.learner != nil || o.catchUp.awaitingState ||
		o.catchUp.targetCheckpoint.Seq > o.deliveredSlot ||
		o.normal.highestSlotInUse > o.deliveredSlot || o.peers.deliveredSlot > o.deliveredSlot ||
		o.catchUp.fetchedCheckpoint.Seq > o.lowWatermark ||
		o.resend.statusForced || o.normal.pending.Awaited() > 0 ||
		// The view's starting checkpoint is not yet stable here.
		o.viewChange.newView != nil && o.viewChange.newView.Stable > o.lowWatermark
}

// forceStatus makes every resend timeout send STATUS until a full resend period has passed. One STATUS is not enough:
// peers ignore it if they answered recently, and in an idle cluster no other message would reveal a gap.
func (o *Orderer) forceStatus() {
	o.resend.statusForced, o.resend.statusForcedAt = true, o.env.Now()
	o.resetResendBackoff()
}

// resetResendBackoff resets the backoff of the resend timer, and shortens the running timer accordingly.
func (o *Orderer) resetResendBackoff() {
	o.resend.backoff.Reset()
	if o.resend.timer == 0 || o.resend.deadline.Sub(o.env.Now()) <= o.cfg.Resend {
		return
	}
	// Never postpone the timer, or frequent resets would keep it from firing.
	if period := o.resendPeriod(); o.env.Now().Add(period) < o.resend.deadline {
		o.cancelTimer(&o.resend.timer)
		o.resend.timer, o.resend.deadline = o.env.SetTimer(period, timerResend, 0), o.env.Now().Add(period)
	}
}

func (o *Orderer) armResendTimer() {
	if o.resend.timer == 0 && o.mayBeBehind() {
		period := o.resendPeriod()
		if o.failpoints.Hit(&pointResendEarly) {
			period /= 8
		}
		o.resend.timer, o.resend.deadline = o.env.SetTimer(period, timerResend, 0), o.env.Now().Add(period)
	}
}

// resendPeriod returns the delay until the next STATUS. It follows the typical wait for progress and backs off, but
// allows several attempts before the primary is suspected.
func (o *Orderer) resendPeriod() time.Duration {
	if o.resend.statusForced || o.learner != nil || o.catchUp.awaitingState {
		return o.minResendPeriod()
	}
	limit := max(o.minResendPeriod(), min(o.ProgressTimeout()/4, o.maxNetworkDelay(), o.maxResendPeriod()))
	// Estimate the normal wait for progress. timeouts.Usual may overstate it by the time lost in failed views, so cap
	// it at the measured latency of a slot.
	usual := min(o.progress.timeouts.Usual(), o.progress.latency)
	return o.resend.backoff.Next(o.env.Rand(), min(max(o.minResendPeriod(), 2*usual), limit), limit)
}

// probablyInTransit reports whether a slot's messages are probably still travelling to a peer: the slot is younger than
// the send queue's delay plus the time that a slot usually needs to commit.
func (o *Orderer) probablyInTransit(s *slot, queued time.Duration) bool {
	if s.acceptedAt <= 0 {
		return false
	}
	usual := min(2*o.progress.latency, o.maxNetworkDelay(), o.ProgressTimeout()/2, 2*o.maxResendPeriod())
	return o.env.Now().Sub(s.acceptedAt) < queued+max(minRoundTripsPerResend*o.progress.rttMeter.Trip(), usual)
}

// onResendTimeout requests missing votes, batches and state if nothing was delivered during the last resend period.
func (o *Orderer) onResendTimeout() {
	if o.deliveredSlot == o.resend.deliveredAtLastTimeout {
		o.pruneDoneRequests()
	}
	if !o.mayBeBehind() {
		return
	}
	o.armResendTimer()
	if o.deliveredSlot > o.resend.deliveredAtLastTimeout && o.active && o.learner == nil && !o.resend.statusForced &&
		!o.failpoints.Hit(&pointStatusDespiteProgress) {
		o.resend.deliveredAtLastTimeout = o.deliveredSlot
		return
	}
	o.resend.deliveredAtLastTimeout = o.deliveredSlot
	defer o.progress.rttMeter.Measure() // deferred so that ECHO does not delay STATUS
	if backoff.Congestion(o.env, o.cfg.Replicas, max(o.cfg.N-2, 0), o.env.Now().Sub(o.resend.lastStatusAt)) > 0 {
		return // the previous requests are still in the send queues
	}
	o.resend.lastStatusAt = o.env.Now()
	o.resend.statusForced = o.resend.statusForced && o.env.Now().Sub(o.resend.statusForcedAt) < o.cfg.Resend
	if o.learner != nil {
		o.learner.sendQueryStable(o)
	}
	if o.catchUp.targetCheckpoint.Seq > o.deliveredSlot {
		if holders := o.checkpointHolders(o.catchUp.targetCheckpoint.Seq, o.catchUp.targetCheckpoint.Digest); len(holders) >= o.weakQuorum {
			o.executionLayer.Behind(o.catchUp.targetCheckpoint.Seq, o.catchUp.targetCheckpoint.Digest, holders)
		}
	}
	o.fetchViewChanges()
	o.log.each(o.lowWatermark, func(s *slot) {
		if !s.committed && s.seq <= o.deliveredSlot+maxResendSlots && !o.probablyInTransit(s, 0) {
			o.resendPrepareToUnprepared(s, o.cfg.Self)
		}
		d, missing := s.digest, s.accepted && !s.hasBody
		if lead, count := s.commits.Leader(); !s.committed && count >= o.quorum {
			d = lead
			_, have := s.body(d)
			missing = !have
		}
		if batch, have := s.body(s.digest); have && s.accepted && !s.hasBody {
			// This replica had the batch all along: the failpoint pointRefetchBody made applyChosenSlots treat it as
			// missing.
			o.attachBody(s, batch)
			o.voteForChosenSlot(s)
			return
		}
		if missing {
			s.fetchingBatch = false
			o.fetchBatch(s, d)
		}
	})
	o.sendStatus()
}

func (o *Orderer) status() *Status {
	m := &Status{
		View: o.view, Life: o.diskLoss.Life, Active: o.active &&
			o.learner == nil, Stable: o.lowWatermark, Delivered: o.deliveredSlot,
	}
	if o.diskLoss.Done {
		m.Since = o.diskLoss.View
	}
	if m.Active && o.viewChange.newView != nil {
		m.NewView = o.viewChange.newViewDigest
	}
	return m
}

func (o *Orderer) sendStatus() { o.env.Multicast(o.cfg.Replicas, o.status()) }

// onStatus handles STATUS. It records the sender's position and retransmits the messages that the sender is missing.
// Each sender gets at most one answer per half resend period, which bounds the cost of a flood.
func (o *Orderer) onStatus(from protocols.NodeID, m *Status) {
	if m.Life < o.peers.diskLoss[from].incarnation { // sent before the sender lost its disk
		return
	}
	if o.noteIncarnation(from, m.Life) {
		o.peers.latestStatus[from] = *m
		if o.awaited.overdue {
			o.awaited.reporters.Add(int(from))
		}
		o.peers.diskLoss[from].firstVoteView = max(o.peers.diskLoss[from].firstVoteView, m.Since)
	}
	o.stabiliseFetchedState()
	o.updateSlotDeliveredByPeers()
	o.joinViewChange()
	o.followIsolatedPeer(from, m)
	o.watchViewChange()
	o.followLowerView()
	if m.Active && o.unverifiedNewView(m.View) != nil {
		o.tryAcceptNewViews()
	}
	o.proposeNullRequests(m, &o.peers.diskLoss[from])
	if o.learner != nil {
		o.learner.onStatus(o)
	}
	if o.env.Now().Sub(o.resend.statusAnsweredAt[from]) < o.cfg.Resend/2 {
		o.resend.budget.Refused(from)
		return
	}
	o.resend.statusAnsweredAt[from] = o.env.Now()
	if o.learner != nil {
		return
	}
	if m.Stable < o.lowWatermark {
		o.env.Send(from, &Checkpoint{Seq: o.lowWatermark, Digest: o.stableDigest})
	}
	for _, c := range o.checkpoints.ownEntries {
		if c.Seq > m.Stable {
			o.env.Send(from, &Checkpoint{Seq: c.Seq, Digest: c.Digest})
		}
	}
	if m.Delivered < o.deliveredSlot && !(m.View < o.view) {
		o.env.Send(from, o.status())
	}
	switch {
	case m.View < o.view || m.View == o.view && !m.Active && o.active:
		o.env.Send(from, o.status())
		o.resendViewChange(from)
		if o.active && o.isPrimary() && o.viewChange.newView != nil && o.viewChange.newView.View == o.view {
			o.resend.budget.Send(from, o.viewChange.newView, o.view, 0)
		}
	case m.View == o.view && !o.active:
		o.resendViewChange(from)
	}
	if o.voteView <= m.View || !m.Active {
		o.resendVotes(from, m)
	}
}

// resendViewChange retransmits this replica's VIEW-CHANGE to a peer that may be missing it. The interval doubles, like
// the NEW-VIEW timeout, so that the copies do not delay the NEW-VIEW on a slow link.
func (o *Orderer) resendViewChange(to protocols.NodeID) {
	if o.viewChange.ownMessage == nil || o.viewChange.ownMessage.View != o.view {
		return
	}
	r := &o.resend.viewChangeBackoffs[to]
	if r.view != o.view {
		usual := min(2*o.progress.latency, o.maxNetworkDelay(), o.ProgressTimeout()/4)
		*r = viewChangeResend{view: o.view, sentAt: o.viewChange.leftAt, interval: max(o.minResendPeriod(), usual)}
	}
	if now := o.env.Now(); now.Sub(r.sentAt) >= r.interval+protocols.QueueDelay(o.env, to) {
		r.sentAt, r.interval = now, min(2*r.interval, o.ProgressTimeout(), o.maxResendPeriod())
		o.resend.budget.Send(to, o.viewChange.ownMessage, o.view, 0)
	}
}

// followLowerView handles a replica that has moved past the view in which f+1 replicas report being active. The replica
// starts counting the COMMITs of that lower view, but does not vote in it (see decision 3 in doc.go).
func (o *Orderer) followLowerView() {
	if o.active || o.learner != nil {
		return
	}
	best := uint64(0)
	for i := range o.peers.latestStatus {
		c, count := &o.peers.latestStatus[i], 0
		if !c.Active || c.View <= max(o.voteView, best) || c.View >= o.view {
			continue
		}
		for j := range o.peers.latestStatus {
			if o.peers.latestStatus[j].Active && o.peers.latestStatus[j].View == c.View {
				count++
			}
		}
		if count >= o.weakQuorum {
			best = c.View
		}
	}
	if best > 0 {
		o.voteView = best
		o.log.each(o.lowWatermark, func(s *slot) { s.clearVotes() })
		o.normal.heldProposals.count, o.viewChange.lastChosenSlot = 0, 0
		o.forceStatus()
		o.armResendTimer()
	}
}

// resendVotes retransmits this replica's proposals and votes for the slots that a peer has not delivered.
func (o *Orderer) resendVotes(to protocols.NodeID, m *Status) {
	// Delivered is untrusted input. The loop counts slots, so that it terminates even if sequence numbers overflow.
	low, queued := min(max(m.Delivered, o.lowWatermark), o.lowWatermark+uint64(o.cfg.Window)), protocols.QueueDelay(o.env, to)
	bytesLeft := max(o.cfg.BatchBytes, 1<<16) // limit on the batches in one answer
	for seq := low + 1; seq-low <= maxResendSlots; seq++ {
		s := o.peekInWindow(seq)
		if s == nil || !s.accepted {
			continue
		}
		if o.probablyInTransit(s, queued) {
			continue
		}
		if bytesLeft <= 0 {
			return
		}
		o.voteLate(s)
		send := func(m protocols.WireMessage) bool { return o.resend.budget.Send(to, m, o.voteView, seq) }
		if o.active && seq > o.viewChange.lastChosenSlot && s.voted && o.cfg.Primary(o.voteView) == o.cfg.Self &&
			s.hasBody && m.View <= o.voteView && !o.hasProposal(to, s) {
			bytesLeft -= batchBytes(s.batch)
			if !send(o.proposalFor(to, &PrePrepare{View: o.voteView, Seq: seq, Digest: s.digest, Requests: s.batch})) {
				return
			}
		} else if o.active && s.voted && o.cfg.Primary(o.voteView) != o.cfg.Self {
			if send(&Prepare{View: o.voteView, Seq: seq, Digest: s.digest}) {
				o.resendPrepareToUnprepared(s, to)
			}
		}
		if s.prepared {
			send(&Commit{View: o.voteView, Seq: seq, Digest: s.digest})
		}
	}
}

// resendPrepareToUnprepared retransmits this replica's PREPARE to the replicas that have not sent COMMIT for the slot.
// The sender of a STATUS may need their COMMITs for a quorum (see decision 22 in doc.go).
func (o *Orderer) resendPrepareToUnprepared(s *slot, asker protocols.NodeID) {
	if s.seq > o.viewChange.lastChosenSlot || !o.active || !s.voted || o.isPrimary() {
		return
	}
	committed := s.commits.Voters(s.digest)
	for _, id := range o.cfg.Replicas {
		if id != o.cfg.Self && id != asker && !slices.Contains(committed, int(id)) &&
			protocols.QueueDelay(o.env, id) < o.cfg.Resend {
			o.env.Send(id, &Prepare{View: o.voteView, Seq: s.seq, Digest: s.digest})
		}
	}
}

// hasProposal reports whether a peer's PREPARE shows that it holds the slot's proposal. It returns false for a peer
// that has ever lost its disk, because the proposal may have been lost too.
func (o *Orderer) hasProposal(peer protocols.NodeID, s *slot) bool {
	return o.peers.diskLoss[peer].incarnation == 0 && slices.Contains(s.prepares.Voters(s.digest), int(peer))
}
