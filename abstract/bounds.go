// SPDX-License-Identifier: Apache-2.0

package abstract

import "github.com/edgebft/edgebft/protocols"

var _ protocols.Bounded = (*Replica)(nil)

// batchMost is the most requests that one message between replicas brings.
const batchMost = 4096

// Bounds implements protocols.Bounded. Answers are kept for each client that had a request executed in the current
// instance, which the client table bounds.
func (x *Replica) Bounds(dst []protocols.Bound) []protocols.Bound {
	add := func(quantity string, value, most int) {
		dst = append(dst, protocols.Bound{Quantity: quantity, Value: uint64(value), Max: uint64(most)})
	}
	history := 2*int(x.opt.historyMax) + batchMost
	add("messages of replicas that wait for an instance or a checkpoint", len(x.held), maxHeld)
	add("requests that wait for an instance or a checkpoint", x.waiting.len(), queueMax)
	add("requests that wait for the verification of their signatures", x.pipeline.requests, history)
	for i := range x.former {
		add("clients that got a history or wait for it", len(x.former[i].crowd.told)+len(x.former[i].crowd.waiting), crowdMax)
	}
	add("clients that wait to be told of the current instance", len(x.lobby.order), crowdMax)
	add("clients that panicked and wait for a place", len(x.openPanics), crowdMax)
	add("histories of stopped instances", len(x.former), maxFormer)
	add("requests of the local history that are remembered", len(x.lh.items), 4*history)
	add("requests that were taken back and are kept for others", len(x.spare.order), 4*history)
	for i := range x.peers {
		if n := len(x.peers[i].ahead); n > 0 {
			add("checkpoints of a replica that this one has not reached", n, maxAhead)
		}
	}
	if x.inner >= 0 {
		if b, ok := x.slots[x.inner].(protocols.Bounded); ok {
			dst = b.Bounds(dst)
		}
	}
	return x.notary.Bounds(dst)
}

// Backlog implements protocols.Queued. It counts the requests waiting for an instance and the backlog of the Backup's
// inner protocol.
func (x *Replica) Backlog() int {
	n := x.waiting.len()
	if x.inner >= 0 {
		if b, ok := x.slots[x.inner].(protocols.Queued); ok {
			n += b.Backlog()
		}
	}
	return n
}
