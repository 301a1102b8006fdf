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
	// Stop if deliverable rounds have already been garbage collected. The replica then needs a state transfer.
	for o.lowestRound <= o.cutoffRound() {
		from, _ := o.findRoundIndex(o.lastAnchorRound + 2)
		at := slices.IndexFunc(o.rounds[from:], func(r *round) bool { return r.anchorLinkCount >= o.linksToCommit })
		if at < 0 {
			break
		}
		if o.missingForCommit = !o.deliverAnchors(o.rounds[from+at].number - 1); o.missingForCommit {
			break
		}
	}
	o.collectGarbage()
	if o.lastAnchorRound >= o.lastSweepRound+recentRounds {
		o.lastSweepRound = o.lastAnchorRound
		for k := range o.inFlightUntil { //lint:allow determinism the entries are checked independently
			if o.Pending(k) == nil {
				delete(o.inFlightUntil, k)
			}
		}
	}
}

// deliverAnchors delivers the committed anchor of the given round, preceded by the earlier anchors that this anchor
// commits indirectly. To find the earlier anchors, deliverAnchors walks back through the DAG, and restarts the walk at
// each anchor that it reaches. An unreachable anchor is skipped permanently. The result is false if a required header
// is missing.
func (o *Orderer) deliverAnchors(top uint64) bool {
	anchors, reached := []uint64{top}, singleton(o.anchorOf(top))
	next := (o.lastAnchorRound + 1) | 1 // the first anchor round that is neither delivered nor skipped
	for number := top; number > next; {
		var whole bool
		if reached, whole = o.parentsOf(number, reached, false); !whole {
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

// parentsOf returns the union of the parents of the given authors' headers in a round. The second result is false if
// one of those headers is missing or uncertified. If the last argument is true, a header also counts as missing until
// all its batches have arrived. Delivered headers are skipped, because their history is already delivered or below the
// cutoff round.
func (o *Orderer) parentsOf(number uint64, authors slots.Set, stored bool) (all slots.Set, whole bool) {
	r := o.lookupRound(number)
	for _, id := range authors.All() {
		if r == nil {
			return nil, false
		}
		if r.deliveredAuthors.Has(id) {
			continue
		}
		v := r.vertices[id]
		if v == nil || !v.isCertified() || stored && !v.hasAllBatches() {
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
		parents, whole := o.parentsOf(number, history[down], true)
		if !whole {
			return false
		}
		for _, id := range parents.All() {
			add(number-1, id)
		}
		for _, id := range history[down].All() {
			if r := o.lookupRound(number); !r.deliveredAuthors.Has(id) {
				for _, l := range r.vertices[id].Late {
					add(l.Round, l.Author)
				}
			}
		}
	}
	for down, authors := range slices.Backward(history) {
		r := o.lookupRound(anchor - uint64(down))
		for _, id := range authors.All() {
			switch {
			case r.deliveredAuthors.Has(id):
			case down == 0:
				o.decide(r.vertices[id], anchor)
			default:
				o.decide(r.vertices[id], o.lastAnchorRound)
			}
		}
	}
	return true
}

// decide assigns the next slot to a header. The parameter anchor is the round of the latest anchor delivered up to and
// including this slot.
func (o *Orderer) decide(v *vertex, anchor uint64) {
	r := o.ensureRound(v.Round)
	r.deliveredAuthors.Add(v.Author)
	r.undeliveredCount -= min(len(v.Batches), 1)
	o.lastAnchorRound, o.lastDeliveredAuthor = anchor, v.Author
	o.kit.Decide(v.Round, v.id, v.requests(), &Delivered{v.toMessage(), anchor})
}

// encodeCheckpoint returns the protocol's checkpoint data, which lists the delivered headers. A checkpoint may fall in
// the middle of an anchor's causal history. A replica that resumes there repeats the same traversal, and skips the
// listed headers.
func (o *Orderer) encodeCheckpoint() []byte {
	n := Note{Anchor: o.lastAnchorRound, First: o.cutoffRound()}
	from, _ := o.findRoundIndex(n.First)
	for _, r := range o.rounds[from:] {
		if len(r.deliveredAuthors) > 0 {
			n.Delivered = append(n.Delivered, make([]Authors, int(r.number-n.First)-len(n.Delivered))...)
			n.Delivered = append(n.Delivered, Authors{r.deliveredAuthors})
		}
	}
	b, _ := n.MarshalMsg(nil) // generated codecs do not fail
	return b
}

// restoreCheckpoint resumes from the protocol's data in a checkpoint, an encoded [Note].
func (o *Orderer) restoreCheckpoint(note []byte) {
	var n Note
	if _, err := n.UnmarshalMsg(note); err != nil {
		return
	}
	o.lastAnchorRound, o.changed = n.Anchor, true
	o.pruneRoundsBelow(n.First)
	for i, authors := range n.Delivered {
		for _, id := range slots.Set(authors.Set).All() {
			if n.First+uint64(i) < o.lowestRound {
				break
			}
			r := o.ensureRound(n.First + uint64(i))
			if v := r.vertices[id]; v != nil && !r.deliveredAuthors.Has(id) {
				r.undeliveredCount -= min(len(v.Batches), 1)
			}
			r.deliveredAuthors.Add(id)
			o.markCertified(r, id)
		}
	}
}
