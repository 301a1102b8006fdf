// SPDX-License-Identifier: Apache-2.0

package bullshark

import (
	"cmp"
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/internal/slots"
	"github.com/edgebft/edgebft/protocols/kit"
)

// graph has the headers from the garbage line on.
type graph struct {
	rounds   []*round // ascending; one of which nothing is known is missing
	floor    uint64   // the garbage line
	complete uint64   // the last round with a quorum of certificates
	seen     uint64   // the last round that somebody has rightly made a header for
	anchor   uint64   // the round of the last anchor that was delivered
	changed  bool     // since commit looked
}

type round struct {
	number   uint64
	vertices []*vertex // by author
	// known are the authors whose header is certified, promised those of whom one was acknowledged here.
	known, delivered, promised slots.Set
	count                      int // of known
	linking                    int // certified headers that link to the anchor of the round before
	full                       int // headers with requests that are not delivered
}

// vertex is the certified header of an author in a round, or else the first one that came.
type vertex struct {
	*Header
	Cert    Cert
	id      protocols.Digest
	batches []Batch // nil until all are here
	acked   bool
	acks    slots.Ballot // of an own one
}

// sealed is a batch with its digest.
type sealed struct {
	Batch
	digest protocols.Digest
}

func (v *vertex) certified() bool { return len(v.Cert.Acks.Signers) > 0 }
func (v *vertex) stored() bool    { return len(v.batches) == len(v.Batches) }
func (v *vertex) whole() Vertex   { return Vertex{Cert: v.Cert, Batches: v.batches} }

func (v *vertex) requests() []protocols.Request {
	if len(v.batches) == 1 {
		return v.batches[0].Requests
	}
	var all []protocols.Request
	for _, b := range v.batches {
		all = append(all, b.Requests...)
	}
	return all
}

// anchorOf returns the author of the anchor of an odd round.
func (o *Orderer) anchorOf(number uint64) protocols.NodeID {
	return protocols.NodeID(number / 2 % uint64(o.N))
}

// cut is the lowest round whose headers can still be delivered.
func (o *Orderer) cut() uint64 { return o.cutAt(o.anchor) }

func (o *Orderer) cutAt(anchor uint64) uint64 { return max(anchor, o.depth+1) - o.depth }

func (o *Orderer) find(number uint64) (int, bool) {
	if n := len(o.rounds); n > 0 && o.rounds[n-1].number >= number { // mostly there is no gap
		if at := n - 1 - int(min(o.rounds[n-1].number-number, uint64(n))); at >= 0 && o.rounds[at].number == number {
			return at, true
		}
	}
	return slices.BinarySearchFunc(o.rounds, number, func(r *round, number uint64) int { return cmp.Compare(r.number, number) })
}

// peek returns a round, or nil.
func (o *Orderer) peek(number uint64) *round {
	if at, ok := o.find(number); ok {
		return o.rounds[at]
	}
	return nil
}

// round returns a round, which it makes if need be.
func (o *Orderer) round(number uint64) *round {
	at, ok := o.find(number)
	if !ok {
		o.rounds = slices.Insert(o.rounds, at, &round{number: number, vertices: make([]*vertex, o.N)})
	}
	return o.rounds[at]
}

// wellFormed reports whether a correct replica can have made a header, and it is still of use.
func (o *Orderer) wellFormed(h *Header) bool {
	if len(h.Late) > o.N || slices.ContainsFunc(h.Late, func(l Link) bool { return !o.Member(l.Author) || h.Round < 2 || l.Round >= h.Round-1 }) {
		return false
	}
	parents := slots.Set(h.Parents)
	return o.Member(h.Author) && h.Round >= max(o.cut(), o.floor) && len(h.Batches) <= o.batches && parents.Within(o.N) &&
		(h.Round == 1 && len(parents) == 0 || h.Round > 1 && parents.Len() >= o.Quorum)
}

// put enters a header in place of another one of its author and round.
func (o *Orderer) put(h *Header, id protocols.Digest) *vertex {
	r := o.round(h.Round)
	old := r.vertices[h.Author]
	if old != nil && (old.id == id || old.certified()) {
		return old
	}
	v := &vertex{Cert: Cert{Header: *h}, id: id}
	v.Header, r.vertices[h.Author] = &v.Cert.Header, v
	if !r.delivered.Has(h.Author) {
		if r.full += min(len(h.Batches), 1); old != nil {
			r.full -= min(len(old.Batches), 1)
		}
	}
	return v
}

