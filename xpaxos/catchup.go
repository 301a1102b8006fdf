// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/consensus/backoff"
	"github.com/edgebft/edgebft/internal/consensus/budget"
	"github.com/edgebft/edgebft/protocols"
)

// wants reports whether this replica lacks something that others may have. One that is not
// active never knows: the follower that serves it may be faulty, and the paper has no sign of
// life.
func (x *Replica) wants() bool { return !x.active() || x.lacks() }

// lacks reports whether this replica knows that something is missing.
func (x *Replica) lacks() bool {
	switch {
	case x.statusLeft > 0 || x.lost.partly() || len(x.future) > 0:
		return true
	case x.active():
		return x.phase != running || x.prepared > x.committed || len(x.early) > 0 || len(x.marks) > 0 && x.marks[0].settled
	}
	return x.target.Seq > x.executed || x.base.Seq+uint64(len(x.log)) > x.executed
}

// wake has this replica look around in a while if it lacks something.
func (x *Replica) wake() {
	if x.wakeTimer == 0 && x.wants() {
		x.wakeTimer = x.env.SetTimer(x.wakePeriod(), timerWake, 0)
	}
}

// wakePeriod follows the usual wait for progress, and backs off while nothing arrives. It leaves room for several
// attempts before a view ends.
func (x *Replica) wakePeriod() time.Duration {
	period := max(x.opt.resend, 2*x.meter.Trip())
	if x.statusLeft == 0 && !x.lost.partly() && x.phase == running && len(x.future) == 0 {
		period = max(period, min(2*x.timeouts.Usual(), x.requestTimeout()/4))
	}
	if x.quiet == 0 {
		return period
	}
	return backoff.Jitter(x.env.Rand(), period<<min(x.quiet, 4))
}

// queued reports whether what this replica sent to a peer at a given time has not left the host yet.
func (x *Replica) queued(to protocols.NodeID, sent protocols.Time) bool {
	d := protocols.QueueDelay(x.env, to)
	return d > 0 && d >= x.env.Now().Sub(sent)
}

// underWay reports whether the entry of a slot is probably still on its way to a passive replica. Lazy replication
// takes about as long as the slot took to be committed.
func (x *Replica) underWay(to protocols.NodeID, s *slot) bool {
	if x.active() && x.env.Now().Sub(s.enteredAt) < min(2*s.enteredAt.Sub(s.sentAt), x.requestTimeout()) {
		return true
	}
	return x.queued(to, s.enteredAt)
}

// onWake asks for what is missing if nothing has come by itself.
func (x *Replica) onWake() {
	if x.heard != x.news {
		x.heard, x.quiet = x.news, 0
		if x.statusLeft == 0 && !x.lost.partly() {
			return
		}
	}
	if !x.wants() {
		return
	}
	x.quiet++
	if backoff.Congestion(x.env, x.cfg.Replicas, max(x.cfg.N-2, 0), x.env.Now().Sub(x.statusAt)) > 0 {
		return // the last questions have not left yet
	}
	x.statusAt = x.env.Now()
	s := x.status()
	if !x.lacks() {
		if x.quiet > 4 {
			x.send(x.group.Members[x.env.Rand().IntN(len(x.group.Members))], s)
		}
		return
	}
	defer x.meter.Measure() // its ECHO must not delay STATUS
	x.statusLeft = max(x.statusLeft-1, 0)
	switch {
	case x.active() && x.phase == running && x.statusLeft == 0 && len(x.future) == 0:
		x.multicast(x.group.Members, s)
	default:
		x.multicast(x.cfg.Replicas, s)
	}
	x.fetch()
	x.regain(true)
	if !x.active() && x.target.Seq > x.executed && x.quiet > 1 { // the entries are gone
		x.fetchState(&x.target)
	}
	if c := x.change; x.active() && c != nil && c.choice != nil {
		x.tryAdopt()
	}
}

func (x *Replica) status() *Status {
	s := &Status{View: x.view, Stable: x.base.Seq, Committed: x.committed, Prepared: x.prepared, Forgot: x.lost.partly()}
	if s.Forgot {
		s.Changes = x.untold()
	}
	if c := x.change; c != nil && x.active() && x.phase == changing {
		for i, m := range c.set {
			if m == nil && c.final == nil {
				s.Changes = append(s.Changes, protocols.NodeID(i))
			}
		}
		for i, f := range c.finals {
			if f == nil || c.union != nil && c.confirms[i] == nil {
				s.Finals = append(s.Finals, x.group.Members[i])
			}
		}
		s.NewView = c.newView == nil
	}
	return s
}

// ask sends STATUS to a replica that seems to know more.
func (x *Replica) ask(who protocols.NodeID) {
	if who != x.env.Self() && who.IsReplica() && x.mayTell(who) {
		x.send(who, x.status())
	}
}

// mayTell bounds what one replica is told because it asks or lags behind.
func (x *Replica) mayTell(who protocols.NodeID) bool {
	now := x.env.Now()
	if x.replaying || now.Sub(x.answered[who]) < x.opt.resend/4 {
		return false
	}
	x.answered[who] = now
	return true
}

// tellChain tells a replica that stands in an older view how this one was reached.
func (x *Replica) tellChain(who protocols.NodeID, view uint64) {
	if view < x.view && x.mayTell(who) {
		x.sendChain(who, view)
	}
}

