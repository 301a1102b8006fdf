// SPDX-License-Identifier: Apache-2.0

package marketmodel

import (
	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/workloads/market"
)

// peerTable is the number of the Merkle tree table that holds peers and packets.
const peerTable = 0x20

// applyRelayed applies an operation that was relayed from another ledger: a validator update or a packet delivery.
func (l *Ledger) applyRelayed(o federation.Operation) market.Code {
	if u, ok := o.(*federation.Update); ok {
		return l.applyUpdate(u)
	}
	return l.applyDelivery(o.(*federation.Delivery))
}

// sourcePeer returns the peer that a relayed operation comes from. It runs the checks that updates and deliveries have
// in common.
func (l *Ledger) sourcePeer(h *federation.Header, hasNews func(*peer) bool) (*peer, market.Code) {
	p := l.peer(h.Receiver.Remote)
	switch {
	case h.Receiver.Local != l.ownChainID:
		return nil, market.ErrPeerUnknown
	case p.checkUsable() != market.OK:
		return nil, p.checkUsable()
	case h.Validators.Record.Epoch < p.epoch, !hasNews(p):
		return nil, market.ErrRelayStale
	case validatorsDigest(h.Validators) != p.validatorsHash:
		return nil, market.ErrRelayProof
	}
	return p, market.OK
}

func (l *Ledger) applyUpdate(u *federation.Update) market.Code {
	p, code := l.sourcePeer(&u.Header, func(*peer) bool { return len(u.Links) > 0 })
	if code != market.OK {
		return code
	}
	v := u.Validators
	for i := range u.Links {
		if !l.isHandoverSigned(v, &u.Links[i]) {
			return market.ErrRelayProof
		}
		v.Record = &u.Links[i].Record
	}
	p.epoch, p.validatorsHash = v.Record.Epoch, validatorsDigest(v)
	return market.OK
}

// unprocessedPackets returns the packets of a delivery that have not been processed yet.
func unprocessedPackets(p *peer, d *federation.Delivery) (packets []federation.Packet) {
	for i, x := range d.Packets {
		if d.After+uint64(i) >= p.received.Count {
			packets = append(packets, x)
		}
	}
	return packets
}

func (l *Ledger) applyDelivery(d *federation.Delivery) market.Code {
	acks := d.Sender.In.Count
	ended := func(p *peer) bool { return d.Sender.Frozen && d.Sender.Out.Count <= p.received.Count }
	p, code := l.sourcePeer(&d.Header, func(p *peer) bool {
		return len(unprocessedPackets(p, d)) > 0 || acks > p.ackedCount() || ended(p)
	})
	switch {
	case code != market.OK:
		return code
	case d.Sender.Terms != p.terms:
		return market.ErrPeerTerms
	case d.After > p.received.Count, acks > p.sent.Count, !l.isCertified(d.Validators, &d.Certificate),
		!l.isDeliveryProven(p, d):
		return market.ErrRelayProof
	}
	for p.ackedCount() < acks {
		p.unackedPackets = p.unackedPackets[1:]
	}
	for i, x := range unprocessedPackets(p, d) {
		if l.provesByzantine(p, x) {
			p.freeze()
			break
		}
		if i == 0 {
			l.resultBody = encodeFields("", p.received.Count+1)
		}
		l.resultBody = append(l.resultBody, byte(l.receivePacket(p, x)))
	}
	if ended(p) {
		p.freeze()
	}
	return market.OK
}

// isDeliveryProven verifies a delivery against the certified state root of the sending ledger. The Merkle proofs must
// cover both the record d.Sender and the unprocessed packets.
func (l *Ledger) isDeliveryProven(p *peer, d *federation.Delivery) bool {
	root, key := d.Certificate.Root, encodeFields("", p.chainID, l.ownChainID)
	if d.SenderProof.Verify(root, peerTable, key, d.Sender.Append(nil)) != nil {
		return false
	}
	stream, lastRow := p.received, []byte(nil)
	for _, x := range unprocessedPackets(p, d) {
		stream = extendStream(stream, p.chainID, l.ownChainID, x)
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
