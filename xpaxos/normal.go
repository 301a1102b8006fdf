// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/protocols"
)

// proper reports whether a request has the form that XPaxos orders.
func proper(r *protocols.Request) bool {
	return r.Signed && len(r.Ident) == 0 && r.Client.IsClient()
}

// received returns the digest of a batch that came from another replica. ok is false if clients do not send such requests:
// the digest does not cover the form of a request, and of one that only names its body neither client nor timestamp.
func received(h protocols.Hasher, batch []protocols.Request) (d protocols.Digest, ok bool) {
	for i := range batch {
		if !proper(&batch[i]) {
			return d, false
		}
	}
	return batchDigest(h, batch), len(batch) > 0
}

// onReplicate handles REPLICATE from a client, or forwarded by an active replica.
func (x *Replica) onReplicate(from protocols.NodeID, r *protocols.Request) {
	if !proper(r) {
		return
	}
	if result, _, done := x.exec.Lookup(r.Key()); done {
		if x.budget.AllowReply(r.Key(), result) {
			x.answerAgain(r.Key())
		}
		return
	}
	if x.tooLate(r) {
		return
	}
	if !x.leads() {
		if from == r.Client { // it does not know the present view
			x.send(x.group.Primary, r)
		}
		return
	}
	x.submit(r)
	if from == r.Client && !x.queues(r.Key()) && !x.done(r.Key()) {
		x.send(from, &probe.Busy{Timestamp: r.Timestamp, Full: true})
	}
}

// submit has a fresh request ordered.
func (x *Replica) submit(r *protocols.Request) {
	if !x.flight[r.Key()] && x.pending.Add(r, x.env.Now()) {
		x.propose(false)
	}
}

// propose sends PREPAREs: a full batch at once, a smaller one if
// nothing is in flight or it has waited for long enough.
func (x *Replica) propose(waited bool) {
	for !x.replaying && x.leads() && x.phase == running && !x.exec.Ended() && x.pending.Len() > 0 && x.prepared-x.committed < x.opt.pipeline && x.prepared < x.base.Seq+x.opt.window {
		if x.pending.Len() < x.opt.batchMax && x.opt.batchDelay > 0 && !waited && x.prepared > x.committed {
			if x.batchTimer == 0 {
				x.batchTimer = x.env.SetTimer(x.opt.batchDelay, timerBatch, 0)
			}
			return
		}
		batch := x.nextBatch()
		if len(batch) == 0 {
			return
		}
		auth := x.env.Auth()
		p := &Prepare{View: x.view, Seq: x.prepared + 1, Digest: batchDigest(auth, batch), Primary: x.env.Self(), Requests: batch}
		p.Signature = auth.Sign(TagPrepare, proposed(auth, p.View, p.Seq, p.Digest))
		x.prepare(p)
		x.multicast(x.group.Followers, p)
		x.proceed()
	}
}

// nextBatch takes requests out of the queue.
func (x *Replica) nextBatch() []protocols.Request {
	var batch []protocols.Request
	size, room := 0, x.opt.batchBytes
	if x.pending.Len() > 1 { // every follower has to get the batch, so the slowest link counts
		room = x.pacer.Limit(x.env, x.group.Followers, 0, x.requestTimeout(), room)
	}
	x.pending.Each(func(r *protocols.Request) bool {
		k := r.Key()
		if _, _, done := x.exec.Lookup(k); done {
			x.pending.Remove(k)
			return true
		}
		if len(batch) > 0 && size+len(r.Op)+len(r.Auth) > room {
			return false
		}
		size += len(r.Op) + len(r.Auth)
		x.pending.Remove(k)
		x.flight[k] = true
		batch = append(batch, *r)
		return len(batch) < x.opt.batchMax
	})
	x.pacer.Sent(x.env.Now(), size)
	x.readmit()
	return batch
}

// prepare logs the pair (req, PREPARE) of the next slot.
func (x *Replica) prepare(p *Prepare) {
	x.record(p)
	x.keep(p.Digest, p.Requests, p.Seq)
	s := x.open(p.Seq)
	x.place(s, p.View, p.Digest, p.Signature)
	x.prepared = p.Seq
	x.news++
}

