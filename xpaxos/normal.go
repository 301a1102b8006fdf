// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"slices"

	"github.com/edgebft/edgebft/internal/consensus/backoff"
	"github.com/edgebft/edgebft/internal/consensus/edge"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// normalCase holds the requests and proposals that are on their way through the normal case.
//
// Invariant: a request moves from pending to inFlight when this replica proposes it, and leaves both when it is
// executed. NEW-VIEW empties inFlight. earlyPrepares holds only verified PREPAREs of the current view.
type normalCase struct {
	pending    *smr.Pending // requests that the primary has not proposed yet
	inFlight   map[protocols.RequestKey]bool
	batchTimer protocols.TimerID // runs while a partial batch waits for batch_delay
	pacer      backoff.Pacer     // limits the batch size on slow links
	// earlyPrepares holds the PREPAREs that reached a follower before the PREPARE of the preceding slot. It is keyed by
	// slot.
	earlyPrepares map[uint64]*Prepare
}

// contains reports whether a request is pending, or was proposed by this replica and is not executed yet.
func (n *normalCase) contains(k protocols.RequestKey) bool {
	return n.inFlight[k] || n.pending.Get(k) != nil
}

// wellFormed reports whether a request is signed, carries its operation and comes from a client.
func wellFormed(r *protocols.Request) bool {
	return r.Signed && len(r.Ident) == 0 && r.Client.IsClient()
}

// checkedBatchDigest returns the digest of a batch from another replica. ok is false if the batch is empty or has a
// malformed request. Comparing digests would not detect such a request: the digest omits the Signed flag, and for a
// request that carries only an identifier it also omits the client and the timestamp.
func (x *Replica) checkedBatchDigest(batch []protocols.Request) (d protocols.Digest, ok bool) {
	for i := range batch {
		if !wellFormed(&batch[i]) {
			return d, false
		}
	}
	return batchDigest(x.env.Auth(), x.committedForm(batch)), len(batch) > 0
}

// committedForm returns the part of a batch that its digest covers.
func (x *Replica) committedForm(batch []protocols.Request) []protocols.Request {
	if x.opt.dropsSignatures() && slices.ContainsFunc(batch, hasSignature) {
		batch = slices.Clone(batch)
		for i := range batch {
			batch[i].Auth = nil
		}
	}
	return batch
}

func hasSignature(r protocols.Request) bool { return len(r.Auth) > 0 }

// onReplicate handles REPLICATE from a client, or forwarded by an active replica.
func (x *Replica) onReplicate(from protocols.NodeID, r *protocols.Request) {
	if !wellFormed(r) {
		return
	}
	if result, _, done := x.exec.Lookup(r.Key()); done {
		if x.budget.AllowReply(r.Key(), result) {
			x.repeatReply(r.Key())
		}
		return
	}
	if x.deferToNextEpoch(r) {
		return
	}
	if !x.isPrimary() {
		if from == r.Client { // the client's view is out of date
			x.send(x.group.Primary, r)
		}
		return
	}
	x.submit(r)
	switch {
	case x.normal.contains(r.Key()) || x.isExecuted(r.Key()):
	case from == r.Client:
		x.timing.busyBudget.Refuse(x.env, r)
	case x.group.Has(from): // a follower forwards a request only once, and ends the view if it is not served
		x.onReSend(&ReSend{View: x.view, Request: *r})
	}
}

// submit queues a new request at the primary and proposes it if possible.
func (x *Replica) submit(r *protocols.Request) {
	if !x.normal.inFlight[r.Key()] && x.normal.pending.Add(r, x.env.Now()) {
		x.propose(false)
	}
}

// propose sends PREPAREs for pending requests. A full batch is sent at once; a partial batch only if no slot is in
// flight or batch_delay has expired.
func (x *Replica) propose(delayExpired bool) {
	for !x.wal.replaying && x.isPrimary() && x.phase == running && !x.exec.Ended() && x.normal.pending.Len() > 0 &&
		x.log.lastPrepared-x.log.lastCommitted < x.opt.pipelineDepth &&
		x.log.lastPrepared < x.log.stable.Seq+x.opt.logWindow {
		if x.opt.edge && x.normal.pending.Len() < x.opt.batchMax &&
			edge.DefersPartialBatch(2*x.cfg.F+1, int(x.log.lastPrepared-x.log.lastCommitted)) {
			return
		}
		if x.normal.pending.Len() < x.opt.batchMax && x.opt.batchDelay > 0 && !delayExpired &&
			x.log.lastPrepared > x.log.lastCommitted {
			if x.normal.batchTimer == 0 {
				x.normal.batchTimer = x.env.SetTimer(x.opt.batchDelay, timerBatch, 0)
			}
			return
		}
		batch := x.nextBatch()
		if len(batch) == 0 {
			return
		}
		auth := x.env.Auth()
		p := &Prepare{
			View: x.view, Seq: x.log.lastPrepared + 1, Digest: batchDigest(auth, x.committedForm(batch)),
			Primary: x.env.Self(), Requests: batch,
		}
		p.Signature = auth.Sign(TagPrepare, prepareDigest(auth, p.View, p.Seq, p.Digest))
		x.prepare(p)
		x.multicast(x.group.Followers, x.opt.packIfEnabled(p))
		x.commitAndExecute()
	}
}

