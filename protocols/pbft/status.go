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
	// Requesting retransmissions.
	backoff                backoff.Interval
	timer                  protocols.TimerID
	deadline               protocols.Time
	lastStatusAt           protocols.Time // when the timer last caused a STATUS
	deliveredAtLastTimeout uint64         // Orderer.delivered when the timer last fired
	forced                 bool           // send STATUS even without a known gap; see forceStatus
	forcedSince            protocols.Time

	// Serving retransmissions.
	answeredAt  []protocols.Time   // per replica: when its STATUS was last answered
	budget      *budget.Budget     // limits the bytes that each peer can request
	viewChanges []viewChangeResend // per replica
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
		answeredAt:  slices.Repeat([]protocols.Time{longAgo}, n),
		viewChanges: make([]viewChangeResend, n),
	}
}

// maxResendSlots limits the slots whose votes are retransmitted in response to one STATUS.
const maxResendSlots = 64

// minResendPeriod returns OrdererConfig.Resend, raised if the network is slow.
func (o *Orderer) minResendPeriod() time.Duration {
	return max(o.cfg.Resend, resendRoundTrips*o.progress.meter.Trip())
}

// maxResendPeriod limits the backoff of retransmissions. It depends only on the round trip, which message loss does not
// raise, so a longer progress timeout always allows more attempts.
func (o *Orderer) maxResendPeriod() time.Duration {
	if o.cfg.ExternalTrigger { // the shell's timeout does not grow with ProgressTimeout
		return 4 * o.minResendPeriod()
	}
	return 16 * o.minResendPeriod()
}

// mayBeBehind reports whether this replica may be missing messages or state that other replicas have.
func (o *Orderer) mayBeBehind() bool {
	return !o.active || o.learner != nil || o.catchUp.awaitingState || o.catchUp.target.Seq > o.delivered ||
		o.normal.highestInUse > o.delivered || o.peers.delivered > o.delivered || o.catchUp.fetched.Seq > o.h ||
		o.resend.forced || o.normal.pending.Awaited() > 0 ||
		// The view's starting checkpoint is not yet stable here.
		o.viewChange.newView != nil && o.viewChange.newView.Stable > o.h
}

// forceStatus makes every resend timeout send STATUS until a full resend period has passed. One STATUS is not enough:
// peers ignore it if they answered recently, and in an idle cluster no other message would reveal a gap.
func (o *Orderer) forceStatus() {
	o.resend.forced, o.resend.forcedSince = true, o.env.Now()
	o.resetResend()
}

