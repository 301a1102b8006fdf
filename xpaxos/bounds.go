// SPDX-License-Identifier: Apache-2.0

package xpaxos

import "github.com/edgebft/edgebft/protocols"

var _ protocols.Bounded = (*Replica)(nil)

// Bounds implements protocols.Bounded. The chain of SUSPECTs is not among them: it grows by one
// for each view that passes without a stable checkpoint, a hundred bytes each.
func (x *Replica) Bounds(dst []protocols.Bound) []protocols.Bound {
	add := func(quantity string, value, most int) {
		dst = append(dst, protocols.Bound{Quantity: quantity, Value: uint64(value), Max: uint64(most)})
	}
	slots := 2 * int(x.opt.window)
	add("slots above the last stable checkpoint", len(x.log), slots)
	add("batches that slots refer to", len(x.bodies), 3*slots) // proposed, committed and executed ones may differ
	add("proposals that came before the one before them", len(x.early), slots)
	add("messages of views that have not begun", len(x.held), maxHeld)
	add("views to come that are suspected", len(x.future), maxFuture+1)
	add("requests that wait to be proposed", x.pending.Len(), x.pending.Max())
	add("clients that had to send a request again", len(x.resent.by), maxResends)
	add("requests for which timer_req runs", x.watched.waiting.Len(), maxResends)
	add("of these, requests that found the queue full", len(x.watched.refused), maxResends)
	checkpoints := slots/int(x.opt.interval) + 1
	add("own states at checkpoints that are not stable", len(x.marks), checkpoints+1)
	if x.changes != nil { // there may be one at any slot
		checkpoints = slots
	}
	add("checkpoints that active replicas speak of", len(x.tallies), checkpoints)
	add("checkpoints whose state would be taken", len(x.aims), maxAims)
	add("bytes of entries that came too early", x.ahead.bytes, aheadBytes)
	add("checkpoints that came too early", len(x.ahead.proofs), aheadProofs)
	add("origins of views", len(x.origins), maxOrigins)
	add("accusations", len(x.charges), maxCharges)
	return x.notary.Bounds(dst)
}

// Backlog implements protocols.Queued. Requests in slots that are not executed yet are not among them.
func (x *Replica) Backlog() int { return x.pending.Len() }