// nextBatch takes requests out of the queue.
func (x *Replica) nextBatch() []protocols.Request {
	var batch []protocols.Request
	size, limit := 0, x.opt.batchBytes
	if x.normal.pending.Len() > 1 { // every follower has to get the batch, so the slowest link counts
		limit = x.normal.pacer.Limit(x.env, x.group.Followers, 0, x.requestTimeout(), limit)
	}
	x.normal.pending.Each(func(r *protocols.Request) bool {
		k := r.Key()
		if _, _, done := x.exec.Lookup(k); done {
			x.normal.pending.Remove(k)
			return true
		}
		if len(batch) > 0 && size+len(r.Op)+len(r.Auth) > limit {
			return false
		}
		size += len(r.Op) + len(r.Auth)
		x.normal.pending.Remove(k)
		x.normal.inFlight[k] = true
		batch = append(batch, *r)
		return len(batch) < x.opt.batchMax
	})
	x.normal.pacer.Sent(x.env.Now(), size)
	x.enqueueRefusedRequests()
	return batch
}

// prepare logs and stores the PREPARE of the next slot, together with its batch.
func (x *Replica) prepare(p *Prepare) {
	x.logRecord(p)
	x.storeBatch(p.Digest, p.Requests, p.Seq)
	if b := x.log.batches[p.Digest]; b != nil && x.opt.dropsSignatures() {
		b.requests = p.Requests // an earlier copy may lack the signatures, which a retransmission needs
	}
	s := x.log.extendTo(p.Seq)
	x.setProposal(s, p.View, p.Digest, p.Signature)
	x.log.lastPrepared = p.Seq
	x.catchUp.progressCount++
}

// onPrepare handles PREPARE.
func (x *Replica) onPrepare(p *Prepare, v protocols.Verdicts) {
	if !x.active() || x.isPrimary() || p.Primary != x.group.Primary || p.Seq <= x.log.stable.Seq {
		return
	}
	if !x.batchMatchesDigest(p) {
		return
	}
	if !v.All() { // a correct primary verifies requests before it proposes them
		if !x.opt.dropsSignatures() { // otherwise any node can have replaced the signatures
			x.suspect("a request without its client's signature", protocols.Nobody)
		}
		return
	}
	switch {
	case p.Seq <= x.log.lastPrepared:
		if s := x.log.slotAt(p.Seq); s != nil && s.digest != p.Digest {
			x.suspect("two proposals for one slot", protocols.Nobody)
		}
		return
	case p.Seq > x.log.lastPrepared+1: // reordering by the network is not a fault
		if p.Seq <= x.highWatermark() {
			x.normal.earlyPrepares[p.Seq] = p
		}
		return
	}
	for ; p != nil && p.Seq <= x.highWatermark(); p = x.normal.earlyPrepares[x.log.lastPrepared+1] {
		delete(x.normal.earlyPrepares, p.Seq)
		x.prepare(p)
		if !x.singleFollower() {
			x.sendCommit(x.log.slotAt(p.Seq))
		}
	}
	x.commitAndExecute()
}

// batchMatchesDigest reports whether a PREPARE carries the batch that the primary signed. A mismatch is no evidence
// against the primary, because any node can attach a different batch to the signature.
func (x *Replica) batchMatchesDigest(p *Prepare) bool {
	d, ok := x.checkedBatchDigest(p.Requests)
	return ok && d == p.Digest
}

// sendCommit signs and sends the COMMIT for a slot. For t = 1 this is the paper's m1, which also covers the replies.
func (x *Replica) sendCommit(s *slot) {
	auth := x.env.Auth()
	c := &Commit{View: x.view, Seq: s.seq, Digest: s.digest, Follower: x.env.Self()}
	if x.singleFollower() {
		c.Replies = s.replyRoot()
	}
	c.Signature = auth.Sign(TagCommit, commitDigest(auth, c.View, c.Seq, c.Digest, c.Replies))
	s.votes[x.group.Followers.Index(c.Follower)] = c
	if x.singleFollower() {
		x.sendReplyMACs(s)
		x.send(x.group.Primary, c)
	} else {
		x.multicast(x.group.Members, c)
	}
}

