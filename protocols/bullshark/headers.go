// SPDX-License-Identifier: Apache-2.0

package bullshark

import (
	"math"
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/internal/slots"
	"github.com/edgebft/edgebft/protocols/kit"
)

// author is the state with which a replica creates its own headers.
type author struct {
	lastRound    uint64   // the round of its latest header
	lastNonEmpty *vertex  // its latest header with requests
	ready        []sealed // batches already sent for the next header
	// inFlightUntil maps a queued request to the anchor round at which the last header that contains it is abandoned.
	// Obsolete entries are swept periodically.
	inFlightUntil  map[protocols.RequestKey]uint64
	swept          uint64 // the anchor round at the last sweep
	backlogScanned int    // the queue length at the last scan that found no full batch

	timer               *kit.Timer
	waitsIn, waited     uint64 // the round for which timer is running, and the last round in which it expired
	linger              *kit.Timer
	lingersIn, lingered uint64
	overdue             []uint64 // for each author, the round of its last header that outlasted the linger timer
	skipper             kit.FastSkip
}

// maxRoundsAhead is how far a header may be ahead of the last complete round. recentRounds is the number of rounds for
// which another author's undelivered header makes this replica create further rounds, and omit that header's requests
// from its own.
const (
	maxRoundsAhead = 3
	recentRounds   = 10
)

// maxRoundsBehind returns how far a header may be behind the last complete round and still be acknowledged.
func (o *Orderer) maxRoundsBehind() uint64 { return max(o.depth, recentRounds) }

// awaitsCertificate reports whether this replica's last header with requests is still uncertified. On a slow link,
// further batches would only queue up behind it.
func (o *Orderer) awaitsCertificate() bool {
	v := o.lastNonEmpty
	return v != nil && !v.certified() && v.Round >= o.cutoff() && v.Round+o.maxRoundsBehind() > o.complete
}

// needsMoreRounds reports whether more rounds are needed, even if no request is queued.
func (o *Orderer) needsMoreRounds() bool {
	for _, r := range slices.Backward(o.rounds) {
		if r.number+recentRounds <= o.anchor || r.number < o.cutoff() {
			break
		}
		if r.undelivered > 0 && r.number <= o.seen {
			return true
		}
	}
	return false
}

func (o *Orderer) underWay(k protocols.RequestKey) bool {
	return o.inFlightUntil[k] > o.anchor
}

// markInFlight records that a header contains locally queued requests. Other authors' headers can defer a request only
// once, since they may never be certified.
func (o *Orderer) markInFlight(batch []protocols.Request, until uint64, own bool) {
	for i := range batch {
		if k := batch[i].Key(); o.Pending(k) != nil && (own || o.inFlightUntil[k] == 0) {
			o.inFlightUntil[k] = until
		}
	}
}

// seal sends batches for the next header: only full batches, unless all is set.
func (o *Orderer) seal(all bool) {
	for len(o.ready) < o.batches && (all || o.kit.Backlog() >= o.backlogScanned+o.BatchMax) {
		batch := o.kit.NextBatch(o.underWay)
		if len(batch) == 0 || !all && len(batch) < o.BatchMax {
			o.backlogScanned = o.kit.Backlog() - len(batch)
			return
		}
		o.markInFlight(batch, math.MaxUint64, true)
		o.ready = append(o.ready, sealed{Batch{batch}, slots.KnownDigest(o.Env.Auth(), batch)})
		o.kit.Broadcast(&Batch{batch})
	}
}

// mayLeave reports whether a round with a quorum of certificates may be left before its timeout.
func (o *Orderer) mayLeave(r *round) bool {
	if r.number%2 == 1 {
		author := o.anchorOf(r.number)
		return r.known.Has(author) || o.skipper.Skips(author)
	}
	return r.linking >= o.links || r.count-r.linking >= o.Quorum
}

// lingers reports whether a round waits for a header with requests. Empty headers are certified sooner, so rounds would
// otherwise complete without it.
func (o *Orderer) lingers(r *round) bool {
	if o.lingersIn != o.complete {
		o.linger.Stop()
	}
	if r == nil || r.undelivered == 0 || o.lingered == r.number || !slices.ContainsFunc(r.vertices, o.awaited) {
		o.linger.Stop()
		return false
	}
	o.lingersIn = r.number
	o.linger.Start(o.Options.Duration("linger"))
	return true
}

