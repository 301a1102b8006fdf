// SPDX-License-Identifier: Apache-2.0

package bullshark

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/internal/slots"
	"github.com/edgebft/edgebft/protocols/kit"
)

// fetching is the search for certified headers that are not here.
type fetching struct {
	lacks      bool // a committed anchor needs one
	parentless bool // a header that waits for an ACK does
	late       bool // another replica seems to be ahead
	hint       protocols.NodeID
	asked      bool       // since the last tick
	patience   *kit.Timer // they may be on their way
	collected  uint64     // the checkpoint by which garbage was collected last
}

// Bounds of one FETCH in rounds, and of its answer in bytes and in headers for each replica.
const (
	maxHave        = 4096
	maxAnswerBytes = 4 << 20
	maxAnswer      = 8
)

// behind notes that another replica is in a round that this one is far from.
func (o *Orderer) behind(of protocols.NodeID) { o.late, o.hint = true, of }

// watchLacking asks after a moment, and once in a period.
func (o *Orderer) watchLacking() {
	if (o.lacks || o.parentless || o.late) && !o.asked {
		o.patience.StartAdaptive(o.fetchDelay)
	} else {
		o.patience.Stop()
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
	m := &Fetch{First: max(o.cut(), o.floor)}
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
			if !v.stored() { // those who have the batches may lack just this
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
	news := v == nil || !v.certified()
	if news && !o.kit.VerifyCertificate(TagAck, id, &m.Cert.Acks, o.Quorum) {
		return
	}
	if v = o.take(&m.Cert, id); v.id == id && !v.stored() {
		for i, b := range m.Batches {
			if !o.kit.WellFormed(b.Requests) || kit.BatchDigest(auth, b.Requests) != h.Batches[i] {
				return
			}
		}
		v.batches, o.changed, news = m.Batches, true, true
	}
	if o.asked = o.asked && !news; m.Last && news {
		o.step()
		o.fetchFrom(from)
	}
}

// help asks a replica that is ahead for its headers, and sends it the last own one if that lacks its ACK.
func (o *Orderer) help(to protocols.NodeID, s kit.Status) {
	if s.Position > o.complete || s.Detail[0] > o.anchor || s.Decided > o.kit.Decided() || o.lacks || o.parentless {
		o.fetchFrom(to)
	}
	if o.burdened() && o.heavy.Round < o.made {
		o.repeat(to, s, o.heavy)
	}
	if r := o.peek(o.made); r != nil {
		o.repeat(to, s, r.vertices[o.Self])
	}
}

func (o *Orderer) repeat(to protocols.NodeID, s kit.Status, v *vertex) {
	switch {
	case v == nil:
	case v.certified():
		if s.Position < o.made {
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
