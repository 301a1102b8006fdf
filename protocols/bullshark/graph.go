// SPDX-License-Identifier: Apache-2.0

package bullshark

import (
	"cmp"
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/internal/slots"
	"github.com/edgebft/edgebft/protocols/kit"
)

// graph is the DAG of the headers that have not been garbage collected.
type graph struct {
	rounds            []*round // ascending; rounds without any known header are omitted
	lowestRound       uint64   // lower rounds have been garbage collected
	lastCompleteRound uint64   // the last round with a quorum of certificates
	highestSeenRound  uint64   // the highest round with a valid header
	lastAnchorRound   uint64   // the round of the last anchor that was delivered
	changed           bool     // the DAG has changed since the last call of Orderer.commit
}

type round struct {
	number   uint64
	vertices []*vertex // by author
	// The authors whose header is certified, delivered, and acknowledged by this replica, respectively.
	certifiedAuthors, deliveredAuthors, ackedAuthors slots.Set
	certifiedCount                                   int // the size of certifiedAuthors
	anchorLinkCount                                  int // certified headers that link to the anchor of the round before
	undeliveredCount                                 int // undelivered headers that contain requests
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

// hashedBatch is a batch with its digest.
type hashedBatch struct {
	Batch
	digest protocols.Digest
}

func (v *vertex) isCertified() bool   { return len(v.Cert.Acks.Signers) > 0 }
func (v *vertex) hasAllBatches() bool { return len(v.batches) == len(v.Batches) }
func (v *vertex) toMessage() Vertex   { return Vertex{Cert: v.Cert, Batches: v.batches} }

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

// cutoffRound is the lowest round whose headers can still be delivered.
func (o *Orderer) cutoffRound() uint64 { return o.cutoffAt(o.lastAnchorRound) }

func (o *Orderer) cutoffAt(anchor uint64) uint64 { return max(anchor, o.depth+1) - o.depth }

func (o *Orderer) findRoundIndex(number uint64) (int, bool) {
	if n := len(o.rounds); n > 0 && o.rounds[n-1].number >= number { // fast path: rounds usually have no gaps
		if at := n - 1 - int(min(o.rounds[n-1].number-number, uint64(n))); at >= 0 && o.rounds[at].number == number {
			return at, true
		}
	}
	return slices.BinarySearchFunc(o.rounds, number, func(r *round, number uint64) int { return cmp.Compare(r.number, number) })
}

// lookupRound returns a round, or nil.
func (o *Orderer) lookupRound(number uint64) *round {
	if at, ok := o.findRoundIndex(number); ok {
		return o.rounds[at]
	}
	return nil
}

// ensureRound returns a round, creating it if necessary.
func (o *Orderer) ensureRound(number uint64) *round {
	at, ok := o.findRoundIndex(number)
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
	return o.Member(h.Author) && h.Round >= max(o.cutoffRound(), o.lowestRound) &&
		len(h.Batches) <= o.batchesPerHeader && parents.Within(o.N) &&
		(h.Round == 1 && len(parents) == 0 || h.Round > 1 && parents.Len() >= o.Quorum)
}

// storeHeader stores a header, replacing any uncertified header of the same author and round.
func (o *Orderer) storeHeader(h *Header, id protocols.Digest) *vertex {
	r := o.ensureRound(h.Round)
	old := r.vertices[h.Author]
	if old != nil && (old.id == id || old.isCertified()) {
		return old
	}
	v := &vertex{Cert: Cert{Header: *h}, id: id}
	v.Header, r.vertices[h.Author] = &v.Cert.Header, v
	if !r.deliveredAuthors.Has(h.Author) {
		if r.undeliveredCount += min(len(h.Batches), 1); old != nil {
			r.undeliveredCount -= min(len(old.Batches), 1)
		}
	}
	return v
}

// markCertified notes that the header of an author is certified.
func (o *Orderer) markCertified(r *round, author protocols.NodeID) {
	if !r.certifiedAuthors.Has(author) {
		r.certifiedAuthors.Add(author)
		if r.certifiedCount++; r.certifiedCount >= o.Quorum {
			o.lastCompleteRound = max(o.lastCompleteRound, r.number)
		}
	}
	o.highestSeenRound = max(o.highestSeenRound, r.number)
}

// addCertificate adds a verified certificate to the DAG.
func (o *Orderer) addCertificate(c *Cert, id protocols.Digest) *vertex {
	v := o.storeHeader(&c.Header, id)
	if v.isCertified() {
		return v
	}
	r := o.ensureRound(v.Round)
	v.Cert.Acks, o.changed = c.Acks, true
	o.markCertified(r, v.Author)
	if v.Round%2 == 0 && slots.Set(v.Parents).Has(o.anchorOf(v.Round-1)) {
		r.anchorLinkCount++
	}
	o.attachBatches(v)
	return v
}

// restore adds a logged header to the DAG, with its certificate and batches if they were logged.
func (o *Orderer) restore(m *Vertex) (v *vertex) {
	h := &m.Cert.Header
	if !o.Member(h.Author) || h.Round < o.lowestRound {
		return nil
	}
	id := h.id(o.Env.Auth())
	if len(m.Cert.Acks.Signers) > 0 {
		v = o.addCertificate(&m.Cert, id)
	} else {
		v = o.storeHeader(h, id)
	}
	if v.id != id {
		return nil
	}
	if !v.hasAllBatches() && len(m.Batches) == len(v.Batches) {
		v.batches = m.Batches
		for _, b := range v.batches {
			kit.BatchDigest(o.Env.Auth(), b.Requests)
		}
	}
	return v
}

// earlyBatchBufferHeaders limits the buffer for batches that arrive before their header. Each author's buffer holds as
// many batches as fit into this number of headers.
const earlyBatchBufferHeaders = 3

// onBatch handles BATCH. If the author's buffer is full, its oldest batch is evicted.
func (o *Orderer) onBatch(from protocols.NodeID, m *Batch) {
	if len(m.Requests) == 0 || !o.kit.WellFormed(m.Requests) {
		return
	}
	list, digest := o.unattachedBatches[from], kit.BatchDigest(o.Env.Auth(), m.Requests)
	list = slices.DeleteFunc(list, func(s hashedBatch) bool { return s.digest == digest })
	if len(list) == earlyBatchBufferHeaders*o.batchesPerHeader {
		list = slices.Delete(list, 0, 1)
	}
	o.unattachedBatches[from] = append(list, hashedBatch{*m, digest})
	for _, r := range o.rounds[max(len(o.rounds)-int(o.maxRoundsBehind())-maxRoundsAhead, 0):] {
		if v := r.vertices[from]; v != nil {
			o.attachBatches(v)
		}
	}
}

// attachBatches attaches a header's batches once all have arrived.
func (o *Orderer) attachBatches(v *vertex) {
	if v.hasAllBatches() {
		return
	}
	var all []Batch
	for _, digest := range v.Batches {
		at := slices.IndexFunc(o.unattachedBatches[v.Author], func(s hashedBatch) bool { return s.digest == digest })
		if at < 0 {
			return
		}
		all = append(all, o.unattachedBatches[v.Author][at].Batch)
	}
	v.batches, o.changed = all, o.changed || v.isCertified()
	o.unattachedBatches[v.Author] = slices.DeleteFunc(o.unattachedBatches[v.Author], func(s hashedBatch) bool {
		return slices.Contains(v.Batches, s.digest)
	})
}

// collectGarbage drops old rounds. It keeps the rounds that are needed to resume from a checkpoint, and one checkpoint
// interval before them. That checkpoint is normally the stable checkpoint. While a state transfer is pending, it is the
// latest checkpoint that f+1 replicas have sent.
func (o *Orderer) collectGarbage() {
	mark := o.Stable()
	if o.kit.NeedsState() {
		mark = o.Ahead()
	}
	if mark.Slot <= o.lastGCSlot {
		return
	}
	var n Note
	if _, err := n.UnmarshalMsg(mark.Note); err != nil {
		return
	}
	o.lastGCSlot = mark.Slot
	o.pruneRoundsBelow(n.First - min(n.First, o.Interval/uint64(o.N)))
}

func (o *Orderer) pruneRoundsBelow(to uint64) {
	o.lowestRound = max(o.lowestRound, to)
	o.rounds = slices.DeleteFunc(o.rounds, func(r *round) bool { return r.number < o.lowestRound })
}