// know notes that the header of an author is certified.
func (o *Orderer) know(r *round, author protocols.NodeID) {
	if !r.known.Has(author) {
		r.known.Add(author)
		if r.count++; r.count >= o.Quorum {
			o.complete = max(o.complete, r.number)
		}
	}
	o.seen = max(o.seen, r.number)
}

// admit enters a certificate that is good.
func (o *Orderer) admit(c *Cert, id protocols.Digest) *vertex {
	v := o.put(&c.Header, id)
	if v.certified() {
		return v
	}
	r := o.round(v.Round)
	v.Cert.Acks, o.changed = c.Acks, true
	o.know(r, v.Author)
	if v.Round%2 == 0 && slots.Set(v.Parents).Has(o.anchorOf(v.Round-1)) {
		r.linking++
	}
	o.fill(v)
	return v
}

// restore enters what the log has of a header.
func (o *Orderer) restore(m *Vertex) (v *vertex) {
	h := &m.Cert.Header
	if !o.Member(h.Author) || h.Round < o.floor {
		return nil
	}
	id := h.id(o.Env.Auth())
	if len(m.Cert.Acks.Signers) > 0 {
		v = o.admit(&m.Cert, id)
	} else {
		v = o.put(h, id)
	}
	if v.id != id {
		return nil
	}
	if !v.stored() && len(m.Batches) == len(v.Batches) {
		v.batches = m.Batches
		for _, b := range v.batches {
			kit.BatchDigest(o.Env.Auth(), b.Requests)
		}
	}
	return v
}

// looseHeaders is for how many headers the batches of an author are kept that none has named yet.
const looseHeaders = 3

// onBatch handles BATCH. At the bound the oldest one of its author goes.
func (o *Orderer) onBatch(from protocols.NodeID, m *Batch) {
	if len(m.Requests) == 0 || !o.kit.WellFormed(m.Requests) {
		return
	}
	list, digest := o.loose[from], kit.BatchDigest(o.Env.Auth(), m.Requests)
	list = slices.DeleteFunc(list, func(s sealed) bool { return s.digest == digest })
	if len(list) == looseHeaders*o.batches {
		list = slices.Delete(list, 0, 1)
	}
	o.loose[from] = append(list, sealed{*m, digest})
	for _, r := range o.rounds[max(len(o.rounds)-int(o.behindMost())-ahead, 0):] {
		if v := r.vertices[from]; v != nil {
			o.fill(v)
		}
	}
}

// fill gives a header its batches, if all have come.
func (o *Orderer) fill(v *vertex) {
	if v.stored() {
		return
	}
	var all []Batch
	for _, digest := range v.Batches {
		at := slices.IndexFunc(o.loose[v.Author], func(s sealed) bool { return s.digest == digest })
		if at < 0 {
			return
		}
		all = append(all, o.loose[v.Author][at].Batch)
	}
	v.batches, o.changed = all, o.changed || v.certified()
	o.loose[v.Author] = slices.DeleteFunc(o.loose[v.Author], func(s sealed) bool { return slices.Contains(v.Batches, s.digest) })
}

// collect drops the rounds that no replica needs which has the state at the stable checkpoint, or one that is an interval older. While this one waits
// for a state, it keeps what comes after the last that is vouched for.
func (o *Orderer) collect() {
	mark := o.Stable()
	if o.kit.NeedsState() {
		mark = o.Ahead()
	}
	if mark.Slot <= o.collected {
		return
	}
	var n Note
	if _, err := n.UnmarshalMsg(mark.Note); err != nil {
		return
	}
	o.collected = mark.Slot
	o.raiseFloor(n.First - min(n.First, o.Interval/uint64(o.N)))
}

func (o *Orderer) raiseFloor(to uint64) {
	o.floor = max(o.floor, to)
	o.rounds = slices.DeleteFunc(o.rounds, func(r *round) bool { return r.number < o.floor })
}
