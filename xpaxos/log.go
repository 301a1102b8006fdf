// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// slotLog holds the paper's PrepareLog and CommitLog above the last stable checkpoint, and their batches.
//
// Invariant: slots[i] has the sequence number stable.Seq+i+1. The application state is the state at the stable
// checkpoint plus the slots up to lastExecuted, all of which can be rolled back. lastPreparedSlot, lastCommitted and
// lastExecuted are at least stable.Seq.
type slotLog struct {
	stable             Proof  // the last stable checkpoint
	stableRequestCount uint64 // the number of requests executed up to the stable checkpoint
	slots              []*slot

	prepareView   uint64 // the view of the prepare log (pre in the paper)
	initialLogEnd uint64 // the last slot of the initial log of prepareView
	lastPrepared  uint64 // the last prepared slot (sn in the paper)
	lastExecuted  uint64 // the last executed slot (ex in the paper)
	// lastCommitted is the last slot that an active replica has committed in prepareView. A passive replica requests
	// the entries above this slot.
	lastCommitted uint64

	batches        map[protocols.Digest]*storedBatch
	batchByCheckID map[uint64]*storedBatch // batches that await signature checks, keyed by the ID passed to Env.Check
	lastCheckID    uint64
}

// slot holds the prepare log entry, the commit log entry and the execution result of one sequence number.
type slot struct {
	seq uint64
	// If proposed is set, these fields hold the slot's PREPARE with the highest view (PrepareLog[seq] in the paper).
	// primarySig is the primary's signature on it.
	proposed   bool
	view       uint64
	digest     protocols.Digest
	primarySig []byte
	// votes holds one COMMIT per follower. They belong to the PREPARE's view, or to the current view if they arrived
	// before the PREPARE.
	votes         []*Commit
	entry         *Entry // the commit log entry with the highest view (CommitLog[seq] in the paper)
	batchUnlogged bool   // set if the entry was written to the durable log without its batch
	// preparedAt and committedAt are the times at which the PREPARE and the commit log entry were stored. The messages
	// that they trigger are queued at those times.
	preparedAt, committedAt protocols.Time
	// If executed is set, executedDigest identifies the executed batch, and executedCount is the total number of
	// requests executed up to its end. For t = 1, replyTree is the Merkle tree of its replies.
	executed       bool
	executedDigest protocols.Digest
	executedCount  uint64
	replyTree      [][]protocols.Digest
	// replyMACs is nil, or holds the follower's MAC for each request of the PREPARE.
	replyMACs []byte
}

// replyRoot returns the root of the Merkle tree of replies, which the follower signs if t = 1.
func (s *slot) replyRoot() protocols.Digest {
	if len(s.replyTree) == 0 {
		return protocols.Digest{}
	}
	return s.replyTree[len(s.replyTree)-1][0]
}