// awaited reports whether a round lingers for a header. It does not while an earlier header of the same author is
// overdue: a correct author creates no further header with requests in that time (see awaitsCertificate).
func (o *Orderer) awaited(v *vertex) bool {
	if v == nil || len(v.Batches) == 0 || v.certified() {
		return false
	}
	r := o.peek(o.overdue[v.Author])
	return r == nil || r.known.Has(v.Author) || r.number < o.cutoff() || r.number+o.maxRoundsBehind() <= o.complete
}

// stopLingering handles the expiry of the linger timer.
func (o *Orderer) stopLingering() {
	o.lingered = o.lingersIn
	if r := o.peek(o.lingered); r != nil {
		for _, v := range r.vertices {
			if o.awaited(v) {
				o.overdue[v.Author] = r.number
			}
		}
	}
}

// weakLinks returns the weak links for a new header whose parents are the certified headers of the given round. They
// point to older headers with requests that the parents do not reach.
func (o *Orderer) weakLinks(before *round) (late []Link) {
	reached := before.known
	for number := before.number - 1; number >= o.cutoff() && number+2*o.maxRoundsBehind() > before.number; number-- {
		reached, _ = o.parents(number+1, reached, false)
		r := o.peek(number)
		if r == nil || r.undelivered == 0 {
			continue
		}
		for _, id := range r.known.All() {
			if v := r.vertices[id]; !reached.Has(id) && !r.delivered.Has(id) && len(v.Batches) > 0 && len(late) < o.N {
				late = append(late, Link{number, id})
				reached.Add(id)
			}
		}
	}
	return late
}

// timeout returns the wait for an anchor. It doubles once more than f+1 anchors in a row were not delivered.
func (o *Orderer) timeout() time.Duration {
	anchors := (o.complete - min(o.complete, o.anchor)) / 2
	return o.kit.RoundTimeout(anchors - min(anchors, uint64(o.F)+1))
}

// advance creates the next header if it is needed and due, and reports whether it did.
func (o *Orderer) advance() bool {
	if o.kit.Recovering() {
		return false
	}
	o.backlogScanned = min(o.backlogScanned, o.kit.Backlog())
	o.seal(false)
	number, before := o.complete+1, o.peek(o.complete)
	if number <= max(o.lastRound, o.silentUntil) || number < o.cutoff() || before == nil && number > 1 || !o.kit.InWindow(false) || !o.kit.HasWork() && o.seen < number && !o.needsMoreRounds() {
		o.timer.Stop()
		return false
	}
	if o.waitsIn != o.complete {
		o.timer.Stop()
	}
	stays := before != nil && o.waited != o.complete && !o.mayLeave(before)
	if earlier := o.peek(o.complete - 1); stays && max(o.lastRound, o.silentUntil) < o.complete && (o.complete == 1 || earlier != nil && earlier.count >= o.Quorum) {
		number, before = o.complete, earlier // the round completed without this replica's header, but may be waiting for it
	} else if stays {
		o.waitsIn = o.complete
		o.timer.StartAdaptive(o.timeout)
		return false
	}
	if o.timer.Stop(); number > o.complete && o.lingers(before) {
		return false
	}
	h := &Header{Round: number, Author: o.Self}
	if before != nil {
		h.Parents, h.Late = slices.Clone(before.known), o.weakLinks(before)
	}
	var batches []Batch
	if o.kit.InWindow(true) && !o.awaitsCertificate() {
		o.seal(true)
		for _, s := range o.ready {
			h.Batches, batches = append(h.Batches, s.digest), append(batches, s.Batch)
			o.markInFlight(s.Requests, number+o.depth+1, true)
		}
		o.ready = nil
	}
	v := o.put(h, h.id(o.Env.Auth()))
	v.batches, v.acked, o.lastRound, o.seen = batches, true, number, max(o.seen, number)
	if len(batches) > 0 {
		o.lastNonEmpty = v
	}
	o.persist(v.whole())
	o.kit.Broadcast(h)
	o.kit.Preverify(v.id, v.requests())
	v.acks.Add(o.Self, o.kit.Sign(TagAck, v.id))
	o.certify(v)
	return true
}

