// SPDX-License-Identifier: Apache-2.0

package smr

import "github.com/edgebft/edgebft/protocols"

// executionQueue holds the delivered batches whose execution waits for signature checks.
//
// Invariant: batches[head:] are unexecuted and in slot order. requestCounts counts how often each request occurs in the
// batches that are marked as indexed. A batch that is executed on delivery is never indexed.
type executionQueue struct {
	batches       []deliveredBatch
	head          int
	requestCounts map[protocols.RequestKey]int
}

type deliveredBatch struct {
	slot, view    uint64
	digest        protocols.Digest
	batch         []protocols.Request
	checkpointDue bool
	// indexed is true if the batch's requests are counted in executionQueue.requestCounts.
	indexed bool
	// replayed is true if the batch was read from the log. An earlier incarnation has then sent its replies.
	replayed bool
}

func (q *executionQueue) len() int { return len(q.batches) - q.head }

// pop removes the oldest batch.
func (q *executionQueue) pop() {
	q.batches[q.head] = deliveredBatch{}
	q.head++
	if q.head == len(q.batches) || q.head >= queueCompactionThreshold && 2*q.head >= len(q.batches) {
		n := copy(q.batches, q.batches[q.head:]) // compact, so that a queue that is never empty stays bounded
		clear(q.batches[n:])
		q.batches, q.head = q.batches[:n], 0
	}
}

func (q *executionQueue) reset() {
	clear(q.batches)
	q.batches, q.head = q.batches[:0], 0
	clear(q.requestCounts)
}

// indexNewestBatch adds the requests of the newest batch to requestCounts, unless the queue is empty.
func (q *executionQueue) indexNewestBatch() {
	if n := len(q.batches); n > q.head {
		d := &q.batches[n-1]
		d.indexed = true
		for i := range d.batch {
			q.requestCounts[d.batch[i].Key()]++
		}
	}
}

// unindexBatch removes the requests of an executed batch from requestCounts.
func (q *executionQueue) unindexBatch(d *deliveredBatch) {
	if !d.indexed {
		return
	}
	for i := range d.batch {
		k := d.batch[i].Key()
		q.requestCounts[k]--
		if q.requestCounts[k] == 0 {
			delete(q.requestCounts, k)
		}
	}
}

// signatureChecks tracks the asynchronous verification of the application's signatures in each batch.
//
// Invariant: byID holds exactly the checks whose results are still pending.
type signatureChecks struct {
	byDigest map[protocols.Digest]*batchCheck // keyed by batch digest
	byID     map[uint64]*batchCheck           // keyed by the ID passed to Env.Check
	lastID   uint64
}

type batchCheck struct {
	id      uint64
	slot    uint64
	results *Prechecked
	pending bool
}

// Accepted implements Shell.
func (x *Replica) Accepted(slot uint64, digest protocols.Digest, batch []protocols.Request) {
	x.startChecks(slot, digest, batch)
}

func (x *Replica) startChecks(slot uint64, digest protocols.Digest, batch []protocols.Request) *batchCheck {
	if c := x.checks.byDigest[digest]; c != nil {
		c.slot = max(c.slot, slot)
		return c
	}
	known := x.exec.Precheck(batch)
	if len(known.Checks()) == 0 {
		return nil
	}
	x.checks.lastID++
	c := &batchCheck{id: x.checks.lastID, slot: slot, results: known, pending: true}
	x.checks.byDigest[digest], x.checks.byID[c.id] = c, c
	x.env.Check(c.id, known.Checks())
	return c
}

func (x *Replica) onChecked(m *protocols.Checked) {
	c := x.checks.byID[m.ID]
	if c == nil {
		return
	}
	delete(x.checks.byID, m.ID)
	c.pending = false
	c.results.Answer(m.Bad)
	x.execute()
}

// Deliver implements Shell.
func (x *Replica) Deliver(slot, view uint64, digest protocols.Digest, batch []protocols.Request) {
	if x.epochEnded {
		for i := range batch {
			x.reconfig.Late(batch[i].Client)
		}
		return
	}
	if len(batch) > 0 {
		x.startChecks(slot, digest, batch)
	}
	x.lastDeliveredSlot = slot
	x.budget.Ordered(batch...)
	x.queue.batches = append(x.queue.batches, deliveredBatch{
		slot: slot, view: view, digest: digest, batch: batch, replayed: x.replaying,
	})
	x.execute()
	x.queue.indexNewestBatch()
}

// CheckpointDue implements Shell.
func (x *Replica) CheckpointDue(slot uint64) {
	if x.epochEnded {
		return
	}
	if x.queue.len() > 0 {
		x.queue.batches[len(x.queue.batches)-1].checkpointDue = true
		return
	}
	x.takeCheckpoint(slot)
}

// execute applies delivered batches in order, and stops at the first whose signature checks are pending.
func (x *Replica) execute() {
	for x.queue.len() > 0 && !x.unfit {
		d := &x.queue.batches[x.queue.head]
		c := x.checks.byDigest[d.digest]
		if c != nil && c.pending {
			return
		}
		var known *Prechecked
		if c != nil {
			known = c.results
			if x.failpoints.Hit(&pointDropSignatureResults) {
				known = nil
			}
			delete(x.checks.byDigest, d.digest)
		}
		if app, ok := x.exec.Application().(batchRecorder); ok {
			app.BeginBatch()
		}
		for i := range d.batch {
			r := &d.batch[i]
			x.endBlockIfFull(r, d.replayed)
			res := x.exec.Apply(r, known)
			if !d.replayed && (!res.Duplicate || res.Reply != nil) && x.repliesTo(r.Client) {
				x.reply(r, res.Reply)
			}
			if !res.Duplicate {
				if !d.replayed {
					x.noteServed(r)
				}
				x.extendBlock(r, d.replayed)
				if x.exec.Ended() {
					x.endEpochInBatch(d, i+1)
					return
				}
			}
		}
		x.endCoalescedBlock(d.replayed)
		weight := x.exec.logWeight(d.batch)
		x.checkpoints.logLength += max(weight, 1)
		x.checkpoints.bundleWeight += weight - uint64(len(d.batch))
		slot, due := d.slot, d.checkpointDue
		x.queue.unindexBatch(d)
		x.retainBatch(slot, d.batch)
		x.queue.pop()
		if due {
			x.takeCheckpoint(slot)
		}
		x.answerChallenges()
	}
	if !x.replaying {
		x.certifyReplayedBlocks()
	}
}

// Waiting is the number of delivered batches that are not executed yet.
func (x *Replica) Waiting() int { return x.queue.len() }
