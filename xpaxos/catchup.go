// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/consensus/backoff"
	"github.com/edgebft/edgebft/internal/consensus/budget"
	"github.com/edgebft/edgebft/protocols"
)

// catchUpState detects stalls and paces STATUS and its answers. It affects only liveness.
//
// Invariant: between events, the timer is set whenever mayBeBehind is true.
type catchUpState struct {
	timer                 protocols.TimerID
	progressCount         uint64           // incremented whenever the replica makes progress
	lastProgressCount     uint64           // progressCount when the timer last fired
	checksWithoutProgress uint             // consecutive checks without progress
	statusMessagesDue     int              // how many more STATUS messages to send even if no data seems to be missing
	lastStatusAt          protocols.Time   // when the timer last triggered STATUS
	lastSentAt            []protocols.Time // per replica: when allowCatchUp last allowed a message
}

// distantPast is a time so far in the past that every rate limit has expired.
const distantPast = protocols.Time(-1 << 62)

// mayBeBehind reports whether other replicas may have data that this replica lacks. This is always true for a passive
// replica, because the follower that replicates to it may be faulty and XPaxos has no heartbeat.
func (x *Replica) mayBeBehind() bool { return !x.active() || x.expectsData() }

// expectsData reports whether this replica is waiting for specific messages, or is required to send STATUS.
func (x *Replica) expectsData() bool {
	switch {
	case x.catchUp.statusMessagesDue > 0 || x.diskLoss.recovering() || len(x.views.futureSuspects) > 0:
		return true
	case x.active():
		return x.phase != running || x.log.lastPrepared > x.log.lastCommitted || len(x.normal.earlyPrepares) > 0 ||
			len(x.checkpoints.local) > 0 && x.checkpoints.local[0].committed
	}
	return x.checkpoints.highestProof.Seq > x.log.lastExecuted ||
		x.log.stable.Seq+uint64(len(x.log.slots)) > x.log.lastExecuted
}

// armStatusTimer schedules a check for stalls if the replica may be behind.
func (x *Replica) armStatusTimer() {
	if x.catchUp.timer == 0 && x.mayBeBehind() {
		x.catchUp.timer = x.env.SetTimer(x.statusPeriod(), timerStatus, 0)
	}
}

// statusPeriod returns the interval between checks for stalls. It adapts to the usual time between executions, backs
// off while there is no progress, and allows several attempts before a view times out.
func (x *Replica) statusPeriod() time.Duration {
	period := max(x.opt.resendInterval, 2*x.timing.roundTripMeter.Trip())
	if x.catchUp.statusMessagesDue == 0 && !x.diskLoss.recovering() && x.phase == running &&
		len(x.views.futureSuspects) == 0 {
		period = max(period, min(2*x.timing.adaptiveTimeout.Usual(), x.requestTimeout()/4))
	}
	if x.catchUp.checksWithoutProgress == 0 {
		return period
	}
	return backoff.Jitter(x.env.Rand(), period<<min(x.catchUp.checksWithoutProgress, 4))
}

// stillQueued reports whether a message sent to a peer at the given time is still in the host's send queue.
func (x *Replica) stillQueued(to protocols.NodeID, sent protocols.Time) bool {
	d := protocols.QueueDelay(x.env, to)
	return d > 0 && d >= x.env.Now().Sub(sent)
}

// entryInTransit reports whether the entry of a slot is probably still on its way to a passive replica. Lazy
// replication takes about as long as the slot took to be committed.
func (x *Replica) entryInTransit(to protocols.NodeID, s *slot) bool {
	if x.active() && x.env.Now().Sub(s.committedAt) < min(2*s.committedAt.Sub(s.preparedAt), x.requestTimeout()) {
		return true
	}
	return x.stillQueued(to, s.committedAt)
}

