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

// author is what a replica needs for headers of its own.
type author struct {
	made  uint64   // the round of its last one
	heavy *vertex  // its last one with requests
	ready []sealed // batches that were sent for the next one
	// carried has, for requests of the queue, the round of the anchor by which the last header that had them is given up; it is swept now and then.
	carried map[protocols.RequestKey]uint64
	swept   uint64 // the anchor then
	looked  int    // the length of the queue when no full batch was in it

	timer               *kit.Timer
	waitsIn, waited     uint64 // the round for which it runs, and the last one for which it ran out
	linger              *kit.Timer
	lingersIn, lingered uint64
	overdue             []uint64 // for each author, the round of its last header that outlasted the linger timer
	skipper             kit.FastSkip
}

// Rounds: how far headers may be ahead of the last complete one, and for how long the header of another author is a reason to go on, and to leave out its requests.
const (
	ahead  = 3
	recent = 10
)

// behindMost is how far headers may be behind the last complete round and still be acknowledged.
func (o *Orderer) behindMost() uint64 { return max(o.depth, recent) }

// burdened reports whether the last own header with requests waits for its certificate. Further ones would only queue up behind it on a thin link.
func (o *Orderer) burdened() bool {
	v := o.heavy
	return v != nil && !v.certified() && v.Round >= o.cut() && v.Round+o.behindMost() > o.complete
}

// open reports whether more rounds are needed, whatever the queue holds.
func (o *Orderer) open() bool {
	for _, r := range slices.Backward(o.rounds) {
		if r.number+recent <= o.anchor || r.number < o.cut() {
			break
		}
		if r.full > 0 && r.number <= o.seen {
			return true
		}
	}
	return false
}

func (o *Orderer) underWay(k protocols.RequestKey) bool {
	return o.carried[k] > o.anchor
}

// carry notes that a header has requests which wait here. That of another author counts once, since it may never be certified.
func (o *Orderer) carry(batch []protocols.Request, until uint64, own bool) {
	for i := range batch {
		if k := batch[i].Key(); o.Pending(k) != nil && (own || o.carried[k] == 0) {
			o.carried[k] = until
		}
	}
}

// seal sends batches for the next header: the full ones, or all that there are.
func (o *Orderer) seal(all bool) {
	for len(o.ready) < o.batches && (all || o.kit.Backlog() >= o.looked+o.BatchMax) {
		batch := o.kit.NextBatch(o.underWay)
		if len(batch) == 0 || !all && len(batch) < o.BatchMax {
			o.looked = o.kit.Backlog() - len(batch)
			return
		}
		o.carry(batch, math.MaxUint64, true)
		o.ready = append(o.ready, sealed{Batch{batch}, slots.KnownDigest(o.Env.Auth(), batch)})
		o.kit.Broadcast(&Batch{batch})
	}
}

// mayLeave is the rule for leaving a round that has a quorum of certificates, before its time is up.
func (o *Orderer) mayLeave(r *round) bool {
	if r.number%2 == 1 {
		author := o.anchorOf(r.number)
		return r.known.Has(author) || o.skipper.Skips(author)
	}
	return r.linking >= o.links || r.count-r.linking >= o.Quorum
}

// lingers reports whether a round waits for a header with requests. Empty ones are certified sooner, and rounds of these would leave it behind.
func (o *Orderer) lingers(r *round) bool {
	if o.lingersIn != o.complete {
		o.linger.Stop()
	}
	if r == nil || r.full == 0 || o.lingered == r.number || !slices.ContainsFunc(r.vertices, o.awaited) {
		o.linger.Stop()
		return false
	}
	o.lingersIn = r.number
	o.linger.Start(o.Options.Duration("linger"))
	return true
}

