// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/consensus/backoff"
	"github.com/edgebft/edgebft/internal/consensus/budget"
	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/protocols"
)

// resendSlots bounds the slots whose votes are sent again on one STATUS.
const resendSlots = 64

// The resend period and the timeout are at least so many measured round trips.
const periodTrips, timeoutTrips = 2, 8

// onEcho handles ECHO, and restarts the timers if they were set for a slower network.
func (o *Orderer) onEcho(from protocols.NodeID, m *probe.Echo) {
	if !o.meter.OnEcho(from, m) {
		return
	}
	o.resetResend()
	if o.progressTimer != 0 { // it fires at once, and onProgressTimeout sets it for the rest
		o.cancel(&o.progressTimer)
		o.progressTimer = o.env.SetTimer(0, timerProgress, 0)
	}
	if o.vcTimer != 0 {
		o.cancel(&o.vcTimer)
		o.armNewView()
	}
}

// minResend returns the option Resend, raised for a slow network.
func (o *Orderer) minResend() time.Duration { return max(o.cfg.Resend, periodTrips*o.meter.Trip()) }

// maxResend bounds the backoff of retransmissions. It follows the round trip alone, which lost messages do not raise,
// so a longer timeout always leaves room for more attempts.
func (o *Orderer) maxResend() time.Duration {
	if o.cfg.ExternalTrigger { // its timeout does not grow with ProgressTimeout
		return 4 * o.minResend()
	}
	return 16 * o.minResend()
}

// watch keeps the progress timer running while this replica waits for something
// that the view should bring about. A primary watches too: when the others have
// left, or refuse what it proposes, it must leave as well.
func (o *Orderer) watch() {
	waits := o.active && o.learner == nil && !o.awaits && !o.cfg.ExternalTrigger &&
		(o.pending.Awaited() > 0 || o.highestKnown() > o.delivered)
	if !waits {
		o.waiting = false
		return
	}
	if !o.waiting {
		o.waiting = true
		o.waitingSince = o.env.Now()
	}
	if o.progressTimer == 0 {
		wait, arg := o.ProgressTimeout(), uint64(0)
		if o.timeouts.Failures() == 0 && o.points.Hit(&pointSuspectEarly) { // later ones back off as they must
			wait, arg = wait/2, early
		}
		o.progressTimer = o.env.SetTimer(wait, timerProgress, arg)
	}
}

// early marks a progress timer that runs for half the time-out.
const early = 1

// highestKnown is the highest slot for which this replica holds a proposal.
func (o *Orderer) highestKnown() uint64 {
	for seq := o.highest; seq > o.delivered; seq-- {
		if s := o.peekInWindow(seq); s != nil && (s.accepted || s.held != nil) {
			return seq
		}
	}
	return o.delivered
}

func (o *Orderer) peekInWindow(seq uint64) *slot {
	if !o.inWindow(seq) {
		return nil
	}
	return o.log.peek(seq)
}

// onProgressTimeout suspects the primary if nothing was delivered for the timeout
// while something was waiting, or if one request has waited Fairness
// times as long and a long queue does not explain that.
func (o *Orderer) onProgressTimeout(hasty bool) {
	o.forgetDone()
	o.watch()
	if !o.waiting {
		return
	}
	now, wait := o.env.Now(), o.ProgressTimeout()
	if hasty {
		wait /= 2
	}
	if o.isPrimary() && backoff.Congestion(o.env, o.cfg.Replicas, o.cfg.F, wait/8) > 0 && now.Sub(max(o.progressAt, o.entered)) < o.cfg.MaxTimeout {
		o.waitingSince = now // nobody can have answered what has not left; the backups watch this primary, too
	}
	deadline := o.waitingSince.Add(wait)
	if r, since := o.pending.OldestAwaited(); r != nil && o.cfg.Fairness > 0 {
		// Each primary has its own chance: the time under earlier ones does not count.
		since, limit := max(since, o.entered), wait*time.Duration(o.cfg.Fairness)
		if o.served.Unfair(now, now.Sub(since), limit, wait, o.cfg.BatchMax) || now.Sub(since) < limit {
			deadline = min(deadline, since.Add(limit))
		}
	}
	if now >= deadline {
		o.env.Emit(protocols.Event{Kind: protocols.EventSuspect, View: o.view, Peer: o.Primary(), Note: "no progress"})
		o.cancel(&o.progressTimer)
		o.startViewChange(o.view + 1)
		return
	}
	o.cancel(&o.progressTimer)
	o.progressTimer = o.env.SetTimer(deadline.Sub(now), timerProgress, 0)
}