// onStatusTimeout requests missing data if the replica has made no progress since the last check.
func (x *Replica) onStatusTimeout() {
	if x.catchUp.lastProgressCount != x.catchUp.progressCount {
		x.catchUp.lastProgressCount, x.catchUp.checksWithoutProgress = x.catchUp.progressCount, 0
		if x.catchUp.statusMessagesDue == 0 && !x.diskLoss.recovering() {
			return
		}
	}
	if !x.mayBeBehind() {
		return
	}
	x.catchUp.checksWithoutProgress++
	if backoff.Congestion(x.env, x.cfg.Replicas, max(x.cfg.N-2, 0), x.env.Now().Sub(x.catchUp.lastStatusAt)) > 0 {
		return // the previous STATUS is still queued
	}
	x.catchUp.lastStatusAt = x.env.Now()
	s := x.status()
	if !x.expectsData() {
		if x.catchUp.checksWithoutProgress > 4 {
			x.send(x.group.Members[x.env.Rand().IntN(len(x.group.Members))], s)
		}
		return
	}
	defer x.timing.roundTripMeter.Measure() // deferred so that ECHO does not delay STATUS
	x.catchUp.statusMessagesDue = max(x.catchUp.statusMessagesDue-1, 0)
	switch {
	case x.active() && x.phase == running && x.catchUp.statusMessagesDue == 0 && len(x.views.futureSuspects) == 0:
		x.multicast(x.group.Members, s)
	default:
		x.multicast(x.cfg.Replicas, s)
	}
	x.fetchBatches()
	x.continueDiskRecovery(true)
	// The other replicas have pruned the missing entries.
	if !x.active() && x.checkpoints.highestProof.Seq > x.log.lastExecuted && x.catchUp.checksWithoutProgress > 1 {
		x.fetchState(&x.checkpoints.highestProof)
	}
	if c := x.viewChange; x.active() && c != nil && c.selection != nil {
		x.tryAdoptNewView()
	}
}

func (x *Replica) status() *Status {
	s := &Status{
		View: x.view, Stable: x.log.stable.Seq, Committed: x.log.lastCommitted, Prepared: x.log.lastPrepared,
		Forgot: x.diskLoss.recovering(),
	}
	if s.Forgot {
		s.Changes = x.missingRecalls()
	}
	if c := x.viewChange; c != nil && x.active() && x.phase == changingView {
		for i, m := range c.vcSet {
			if m == nil && c.ownVCFinal == nil {
				s.Changes = append(s.Changes, protocols.NodeID(i))
			}
		}
		for i, f := range c.vcFinals {
			if f == nil || c.mergedViewChanges != nil && c.confirms[i] == nil {
				s.Finals = append(s.Finals, x.group.Members[i])
			}
		}
		s.NewView = c.newView == nil
	}
	return s
}

// sendStatus sends STATUS to a replica that appears to be ahead.
func (x *Replica) sendStatus(peer protocols.NodeID) {
	if peer != x.env.Self() && peer.IsReplica() && x.allowCatchUp(peer) {
		x.send(peer, x.status())
	}
}

// allowCatchUp rate-limits catch-up traffic to a replica. It reports whether a message may be sent now.
func (x *Replica) allowCatchUp(peer protocols.NodeID) bool {
	now := x.env.Now()
	if x.wal.replaying || now.Sub(x.catchUp.lastSentAt[peer]) < x.opt.resendInterval/4 {
		return false
	}
	x.catchUp.lastSentAt[peer] = now
	return true
}

// maxCatchUpBytes bounds the batches in an answer to STATUS.
const maxCatchUpBytes = 1 << 20

