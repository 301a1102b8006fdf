// SPDX-License-Identifier: Apache-2.0

package audit

import (
	"cmp"
	"fmt"

	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/workloads/market"
)

// onTransaction records a transaction in the auditor's books. It returns false unless tx is a federation transaction
// that has paid its fee.
func (l *Ledger) onTransaction(tx, result []byte) bool {
	const typeAt = 5
	if len(tx) <= typeAt || tx[typeAt] < byte(market.TypeSiteOpen) || tx[typeAt] > byte(market.TypeUnclaimedPay) {
		return false
	}
	x, payload, err := market.DecodeTx(tx)
	if err != nil || market.CodeOf(result).Refused() {
		return false
	}
	if l.expectedBalanceChanges[x.Sender] -= uint64(x.Fee); market.CodeOf(result) != market.OK {
		return true
	}
	switch t := payload.(type) {
	case *market.SiteOpen:
		if t.Hub == l.chainID {
			l.expectedBalanceChanges[x.Sender] -= l.openPeer(t.Site).backing
		} else {
			l.openPeer(t.Hub)
		}
	case *market.RemoteTransfer:
		l.onSend(federation.Packet{
			Kind: federation.Payment, From: l.chainID, Account: x.Sender, Nonce: x.Nonce,
			To: t.Chain, Key: t.Key, Amount: t.Amount,
		})
	case *market.PeerFreeze:
		p := l.touchPeer(t.Peer)
		p.freeze()
		p.frozenByAdmins = true
	case *market.UnclaimedPay:
		l.onPayout(t)
	}
	return true
}

// touchPeer returns the books of a peer, and marks them as changed by the current transaction.
func (l *Ledger) touchPeer(chain uint32) *peerBooks {
	p := l.peersByChain[chain]
	if p == nil {
		l.recordViolation(Payment, "transaction %d succeeded for chain %d, which is not a peer", l.position, chain)
		return new(peerBooks)
	}
	l.touchedPeers = append(l.touchedPeers, p)
	return p
}

func (l *Ledger) openPeer(chain uint32) *peerBooks {
	p := &peerBooks{localChainID: l.chainID, peerChainID: chain}
	p.terms = l.peerRow(p).Terms
	if p.terms.Hub.Chain == chain {
		l.hub = p
	} else {
		p.backing = p.terms.Backing
	}
	l.peers, l.peersByChain[chain] = append(l.peers, p), p
	return p
}

func (p *peerBooks) freeze() { p.frozen, p.backing, p.unclaimed = true, 0, p.unclaimed+p.backing }

// onPayout books a payout. After a restore, a peer can have unclaimed money under several of this ledger's chain ids.
// The oldest money is paid out first.
func (l *Ledger) onPayout(t *market.UnclaimedPay) {
	due := t.Amount
	for _, p := range l.allPeers() {
		if p.peerChainID == t.Peer {
			part := min(due, p.unclaimed)
			p.unclaimed, due = p.unclaimed-part, due-part
			l.touchedPeers = append(l.touchedPeers, p)
		}
	}
	if due > 0 {
		l.recordViolation(Money, "paid out %d for chain %d, which has %d unclaimed", t.Amount, t.Peer, t.Amount-due)
	}
	if t.Amount > 0 {
		l.expectedBalanceChanges[t.To] += t.Amount
	}
}

func (l *Ledger) onSend(packet federation.Packet) {
	if !l.bookOutgoing(cmp.Or(l.hub, l.peersByChain[packet.To]), packet) {
		l.recordViolation(Payment, "%s was accepted for an unknown, frozen or full stream", describePacket(&packet))
	}
	l.expectedBalanceChanges[packet.Account] -= packet.Amount
	l.newPayments = append(l.newPayments, packet)
}

// bookOutgoing records an outgoing packet in the auditor's books. It returns false and records nothing if the peer is
// nil or frozen, or if the stream to the peer is full.
func (l *Ledger) bookOutgoing(to *peerBooks, packet federation.Packet) bool {
	windows := uint64(2)
	if packet.Kind == federation.Payment {
		windows = 1
	}
	if to == nil || to.frozen || to.sent.count-to.ackedCount >= windows*uint64(to.terms.Window) {
		return false
	}
	if l.touchPeer(to.peerChainID).sent.add(packet); to == l.hub {
		l.totalMoney -= packet.Amount
	} else {
		to.backing += packet.Amount
	}
	row := l.lastState.Federation().Row(federation.RowKey{Pair: to.key(), Number: to.sent.count})
	if row == nil || row.Packet != packet {
		l.recordViolation(Payment, "packet %d to chain %d is not %s", to.sent.count, to.peerChainID, describePacket(&packet))
	}
	return true
}