// waited returns how long this replica has waited for the slot that it delivers now, since the last progress.
func (o *Orderer) waited(s *slot) time.Duration {
	since := max(s.acceptedAt, o.progressAt)
	if o.waiting {
		since = o.waitingSince
	}
	if o.recovering || since == 0 {
		return 0
	}
	return o.env.Now().Sub(since)
}

// noteProgress adapts the timeouts to a delivery of new requests.
func (o *Orderer) noteProgress(waited time.Duration) {
	now, before := o.env.Now(), o.ProgressTimeout()
	o.meter.NoteProgress()
	o.timeouts.Progress(now, min(waited, o.linkBound()))
	o.resetResend()
	if o.ProgressTimeout() < before { // the timer runs for the longer wait
		o.cancel(&o.progressTimer)
	}
	o.waitingSince, o.progressAt = now, now
}

// forgetDone drops what does not wait to be ordered any more.
func (o *Orderer) forgetDone() {
	o.pending.Each(func(r *protocols.Request) bool {
		if o.shell.Done(r.Key()) {
			o.pending.Remove(r.Key())
		}
		return true
	})
}

// unfinished reports whether this replica may lack something that others have.
func (o *Orderer) unfinished() bool {
	return !o.active || o.learner != nil || o.awaits || o.target.Seq > o.delivered || o.highest > o.delivered ||
		o.claimed > o.delivered || o.fetched.Seq > o.h || o.asking || o.pending.Awaited() > 0 ||
		o.newView != nil && o.newView.Stable > o.h // its checkpoint is not proven yet
}

// ask has STATUS sent at each tick until a whole resend period has passed. The others ignore one that comes too soon after their last
// answer, and in an idle cluster nothing else would tell this replica that it lacks something.
func (o *Orderer) ask() {
	o.asking, o.askingSince = true, o.env.Now()
	o.resetResend()
}

// resetResend ends the backoff of the resend timer, and a wait that it has lengthened.
func (o *Orderer) resetResend() {
	o.resends.Reset()
	if o.resendTimer == 0 || o.resendAt.Sub(o.env.Now()) <= o.cfg.Resend {
		return
	}
	if period := o.resendPeriod(); o.env.Now().Add(period) < o.resendAt { // never later, or frequent resets would stop it
		o.cancel(&o.resendTimer)
		o.resendTimer, o.resendAt = o.env.SetTimer(period, timerResend, 0), o.env.Now().Add(period)
	}
}

func (o *Orderer) armResend() {
	if o.resendTimer == 0 && o.unfinished() {
		period := o.resendPeriod()
		if o.points.Hit(&pointResendEarly) {
			period /= 8
		}
		o.resendTimer, o.resendAt = o.env.SetTimer(period, timerResend, 0), o.env.Now().Add(period)
	}
}

// resendPeriod returns the time until this replica next asks for what it lacks. The period follows the usual wait for
// progress and backs off, but leaves room for several attempts before the primary is suspected.
func (o *Orderer) resendPeriod() time.Duration {
	if o.asking || o.learner != nil || o.awaits {
		return o.minResend()
	}
	limit := max(o.minResend(), min(o.ProgressTimeout()/4, o.linkBound(), o.maxResend()))
	usual := min(o.timeouts.Usual(), o.latency) // the former counts failed views, too
	return o.resends.Next(o.env.Rand(), min(max(o.minResend(), 2*usual), limit), limit)
}

