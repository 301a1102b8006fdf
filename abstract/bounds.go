// SPDX-License-Identifier: Apache-2.0

package abstract

import "github.com/edgebft/edgebft/protocols"

var _ protocols.Bounded = (*Replica)(nil)

// maxBatchRequests is the maximum number of requests in one message between replicas.
const maxBatchRequests = 4096

// Bounds implements protocols.Bounded. It omits the reply positions: there is one per client served in the current
// instance, so the client table bounds them.
func (x *Replica) Bounds(dst []protocols.Bound) []protocols.Bound {
	add := func(quantity string, value, limit int) {
		dst = append(dst, protocols.Bound{Quantity: quantity, Value: uint64(value), Max: uint64(limit)})
	}
	history := 2*int(x.opt.historyMax) + maxBatchRequests
	add("messages of replicas that wait for an instance or a checkpoint", len(x.deferred.messages), maxDeferredMessages)
	add("requests that wait for an instance or a checkpoint", x.deferred.requests.len(), maxQueuedRequests)
	add("requests that wait for the verification of their signatures", x.pipeline.requestCount, history)
	for i := range x.stoppedInstances {
		throttle := x.stoppedInstances[i].clientThrottle
		add("clients that received or await an ABORT",
			len(throttle.proofCarriers)+len(throttle.waitingClients), maxTrackedClients)
	}
	add("clients in the admission queue", len(x.admission.clients), maxTrackedClients)
	add("clients with a recorded PANIC", len(x.panics.byClient), maxTrackedClients)
	add("histories of stopped instances", len(x.stoppedInstances), maxStoppedInstances)
	add("retained requests of the local history", len(x.history.items), 4*history)
	add("cached request bodies", len(x.catchUp.bodies.evictionOrder), 4*history)
	for i := range x.checkpoints.peers {
		if n := len(x.checkpoints.peers[i].futureCheckpoints); n > 0 {
			add("checkpoints of a replica that this one has not reached", n, maxFutureCheckpoints)
		}
	}
	if x.backupKindIndex >= 0 {
		if b, ok := x.instances[x.backupKindIndex].(protocols.Bounded); ok {
			dst = b.Bounds(dst)
		}
	}
	return x.notary.Bounds(dst)
}

// Backlog implements protocols.Queued. It counts the requests waiting for an instance and the backlog of the Backup's
// inner protocol.
func (x *Replica) Backlog() int {
	n := x.deferred.requests.len()
	if x.backupKindIndex >= 0 {
		if b, ok := x.instances[x.backupKindIndex].(protocols.Queued); ok {
			n += b.Backlog()
		}
	}
	return n
}