// place puts a proposal into a slot. Votes of its view that came before it stay.
func (x *Replica) place(s *slot, view uint64, d protocols.Digest, signature []byte) {
	old := s.digest
	had := s.proposed
	s.proposed, s.view, s.digest, s.proposal, s.sentAt = true, view, d, signature, x.env.Now()
	if had && old != d {
		x.forget(old)
	}
	if s.votes == nil {
		s.votes = make([]*Commit, len(x.group.Followers))
	}
}

// keep remembers a batch for as long as a slot up to seq may refer to it, and has the
// signatures in its operations checked.
func (x *Replica) keep(d protocols.Digest, batch []protocols.Request, seq uint64) {
	if d.IsZero() {
		return
	}
	if b := x.bodies[d]; b != nil {
		b.seq = max(b.seq, seq)
		return
	}
	b := &body{requests: batch, seq: seq}
	x.bodies[d] = b
	if x.replaying {
		return
	}
	if known := x.exec.Precheck(batch); len(known.Checks()) > 0 {
		x.nextCheck++
		b.known, b.waits = known, true
		x.checks[x.nextCheck] = b
		x.env.Check(x.nextCheck, known.Checks())
	}
}

// forget drops a batch that a slot no longer refers to, if none does.
func (x *Replica) forget(d protocols.Digest) {
	b := x.bodies[d]
	if b == nil {
		return
	}
	for i := len(x.log) - 1; i >= 0; i-- {
		if s := x.log[i]; s.proposed && s.digest == d || s.entry != nil && s.entry.Digest == d || s.ran && s.did == d {
			b.seq = s.seq
			return
		}
	}
	delete(x.bodies, d)
}

func (x *Replica) onChecked(m *protocols.Checked) {
	if b := x.checks[m.ID]; b != nil {
		delete(x.checks, m.ID)
		b.waits = false
		b.known.Answer(m.Bad)
		x.proceed()
	}
}

// onPrepare handles PREPARE.
func (x *Replica) onPrepare(p *Prepare, v protocols.Verdicts) {
	if !x.active() || x.leads() || p.Primary != x.group.Primary || p.Seq <= x.base.Seq {
		return
	}
	if !x.complete(p) {
		return
	}
	if !v.All() { // the primary had to check that first
		x.suspect("a request without its client's signature", protocols.Nobody)
		return
	}
	switch {
	case p.Seq <= x.prepared:
		if s := x.at(p.Seq); s != nil && s.digest != p.Digest {
			x.suspect("two proposals for one slot", protocols.Nobody)
		}
		return
	case p.Seq > x.prepared+1: // reordered, not wrong
		if p.Seq <= x.reach() {
			x.early[p.Seq] = p
		}
		return
	}
	for ; p != nil && p.Seq <= x.reach(); p = x.early[x.prepared+1] {
		delete(x.early, p.Seq)
		x.prepare(p)
		if !x.fast() {
			x.vote(x.at(p.Seq))
		}
	}
	x.proceed()
}

// complete reports whether a PREPARE has the batch that the primary has signed for. If not, anybody may
// have put the message together, and no replica is to blame.
func (x *Replica) complete(p *Prepare) bool {
	d, ok := received(x.env.Auth(), p.Requests)
	return ok && d == p.Digest
}

// vote signs COMMIT for a slot: m1, which vouches for the replies too, where t = 1.
func (x *Replica) vote(s *slot) {
	auth := x.env.Auth()
	c := &Commit{View: x.view, Seq: s.seq, Digest: s.digest, Follower: x.env.Self()}
	if x.fast() {
		c.Replies = s.root()
	}
	c.Signature = auth.Sign(TagCommit, voted(auth, c.View, c.Seq, c.Digest, c.Replies))
	s.votes[x.group.Followers.Index(c.Follower)] = c
	if x.fast() {
		x.send(x.group.Primary, c)
	} else {
		x.multicast(x.group.Members, c)
	}
}

// onCommit handles COMMIT.
func (x *Replica) onCommit(c *Commit) {
	k := x.group.Followers.Index(c.Follower)
	if !x.active() || k < 0 || c.Follower == x.env.Self() || c.Seq <= x.base.Seq || c.Seq > x.reach() {
		return
	}
	if !x.fast() && !c.Replies.IsZero() {
		x.suspect("a malformed COMMIT", protocols.Nobody)
		return
	}
	s := x.open(c.Seq)
	if s.votes == nil {
		s.votes = make([]*Commit, len(x.group.Followers))
	}
	if s.votes[k] == nil {
		s.votes[k] = c
		x.proceed()
	}
}

