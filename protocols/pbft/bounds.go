// SPDX-License-Identifier: Apache-2.0

package pbft

import "github.com/edgebft/edgebft/protocols"

var _ protocols.Bounded = (*Orderer)(nil)

// Bounds implements protocols.Bounded. It samples only the next slot to be delivered, because all slots are equally
// likely to exceed their bound.
func (o *Orderer) Bounds(dst []protocols.Bound) []protocols.Bound {
	add := func(quantity string, value, limit int) {
		dst = append(dst, protocols.Bound{Quantity: quantity, Value: uint64(value), Max: uint64(limit)})
	}
	n, window, checkpointsPerWindow := o.cfg.N, o.cfg.Window, o.cfg.Window/o.cfg.Interval
	add("requests that wait to be ordered", o.normal.pending.Len(), o.normal.pending.Max())
	add("requests under way", len(o.normal.inFlight), window*o.cfg.BatchMax)
	add("messages held for later views", len(o.future.messages), n*min(maxFutureMessages, 4*window))
	add("stored VIEW-CHANGEs", len(o.viewChange.messages), 4*n) // see storeViewChange
	add("VIEW-CHANGEs with ACKs", len(o.viewChange.acks), 2*n)  // at most two views; see onViewChangeAck
	add("copies of VIEW-CHANGEs", len(o.viewChange.copies), n)  // see onViewChangeCopy
	add("slots with CHECKPOINTs", len(o.checkpoints.votes), checkpointsPerWindow)
	// A fetched state may add one checkpoint beyond the window.
	add("own checkpoints above the stable one", len(o.checkpoints.own), checkpointsPerWindow+1)
	if s := o.peekInWindow(o.delivered + 1); s != nil {
		add("digests in Q for a slot", len(s.q), qCapacity(window))
	}
	return dst
}

// Backlog implements protocols.Queued.
func (o *Orderer) Backlog() int { return o.normal.pending.Len() + len(o.normal.inFlight) }