// sendChain sends the SUSPECTs of all views from one on, or from the first that is known, to which a
// proof then leads.
func (x *Replica) sendChain(who protocols.NodeID, view uint64) {
	m := &Chain{}
	i := slices.IndexFunc(x.chain, func(s Suspect) bool { return s.View >= view })
	if x.start.View > view {
		m.Proof = x.start
	}
	if i >= 0 {
		m.Suspects = slices.Clone(x.chain[i:])
	}
	if m.Proof.Seq > 0 || len(m.Suspects) > 0 {
		x.serve(who, m, x.view, 0)
	}
}

// onChain handles what leads to a later view. Views are entered one by one, or skipped
// because all active replicas of a later one have signed something together.
func (x *Replica) onChain(m *Chain) {
	if m.Proof.Seq > 0 {
		x.onLazyCheckpoint(&m.Proof)
	}
	for i := range m.Suspects {
		s := &m.Suspects[i]
		if s.View >= x.view && s.View-x.view <= maxFuture && x.future[s.View] == nil && x.groups.At(s.View).Has(s.Replica) {
			x.future[s.View] = s
		}
	}
	x.follow()
}

// jump goes to a view that is proven to have been active.
func (x *Replica) jump(p *Proof) {
	x.view, x.chain, x.start, x.group = p.View, nil, *p, x.groups.At(p.View)
	for v := range x.future {
		if v < x.view {
			delete(x.future, v)
		}
	}
	x.phase, x.change, x.lost.told = running, nil, nil
	clear(x.tallies)
	clear(x.early)
	x.record(&ViewRecord{View: x.view, Proof: *p})
	x.env.Emit(protocols.Event{Kind: protocols.EventViewChange, View: x.view, Peer: x.group.Primary, Note: x.role()})
	x.news++
	if x.active() { // it has signed that state, and does not know of it
		x.suspect("lost its part in the view", protocols.Nobody)
	}
	x.follow()
	x.release()
}

// lazyBytes bounds the batches in an answer to STATUS.
const lazyBytes = 1 << 20

// onStatus handles STATUS: it sends again what the sender lacks.
func (x *Replica) onStatus(from protocols.NodeID, m *Status) {
	x.meet(from, m.View)
	if m.View > x.view {
		x.ask(from)
		return
	}
	if !x.mayTell(from) {
		x.budget.Refused(from)
		return
	}
	if m.View < x.view {
		x.sendChain(from, m.View)
	} else if m.Forgot && slices.Contains(m.Changes, x.env.Self()) {
		x.recall(from)
	}
	if m.Stable < x.base.Seq {
		x.serve(from, &LazyCheckpoint{Proof: x.base}, x.base.Seq, 0)
	}
	if m.View < x.view || x.lost.up {
		return
	}
	if c := x.change; c != nil && x.group.Has(from) && !x.queued(from, c.sentAt) {
		self := x.env.Self()
		if slices.Contains(m.Changes, self) {
			x.serve(from, x.withBatches(c.own), x.view, 0)
		}
		if slices.Contains(m.Finals, self) && c.final != nil {
			x.serve(from, c.final, x.view, 0)
			if c.said != nil {
				x.serve(from, c.said, x.view, 0)
			}
		}
		if m.NewView && x.leads() && x.phase != changing && c.newView != nil {
			x.serve(from, c.newView, x.view, 0)
		}
	}
	switch {
	case !x.group.Has(from):
		x.sendEntries(from, m.Committed)
	case x.active() && x.phase != changing:
		x.sendVotes(from, m)
	}
}

// sendEntries sends the commit log above a slot.
func (x *Replica) sendEntries(to protocols.NodeID, above uint64) {
	// On a thin link a full answer would block the commits for minutes, and its receiver may lack only the first entry.
	l, size, limit := &Lazy{}, 0, lazyBytes/max(int(timeoutTrips*x.meter.Trip()/x.opt.request), 1)
	for seq := max(above, x.base.Seq) + 1; size <= limit; seq++ {
		s := x.at(seq)
		if s == nil || s.entry == nil || !x.have(s.entry.Digest) || x.active() && seq > x.committed || x.underWay(to, s) {
			break
		}
		batch := Batch{Requests: x.requests(s.entry.Digest)}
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

// sendVotes sends an active replica PREPAREs, COMMITs and states again that it may have missed.
func (x *Replica) sendVotes(to protocols.NodeID, m *Status) {
	size := 0
	for seq := max(min(m.Committed, x.prepared), x.base.Seq) + 1; seq <= x.prepared && size < lazyBytes; seq++ {
		s := x.at(seq)
		if x.queued(to, s.sentAt) {
			break
		}
		if x.leads() && seq > m.Prepared && seq > x.resumed {
			p := &Prepare{View: x.view, Seq: seq, Digest: s.digest, Primary: x.env.Self(), Signature: s.proposal, Requests: x.requests(s.digest)}
			for i := range p.Requests {
				size += len(p.Requests[i].Op) + len(p.Requests[i].Auth)
			}
			if !x.serve(to, p, x.view, seq) {
				break
			}
		}
		if k := x.group.Followers.Index(x.env.Self()); k >= 0 && s.votes != nil && s.votes[k] != nil {
			size += 256
			x.serve(to, s.votes[k], x.view, seq)
		}
	}
	self := x.group.Members.Index(x.env.Self())
	for i := range x.marks {
		if k := &x.marks[i]; k.settled && k.seq > m.Stable {
			x.send(to, &PreCheck{View: x.view, Seq: k.seq, Digest: k.digest})
			if t := x.tallies[k.seq]; t != nil && t.signed[self] != nil {
				x.send(to, t.signed[self])
			}
		}
	}
}
