// SPDX-License-Identifier: Apache-2.0

package smr

import "github.com/edgebft/edgebft/protocols"

var _ protocols.Bounded = (*Replica)(nil)

// Bounds implements protocols.Bounded for the replica and its orderer. Executed requests that are not final and batches
// awaiting execution are bounded by the orderer's watermarks. During log replay only the log bounds them, so they are
// omitted.
func (x *Replica) Bounds(dst []protocols.Bound) []protocols.Bound {
	add := func(quantity string, value, limit int) {
		dst = append(dst, protocols.Bound{Quantity: quantity, Value: uint64(value), Max: uint64(limit)})
	}
	table := x.exec.clients
	add("clients in the client table", table.Len(), table.maxClients)
	add("bytes of cached replies", table.cachedBytes, table.maxBytes)
	add("retransmissions that wait to be relayed", len(x.relays.waiting), maxRelayEntries)
	add("clients that have to sign", max(len(x.mustSign.expiryByClient), len(x.mustSign.evictionOrder)),
		maxSigningClients)
	dst = x.bounds(dst)
	add("bytes of the last batches", x.recentBatches.bytes, x.recentBatches.maxBytes*transferRetentionFactor)
	add("targets of a state transfer", len(x.transfer.target.acceptedCheckpoints), maxTargetCheckpoints)
	add("chunks of a state being fetched", len(x.transfer.download.chunks), maxChunks)
	waiting := x.queue.len()
	if slots := x.opt.Ahead; slots > 0 && (waiting == 0 || !x.queue.batches[x.queue.head].replayed) {
		add("ordered batches that wait for their execution", waiting, slots)
		add("own checkpoints that are not stable", len(x.checkpoints.unstable), slots)
		add("executed requests that can be rolled back", len(x.exec.undo),
			slots*x.opt.BatchMax+int(x.maxUndoRecordsForReaders()))
	}
	if o, ok := x.orderer.(protocols.Bounded); ok {
		dst = o.Bounds(dst)
	}
	return dst
}

// Backlog implements protocols.Queued by returning the orderer's backlog.
func (x *Replica) Backlog() int {
	if o, ok := x.orderer.(protocols.Queued); ok {
		return o.Backlog()
	}
	return 0
}