// onHeader handles HEADER. A repeated header is acknowledged again, because its author has missed the ACK.
func (o *Orderer) onHeader(from protocols.NodeID, h *Header) {
	if h.Author != from || !o.wellFormed(h) || h.Round+o.maxRoundsBehind() <= o.complete {
		return
	}
	o.skipper.Heard(from)
	if h.Round > o.complete+maxRoundsAhead {
		o.noteBehind(from)
		return
	}
	r, id := o.round(h.Round), h.id(o.Env.Auth())
	switch v := r.vertices[from]; {
	case v != nil && v.id != id:
		o.kit.Suspect(from, h.Round, "two headers in one round")
	case v != nil && v.acked:
		o.sendAck(v)
	case !r.known.Has(from) && !r.acknowledged.Has(from) && !slices.Contains(o.waiting, v):
		v = o.put(h, id)
		o.attachBatches(v)
		o.waiting = append(o.waiting, v)
	}
}

// acknowledge sends ACK for the headers whose batches and parents have arrived.
func (o *Orderer) acknowledge() {
	o.missingParents = false
	o.waiting = slices.DeleteFunc(o.waiting, func(v *vertex) bool {
		r := o.peek(v.Round)
		if r == nil || r.known.Has(v.Author) || v.Round < o.cutoff() || v.Round+o.maxRoundsBehind() <= o.complete || v.Round <= o.silentUntil {
			return true
		}
		if !o.hasParents(v) {
			o.missingParents, o.hint = true, v.Author
			return false
		}
		if o.seen = max(o.seen, v.Round); !v.stored() || o.kit.Recovering() || !o.kit.InWindow(len(v.Batches) > 0) {
			return false
		}
		requests := v.requests()
		if !o.Admitted(requests) {
			return true
		}
		v.acked = true
		r.acknowledged.Add(v.Author)
		o.markInFlight(requests, v.Round+recentRounds, false)
		o.persist(v.whole())
		o.kit.Preverify(v.id, requests)
		o.sendAck(v)
		return true
	})
}

func (o *Orderer) hasParents(v *vertex) bool {
	before := o.peek(v.Round - 1)
	for i, b := range v.Parents {
		if b != 0 && (before == nil || i >= len(before.known) || b&^before.known[i] != 0) {
			return false
		}
	}
	return !slices.ContainsFunc(v.Late, func(l Link) bool {
		r := o.peek(l.Round)
		return l.Round >= o.cutoff() && (r == nil || !r.known.Has(l.Author))
	})
}

func (o *Orderer) sendAck(v *vertex) {
	o.Env.Send(v.Author, &Ack{Round: v.Round, Author: v.Author, ID: v.id, Signature: o.kit.Sign(TagAck, v.id)})
}

// onAck handles ACK.
func (o *Orderer) onAck(from protocols.NodeID, m *Ack) {
	r := o.peek(m.Round)
	if r == nil {
		return
	}
	if v := r.vertices[o.Self]; v != nil && v.acked && !v.certified() && v.id == m.ID && !v.acks.Has(from) && o.kit.Verify(TagAck, from, v.id, m.Signature) {
		v.acks.Add(from, m.Signature)
		o.certify(v)
	}
}

// certify sends CERT once a quorum has acknowledged a header of this replica.
func (o *Orderer) certify(v *vertex) {
	if v.acks.Len() < o.Quorum {
		return
	}
	c := &Cert{Header: *v.Header, Acks: v.acks.Signatures(o.Quorum)}
	v.acks = slots.Ballot{}
	o.acceptCert(c, v.id)
	o.kit.Broadcast(c)
}

// onCert handles CERT, whose signatures admission has checked.
func (o *Orderer) onCert(from protocols.NodeID, c *Cert) {
	if !o.wellFormed(&c.Header) || !o.Enough(&c.Acks) || !c.Acks.Listed() {
		return
	}
	o.acceptCert(c, c.Header.id(o.Env.Auth()))
	if c.Header.Round > o.complete+maxRoundsAhead {
		o.noteBehind(from)
	}
}

// acceptCert adds a verified certificate to the DAG, and logs it if it is new.
func (o *Orderer) acceptCert(c *Cert, id protocols.Digest) *vertex {
	if v := o.round(c.Header.Round).vertices[c.Header.Author]; v == nil || !v.certified() {
		o.kit.PersistLazily(&Promise{Certified: []Vertex{{Cert: *c}}})
	}
	return o.admit(c, id)
}
