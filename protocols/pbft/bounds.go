// SPDX-License-Identifier: Apache-2.0

package pbft

import "github.com/edgebft/edgebft/protocols"

var _ protocols.Bounded = (*Orderer)(nil)

// Bounds implements protocols.Bounded. Of the slots one is looked at, the one that is
// to be delivered next: each is as likely to hold too much as the others.
func (o *Orderer) Bounds(dst []protocols.Bound) []protocols.Bound {
	add := func(quantity string, value, most int) {
		dst = append(dst, protocols.Bound{Quantity: quantity, Value: uint64(value), Max: uint64(most)})
	}
	n, window, due := o.cfg.N, o.cfg.Window, o.cfg.Window/o.cfg.Interval
	add("requests that wait to be ordered", o.pending.Len(), o.pending.Max())
	add("requests under way", len(o.inFlight), window*o.cfg.BatchMax)
	add("messages held for later views", len(o.future), n*min(heldMax, 4*window))
	add("stored VIEW-CHANGEs", len(o.vcs), 4*n)     // storeViewChange
	add("VIEW-CHANGEs with ACKs", len(o.acks), 2*n) // for two views at most: onViewChangeAck
	add("copies of VIEW-CHANGEs", len(o.copies), n) // onViewChangeCopy
	add("slots with CHECKPOINTs", len(o.checkpoints), due)
	add("own checkpoints above the stable one", len(o.own), due+1) // and one that was fetched
	if s := o.peekInWindow(o.delivered + 1); s != nil {
		add("digests in Q for a slot", len(s.q), tracked(window))
	}
	return dst
}

// Backlog implements protocols.Queued.
func (o *Orderer) Backlog() int { return o.pending.Len() + len(o.inFlight) }