// complete reports whether all followers have voted, and whether somebody voted for
// something else.
func (s *slot) complete() (all, differs bool) {
	all = true
	for _, c := range s.votes {
		if c == nil {
			all = false
		} else if c.Digest != s.digest {
			differs = true
		}
	}
	return all, differs
}

// proceed does in the order of the slots what has become possible: it executes, commits and
// answers.
func (x *Replica) proceed() {
	if !x.active() {
		x.learn()
		return
	}
	before := x.committed
	for x.phase != changing {
		s := x.at(x.committed + 1)
		if s == nil || !s.proposed || s.view != x.view || s.seq > x.prepared {
			break
		}
		if x.fast() && !x.leads() { // the follower executes and commits before the primary
			if !x.execute(s, s.digest) {
				break
			}
			x.vote(s)
		}
		all, differs := s.complete()
		if differs {
			x.suspect("COMMITs for different batches", protocols.Nobody)
			return
		}
		if !all || !x.have(s.digest) {
			break
		}
		if s.entry == nil || s.entry.View < x.view {
			x.commit(s)
		}
		if !x.execute(s, s.digest) {
			break
		}
		if x.fast() && x.leads() && s.votes[0].Replies != s.root() {
			x.suspect("the follower has signed other replies", protocols.Nobody)
			return
		}
		x.committed = s.seq
		x.news++
		x.emitCommit(s)
		x.answer(s)
		x.markCommitted(s.seq)
	}
	if x.committed == before {
		return
	}
	if x.committed > x.resumed {
		x.fails = 0
	}
	if x.phase == resuming { // committing again executes nothing new
		x.progressAt = x.env.Now()
	}
	x.resumedAll()
	x.propose(false)
}

// emitCommit tells observers of an entry of the commit log that was executed.
func (x *Replica) emitCommit(s *slot) {
	before := x.baseIndex
	if p := x.at(s.seq - 1); p != nil {
		before = p.index
	}
	x.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Note: noteCommits, View: s.entry.View, Seq: s.seq, Digest: s.entry.Digest, Index: s.index, Timestamp: before})
}

func (x *Replica) have(d protocols.Digest) bool { return d.IsZero() || x.bodies[d] != nil }

// commit makes the entry CommitLog[seq] of the present view.
func (x *Replica) commit(s *slot) {
	e := &Entry{View: x.view, Seq: s.seq, Digest: s.digest, Signers: make([]protocols.NodeID, 0, len(s.votes)+1), Signatures: make([][]byte, 0, len(s.votes)+1)}
	e.Signers, e.Signatures = append(e.Signers, x.group.Primary), append(e.Signatures, s.proposal)
	for _, c := range s.votes {
		e.Signers, e.Signatures, e.Replies = append(e.Signers, c.Follower), append(e.Signatures, c.Signature), c.Replies
	}
	x.enter(s, e)
	if !x.fast() || x.leads() { // the only follower has it from PREPARE and its own signature
		x.record(&CommittedRecord{Entry: *e})
	}
	if to := x.group.served(x.env.Self()); len(to) > 0 && !x.replaying {
		l := &Lazy{Entries: []Entry{*e}}
		if s.seq > x.resumed { // others have most of what a view begins with
			l.Batches = []Batch{{Requests: x.requests(s.digest)}}
		}
		x.multicast(to, l)
	}
}

// enter puts an entry of a higher view into the commit log.
func (x *Replica) enter(s *slot, e *Entry) {
	old := s.entry
	s.entry, s.bare, s.enteredAt = e, !x.have(e.Digest), x.env.Now()
	if old != nil && old.Digest != e.Digest {
		x.forget(old.Digest)
	}
}

func (x *Replica) requests(d protocols.Digest) []protocols.Request {
	if b := x.bodies[d]; b != nil {
		return b.requests
	}
	return nil
}