// onCommit handles COMMIT.
func (x *Replica) onCommit(c *Commit) {
	k := x.group.Followers.Index(c.Follower)
	if !x.active() || k < 0 || c.Follower == x.env.Self() || c.Seq <= x.log.stable.Seq || c.Seq > x.highWatermark() {
		return
	}
	if !x.singleFollower() && !c.Replies.IsZero() {
		x.suspect("a malformed COMMIT", protocols.Nobody)
		return
	}
	s := x.log.extendTo(c.Seq)
	if s.votes == nil {
		s.votes = make([]*Commit, len(x.group.Followers))
	}
	if s.votes[k] == nil {
		s.votes[k] = c
		x.commitAndExecute()
	}
}

// commitAndExecute commits, executes and answers as many slots as possible, in order.
func (x *Replica) commitAndExecute() {
	if !x.active() {
		x.executePeerEntries()
		return
	}
	before := x.log.lastCommitted
	for x.phase != changingView {
		s := x.log.slotAt(x.log.lastCommitted + 1)
		if s == nil || !s.proposed || s.view != x.view || s.seq > x.log.lastPrepared {
			break
		}
		if x.singleFollower() && !x.isPrimary() { // the follower executes and commits before the primary
			if !x.execute(s, s.digest) {
				break
			}
			x.sendCommit(s)
		}
		all, differs := s.checkVotes()
		if differs {
			x.suspect("COMMITs for different batches", protocols.Nobody)
			return
		}
		if !all || !x.log.hasBatch(s.digest) {
			break
		}
		if s.entry == nil || s.entry.View < x.view {
			x.commit(s)
		}
		if !x.execute(s, s.digest) {
			break
		}
		if x.singleFollower() && x.isPrimary() && s.votes[0].Replies != s.replyRoot() {
			x.onDifference("the follower has signed other replies", s.votes[0].Follower, s.seq, s.executedCount)
			return
		}
		x.log.lastCommitted = s.seq
		x.catchUp.progressCount++
		x.emitCommit(s)
		x.sendReplies(s)
		x.announceCheckpoint(s.seq)
	}
	if x.log.lastCommitted == before {
		return
	}
	if x.log.lastCommitted > x.log.initialLogEnd {
		x.views.changesSinceCommit = 0
	}
	if x.phase == recommitting { // recommitting counts as progress, although it executes no new request
		x.timing.progressAt = x.env.Now()
	}
	x.tryFinishViewChange()
	x.propose(false)
}

// emitCommit reports an executed commit log entry to the observers.
func (x *Replica) emitCommit(s *slot) {
	before := x.log.stableRequestCount
	if p := x.log.slotAt(s.seq - 1); p != nil {
		before = p.executedCount
	}
	x.env.Emit(protocols.Event{
		Kind: protocols.EventProtocol, Note: commitNote, View: s.entry.View, Seq: s.seq, Digest: s.entry.Digest,
		Index: s.executedCount, Timestamp: before,
	})
}

// commit creates CommitLog[seq] in the current view, logs it and replicates it lazily.
func (x *Replica) commit(s *slot) {
	e := &Entry{
		View: x.view, Seq: s.seq, Digest: s.digest, Signers: make([]protocols.NodeID, 0, len(s.votes)+1),
		Signatures: make([][]byte, 0, len(s.votes)+1),
	}
	e.Signers, e.Signatures = append(e.Signers, x.group.Primary), append(e.Signatures, s.primarySig)
	for _, c := range s.votes {
		e.Signers, e.Signatures, e.Replies = append(e.Signers, c.Follower), append(e.Signatures, c.Signature), c.Replies
	}
	x.setEntry(s, e)
	if !x.singleFollower() || x.isPrimary() { // for t = 1 the follower can rebuild the entry from the logged PREPARE
		x.logRecord(&CommittedRecord{Entry: *e})
	}
	if to := x.group.lazyReceivers(x.env.Self()); len(to) > 0 && !x.wal.replaying {
		l := &Lazy{Entries: []Entry{*e}}
		if s.seq <= x.log.initialLogEnd { // passive replicas already have most batches that a view change selects
			x.multicast(to, l)
			return
		}
		l.Batches = []Batch{{Requests: x.committedForm(x.log.requests(s.digest))}}
		x.multicast(to, x.opt.packIfEnabled(l))
	}
}