// linkBound returns how much of a wait the network can explain: a few times what the fastest recent slot took. The rest
// is due to lost messages or faulty nodes, and waiting longer for those would feed on itself.
func (o *Orderer) linkBound() time.Duration {
	if o.fastest == 0 {
		return o.cfg.MaxTimeout
	}
	return 8 * o.fastest
}

// timeSlot measures a slot that is being delivered.
func (o *Orderer) timeSlot(s *slot) {
	if s.acceptedAt == 0 || o.recovering {
		return
	}
	took := min(max(o.env.Now().Sub(s.acceptedAt), time.Microsecond), o.ProgressTimeout())
	o.latency += (took - o.latency) / 8
	if !s.timed {
		return
	}
	if o.fastest += o.fastest / 16; o.fastest == 0 || took < o.fastest {
		o.fastest = took
	}
}

// underWay reports whether the messages of a slot are probably still on their way to a peer: they are queued, which
// queued says, or the slot is younger than slots usually are when they are decided.
func (o *Orderer) underWay(s *slot, queued time.Duration) bool {
	return s.acceptedAt > 0 && o.env.Now().Sub(s.acceptedAt) < queued+max(periodTrips*o.meter.Trip(), min(2*o.latency, o.linkBound(), o.ProgressTimeout()/2, 2*o.maxResend()))
}