func (l *Ledger) onRelayed(op, result []byte) {
	o, _ := federation.Decode(op) // nil if malformed
	d, ok := o.(*federation.Delivery)
	if !ok || market.CodeOf(result) != market.OK {
		return
	}
	p := l.touchPeer(d.Receiver.Remote)
	if p.frozen {
		l.recordViolation(Freeze, "accepted a delivery from chain %d, which is frozen", p.peerChainID)
	}
	if p.ackedCount = max(p.ackedCount, d.Sender.In.Count); p.ackedCount > p.sent.count {
		l.recordViolation(Prefix, "chain %d acknowledged %d of %d packets", p.peerChainID, p.ackedCount, p.sent.count)
	}
	for _, r := range federation.Receipts(op, result[2:]) {
		l.bookIncoming(p, r)
	}
	if l.mustFreeze(p, d) {
		p.freeze()
	}
}

// mustFreeze reports whether a delivery, whose accepted packets are already booked, must freeze its sender.
func (l *Ledger) mustFreeze(from *peerBooks, d *federation.Delivery) bool {
	if next := from.received.count - d.After; next < uint64(len(d.Packets)) {
		if invariant, _ := l.defectOf(from, &d.Packets[next]); invariant == "" {
			l.recordViolation(Prefix, "did not take %s from chain %d", describePacket(&d.Packets[next]), from.peerChainID)
		}
		return true
	}
	return d.Sender.Frozen && from.received.count >= d.Sender.Out.Count
}

// defectOf explains why no correct peer would send this packet next, and names the invariant that accepting the packet
// violates. It returns empty strings for a legitimate packet.
func (l *Ledger) defectOf(from *peerBooks, p *federation.Packet) (invariant, defect string) {
	source, destination := p.From, p.To
	if p.Kind != federation.Payment {
		source, destination = destination, source
	}
	switch fromHub := from == l.hub; {
	case !fromHub && p.Amount > from.backing:
		return Backing, fmt.Sprintf("exceeds the backing of %d", from.backing)
	case !fromHub && source != from.peerChainID:
		return Payment, "is in the name of another ledger"
	case fromHub && p.Amount > market.MaxSupply-l.totalMoney:
		return Money, fmt.Sprintf("takes the supply of %d above the limit", l.totalMoney)
	case fromHub && destination != l.chainID:
		return Payment, "is for another ledger"
	case p.Amount == 0 || source == destination:
		return Payment, "moves no money between ledgers"
	}
	return "", ""
}

func (l *Ledger) bookIncoming(from *peerBooks, r federation.Receipt) {
	if from.received.add(r.Packet); r.Number != from.received.count {
		l.recordViolation(Prefix, "took packet %d from chain %d when packet %d was next", r.Number, from.peerChainID, from.received.count)
	}
	switch invariant, defect := l.defectOf(from, &r.Packet); {
	case invariant != "":
		l.recordViolation(invariant, "chain %d handed over %s, which %s", from.peerChainID, describePacket(&r.Packet), defect)
	case from == l.hub:
		l.totalMoney += r.Amount
	default:
		from.backing -= r.Amount
	}
	route := l.routePayment
	if r.Kind != federation.Payment {
		route = l.routeReturn
	}
	if due := route(from, r.Packet); due != r.Outcome {
		l.recordViolation(Payment, "%s has outcome %d instead of %d", describePacket(&r.Packet), r.Outcome, due)
	}
	if r.Outcome != federation.Forwarded && r.Outcome != federation.Returned {
		l.endedPayments = append(l.endedPayments, r)
	}
}

// routePayment records a received payment in the auditor's books, and returns the outcome that the ledger must produce.
func (l *Ledger) routePayment(from *peerBooks, p federation.Packet) federation.Outcome {
	recipient, next := l.lastState.AccountOf(p.Key), l.peersByChain[p.To]
	switch {
	case p.To == l.chainID && recipient != 0:
		l.expectedBalanceChanges[recipient] += p.Amount
		return federation.Credited
	case p.To == l.chainID:
		p.Kind = federation.ReturnUnknownKey
	case l.bookOutgoing(next, p):
		return federation.Forwarded
	case next == nil:
		p.Kind = federation.ReturnUnknownSite
	case next.frozen:
		p.Kind = federation.ReturnFrozen
	default:
		p.Kind = federation.ReturnBacklog
	}
	if l.bookOutgoing(from, p) {
		return federation.Returned
	}
	from.unclaimed += p.Amount
	return federation.LeftUnclaimed
}

// routeReturn records the arrival of a returned payment in the auditor's books. Its result is the outcome that the
// ledger must produce.
func (l *Ledger) routeReturn(from *peerBooks, p federation.Packet) federation.Outcome {
	if _, exists := l.lastState.Account(p.Account); exists && p.From == l.chainID {
		l.expectedBalanceChanges[p.Account] += p.Amount
		return federation.Refunded
	}
	if l.bookOutgoing(l.peersByChain[p.From], p) {
		return federation.Forwarded
	}
	l.touchPeer(cmp.Or(l.peersByChain[p.From], from).peerChainID).unclaimed += p.Amount
	return federation.LeftUnclaimed
}
