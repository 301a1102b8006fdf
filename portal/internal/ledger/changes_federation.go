// SPDX-License-Identifier: Apache-2.0

package ledger

import (
	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/workloads/market"
)

// Event types of a federation. In these events, Event.Chain is the other ledger. For a payment, Event.Number is the
// sender's nonce.
const (
	PaymentSent       = "paymentSent"
	PaymentFrozen     = "paymentFrozen"
	PaymentHandedOver = "paymentHandedOver"
	PaymentReturned   = "paymentReturned"
	PaymentReceived   = "paymentReceived"
	PeerOpened        = "peerOpened"
	PeerFrozen        = "peerFrozen"
	UnclaimedPaid     = "unclaimedPaid"
)

// FederationEvents lists the event types of a federation. The payment events come first, so that a PaymentState is the
// index of its event type.
var FederationEvents = []string{
	PaymentSent, PaymentFrozen, PaymentHandedOver, PaymentReturned, PaymentReceived, PeerOpened, PeerFrozen, UnclaimedPaid,
}

// onPaymentChange records that a payment has a new state.
func (h *eventRecorder) onPaymentChange(p *Payment) {
	p.Applied = h.height
	h.add(Event{
		Type: FederationEvents[p.State], Account: p.Owner, Amount: p.Amount, Number: p.Nonce, Chain: p.Chain(),
		Reason: p.Reason(),
	})
}

// onFederationTx records a successful transaction if it concerns a federation.
func (v *View) onFederationTx(payload market.Payload, h *eventRecorder) {
	switch p := payload.(type) {
	case *market.RemoteTransfer:
		k, isSite := federation.HubOf(v.Federation())
		if !isSite {
			k = federation.Pair{Local: v.Chain(), Remote: p.Chain}
		}
		h.onPaymentChange(v.payments.addSent(v, federation.RowKey{Pair: k, Number: v.Federation().Peer(k).Out.Count}))
	case *market.SiteOpen:
		peer := p.Hub
		if peer == v.Chain() {
			peer = p.Site
		}
		h.add(Event{Type: PeerOpened, Chain: peer, Amount: p.Backing})
	case *market.PeerFreeze:
		v.onFrozen(federation.Pair{Local: v.Chain(), Remote: p.Peer}, h)
	case *market.UnclaimedPay:
		h.add(Event{Type: UnclaimedPaid, Chain: p.Peer, Account: p.To, Amount: p.Amount})
	}
}

// onRelayed records the events of a successful operation that was relayed from another ledger. Only a DELIVER operation
// causes events; an UPDATE causes none.
func (v *View) onRelayed(op, result []byte, h *eventRecorder) {
	o, _ := federation.Decode(op)
	d, ok := o.(*federation.Delivery)
	if !ok {
		return
	}
	x, k, peer := v.payments, d.Receiver, v.Federation().Peer(d.Receiver)
	for list := x.unacked[k]; len(list) > 0 && list[0].Row.Number <= peer.Acked; list = list[1:] {
		x.markEnded(list[0], HandedOver)
		h.onPaymentChange(list[0])
		list[0], x.unacked[k] = nil, list[1:]
	}
	for _, r := range federation.Receipts(op, result) {
		switch r.Outcome {
		case federation.Credited:
			v.onReceived(v.State.AccountOf(r.Key), r.Packet, h)
		case federation.Refunded:
			v.onRefunded(r.Packet, h)
		}
	}
	if peer.Frozen {
		v.onFrozen(k, h)
	}
}

func (v *View) onReceived(account uint64, packet federation.Packet, h *eventRecorder) {
	p := &Payment{Owner: account, Packet: packet, Time: h.time}
	v.payments.add(p)
	v.payments.markEnded(p, Received)
	h.onPaymentChange(p)
}

// onRefunded handles a refund from another ledger. It marks a payment as returned only if the refund matches that
// payment in every field. A Byzantine site can name any nonce, and must not be able to make a sender believe that a
// payment came back. An unmatched refund is still credited, so it is recorded as a received payment.
func (v *View) onRefunded(refund federation.Packet, h *eventRecorder) {
	sent := refund
	sent.Kind = federation.Payment
	p := v.payments.handedOverByPacket[sent]
	if p == nil {
		v.onReceived(refund.Account, refund, h)
		return
	}
	delete(v.payments.handedOverByPacket, sent)
	p.State, p.Packet = Returned, refund
	h.onPaymentChange(p)
}

func (v *View) onFrozen(k federation.Pair, h *eventRecorder) {
	h.add(Event{Type: PeerFrozen, Chain: k.Remote})
	for _, p := range v.payments.unacked[k] {
		p.State = Frozen
		h.onPaymentChange(p)
	}
}
