// SPDX-License-Identifier: Apache-2.0

package pbft

import "github.com/edgebft/edgebft/protocols"

var _ protocols.Bounded = (*Orderer)(nil)

// Bounds implements protocols.Bounded. The size of the set Q is reported only for the next slot to be delivered. That
// sample suffices, because all slots are equally likely to exceed the limit on Q.
func (o *Orderer) Bounds(dst []protocols.Bound) []protocols.Bound {
	add := func(quantity string, value, limit int) {
		dst = append(dst, protocols.Bound{Quantity: quantity, Value: uint64(value), Max: uint64(limit)})
	}
	n, window, checkpointsPerWindow := o.cfg.N, o.cfg.Window, o.cfg.Window/o.cfg.Interval
	add("requests that wait to be ordered", o.normal.pending.Len(), o.normal.pending.Max())
	add("requests under way", len(o.normal.inFlight), window*o.cfg.BatchMax)
	add("messages held for later views", len(o.futureViews.messages), n*min(maxFutureMessages, 4*window))
	// storeViewChange keeps four views per replica, onViewChangeAck two, and onViewChangeCopy one.
	add("stored VIEW-CHANGEs", len(o.viewChange.messages), 4*n)
	add("VIEW-CHANGEs with ACKs", len(o.viewChange.acks), 2*n)
	add("copies of VIEW-CHANGEs", len(o.viewChange.fetchedCopies), n)
	add("slots with CHECKPOINTs", len(o.checkpoints.votes), checkpointsPerWindow)
	// A fetched state may add one checkpoint beyond the window.
	add("own checkpoints above the stable one", len(o.checkpoints.ownEntries), checkpointsPerWindow+1)
	if s := o.peekInWindow(o.deliveredSlot + 1); s != nil {
		add("digests in Q for a slot", len(s.prePreparedEntries), qCapacity(window))
	}
	return dst
}

// Backlog implements protocols.Queued.
func (o *Orderer) Backlog() int { return o.normal.pending.Len() + len(o.normal.inFlight) }
