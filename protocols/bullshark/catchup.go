// SPDX-License-Identifier: Apache-2.0

package bullshark

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/internal/slots"
	"github.com/edgebft/edgebft/protocols/kit"
)

// fetching is the state of the retrieval of missing certified headers.
type fetching struct {
	missingForCommit bool // the history of a committed anchor is incomplete
	missingParents   bool // a header cannot be acknowledged for lack of a parent
	late             bool // another replica seems to be ahead
	hint             protocols.NodeID
	asked            bool       // FETCH was sent since the last tick
	fetchTimer       *kit.Timer // delays FETCH while the headers may still be in transit
	collected        uint64     // the checkpoint slot of the last garbage collection
}

// maxHave bounds the rounds that a FETCH lists. An answer is limited to maxAnswerBytes, and to maxAnswer times n
// headers.
const (
	maxHave        = 4096
	maxAnswerBytes = 4 << 20
	maxAnswer      = 8
)

// noteBehind records that a peer is several rounds ahead of this replica.
func (o *Orderer) noteBehind(of protocols.NodeID) { o.late, o.hint = true, of }

// scheduleFetch requests missing headers after a short delay, at most once per period.
func (o *Orderer) scheduleFetch() {
	if (o.missingForCommit || o.missingParents || o.late) && !o.asked {
		o.fetchTimer.StartAdaptive(o.fetchDelay)
	} else {
		o.fetchTimer.Stop()
	}
}

// fetchDelay is how long a missing header may still be on its way.
func (o *Orderer) fetchDelay() time.Duration { return max(o.Resend/4, o.kit.RoundTrip()) }

func (o *Orderer) tick() {
	if o.asked {
		o.asked, o.hint = false, (o.hint+1)%protocols.NodeID(o.N)
	}
	o.collect()
}

func (o *Orderer) fetch() {
	if o.hint == o.Self {
		o.hint = (o.hint + 1) % protocols.NodeID(o.N)
	}
	o.fetchFrom(o.hint)
}

func (o *Orderer) fetchFrom(peer protocols.NodeID) {
	o.asked, o.late = true, false
	m := &Fetch{First: max(o.cutoff(), o.floor)}
	from, _ := o.find(m.First)
	for _, r := range o.rounds[from:] {
		if r.number-m.First >= maxHave {
			break
		}
		var have slots.Set
		for _, id := range r.known.All() {
			if v := r.vertices[id]; r.delivered.Has(id) && r.number <= o.anchor || v != nil && v.certified() && v.stored() {
				have.Add(id)
			}
		}
		m.Have = append(append(m.Have, make([]Authors, int(r.number-m.First)-len(m.Have))...), Authors{have})
	}
	o.Env.Send(peer, m)
}

// onFetch handles FETCH, with the oldest headers first.
func (o *Orderer) onFetch(from protocols.NodeID, m *Fetch) {
	if !o.kit.AllowQuery(from) {
		return
	}
	first, _ := o.find(m.First)
	sent, size := 0, 0
	for _, r := range o.rounds[first:] {
		var have slots.Set
		if at := r.number - m.First; at < uint64(len(m.Have)) {
			have = m.Have[at].Set
		}
		for _, id := range r.known.All() {
			v := r.vertices[id]
			if have.Has(id) || v == nil || !v.certified() {
				continue
			}
			if !v.stored() { // the requester may have the batches and lack only the certificate
				cert := v.Cert
				o.kit.Resend(from, &cert, r.number, uint64(id))
				continue
			}
			answer := v.whole()
			sent, size = sent+1, size+answer.Msgsize()
			answer.Last = sent == maxAnswer*o.N || size >= maxAnswerBytes
			if !o.kit.Resend(from, &answer, r.number, uint64(id)) || answer.Last {
				return
			}
		}
	}
}

// onVertex handles VERTEX.
func (o *Orderer) onVertex(from protocols.NodeID, m *Vertex) {
	h, auth := &m.Cert.Header, o.Env.Auth()
	if !o.wellFormed(h) || len(m.Batches) != len(h.Batches) {
		return
	}
	id := h.id(auth)
	var v *vertex
	if r := o.peek(h.Round); r != nil {
		v = r.vertices[h.Author]
	}
	isNew := v == nil || !v.certified()
	if isNew && !o.kit.VerifyCertificate(TagAck, id, &m.Cert.Acks, o.Quorum) {
		return
	}
	if v = o.acceptCert(&m.Cert, id); v.id == id && !v.stored() {
		for i, b := range m.Batches {
			if !o.kit.WellFormed(b.Requests) || kit.BatchDigest(auth, b.Requests) != h.Batches[i] {
				return
			}
		}
		v.batches, o.changed, isNew = m.Batches, true, true
	}
	if o.asked = o.asked && !isNew; m.Last && isNew {
		o.step()
		o.fetchFrom(from)
	}
}

// retransmit fetches headers from a peer that is ahead. It also resends this replica's latest header if the peer has
// not acknowledged it.
func (o *Orderer) retransmit(to protocols.NodeID, s kit.Status) {
	if s.Position > o.complete || s.Detail[0] > o.anchor || s.Decided > o.kit.Decided() || o.missingForCommit || o.missingParents {
		o.fetchFrom(to)
	}
	if o.awaitsCertificate() && o.lastNonEmpty.Round < o.lastRound {
		o.resendHeader(to, s, o.lastNonEmpty)
	}
	if r := o.peek(o.lastRound); r != nil {
		o.resendHeader(to, s, r.vertices[o.Self])
	}
}

func (o *Orderer) resendHeader(to protocols.NodeID, s kit.Status, v *vertex) {
	switch {
	case v == nil:
	case v.certified():
		if s.Position < o.lastRound {
			cert := v.Cert
			o.kit.Resend(to, &cert, v.Header.Round, uint64(o.Self))
		}
	case v.acked && !v.acks.Has(to):
		for i := range v.batches {
			o.kit.Resend(to, &v.batches[i], v.Header.Round, uint64(i))
		}
		header := *v.Header
		o.kit.Resend(to, &header, header.Round, 0)
	}
}