// resetResend resets the backoff of the resend timer, and shortens the running timer accordingly.
func (o *Orderer) resetResend() {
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

func (o *Orderer) armResend() {
	if o.resend.timer == 0 && o.mayBeBehind() {
		period := o.resendPeriod()
		if o.points.Hit(&pointResendEarly) {
			period /= 8
		}
		o.resend.timer, o.resend.deadline = o.env.SetTimer(period, timerResend, 0), o.env.Now().Add(period)
	}
}

// resendPeriod returns the delay until the next STATUS. It follows the typical wait for progress and backs off, but
// allows several attempts before the primary is suspected.
func (o *Orderer) resendPeriod() time.Duration {
	if o.resend.forced || o.learner != nil || o.catchUp.awaitingState {
		return o.minResendPeriod()
	}
	limit := max(o.minResendPeriod(), min(o.ProgressTimeout()/4, o.maxNetworkDelay(), o.maxResendPeriod()))
	// Usual includes the time lost in failed views, so cap it at the slot latency.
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
	return o.env.Now().Sub(s.acceptedAt) < queued+max(resendRoundTrips*o.progress.meter.Trip(), usual)
}

// onResendTimeout requests missing votes, batches and state if nothing was delivered during the last resend period.
func (o *Orderer) onResendTimeout() {
	if o.delivered == o.resend.deliveredAtLastTimeout {
		o.pruneDone()
	}
	if !o.mayBeBehind() {
		return
	}
	o.armResend()
	if o.delivered > o.resend.deliveredAtLastTimeout && o.active && o.learner == nil && !o.resend.forced &&
		!o.points.Hit(&pointStatusDespiteProgress) {
		o.resend.deliveredAtLastTimeout = o.delivered
		return
	}
	o.resend.deliveredAtLastTimeout = o.delivered
	defer o.progress.meter.Measure() // deferred so that ECHO does not delay STATUS
	if backoff.Congestion(o.env, o.cfg.Replicas, max(o.cfg.N-2, 0), o.env.Now().Sub(o.resend.lastStatusAt)) > 0 {
		return // the previous requests are still in the send queues
	}
	o.resend.lastStatusAt = o.env.Now()
	o.resend.forced = o.resend.forced && o.env.Now().Sub(o.resend.forcedSince) < o.cfg.Resend
	if o.learner != nil {
		o.learner.sendQueryStable(o)
	}
	if o.catchUp.target.Seq > o.delivered {
		if holders := o.checkpointHolders(o.catchUp.target.Seq, o.catchUp.target.Digest); len(holders) >= o.weak {
			o.shell.Behind(o.catchUp.target.Seq, o.catchUp.target.Digest, holders)
		}
	}
	o.fetchViewChanges()
	o.log.each(o.h, func(s *slot) {
		if !s.committed && s.seq <= o.delivered+maxResendSlots && !o.probablyInTransit(s, 0) {
			o.resendToUnprepared(s, o.cfg.Self)
		}
		d, missing := s.digest, s.accepted && !s.hasBody
		if lead, count := s.commits.Leader(); !s.committed && count >= o.quorum {
			d = lead
			_, have := s.body(d)
			missing = !have
		}
		if batch, have := s.body(s.digest); have && s.accepted && !s.hasBody { // withheld by pointRefetchBody
			o.attachBody(s, batch)
			o.voteChosen(s)
			return
		}
		if missing {
			s.fetching = false
			o.fetchBatch(s, d)
		}
	})
	o.sendStatus()
}

func (o *Orderer) status() *Status {
	m := &Status{
		View: o.view, Life: o.diskLoss.Life, Active: o.active && o.learner == nil, Stable: o.h, Delivered: o.delivered,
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
		o.peers.status[from] = *m
		o.peers.diskLoss[from].firstVoteView = max(o.peers.diskLoss[from].firstVoteView, m.Since)
	}
	o.stabiliseFetched()
	o.updatePeersDelivered()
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
	if o.env.Now().Sub(o.resend.answeredAt[from]) < o.cfg.Resend/2 {
		o.resend.budget.Refused(from)
		return
	}
	o.resend.answeredAt[from] = o.env.Now()
	if o.learner != nil {
		return
	}
	if m.Stable < o.h {
		o.env.Send(from, &Checkpoint{Seq: o.h, Digest: o.hDigest})
	}
	for _, c := range o.checkpoints.own {
		if c.Seq > m.Stable {
			o.env.Send(from, &Checkpoint{Seq: c.Seq, Digest: c.Digest})
		}
	}
	if m.Delivered < o.delivered && !(m.View < o.view) {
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
	if o.viewChange.own == nil || o.viewChange.own.View != o.view {
		return
	}
	r := &o.resend.viewChanges[to]
	if r.view != o.view {
		usual := min(2*o.progress.latency, o.maxNetworkDelay(), o.ProgressTimeout()/4)
		*r = viewChangeResend{view: o.view, sentAt: o.viewChange.leftAt, interval: max(o.minResendPeriod(), usual)}
	}
	if now := o.env.Now(); now.Sub(r.sentAt) >= r.interval+protocols.QueueDelay(o.env, to) {
		r.sentAt, r.interval = now, min(2*r.interval, o.ProgressTimeout(), o.maxResendPeriod())
		o.resend.budget.Send(to, o.viewChange.own, o.view, 0)
	}
}

// followLowerView handles a replica that has moved past the view in which f+1 replicas report being active. The replica
// starts counting the COMMITs of that lower view, but does not vote in it (decision 3).
func (o *Orderer) followLowerView() {
	if o.active || o.learner != nil {
		return
	}
	best := uint64(0)
	for i := range o.peers.status {
		c, count := &o.peers.status[i], 0
		if !c.Active || c.View <= max(o.voteView, best) || c.View >= o.view {
			continue
		}
		for j := range o.peers.status {
			if o.peers.status[j].Active && o.peers.status[j].View == c.View {
				count++
			}
		}
		if count >= o.weak {
			best = c.View
		}
	}
	if best > 0 {
		o.voteView = best
		o.log.each(o.h, func(s *slot) { s.clearVotes() })
		o.normal.held.count, o.viewChange.lastChosen = 0, 0
		o.forceStatus()
		o.armResend()
	}
}

// resendVotes retransmits this replica's proposals and votes for the slots that a peer has not delivered.
func (o *Orderer) resendVotes(to protocols.NodeID, m *Status) {
	// Delivered is untrusted input. The loop counts slots, so that it terminates even if sequence numbers overflow.
	low, queued := min(max(m.Delivered, o.h), o.h+uint64(o.cfg.Window)), protocols.QueueDelay(o.env, to)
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
		if o.active && seq > o.viewChange.lastChosen && s.voted && o.cfg.Primary(o.voteView) == o.cfg.Self &&
			s.hasBody && m.View <= o.voteView && !o.hasProposal(to, s) {
			bytesLeft -= batchBytes(s.batch)
			if !send(&PrePrepare{View: o.voteView, Seq: seq, Digest: s.digest, Requests: s.batch}) {
				return
			}
		} else if o.active && s.voted && o.cfg.Primary(o.voteView) != o.cfg.Self {
			if send(&Prepare{View: o.voteView, Seq: seq, Digest: s.digest}) {
				o.resendToUnprepared(s, to)
			}
		}
		if s.prepared {
			send(&Commit{View: o.voteView, Seq: seq, Digest: s.digest})
		}
	}
}

// resendToUnprepared retransmits a PREPARE to the replicas whose COMMIT the sender of a STATUS may need (decision 22).
func (o *Orderer) resendToUnprepared(s *slot, asker protocols.NodeID) {
	if s.seq > o.viewChange.lastChosen || !o.active || !s.voted || o.isPrimary() {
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
