// SPDX-License-Identifier: Apache-2.0

package marketmodel

import (
	"github.com/edgebft/edgebft/internal/federation"
	"github.com/edgebft/edgebft/workloads/market"
)

// peerTable holds peers and packets.
const peerTable = 0x20

// applyRelayed applies an UPDATE or a DELIVER.
func (l *Ledger) applyRelayed(o federation.Operation) market.Code {
	if u, ok := o.(*federation.Update); ok {
		return l.update(u)
	}
	return l.deliver(o.(*federation.Delivery))
}

// source returns the peer that an operation comes from, after the checks that both operations have in common.
func (l *Ledger) source(h *federation.Header, hasNews func(*peer) bool) (*peer, market.Code) {
	p := l.peer(h.Receiver.Remote)
	switch {
	case h.Receiver.Local != l.chain:
		return nil, market.ErrPeerUnknown
	case p.refusal() != market.OK:
		return nil, p.refusal()
	case h.Validators.Record.Epoch < p.epoch, !hasNews(p):
		return nil, market.ErrRelayStale
	case validatorsDigest(h.Validators) != p.validators:
		return nil, market.ErrRelayProof
	}
	return p, market.OK
}

func (l *Ledger) update(u *federation.Update) market.Code {
	p, code := l.source(&u.Header, func(*peer) bool { return len(u.Links) > 0 })
	if code != market.OK {
		return code
	}
	v := u.Validators
	for i := range u.Links {
		if !l.handedOver(v, &u.Links[i]) {
			return market.ErrRelayProof
		}
		v.Record = &u.Links[i].Record
	}
	p.epoch, p.validators = v.Record.Epoch, validatorsDigest(v)
	return market.OK
}

// newPackets returns the packets of a delivery that have not been processed yet.
func newPackets(p *peer, d *federation.Delivery) (packets []federation.Packet) {
	for i, x := range d.Packets {
		if d.After+uint64(i) >= p.received.Count {
			packets = append(packets, x)
		}
	}
	return packets
}

func (l *Ledger) deliver(d *federation.Delivery) market.Code {
	acks := d.Sender.In.Count
	ended := func(p *peer) bool { return d.Sender.Frozen && d.Sender.Out.Count <= p.received.Count }
	p, code := l.source(&d.Header, func(p *peer) bool {
		return len(newPackets(p, d)) > 0 || acks > p.acknowledged() || ended(p)
	})
	switch {
	case code != market.OK:
		return code
	case d.Sender.Terms != p.terms:
		return market.ErrPeerTerms
	case d.After > p.received.Count, acks > p.sent.Count, !l.certified(d.Validators, &d.Certificate), !l.proven(p, d):
		return market.ErrRelayProof
	}
	for p.acknowledged() < acks {
		p.waiting = p.waiting[1:]
	}
	for i, x := range newPackets(p, d) {
		if l.provesByzantine(p, x) {
			p.freeze()
			break
		}
		if i == 0 {
			l.body = encodeFields("", p.received.Count+1)
		}
		l.body = append(l.body, byte(l.receivePacket(p, x)))
	}
	if ended(p) {
		p.freeze()
	}
	return market.OK
}

// proven reports whether the certified state has the sender's row, and the new packets.
func (l *Ledger) proven(p *peer, d *federation.Delivery) bool {
	root, key := d.Certificate.Root, encodeFields("", p.chain, l.chain)
	if d.SenderProof.Verify(root, peerTable, key, d.Sender.Append(nil)) != nil {
		return false
	}
	stream, lastRow := p.received, []byte(nil)
	for _, x := range newPackets(p, d) {
		stream = extended(stream, p.chain, l.chain, x)
		lastRow = encodeFields("", packetBytes(x), stream.Head[:])
	}
	switch stream.Count {
	case p.received.Count:
		return true
	case d.Sender.Out.Count:
		return stream.Head == d.Sender.Out.Head
	}
	return d.LastProof.Verify(root, peerTable, encodeFields("", key, stream.Count), lastRow) == nil
}