// checkVotes reports whether all followers have voted, and whether any follower voted for a different batch.
func (s *slot) checkVotes() (all, differs bool) {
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

// storedBatch is a batch that at least one slot refers to. highestSlot is the highest such slot.
type storedBatch struct {
	requests    []protocols.Request
	highestSlot uint64
	prechecked  *smr.Prechecked
	verifying   bool // set while the signatures inside the operations are being verified
}

// slotAt returns the slot with the given sequence number, or nil if it is not in the log.
func (l *slotLog) slotAt(seq uint64) *slot {
	if seq <= l.stable.Seq || seq-l.stable.Seq > uint64(len(l.slots)) {
		return nil
	}
	return l.slots[seq-l.stable.Seq-1]
}

// extendTo appends empty slots up to seq and returns slot seq, which must be above the stable checkpoint.
func (l *slotLog) extendTo(seq uint64) *slot {
	for l.stable.Seq+uint64(len(l.slots)) < seq {
		l.slots = append(l.slots, &slot{seq: l.stable.Seq + uint64(len(l.slots)) + 1})
	}
	return l.slotAt(seq)
}

func (l *slotLog) hasBatch(d protocols.Digest) bool { return d.IsZero() || l.batches[d] != nil }

func (l *slotLog) requests(d protocols.Digest) []protocols.Request {
	if b := l.batches[d]; b != nil {
		return b.requests
	}
	return nil
}

// batchList returns a list with the batch of digest d, or nil if the batch is not stored.
func (l *slotLog) batchList(d protocols.Digest) []Batch {
	if b := l.batches[d]; b != nil {
		return []Batch{{Requests: b.requests}}
	}
	return nil
}

// releaseBatch deletes a batch unless a slot still refers to it.
func (l *slotLog) releaseBatch(d protocols.Digest) {
	b := l.batches[d]
	if b == nil {
		return
	}
	for i := len(l.slots) - 1; i >= 0; i-- {
		if s := l.slots[i]; s.proposed && s.digest == d || s.entry != nil && s.entry.Digest == d ||
			s.executed && s.executedDigest == d {
			b.highestSlot = s.seq
			return
		}
	}
	delete(l.batches, d)
}

// pruneTo makes p the stable checkpoint, and drops the slots and batches up to it. index is the number of requests
// executed up to p.
func (l *slotLog) pruneTo(p *Proof, index uint64) {
	cut := min(p.Seq-l.stable.Seq, uint64(len(l.slots)))
	n := copy(l.slots, l.slots[cut:])
	clear(l.slots[n:])
	l.slots = l.slots[:n]
	l.stable, l.stableRequestCount = *p, index
	for d, b := range l.batches { // iteration order is irrelevant: only the map changes
		if b.highestSlot <= p.Seq {
			delete(l.batches, d)
		}
	}
	l.lastPrepared, l.lastCommitted, l.lastExecuted = max(l.lastPrepared, p.Seq), max(l.lastCommitted,
		p.Seq), max(l.lastExecuted, p.Seq)
}

// highWatermark returns the highest slot that the replica stores. It allows for two log windows, because other replicas
// may already have a later stable checkpoint.
func (x *Replica) highWatermark() uint64 { return x.log.stable.Seq + 2*x.opt.logWindow }

// setProposal stores a PREPARE in a slot, and keeps the COMMITs that arrived before it.
func (x *Replica) setProposal(s *slot, view uint64, d protocols.Digest, signature []byte) {
	old := s.digest
	had := s.proposed
	s.proposed, s.view, s.digest, s.primarySig, s.preparedAt = true, view, d, signature, x.env.Now()
	s.replyMACs = nil
	if had && old != d {
		x.log.releaseBatch(old)
	}
	if s.votes == nil {
		s.votes = make([]*Commit, len(x.group.Followers))
	}
}

// setEntry stores a commit log entry in a slot, replacing any entry of a lower view.
func (x *Replica) setEntry(s *slot, e *Entry) {
	old := s.entry
	s.entry, s.batchUnlogged, s.committedAt = e, !x.log.hasBatch(e.Digest), x.env.Now()
	if old != nil && old.Digest != e.Digest {
		x.log.releaseBatch(old.Digest)
	}
}

// storeBatch stores a batch for the slots up to seq, and starts verifying the signatures inside its operations.
func (x *Replica) storeBatch(d protocols.Digest, batch []protocols.Request, seq uint64) {
	if d.IsZero() {
		return
	}
	if b := x.log.batches[d]; b != nil {
		b.highestSlot = max(b.highestSlot, seq)
		return
	}
	b := &storedBatch{requests: batch, highestSlot: seq}
	x.log.batches[d] = b
	if x.wal.replaying {
		return
	}
	if known := x.exec.Precheck(batch); len(known.Checks()) > 0 {
		x.log.lastCheckID++
		b.prechecked, b.verifying = known, true
		x.log.batchByCheckID[x.log.lastCheckID] = b
		x.env.Check(x.log.lastCheckID, known.Checks())
	}
}

func (x *Replica) onChecked(m *protocols.Checked) {
	if b := x.log.batchByCheckID[m.ID]; b != nil {
		delete(x.log.batchByCheckID, m.ID)
		b.verifying = false
		b.prechecked.Answer(m.Bad)
		x.commitAndExecute()
	}
}