// onResend asks the others for what is missing if the last period brought nothing.
func (o *Orderer) onResend() {
	if o.delivered == o.lastTick {
		o.forgetDone()
	}
	if !o.unfinished() {
		return
	}
	o.armResend()
	if o.delivered > o.lastTick && o.active && o.learner == nil && !o.asking && !o.points.Hit(&pointAskAnyway) {
		o.lastTick = o.delivered
		return
	}
	o.lastTick = o.delivered
	defer o.meter.Measure() // its ECHO must not delay STATUS
	if backoff.Congestion(o.env, o.cfg.Replicas, max(o.cfg.N-2, 0), o.env.Now().Sub(o.askedAt)) > 0 {
		return // the last questions have not left yet
	}
	o.askedAt = o.env.Now()
	o.asking = o.asking && o.env.Now().Sub(o.askingSince) < o.cfg.Resend
	if o.learner != nil {
		o.learner.ask(o)
	}
	if o.target.Seq > o.delivered {
		if holders := o.holders(o.target.Seq, o.target.Digest); len(holders) >= o.weak {
			o.shell.Behind(o.target.Seq, o.target.Digest, holders)
		}
	}
	o.askForViewChanges()
	o.log.each(o.h, func(s *slot) {
		if !s.committed && s.seq <= o.delivered+resendSlots && !o.underWay(s, 0) {
			o.resendToUnprepared(s, o.cfg.Self)
		}
		d, missing := s.digest, s.accepted && !s.hasBody
		if lead, count := s.commits.Leader(); !s.committed && count >= o.quorum {
			d = lead
			_, have := s.body(d)
			missing = !have
		}
		if batch, have := s.body(s.digest); have && s.accepted && !s.hasBody { // pointRefetchBody
			o.haveBody(s, batch)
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
	m := &Status{View: o.view, Life: o.born.Life, Active: o.active && o.learner == nil, Stable: o.h, Delivered: o.delivered}
	if o.born.Done {
		m.Since = o.born.View
	}
	if m.Active && o.newView != nil {
		m.NewView = o.newViewSum
	}
	return m
}

func (o *Orderer) sendStatus() { o.env.Multicast(o.cfg.Replicas, o.status()) }

// onStatus handles STATUS: it sends again what the sender shows that it lacks. One
// answer per sender and half resend period bounds what a flood can cost.
func (o *Orderer) onStatus(from protocols.NodeID, m *Status) {
	if m.Life < o.lives[from].life { // under way since before its sender lost its disk
		return
	}
	if o.noteLife(from, m.Life) {
		o.claims[from] = *m
		o.lives[from].since = max(o.lives[from].since, m.Since)
	}
	o.prove()
	o.countClaims()
	o.joinViewChange()
	o.followLoner(from, m)
	o.watchViewChange()
	o.followCommits()
	if m.Active && o.offer(m.View) != nil {
		o.tryAccept()
	}
	o.fill(m, &o.lives[from])
	if o.learner != nil {
		o.learner.follow(o)
	}
	if o.env.Now().Sub(o.answered[from]) < o.cfg.Resend/2 {
		o.budget.Refused(from)
		return
	}
	o.answered[from] = o.env.Now()
	if o.learner != nil {
		return
	}
	if m.Stable < o.h {
		o.env.Send(from, &Checkpoint{Seq: o.h, Digest: o.hDigest})
	}
	for _, c := range o.own {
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
		o.repeatViewChange(from)
		if o.active && o.isPrimary() && o.newView != nil && o.newView.View == o.view {
			o.budget.Send(from, o.newView, o.view, 0)
		}
	case m.View == o.view && !o.active:
		o.repeatViewChange(from)
	}
	if o.voteView <= m.View || !m.Active {
		o.resendVotes(from, m)
	}
}

// repeatViewChange sends this replica's VIEW-CHANGE again to one that may lack it.
// The time between two doubles, like the wait for the NEW-VIEW: on a thin link the
// copies must not keep the NEW-VIEW back.
func (o *Orderer) repeatViewChange(to protocols.NodeID) {
	if o.myVC == nil || o.myVC.View != o.view {
		return
	}
	r := &o.repeats[to]
	if r.view != o.view {
		*r = repetition{view: o.view, at: o.left, wait: max(o.minResend(), min(2*o.latency, o.linkBound(), o.ProgressTimeout()/4))}
	}
	if now := o.env.Now(); now.Sub(r.at) >= r.wait+protocols.QueueDelay(o.env, to) {
		r.at, r.wait = now, min(2*r.wait, o.ProgressTimeout(), o.maxResend())
		o.budget.Send(to, o.myVC, o.view, 0)
	}
}

// followCommits lets a replica that left for a view which does not begin count the
// COMMITs of the lower view that f+1 replicas say they take part in: it overshot. It
// sends no vote there; what 2f+1 have decided stays decided.
func (o *Orderer) followCommits() {
	if o.active || o.learner != nil {
		return
	}
	best := uint64(0)
	for i := range o.claims {
		c, count := &o.claims[i], 0
		if !c.Active || c.View <= max(o.voteView, best) || c.View >= o.view {
			continue
		}
		for j := range o.claims {
			if o.claims[j].Active && o.claims[j].View == c.View {
				count++
			}
		}
		if count >= o.weak {
			best = c.View
		}
	}
	if best > 0 {
		o.voteView = best
		o.log.each(o.h, func(s *slot) { s.startView() })
		o.heldSlots, o.chosenTop = 0, 0
		o.ask()
		o.armResend()
	}
}

// countClaims finds the highest slot that f+1 replicas say they delivered: one of
// them is correct, so it can be reached.
func (o *Orderer) countClaims() {
	o.claimed = o.claimedBy(func(c *Status) uint64 { return c.Delivered })
	o.armResend()
}

// resendVotes sends this replica's part in the slots that the peer lacks.
func (o *Orderer) resendVotes(to protocols.NodeID, m *Status) {
	// The peer chooses Delivered. The loop counts slots, so that it also ends at the largest sequence numbers.
	low, queued := min(max(m.Delivered, o.h), o.h+uint64(o.cfg.Window)), protocols.QueueDelay(o.env, to)
	room := max(o.cfg.BatchBytes, 1<<16) // for the batches in one answer
	for seq := low + 1; seq-low <= resendSlots; seq++ {
		s := o.peekInWindow(seq)
		if s == nil || !s.accepted {
			continue
		}
		if o.underWay(s, queued) {
			continue
		}
		if room <= 0 {
			return
		}
		o.voteLate(s)
		send := func(m protocols.WireMessage) bool { return o.budget.Send(to, m, o.voteView, seq) }
		if o.active && seq > o.chosenTop && s.voted && o.cfg.Primary(o.voteView) == o.cfg.Self && s.hasBody &&
			m.View <= o.voteView && !o.hasProposal(to, s) {
			if room -= batchBytes(s.batch); !send(&PrePrepare{View: o.voteView, Seq: seq, Digest: s.digest, Requests: s.batch}) {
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

// resendToUnprepared repeats a PREPARE to the other replicas whose COMMIT the asking replica may need (decision 29).
func (o *Orderer) resendToUnprepared(s *slot, asker protocols.NodeID) {
	if s.seq > o.chosenTop || !o.active || !s.voted || o.isPrimary() {
		return
	}
	committed := s.commits.Voters(s.digest)
	for _, id := range o.cfg.Replicas {
		if id != o.cfg.Self && id != asker && !slices.Contains(committed, int(id)) && protocols.QueueDelay(o.env, id) < o.cfg.Resend {
			o.env.Send(id, &Prepare{View: o.voteView, Seq: s.seq, Digest: s.digest})
		}
	}
}

// hasProposal reports whether a peer has shown by its vote that it holds the proposal of a slot. A vote says nothing
// about a peer that has ever lost its disk.
func (o *Orderer) hasProposal(peer protocols.NodeID, s *slot) bool {
	return o.lives[peer].life == 0 && slices.Contains(s.prepares.Voters(s.digest), int(peer))
}

// fetchFrom is the most replicas that are asked for a batch at a time. One is asked first, since each answers with a copy.
const fetchFrom = 3

// fetchBatch asks a few replicas, other ones each time, for the body of a batch
// known by its digest only: those that committed it if there are any.
func (o *Orderer) fetchBatch(s *slot, d protocols.Digest) {
	if s.fetching {
		return
	}
	s.fetching, s.fetches = true, min(s.fetches+1, fetchFrom)
	o.armResend()
	holders := s.commits.Voters(d)
	if len(holders) == 0 {
		for i := range o.cfg.Replicas {
			holders = append(holders, i)
		}
	}
	r := o.env.Rand()
	for asked := 0; asked < min(int(s.fetches), fetchFrom) && len(holders) > 0; {
		i := r.IntN(len(holders))
		if to := protocols.NodeID(holders[i]); to != o.cfg.Self {
			o.env.Send(to, &FetchBatch{Digest: d})
			asked++
		}
		holders[i] = holders[len(holders)-1]
		holders = holders[:len(holders)-1]
	}
}

// onFetchBatch handles FETCH.
func (o *Orderer) onFetchBatch(from protocols.NodeID, m *FetchBatch) {
	done := false
	o.log.each(o.h, func(s *slot) {
		if done || m.Digest.IsZero() {
			return
		}
		batch, ok := s.body(m.Digest)
		if !ok && s.hasBody && s.digest == m.Digest {
			batch, ok = s.batch, true
		}
		if ok {
			done = true
			if o.budget.Allow(from, budget.Of(TagBatch, m.Digest), batchBytes(batch)) {
				o.env.Send(from, &Batch{Requests: batch})
			}
		}
	})
}

// onBatch takes the body of a batch that some slot waits for.
func (o *Orderer) onBatch(m *Batch) {
	if len(m.Requests) == 0 {
		return
	}
	digestRequests(o.env.Auth(), m.Requests)
	d := o.BatchDigest(m.Requests)
	o.log.each(o.h, func(s *slot) {
		lead, count := s.commits.Leader()
		switch {
		case s.accepted && !s.hasBody && s.digest == d:
			o.haveBody(s, m.Requests)
			o.voteChosen(s)
			o.advance(s)
		case !s.committed && lead == d && count >= o.quorum: // asked for by onResend
			s.keepDecided(d, m.Requests)
			o.advance(s)
		}
	})
	o.watch()
}

// logBody makes a fetched batch durable before anything rests on it.
func (o *Orderer) logBody(s *slot, d protocols.Digest, batch []protocols.Request) {
	if s.needsLog(d) {
		o.record(&BodyRecord{Seq: s.seq, Requests: batch})
	}
}

// keepDecided keeps the body of a batch that others decided.
func (s *slot) keepDecided(d protocols.Digest, batch []protocols.Request) {
	if _, ok := s.body(d); !ok {
		s.bodies = append(s.bodies, body{digest: d, batch: batch})
	}
}
