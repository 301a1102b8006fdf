// SPDX-License-Identifier: Apache-2.0

package bullshark

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/internal/slots"
	"github.com/edgebft/edgebft/protocols/kit"
)

// fetchState tracks the fetching of missing certified headers.
type fetchState struct {
	missingForCommit bool // the history of a committed anchor is incomplete
	missingParents   bool // a header cannot be acknowledged for lack of a parent
	isBehind         bool // another replica seems to be ahead
	likelySource     protocols.NodeID
	fetchSent        bool       // FETCH was sent since the last tick
	fetchTimer       *kit.Timer // delays FETCH while the headers may still be in transit
	lastGCSlot       uint64     // the checkpoint slot of the last garbage collection
}

// maxFetchRounds limits the number of rounds that a FETCH lists. The answer is limited to maxAnswerBytes, and to
// maxAnswerRounds * n headers.
const (
	maxFetchRounds  = 4096
	maxAnswerBytes  = 4 << 20
	maxAnswerRounds = 8
)

// noteBehind records that a peer is several rounds ahead of this replica.
func (o *Orderer) noteBehind(of protocols.NodeID) { o.isBehind, o.likelySource = true, of }

// scheduleFetch requests missing headers after a short delay, unless FETCH was already sent since the last tick.
func (o *Orderer) scheduleFetch() {
	if (o.missingForCommit || o.missingParents || o.isBehind) && !o.fetchSent {
		o.fetchTimer.StartAdaptive(o.fetchDelay)
	} else {
		o.fetchTimer.Stop()
	}
}

// fetchDelay returns how long to wait before fetching a missing header, which may still be in transit.
func (o *Orderer) fetchDelay() time.Duration { return max(o.Resend/4, o.kit.RoundTrip()) }

func (o *Orderer) tick() {
	if o.fetchSent {
		o.fetchSent, o.likelySource = false, (o.likelySource+1)%protocols.NodeID(o.N)
	}
	o.collectGarbage()
}

func (o *Orderer) fetch() {
	if o.likelySource == o.Self {
		o.likelySource = (o.likelySource + 1) % protocols.NodeID(o.N)
	}
	o.fetchFrom(o.likelySource)
}

func (o *Orderer) fetchFrom(peer protocols.NodeID) {
	o.fetchSent, o.isBehind = true, false
	m := &Fetch{First: max(o.cutoffRound(), o.lowestRound)}
	from, _ := o.findRoundIndex(m.First)
	for _, r := range o.rounds[from:] {
		if r.number-m.First >= maxFetchRounds {
			break
		}
		var have slots.Set
		for _, id := range r.certifiedAuthors.All() {
			if v := r.vertices[id]; r.deliveredAuthors.Has(id) && r.number <= o.lastAnchorRound ||
				v != nil && v.isCertified() && v.hasAllBatches() {
				have.Add(id)
			}
		}
		m.Have = append(append(m.Have, make([]Authors, int(r.number-m.First)-len(m.Have))...), Authors{have})
	}
	o.Env.Send(peer, m)
}

// onFetch answers FETCH. It sends the oldest headers first.
func (o *Orderer) onFetch(from protocols.NodeID, m *Fetch) {
	if !o.kit.AllowQuery(from) {
		return
	}
	first, _ := o.findRoundIndex(m.First)
	sent, size := 0, 0
	for _, r := range o.rounds[first:] {
		var have slots.Set
		if at := r.number - m.First; at < uint64(len(m.Have)) {
			have = m.Have[at].Set
		}
		for _, id := range r.certifiedAuthors.All() {
			v := r.vertices[id]
			if have.Has(id) || v == nil || !v.isCertified() {
				continue
			}
			// This replica lacks the batches, so send only the certificate. That may be all that the requester needs.
			if !v.hasAllBatches() {
				cert := v.Cert
				o.kit.Resend(from, &cert, r.number, uint64(id))
				continue
			}
			answer := v.toMessage()
			sent, size = sent+1, size+answer.Msgsize()
			answer.Last = sent == maxAnswerRounds*o.N || size >= maxAnswerBytes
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
	if r := o.lookupRound(h.Round); r != nil {
		v = r.vertices[h.Author]
	}
	isNew := v == nil || !v.isCertified()
	if isNew && !o.kit.VerifyCertificate(TagAck, id, &m.Cert.Acks, o.Quorum) {
		return
	}
	if v = o.acceptCert(&m.Cert, id); v.id == id && !v.hasAllBatches() {
		for i, b := range m.Batches {
			if !o.kit.WellFormed(b.Requests) || kit.BatchDigest(auth, b.Requests) != h.Batches[i] {
				return
			}
		}
		v.batches, o.changed, isNew = m.Batches, true, true
	}
	if o.fetchSent = o.fetchSent && !isNew; m.Last && isNew {
		o.step()
		o.fetchFrom(from)
	}
}

// retransmit fetches headers from a peer that is ahead. It also resends this replica's latest header if the peer has
// not acknowledged it.
func (o *Orderer) retransmit(to protocols.NodeID, s kit.Status) {
	if s.Position > o.lastCompleteRound || s.Detail[0] > o.lastAnchorRound || s.Decided > o.kit.Decided() ||
		o.missingForCommit || o.missingParents {
		o.fetchFrom(to)
	}
	if o.awaitsCertificate() && o.lastNonEmptyHeader.Round < o.lastRound {
		o.resendHeader(to, s, o.lastNonEmptyHeader)
	}
	if r := o.lookupRound(o.lastRound); r != nil {
		o.resendHeader(to, s, r.vertices[o.Self])
	}
}

func (o *Orderer) resendHeader(to protocols.NodeID, s kit.Status, v *vertex) {
	switch {
	case v == nil:
	case v.isCertified():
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