// onStatus handles STATUS: it retransmits the messages that the sender lacks.
func (x *Replica) onStatus(from protocols.NodeID, m *Status) {
	x.notePeerView(from, m.View)
	if m.View > x.view {
		x.sendStatus(from)
		return
	}
	if !x.allowCatchUp(from) {
		x.budget.Refused(from)
		return
	}
	if m.View < x.view {
		x.sendSuspectChain(from, m.View)
	} else if m.Forgot && slices.Contains(m.Changes, x.env.Self()) {
		x.sendRecall(from)
	}
	if m.Stable < x.log.stable.Seq {
		x.sendBudgeted(from, &LazyCheckpoint{Proof: x.log.stable}, x.log.stable.Seq, 0)
	}
	if m.View < x.view || x.diskLoss.viewUnknown {
		return
	}
	if c := x.viewChange; c != nil && x.group.Has(from) && !x.stillQueued(from, c.sentAt) {
		self := x.env.Self()
		if slices.Contains(m.Changes, self) {
			x.sendBudgeted(from, x.withBatches(c.ownViewChange), x.view, 0)
		}
		if slices.Contains(m.Finals, self) && c.ownVCFinal != nil {
			x.sendBudgeted(from, x.vcFinalToSend(), x.view, 0)
			if c.ownConfirm != nil {
				x.sendBudgeted(from, c.ownConfirm, x.view, 0)
			}
		}
		if m.NewView && x.isPrimary() && x.phase != changingView && c.newView != nil {
			x.sendBudgeted(from, c.newView, x.view, 0)
		}
	}
	if !m.Forgot && x.group.Has(from) && slices.Contains(m.Changes, x.env.Self()) {
		x.joinViewChangeLate()
	}
	switch {
	case !x.group.Has(from):
		x.sendEntries(from, m.Committed)
	case x.active() && x.phase != changingView:
		x.retransmitVotes(from, m)
	}
}

// sendEntries sends the commit log above a slot.
func (x *Replica) sendEntries(to protocols.NodeID, above uint64) {
	// Reduce the size limit on a slow link. An answer of maxCatchUpBytes would occupy such a link and block commits for
	// minutes, although the receiver may lack only the first entry.
	l, size, limit := &Lazy{}, 0, maxCatchUpBytes/max(int(minTimeoutRoundTrips*x.timing.roundTripMeter.Trip()/x.opt.requestTimeout), 1)
	for seq := max(above, x.log.stable.Seq) + 1; size <= limit; seq++ {
		s := x.log.slotAt(seq)
		if s == nil || s.entry == nil || !x.log.hasBatch(s.entry.Digest) || x.active() && seq > x.log.lastCommitted ||
			x.entryInTransit(to, s) {
			break
		}
		batch := Batch{Requests: x.committedForm(x.log.requests(s.entry.Digest))}
		if !x.budget.Allow(to, budget.Item{Tag: TagLazy, A: s.entry.View, B: seq}, s.entry.Msgsize()+batch.Msgsize()) {
			break
		}
		l.Entries, l.Batches = append(l.Entries, *s.entry), append(l.Batches, batch)
		for i := range batch.Requests {
			size += len(batch.Requests[i].Op) + len(batch.Requests[i].Auth)
		}
	}
	if len(l.Entries) > 0 {
		x.send(to, l)
	}
}

// retransmitVotes resends the PREPAREs, COMMITs, PRECHKs and CHKPTs that another active replica may have missed.
func (x *Replica) retransmitVotes(to protocols.NodeID, m *Status) {
	size := 0
	first := max(min(m.Committed, x.log.lastPrepared), x.log.stable.Seq) + 1
	for seq := first; seq <= x.log.lastPrepared && size < maxCatchUpBytes; seq++ {
		s := x.log.slotAt(seq)
		if x.stillQueued(to, s.preparedAt) {
			break
		}
		if x.isPrimary() && seq > m.Prepared && seq > x.log.initialLogEnd {
			p := &Prepare{
				View: x.view, Seq: seq, Digest: s.digest, Primary: x.env.Self(), Signature: s.primarySig,
				Requests: x.log.requests(s.digest),
			}
			for i := range p.Requests {
				size += len(p.Requests[i].Op) + len(p.Requests[i].Auth)
			}
			if !x.sendBudgeted(to, x.opt.packIfEnabled(p), x.view, seq) {
				break
			}
		}
		if k := x.group.Followers.Index(x.env.Self()); k >= 0 && s.votes != nil && s.votes[k] != nil {
			size += 256
			x.sendBudgeted(to, s.votes[k], x.view, seq)
		}
	}
	self := x.group.Members.Index(x.env.Self())
	for i := range x.checkpoints.local {
		if k := &x.checkpoints.local[i]; k.committed && k.seq > m.Stable {
			x.send(to, &PreCheck{View: x.view, Seq: k.seq, Digest: k.digest})
			if t := x.checkpoints.votes[k.seq]; t != nil && t.signedVotes[self] != nil {
				x.send(to, t.signedVotes[self])
			}
		}
	}
}