// awaited reports whether a round lingers for a header. It does not while an earlier header of the same author is
// overdue: a correct author makes no further header with requests in that time (see burdened).
func (o *Orderer) awaited(v *vertex) bool {
	if v == nil || len(v.Batches) == 0 || v.certified() {
		return false
	}
	r := o.peek(o.overdue[v.Author])
	return r == nil || r.known.Has(v.Author) || r.number < o.cut() || r.number+o.behindMost() <= o.complete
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

// unreached returns the weak links of a header whose parents are those of a round: to headers with requests that these do not lead to.
func (o *Orderer) unreached(before *round) (late []Link) {
	reached := before.known
	for number := before.number - 1; number >= o.cut() && number+2*o.behindMost() > before.number; number-- {
		reached, _ = o.parents(number+1, reached, false)
		r := o.peek(number)
		if r == nil || r.full == 0 {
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

// advance makes the next header, if it is wanted and due, and reports whether it did.
func (o *Orderer) advance() bool {
	if o.kit.Recovering() {
		return false
	}
	o.looked = min(o.looked, o.kit.Backlog())
	o.seal(false)
	number, before := o.complete+1, o.peek(o.complete)
	if number <= max(o.made, o.mute) || number < o.cut() || before == nil && number > 1 || !o.kit.InWindow(false) || !o.kit.HasWork() && o.seen < number && !o.open() {
		o.timer.Stop()
		return false
	}
	if o.waitsIn != o.complete {
		o.timer.Stop()
	}
	stays := before != nil && o.waited != o.complete && !o.mayLeave(before)
	if earlier := o.peek(o.complete - 1); stays && max(o.made, o.mute) < o.complete && (o.complete == 1 || earlier != nil && earlier.count >= o.Quorum) {
		number, before = o.complete, earlier // the round was complete before this replica came, and may be waiting for it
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
		h.Parents, h.Late = slices.Clone(before.known), o.unreached(before)
	}
	var batches []Batch
	if o.kit.InWindow(true) && !o.burdened() {
		o.seal(true)
		for _, s := range o.ready {
			h.Batches, batches = append(h.Batches, s.digest), append(batches, s.Batch)
			o.carry(s.Requests, number+o.depth+1, true)
		}
		o.ready = nil
	}
	v := o.put(h, h.id(o.Env.Auth()))
	v.batches, v.acked, o.made, o.seen = batches, true, number, max(o.seen, number)
	if len(batches) > 0 {
		o.heavy = v
	}
	o.promise(v.whole())
	o.kit.Broadcast(h)
	o.kit.Preverify(v.id, v.requests())
	v.acks.Add(o.Self, o.kit.Sign(TagAck, v.id))
	o.certify(v)
	return true
}

// onHeader handles HEADER. One that was acknowledged is acknowledged again: its author has not heard.
func (o *Orderer) onHeader(from protocols.NodeID, h *Header) {
	if h.Author != from || !o.wellFormed(h) || h.Round+o.behindMost() <= o.complete {
		return
	}
	o.skipper.Heard(from)
	if h.Round > o.complete+ahead {
		o.behind(from)
		return
	}
	r, id := o.round(h.Round), h.id(o.Env.Auth())
	switch v := r.vertices[from]; {
	case v != nil && v.id != id:
		o.kit.Suspect(from, h.Round, "two headers in one round")
	case v != nil && v.acked:
		o.sendAck(v)
	case !r.known.Has(from) && !r.promised.Has(from) && !slices.Contains(o.waiting, v):
		v = o.put(h, id)
		o.fill(v)
		o.waiting = append(o.waiting, v)
	}
}

// acknowledge sends ACK for the headers whose batches and parents are here.
func (o *Orderer) acknowledge() {
	o.parentless = false
	o.waiting = slices.DeleteFunc(o.waiting, func(v *vertex) bool {
		r := o.peek(v.Round)
		if r == nil || r.known.Has(v.Author) || v.Round < o.cut() || v.Round+o.behindMost() <= o.complete || v.Round <= o.mute {
			return true
		}
		if !o.hasParents(v) {
			o.parentless, o.hint = true, v.Author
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
		r.promised.Add(v.Author)
		o.carry(requests, v.Round+recent, false)
		o.promise(v.whole())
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
		return l.Round >= o.cut() && (r == nil || !r.known.Has(l.Author))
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

// certify sends CERT for an own header with a quorum of ACKs.
func (o *Orderer) certify(v *vertex) {
	if v.acks.Len() < o.Quorum {
		return
	}
	c := &Cert{Header: *v.Header, Acks: v.acks.Signatures(o.Quorum)}
	v.acks = slots.Ballot{}
	o.take(c, v.id)
	o.kit.Broadcast(c)
}

// onCert handles CERT, whose signatures admission has checked.
func (o *Orderer) onCert(from protocols.NodeID, c *Cert) {
	if !o.wellFormed(&c.Header) || !o.Enough(&c.Acks) || !c.Acks.Listed() {
		return
	}
	o.take(c, c.Header.id(o.Env.Auth()))
	if c.Header.Round > o.complete+ahead {
		o.behind(from)
	}
}

// take enters a certificate that is good, and logs it if it is news.
func (o *Orderer) take(c *Cert, id protocols.Digest) *vertex {
	if v := o.round(c.Header.Round).vertices[c.Header.Author]; v == nil || !v.certified() {
		o.kit.PersistLazily(&Promise{Certified: []Vertex{{Cert: *c}}})
	}
	return o.admit(c, id)
}
