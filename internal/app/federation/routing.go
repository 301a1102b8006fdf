// SPDX-License-Identifier: Apache-2.0

package federation

import "errors"

// Outcome describes what a ledger did with a packet that it accepted.
type Outcome uint8

// Values of Outcome. Credited, Refunded and LeftUnclaimed are final; after the others, the packet travels on.
const (
	Credited      Outcome = iota + 1 // a payment reached its recipient
	Refunded                         // a returned payment reached its original sender
	LeftUnclaimed                    // a returned payment could be neither refunded nor forwarded
	Forwarded                        // the hub appended the packet to another site's stream
	Returned                         // an undeliverable payment was sent back
)

// Send queues a payment from an account of this ledger for delivery. The amount must be positive, and the caller must
// debit the account.
func Send(l Ledger, p Packet) error {
	if p.To == l.Chain() {
		return ErrUnknownPeer
	}
	return enqueue(l, nextHop(l, p.To), &p)
}

func nextHop(v View, destination uint32) Pair {
	if hub, ok := HubOf(v); ok {
		return hub
	}
	return Pair{v.Chain(), destination}
}

// enqueue appends a packet to a peer's outgoing stream.
func enqueue(l Ledger, k Pair, packet *Packet) error {
	p, err := activePeer(l, k)
	if err != nil {
		return err
	}
	limit := uint64(p.Terms.Window)
	if packet.Kind != Payment {
		limit *= 2
	}
	if p.Backlog() >= limit {
		return ErrBacklog
	}
	p = l.WritablePeer(k)
	p.Out = p.Out.Extend(k, packet)
	l.PutRow(RowKey{k, p.Out.Count}, Row{*packet, p.Out.Head})
	return nil
}

// acknowledge deletes the stored outgoing packets whose numbers are at most count.
func acknowledge(l Ledger, k Pair, count uint64) {
	for p := l.WritablePeer(k); p.Acked < count; p.Acked++ {
		row := RowKey{k, p.Acked + 1}
		notifyHandedOver(l, row)
		l.DeleteRow(row)
	}
}

func notifyHandedOver(l Ledger, k RowKey) {
	if row := l.Row(k); row.isPaymentFrom(k.Local) {
		l.OnHandedOver(row.Account)
	}
}

func (p *Packet) isPaymentFrom(chain uint32) bool { return p.Kind == Payment && p.From == chain }

// isLegitimatePacket reports whether a correct peer can send this packet next.
func isLegitimatePacket(v View, k Pair, packet *Packet) bool {
	source, destination := packet.route()
	if packet.Amount == 0 || source == destination {
		return false
	}
	if p := v.Peer(k); p.IsSite(k) {
		return source == k.Remote && packet.Amount <= p.Backing(k)
	}
	return destination == k.Local && packet.Amount <= MaxSupply-Supply(v)
}

// receivePayment credits, forwards or returns a payment from a peer.
func receivePayment(l Ledger, from Pair, p Packet) Outcome {
	if p.To == l.Chain() {
		if l.Credit(l.AccountOf(p.Key), p.Amount) {
			return Credited
		}
		p.Kind = ReturnUnknownKey
	} else {
		switch err := enqueue(l, Pair{l.Chain(), p.To}, &p); {
		case err == nil:
			return Forwarded
		case errors.Is(err, ErrFrozen):
			p.Kind = ReturnFrozen
		case errors.Is(err, ErrBacklog):
			p.Kind = ReturnBacklog
		default:
			p.Kind = ReturnUnknownSite
		}
	}
	if enqueue(l, from, &p) == nil {
		return Returned
	}
	l.WritablePeer(from).Unclaimed += p.Amount
	return LeftUnclaimed
}

// receiveReturn refunds or forwards a returned payment from a peer. If neither is possible, the money becomes
// unclaimed; a payment is never returned a second time.
func receiveReturn(l Ledger, from Pair, p Packet) Outcome {
	owner := Pair{l.Chain(), p.From}
	if p.From == l.Chain() && l.Credit(p.Account, p.Amount) {
		return Refunded
	}
	if enqueue(l, owner, &p) == nil {
		return Forwarded
	}
	if l.Peer(owner) == nil {
		owner = from
	}
	l.WritablePeer(owner).Unclaimed += p.Amount
	return LeftUnclaimed
}
