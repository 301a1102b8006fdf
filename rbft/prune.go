// SPDX-License-Identifier: Apache-2.0

package rbft

// This file prunes request bodies after checkpoints, compacts their log, and restores them after a restart.

func (x *propagation) onExecuted(m *executedPost) {
	for _, id := range m.idents {
		x.pool.executedRequests.add(id.key())
		if q := x.pool.get(id); q != nil && q.executedSlot == 0 {
			if q.sentAt != 0 {
				x.outbox.meanLatency += (x.env.Now().Sub(q.sentAt) - x.outbox.meanLatency) / 16
			}
			q.executedSlot, q.sentAt = m.slot, x.env.Now()
			if q.body != nil {
				x.fetch.responseBudget.Ordered(*q.body)
			}
			x.pool.markClosed(q)
		}
	}
	if len(m.idents) > 0 {
		x.intake.busyBudget.Reset()
		x.unprunedBatches = append(x.unprunedBatches, *m)
	}
}

// onStableCheckpoint prunes the requests that were executed up to the previous stable checkpoint. They are kept that
// long because peers may fetch them, and slower backup instances may still order them.
func (x *propagation) onStableCheckpoint(slot uint64) {
	if slot <= x.stableSlot {
		return
	}
	before := x.stableSlot
	x.stableSlot = slot
	var out []Ident
	n := 0
	for ; n < len(x.unprunedBatches) && x.unprunedBatches[n].slot <= before; n++ {
		for _, id := range x.unprunedBatches[n].idents {
			out = x.pool.drop(id.key(), out)
		}
	}
	x.unprunedBatches = append(x.unprunedBatches[:0], x.unprunedBatches[n:]...)
	for _, k := range x.pool.obsoleteKeys() {
		out = x.pool.drop(k, out)
	}
	x.postPrune(out)
}

// pruneSuperseded frees the capacity that faulty clients occupy with bodies that will never be executed. It cannot wait
// for a checkpoint, because a full node admits no request that would lead to one. It scans the whole pool, and
// therefore runs at most once per resend interval.
func (x *propagation) pruneSuperseded() {
	if now := x.env.Now(); now >= x.nextSupersededScanAt {
		x.nextSupersededScanAt = now.Add(x.resendInterval)
		x.postPrune(x.pool.dropSuperseded())
	}
}

// postPrune notifies the other lanes that they can prune these requests.
func (x *propagation) postPrune(idents []Ident) {
	if len(idents) == 0 {
		return
	}
	m := &prunePost{idents}
	x.env.Post(laneExecution, m)
	x.env.Post(laneMonitor, m)
	for k := range instanceCount(x.cfg) {
		x.env.Post(laneFirstInstance+k, m)
	}
}

// onSnapshotSaved compacts the log, dropping the bodies that the durable snapshot at slot covers.
func (x *propagation) onSnapshotSaved(slot uint64) {
	if !x.durable || x.restoring {
		return
	}
	rec, size, first := new(BodiesRecord), 0, true
	write := func() {
		if first {
			x.env.Compact(rec)
		} else {
			x.env.Log(rec)
		}
		rec, size, first = new(BodiesRecord), 0, false
	}
	for _, k := range x.pool.sortedKeys() {
		for q := x.pool.entries[k]; q != nil; q = q.next {
			if (q.ready || q.logged) && q.body != nil && (q.executedSlot == 0 || q.executedSlot > slot) {
				if size > 0 && (size+len(q.body.Op) > maxRecordBytes || len(rec.Requests) >= maxRequestsPerRecord) {
					write()
				}
				size += len(q.body.Op) + len(q.body.Auth)
				rec.Requests = append(rec.Requests, *q.body)
			}
		}
	}
	write()
}

// onRestored is called after a restart or state transfer. It marks the requests that the restored state has executed as
// done, and dispatches all other requests from the log again. It keeps the bodies of the executed requests for the
// usual time, because peers may still fetch them.
func (x *propagation) onRestored(m *restoredPost) {
	x.pool.doneRequests.merge(m.executedRequests)
	x.pool.executedRequests.merge(m.executedRequests)
	x.restoring = false
	list := x.loggedBodies
	x.loggedBodies = nil
	for i := range list {
		r := &list[i]
		r.Digest(x.env.Auth())
		id := ident(r, x.env.Auth())
		q := x.pool.get(id)
		if q != nil && q.ready {
			continue
		}
		if q == nil {
			q = x.pool.add(id)
		}
		x.pool.setBody(q, r)
		q.ready = true
		q.propagatedBy.Add(int(x.cfg.Self))
		if !x.pool.doneRequests.has(r.Key()) {
			x.queueReadyRequest(q)
		}
	}
	// A transferred state may be older than the local one. Cap the batches' slots at the restored slot.
	for i := range x.unprunedBatches {
		x.unprunedBatches[i].slot = min(x.unprunedBatches[i].slot, m.slot)
	}
	past := executedPost{slot: m.slot}
	for _, k := range x.pool.sortedKeys() {
		for q := x.pool.entries[k]; q != nil && x.pool.doneRequests.has(k); q = q.next {
			q.ready = true // stop waiting for PROPAGATE messages
			if q.executedSlot == 0 {
				past.idents = append(past.idents, q.id)
			}
		}
	}
	x.onExecuted(&past)
	x.postPrune(past.idents)
}