// execute runs the batch of the slot after the last executed one, unless that was done. It
// reports whether it could.
func (x *Replica) execute(s *slot, d protocols.Digest) bool {
	if s.ran {
		return s.did == d
	}
	if s.seq != x.executed+1 || !x.have(d) || x.exec.Ended() || x.awaits() {
		return false
	}
	b := x.bodies[d]
	if b != nil && b.waits {
		return false
	}
	s.ran, s.did, s.replies = true, d, nil
	before := x.exec.Executed()
	if b != nil {
		auth := x.env.Auth()
		var leaves []protocols.Digest
		if x.fast() {
			leaves = make([]protocols.Digest, len(b.requests))
		}
		for i := range b.requests {
			r := &b.requests[i]
			x.budget.Ordered(*r)
			res := x.notary.Apply(r, b.known)
			if !res.Duplicate && !x.replaying {
				x.progress.Served(x.env.Now(), r.Client, len(r.Op))
			}
			if x.fast() {
				leaves[i] = leaf(auth, r, r.Known(auth), res.Reply)
			}
			x.pending.Remove(r.Key())
			delete(x.flight, r.Key())
			if x.exec.Ended() { // the rest waits for the next epoch
				for j := range b.requests[i+1:] {
					x.changes.Late(b.requests[i+1+j].Client)
				}
				break
			}
		}
		x.notary.EndBatch()
		s.replies = tree(auth, leaves)
		x.work += uint64(len(b.requests))
	}
	if s.index = x.exec.Executed(); s.index > before {
		x.noteProgress()
	}
	x.executed = s.seq
	x.news++
	x.markExecuted(s)
	return true
}

// rollback takes back what was executed above a slot.
func (x *Replica) rollback(seq uint64) {
	if seq >= x.executed {
		return
	}
	index := x.baseIndex
	if s := x.at(seq); s != nil {
		index = s.index
	}
	if err := x.notary.Rollback(index); err != nil {
		panic("xpaxos: " + err.Error()) // everything above the last stable checkpoint can be taken back
	}
	for ; x.executed > seq; x.executed-- {
		s := x.at(x.executed)
		s.ran, s.replies = false, nil
		x.forget(s.did)
	}
	for len(x.marks) > 0 && x.marks[len(x.marks)-1].seq > seq {
		x.marks = x.marks[:len(x.marks)-1]
	}
}

// answer replies to the clients of a batch that is committed here: the primary alone where
// t = 1, with the follower's word, and otherwise every active replica.
func (x *Replica) answer(s *slot) {
	if x.replaying {
		return
	}
	batch := x.requests(s.digest)
	// A new view commits up to a whole log window again. The slots that had left the pipeline were answered before, and
	// repeating those replies would delay the clients that still wait.
	answered := s.seq+2*x.opt.pipeline <= x.resumed
	for i := range batch {
		if (!x.fast() || x.leads()) && (!answered || x.wasResent(batch[i].Key())) {
			x.reply(s, i, false)
		}
		x.onServed(batch[i].Key())
	}
}

// reply sends REPLY to one client of a batch.
func (x *Replica) reply(s *slot, i int, again bool) {
	r := &x.requests(s.digest)[i]
	result, cached, _ := x.exec.Lookup(r.Key())
	if !cached {
		return
	}
	m := &Reply{View: x.view, Seq: s.seq, Timestamp: r.Timestamp, Result: result}
	if x.fast() {
		c := s.votes[0]
		m.Request, m.Batch, m.Follower, m.Signature = r.Known(x.env.Auth()), s.digest, c.Follower, c.Signature
		m.At, m.Count, m.Way = uint32(i), uint32(len(s.replies[0])), way(s.replies, i)
	} else if !x.leads() && !again && len(result) > protocols.DigestSize {
		d := x.env.Auth().Digest(result)
		m.Short, m.Result = true, d[:]
	}
	x.send(r.Client, m)
}

// answerAgain repeats the REPLY to a request that was executed, if it stands above the last
// stable checkpoint. Otherwise its client will ask all active replicas.
func (x *Replica) answerAgain(k protocols.RequestKey) {
	index := x.exec.ExecutedAt(k)
	if !x.active() || x.phase == changing || x.fast() && !x.leads() || index <= x.baseIndex {
		return
	}
	for seq := x.base.Seq + 1; seq <= x.committed; seq++ {
		s := x.at(seq)
		if s.index < index {
			continue
		}
		for i := range x.requests(s.digest) {
			if x.requests(s.digest)[i].Key() == k {
				x.reply(s, i, true)
			}
		}
		return
	}
}
