// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"github.com/edgebft/edgebft/internal/contract/wrapper"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Done is an executed request.
type Done struct {
	Request  *protocols.Request
	Position uint64
	History  protocols.Digest // digest of the local history up to and including the request
	Reply    []byte
}

// replyPosition is the history position and digest that a replica reports in its reply to a request.
type replyPosition struct {
	timestamp, position uint64
	historyDigest       protocols.Digest
}

// Repeated detects duplicates. done reports that the request is in the local history or is superseded by a later
// request of its client. again reports that the reply can be resent, in which case d holds it.
func (x *Replica) Repeated(r *protocols.Request) (d Done, again, done bool) {
	k := r.Key()
	reply, cached, done := x.exec.Lookup(k)
	if done && cached {
		a, ok := x.replyPositionOf(k)
		return Done{Request: r, Position: a.position, History: a.historyDigest, Reply: reply}, ok, true
	}
	latest, pending := x.pipeline.lastTimestamp[r.Client]
	return Done{}, false, done || pending && r.Timestamp <= latest
}

// replyPositionOf returns the position to report for a duplicate request: its own position if the current instance
// executed it, or the end of the init history if that contains it.
func (x *Replica) replyPositionOf(k protocols.RequestKey) (replyPosition, bool) {
	if a, ok := x.current.lastExecuted[k.Client]; ok && a.timestamp == k.Timestamp {
		return a, true
	}
	if at := x.exec.ExecutedAt(k); at != 0 && at <= x.current.initExecutedCount {
		return replyPosition{k.Timestamp, x.current.initLength, x.current.initDigest}, true
	}
	return replyPosition{}, false
}

// Execute appends fresh requests to the local history and executes them at once, verifying their signatures on this
// lane; Append uses the other cores. Pass all requests of one message together; they are logged as one record.
func (x *Replica) Execute(requests ...*protocols.Request) []Done {
	x.drainPipeline()
	x.logExecuted(requests)
	return x.execute(x.itemsOf(requests, false), nil)
}

// logExecuted logs requests that extend the local history, and returns the copies held by the log record.
func (x *Replica) logExecuted(requests []*protocols.Request) []protocols.Request {
	rec := &ExecutedRecord{
		Instance: x.current.number, Requests: make([]protocols.Request, len(requests)),
		Ordered: x.backup.cursor.position,
	}
	for i, r := range requests {
		rec.Requests[i] = *r
	}
	x.log(rec)
	x.backup.loggedPosition, x.backup.unloggedBundleBytes = rec.Ordered, 0
	return rec.Requests
}

// execute executes requests that are already logged. The pipeline must be empty.
func (x *Replica) execute(items []historyItem, verdicts *smr.Prechecked) []Done {
	done, tookCheckpoint := x.executeItems(items, verdicts)
	if tookCheckpoint {
		// Advance the stable checkpoint only after the whole batch is executed. Advancing may compact the log, which
		// would drop the batch's unexecuted requests.
		x.advanceStableCheckpoint()
	}
	return done
}

// itemsOf returns the history items that result from appending a batch to the local history. continuesBatch is set if
// the history already ends with the first part of that batch.
func (x *Replica) itemsOf(requests []*protocols.Request, continuesBatch bool) []historyItem {
	items, history := make([]historyItem, len(requests)), x.History()
	for i, r := range requests {
		items[i] = x.itemAfter(history, r, continuesBatch)
		history, continuesBatch = items[i].historyDigest, x.mayExtendBatch(x.Length()+uint64(i)+1)
	}
	return items
}

func (x *Replica) itemAfter(history protocols.Digest, r *protocols.Request, continuesBatch bool) historyItem {
	auth := x.env.Auth()
	e := entryOf(r, auth)
	if continuesBatch && e.Client.IsClient() {
		e.Client = ^e.Client
	}
	return historyItem{Entry: e, request: r, historyDigest: extendDigest(auth, history, &e)}
}

// executeItems executes requests in the current instance, and reports whether it took a checkpoint.
func (x *Replica) executeItems(items []historyItem, verdicts *smr.Prechecked) (done []Done, tookCheckpoint bool) {
	done = make([]Done, len(items))
	final := x.inBackup()
	for i, it := range items {
		r := it.request
		reply := x.apply(it, final, verdicts)
		done[i] = Done{Request: r, Position: x.history.len(), History: it.historyDigest, Reply: reply}
		x.load.progress.Served(x.env.Now(), r.Key(), len(r.Op))
		x.load.handledRequests++
		x.current.recordExecuted(&done[i])
		if final {
			x.markExecutedFinal()
		}
		if m := x.takeCheckpointIfDue(); m != nil {
			x.sendCheckpoint(m)
			tookCheckpoint = true
		}
	}
	return done, tookCheckpoint
}

// executeRecorded executes the next request of h, an init history or the history of a log summary, without
// logging it.
func (x *Replica) executeRecorded(h *History, r *protocols.Request, final bool) {
	x.apply(x.itemAfter(x.History(), r, h.At(x.history.len()+1).continuesBatch()), final, nil)
}

// apply executes a request and adds it to the local history. A superseded request, which an init history may contain,
// has no effect but still occupies a position. Only a final request can end the epoch.
func (x *Replica) apply(it historyItem, final bool, verdicts *smr.Prechecked) []byte {
	x.exec.Heed(final)
	x.budget.Ordered(*it.request)
	if !it.continuesBatch() {
		x.notary.EndBatch()
	}
	result := x.notary.Apply(it.request, verdicts)
	if !x.opt.recordsBatches || (x.history.len()+1)%x.opt.checkpointInterval == 0 {
		x.notary.EndBatch() // otherwise the next batch or Notary.Flush ends this one
	}
	it.executedCount, it.bundleOffset = x.exec.Executed(), x.history.bundleBytes
	x.history.items = append(x.history.items, it)
	if size := wrapper.BundleSize(it.request.Op); size > 0 {
		x.history.bundleBytes += uint64(size)
	} else {
		x.wal.executedCount++
	}
	return result.Reply
}

// Respond sends RESP to the client of an executed request. If all replicas must reply, one sends a long result in full
// and the others send its digest. If some may be silent, or if the client retransmits, all send the full result.
func (x *Replica) Respond(d *Done, again bool) {
	if again && !x.inBackup() && x.resendCommittedReply(d.Request.Key()) {
		return
	}
	if again && !x.budget.AllowReply(d.Request.Key(), d.Reply) {
		return
	}
	m := &Resp{
		Instance: x.current.number, Timestamp: d.Request.Timestamp, Position: d.Position, History: d.History,
		Result: d.Reply,
	}
	if x.adaptive() && x.inBackup() {
		m.History = protocols.Digest{} // the digest is unnecessary: f+1 matching replies prove a final result
		x.adaptiveBackup.Reply(d.Request.Client, m)
		return
	}
	full := again || x.inBackup() || m.Timestamp%uint64(x.cfg.N) == uint64(x.env.Self())
	if len(d.Reply) > protocols.DigestSize && !full {
		digest := x.env.Auth().Digest(d.Reply)
		m.Short, m.Result = true, digest[:]
	}
	x.env.Send(d.Request.Client, m)
}
