// SPDX-License-Identifier: Apache-2.0

package bullshark

import (
	"cmp"
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/internal/slots"
	"github.com/edgebft/edgebft/protocols/kit"
)

// graph is the DAG of headers, from the garbage collection round on.
type graph struct {
	rounds   []*round // ascending; rounds without any known header are omitted
	floor    uint64   // lower rounds have been garbage collected
	complete uint64   // the last round with a quorum of certificates
	seen     uint64   // the highest round with a valid header
	anchor   uint64   // the round of the last anchor that was delivered
	changed  bool     // the DAG has changed since commit last ran
}

type round struct {
	number   uint64
	vertices []*vertex // by author
	// The authors whose header is certified, delivered, and acknowledged by this replica, respectively.
	known, delivered, acknowledged slots.Set
	count                          int // the size of known
	linking                        int // certified headers that link to the anchor of the round before
	undelivered                    int // headers with requests that are not delivered
}

// vertex is an author's header in a round: the certified header, or else the first header received.
type vertex struct {
	*Header
	Cert    Cert
	id      protocols.Digest
	batches []Batch // nil until all batches have arrived
	acked   bool
	acks    slots.Ballot // collected only for this replica's own headers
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

// cutoff is the lowest round whose headers can still be delivered.
func (o *Orderer) cutoff() uint64 { return o.cutoffAt(o.anchor) }

func (o *Orderer) cutoffAt(anchor uint64) uint64 { return max(anchor, o.depth+1) - o.depth }

func (o *Orderer) find(number uint64) (int, bool) {
	if n := len(o.rounds); n > 0 && o.rounds[n-1].number >= number { // fast path: rounds usually have no gaps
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

// round returns a round, creating it if necessary.
func (o *Orderer) round(number uint64) *round {
	at, ok := o.find(number)
	if !ok {
		o.rounds = slices.Insert(o.rounds, at, &round{number: number, vertices: make([]*vertex, o.N)})
	}
	return o.rounds[at]
}

// wellFormed reports whether a header is structurally valid and not obsolete.
func (o *Orderer) wellFormed(h *Header) bool {
	if len(h.Late) > o.N || slices.ContainsFunc(h.Late, func(l Link) bool { return !o.Member(l.Author) || h.Round < 2 || l.Round >= h.Round-1 }) {
		return false
	}
	parents := slots.Set(h.Parents)
	return o.Member(h.Author) && h.Round >= max(o.cutoff(), o.floor) && len(h.Batches) <= o.batches && parents.Within(o.N) &&
		(h.Round == 1 && len(parents) == 0 || h.Round > 1 && parents.Len() >= o.Quorum)
}

// put stores a header, replacing any uncertified header of the same author and round.
func (o *Orderer) put(h *Header, id protocols.Digest) *vertex {
	r := o.round(h.Round)
	old := r.vertices[h.Author]
	if old != nil && (old.id == id || old.certified()) {
		return old
	}
	v := &vertex{Cert: Cert{Header: *h}, id: id}
	v.Header, r.vertices[h.Author] = &v.Cert.Header, v
	if !r.delivered.Has(h.Author) {
		if r.undelivered += min(len(h.Batches), 1); old != nil {
			r.undelivered -= min(len(old.Batches), 1)
		}
	}
	return v
}

// markCertified notes that the header of an author is certified.
func (o *Orderer) markCertified(r *round, author protocols.NodeID) {
	if !r.known.Has(author) {
		r.known.Add(author)
		if r.count++; r.count >= o.Quorum {
			o.complete = max(o.complete, r.number)
		}
	}
	o.seen = max(o.seen, r.number)
}

// admit adds a verified certificate to the DAG.
func (o *Orderer) admit(c *Cert, id protocols.Digest) *vertex {
	v := o.put(&c.Header, id)
	if v.certified() {
		return v
	}
	r := o.round(v.Round)
	v.Cert.Acks, o.changed = c.Acks, true
	o.markCertified(r, v.Author)
	if v.Round%2 == 0 && slots.Set(v.Parents).Has(o.anchorOf(v.Round-1)) {
		r.linking++
	}
	o.attachBatches(v)
	return v
}

// restore adds a logged header to the DAG, with its certificate and batches if they were logged.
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

// headersBuffered bounds the batches of one author that no header references yet: enough are kept to fill this many
// headers.
const headersBuffered = 3

// onBatch handles BATCH. If the author's buffer is full, its oldest batch is evicted.
func (o *Orderer) onBatch(from protocols.NodeID, m *Batch) {
	if len(m.Requests) == 0 || !o.kit.WellFormed(m.Requests) {
		return
	}
	list, digest := o.unattached[from], kit.BatchDigest(o.Env.Auth(), m.Requests)
	list = slices.DeleteFunc(list, func(s sealed) bool { return s.digest == digest })
	if len(list) == headersBuffered*o.batches {
		list = slices.Delete(list, 0, 1)
	}
	o.unattached[from] = append(list, sealed{*m, digest})
	for _, r := range o.rounds[max(len(o.rounds)-int(o.maxRoundsBehind())-maxRoundsAhead, 0):] {
		if v := r.vertices[from]; v != nil {
			o.attachBatches(v)
		}
	}
}

// attachBatches attaches a header's batches once all have arrived.
func (o *Orderer) attachBatches(v *vertex) {
	if v.stored() {
		return
	}
	var all []Batch
	for _, digest := range v.Batches {
		at := slices.IndexFunc(o.unattached[v.Author], func(s sealed) bool { return s.digest == digest })
		if at < 0 {
			return
		}
		all = append(all, o.unattached[v.Author][at].Batch)
	}
	v.batches, o.changed = all, o.changed || v.certified()
	o.unattached[v.Author] = slices.DeleteFunc(o.unattached[v.Author], func(s sealed) bool { return slices.Contains(v.Batches, s.digest) })
}

// collect garbage-collects old rounds. It keeps the rounds that a replica needs to continue from the stable checkpoint,
// or from one interval earlier. While waiting for a state transfer, it uses the latest vouched checkpoint instead.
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
