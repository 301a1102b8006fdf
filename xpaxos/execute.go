// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"github.com/edgebft/edgebft/internal/contract/wrapper"
	"github.com/edgebft/edgebft/protocols"
)

// execute executes batch d in slot s, if s is the next slot and the batch is ready. It reports whether d is executed in
// s, by this call or an earlier one.
func (x *Replica) execute(s *slot, d protocols.Digest) bool {
	if s.executed {
		return s.executedDigest == d
	}
	if s.seq != x.log.lastExecuted+1 || !x.log.hasBatch(d) || x.exec.Ended() || x.epoch.awaitsState() {
		return false
	}
	b := x.log.batches[d]
	if b != nil && b.verifying {
		return false
	}
	s.executed, s.executedDigest, s.replyTree = true, d, nil
	before := x.exec.Executed()
	if b != nil {
		auth := x.env.Auth()
		var leaves []protocols.Digest
		if x.singleFollower() {
			leaves = make([]protocols.Digest, len(b.requests))
		}
		for i := range b.requests {
			r := &b.requests[i]
			x.budget.Ordered(*r)
			res := x.notary.Apply(r, b.prechecked)
			if !res.Duplicate && !x.wal.replaying {
				x.noteServed(r)
			}
			if x.singleFollower() {
				leaves[i] = merkleLeaf(auth, r, r.Known(auth), res.Reply)
			}
			x.normal.pending.Remove(r.Key())
			delete(x.normal.inFlight, r.Key())
			if x.exec.Ended() { // the remaining requests must wait for the next epoch
				for j := range b.requests[i+1:] {
					x.epoch.hooks.Late(b.requests[i+1+j].Client)
				}
				break
			}
		}
		x.notary.EndBatch()
		s.replyTree = merkleTree(auth, leaves)
		for i := range b.requests {
			weight := wrapper.LogWeight(b.requests[i].Op)
			x.wal.executedCount += weight
			x.wal.bundleWeight += weight - 1
		}
	}
	if s.executedCount = x.exec.Executed(); s.executedCount > before {
		x.noteProgress()
	}
	x.log.lastExecuted = s.seq
	x.catchUp.progressCount++
	x.takeCheckpoint(s)
	return true
}

// rollback undoes the execution of all slots above seq.
func (x *Replica) rollback(seq uint64) {
	if seq >= x.log.lastExecuted {
		return
	}
	index := x.log.stableRequestCount
	if s := x.log.slotAt(seq); s != nil {
		index = s.executedCount
	}
	if err := x.notary.Rollback(index); err != nil {
		panic("xpaxos: " + err.Error()) // unreachable: all slots above the stable checkpoint are reversible
	}
	for ; x.log.lastExecuted > seq; x.log.lastExecuted-- {
		s := x.log.slotAt(x.log.lastExecuted)
		s.executed, s.replyTree = false, nil
		x.log.releaseBatch(s.executedDigest)
	}
	for len(x.checkpoints.local) > 0 && x.checkpoints.local[len(x.checkpoints.local)-1].seq > seq {
		x.checkpoints.local = x.checkpoints.local[:len(x.checkpoints.local)-1]
	}
}

// sendReplies answers the clients of a committed batch. For t = 1 only the primary replies, and includes the follower's
// COMMIT. Otherwise every active replica replies.
func (x *Replica) sendReplies(s *slot) {
	if x.wal.replaying {
		return
	}
	batch := x.log.requests(s.digest)
	// A new view commits up to a whole log window again. All but the last of these slots were answered in an earlier
	// view, because only a few slots are in flight at a time. Repeating their replies would delay the clients that
	// still wait.
	answered := s.seq+2*x.opt.pipelineDepth <= x.log.initialLogEnd
	for i := range batch {
		if (!x.singleFollower() || x.isPrimary()) && (!answered || x.resends.contains(batch[i].Key())) {
			x.sendReply(s, i, false)
		}
		x.onRequestServed(batch[i].Key())
	}
}

// sendReply sends REPLY to one client of a batch.
func (x *Replica) sendReply(s *slot, i int, repeated bool) {
	r := &x.log.requests(s.digest)[i]
	result, cached, _ := x.exec.Lookup(r.Key())
	if !cached {
		return
	}
	if len(s.replyMACs) > 0 && !repeated {
		mac := s.replyMACs[i*protocols.MACSize:][:protocols.MACSize:protocols.MACSize]
		x.send(r.Client, &macReply{x.view, s.seq, r.Timestamp, result, mac})
		return
	}
	m := &Reply{View: x.view, Seq: s.seq, Timestamp: r.Timestamp, Result: result}
	if x.singleFollower() {
		c := s.votes[0]
		m.Request, m.Batch, m.Follower, m.Signature = r.Known(x.env.Auth()), s.digest, c.Follower, c.Signature
		m.At, m.Count, m.Way = uint32(i), uint32(len(s.replyTree[0])), merklePath(s.replyTree, i)
		x.send(r.Client, m)
		return
	}
	if !x.isPrimary() && !repeated && len(result) > protocols.DigestSize {
		d := x.env.Auth().Digest(result)
		m.Short, m.Result = true, d[:]
	}
	x.send(r.Client, x.opt.packIfEnabled(m))
}

// repeatReply repeats the REPLY to a request that was executed above the stable checkpoint. For an older request, the
// client has to send RE-SEND to the active replicas.
func (x *Replica) repeatReply(k protocols.RequestKey) {
	index := x.exec.ExecutedAt(k)
	if !x.active() || x.phase == changingView || x.singleFollower() && !x.isPrimary() ||
		index <= x.log.stableRequestCount {
		return
	}
	for seq := x.log.stable.Seq + 1; seq <= x.log.lastCommitted; seq++ {
		s := x.log.slotAt(seq)
		if s.executedCount < index {
			continue
		}
		for i := range x.log.requests(s.digest) {
			if x.log.requests(s.digest)[i].Key() == k {
				x.sendReply(s, i, true)
			}
		}
		return
	}
}
