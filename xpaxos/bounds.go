// SPDX-License-Identifier: Apache-2.0

package xpaxos

import "github.com/edgebft/edgebft/protocols"

var _ protocols.Bounded = (*Replica)(nil)

// Bounds implements protocols.Bounded. The SUSPECT chain has no bound: it grows by about a hundred bytes for each view
// that passes without a stable checkpoint.
func (x *Replica) Bounds(dst []protocols.Bound) []protocols.Bound {
	add := func(quantity string, value, limit int) {
		dst = append(dst, protocols.Bound{Quantity: quantity, Value: uint64(value), Max: uint64(limit)})
	}
	slots := 2 * int(x.opt.logWindow)
	add("slots above the last stable checkpoint", len(x.log.slots), slots)
	// A slot's proposed, committed and executed batches may all differ.
	add("batches that slots refer to", len(x.log.batches), 3*slots)
	add("out-of-order PREPAREs", len(x.normal.earlyPrepares), slots)
	add("deferred messages", len(x.deferred.messages), maxDeferred)
	add("SUSPECTs for future views", len(x.views.futureSuspects), maxFutureViews+1)
	add("requests that wait to be proposed", x.normal.pending.Len(), x.normal.pending.Max())
	add("clients with a re-sent request", len(x.resends.byClient), maxResends)
	add("requests for which timer_req runs", x.requestTimer.waitingRequests.Len(), maxResends)
	add("re-sent requests that found the queue full", len(x.requestTimer.refusedRequests), maxResends)
	checkpoints := slots/int(x.opt.checkpointInterval) + 1
	add("local checkpoints that are not stable", len(x.checkpoints.local), checkpoints+1)
	if x.epoch.hooks != nil { // an epoch can end with a checkpoint at any slot
		checkpoints = slots
	}
	add("checkpoints with votes", len(x.checkpoints.votes), checkpoints)
	add("state transfer targets", len(x.fetch.targets), maxFetchTargets)
	add("bytes of buffered commit log entries", x.lazyBuffer.bytes, maxBufferedBytes)
	add("buffered checkpoint proofs", len(x.lazyBuffer.proofs), maxBufferedProofs)
	add("origins of views", len(x.detection.viewOrigins), maxViewOrigins)
	add("accusations", len(x.detection.accusations), maxAccusations)
	return x.notary.Bounds(dst)
}

// Backlog implements protocols.Queued. It counts only requests that have not been proposed.
func (x *Replica) Backlog() int { return x.normal.pending.Len() }
