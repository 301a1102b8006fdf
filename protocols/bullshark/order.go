// SPDX-License-Identifier: Apache-2.0

package bullshark

import (
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/internal/slots"
)

// commit delivers the directly committed anchors, oldest first, together with the earlier anchors that they reach.
func (o *Orderer) commit() {
	o.changed, o.missingForCommit = false, false
	for o.floor <= o.cutoff() { // otherwise the delivery records are pruned, and a state transfer is needed
		from, _ := o.find(o.anchor + 2)
		at := slices.IndexFunc(o.rounds[from:], func(r *round) bool { return r.linking >= o.links })
		if at < 0 {
			break
		}
		if o.missingForCommit = !o.order(o.rounds[from+at].number - 1); o.missingForCommit {
			break
		}
	}
	o.collect()
	if o.anchor >= o.swept+recentRounds {
		o.swept = o.anchor
		for k := range o.inFlightUntil { //lint:allow determinism the entries are checked independently
			if o.Pending(k) == nil {
				delete(o.inFlightUntil, k)
			}
		}
	}
}

// order walks back from a committed anchor. An earlier anchor that it reaches is committed first, and the walk
// continues from that anchor. An unreachable anchor is skipped permanently. order returns false if a required header is
// missing.
func (o *Orderer) order(top uint64) bool {
	anchors, reached := []uint64{top}, singleton(o.anchorOf(top))
	next := (o.anchor + 1) | 1 // the round of the first anchor that is neither delivered nor skipped; o.anchor is 0 before the first
	for number := top; number > next; {
		var whole bool
		if reached, whole = o.parents(number, reached, false); !whole {
			return false
		}
		if number--; number%2 == 1 && reached.Has(o.anchorOf(number)) {
			anchors, reached = append(anchors, number), singleton(o.anchorOf(number))
		}
	}
	for _, number := range slices.Backward(anchors) {
		if !o.deliver(number) {
			return false
		}
	}
	return true
}

func singleton(author protocols.NodeID) (s slots.Set) {
	s.Add(author)
	return s
}

// parents returns the union of the parents of some headers of a round. whole reports whether all those headers are
// locally certified and, if stored is set, have their batches. Delivered headers are skipped: their history is
// delivered or below the cutoff.
func (o *Orderer) parents(number uint64, authors slots.Set, stored bool) (all slots.Set, whole bool) {
	r := o.peek(number)
	for _, id := range authors.All() {
		if r == nil {
			return nil, false
		}
		if r.delivered.Has(id) {
			continue
		}
		v := r.vertices[id]
		if v == nil || !v.certified() || stored && !v.stored() {
			return nil, false
		}
		all = append(all, make([]byte, max(len(v.Parents)-len(all), 0))...)
		for i, b := range v.Parents {
			all[i] |= b
		}
	}
	return all, true
}

// deliver decides the undelivered headers in an anchor's causal history, ordered by round and author. It returns false
// if part of that history is missing.
func (o *Orderer) deliver(anchor uint64) bool {
	history := []slots.Set{singleton(o.anchorOf(anchor))} // from the anchor's round down
	add := func(number uint64, author protocols.NodeID) {
		if number >= o.cutoffAt(anchor) {
			history = append(history, make([]slots.Set, max(int(anchor-number)+1-len(history), 0))...)
			history[anchor-number].Add(author)
		}
	}
	for down := 0; down < len(history); down++ {
		number := anchor - uint64(down)
		parents, whole := o.parents(number, history[down], true)
		if !whole {
			return false
		}
		for _, id := range parents.All() {
			add(number-1, id)
		}
		for _, id := range history[down].All() {
			if r := o.peek(number); !r.delivered.Has(id) {
				for _, l := range r.vertices[id].Late {
					add(l.Round, l.Author)
				}
			}
		}
	}
	for down, authors := range slices.Backward(history) {
		r := o.peek(anchor - uint64(down))
		for _, id := range authors.All() {
			switch {
			case r.delivered.Has(id):
			case down == 0:
				o.decide(r.vertices[id], anchor)
			default:
				o.decide(r.vertices[id], o.anchor)
			}
		}
	}
	return true
}

// decide assigns the next slot to a header. anchor is the round of the last delivered anchor after this slot.
func (o *Orderer) decide(v *vertex, anchor uint64) {
	r := o.round(v.Round)
	r.delivered.Add(v.Author)
	r.undelivered -= min(len(v.Batches), 1)
	o.anchor, o.delivering = anchor, v.Author
	o.kit.Decide(v.Round, v.id, v.requests(), &Delivered{v.whole(), anchor})
}

// note encodes which headers are delivered. That suffices even in the middle of an anchor's history, because the next
// anchor leads to the same traversal.
func (o *Orderer) note() []byte {
	n := Note{Anchor: o.anchor, First: o.cutoff()}
	from, _ := o.find(n.First)
	for _, r := range o.rounds[from:] {
		if len(r.delivered) > 0 {
			n.Delivered = append(n.Delivered, make([]Authors, int(r.number-n.First)-len(n.Delivered))...)
			n.Delivered = append(n.Delivered, Authors{r.delivered})
		}
	}
	b, _ := n.MarshalMsg(nil) // generated codecs do not fail
	return b
}

// restoreCheckpoint resumes from a checkpoint note.
func (o *Orderer) restoreCheckpoint(note []byte) {
	var n Note
	if _, err := n.UnmarshalMsg(note); err != nil {
		return
	}
	o.anchor, o.changed = n.Anchor, true
	o.raiseFloor(n.First)
	for i, authors := range n.Delivered {
		for _, id := range slots.Set(authors.Set).All() {
			if n.First+uint64(i) < o.floor {
				break
			}
			r := o.round(n.First + uint64(i))
			if v := r.vertices[id]; v != nil && !r.delivered.Has(id) {
				r.undelivered -= min(len(v.Batches), 1)
			}
			r.delivered.Add(id)
			o.markCertified(r, id)
		}
	}
}
