// SPDX-License-Identifier: Apache-2.0

package marketmodel

import (
	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/workloads/market"
)

// extendStream returns the state of the packet stream s after packet x is appended. The parameters "from" and "to" are
// chain IDs.
func extendStream(s federation.Stream, from, to uint32, x federation.Packet) federation.Stream {
	s.Count++
	s.Amount += x.Amount
	s.Head = hash("BFTMKT/pkt/v1", from, to, s.Count, s.Head[:], packetBytes(x))
	return s
}

func packetBytes(x federation.Packet) []byte {
	return encodeFields("", uint8(x.Kind), x.From, x.Account, x.Nonce, x.To, x.Key[:], x.Amount)
}

// checkCanSend returns OK if a packet can be sent to the peer, which may be nil.
func (p *peer) checkCanSend(kind federation.Kind) market.Code {
	if code := p.checkUsable(); code != market.OK {
		return code
	}
	if windows := len(p.unackedPackets) / int(p.terms.Window); windows >= 2 ||
		windows == 1 && kind == federation.Payment {
		return market.ErrPeerBacklog
	}
	return market.OK
}

func (p *peer) send(x federation.Packet) {
	p.sent = extendStream(p.sent, p.localChainID, p.chainID, x)
	p.unackedPackets = append(p.unackedPackets, federation.Row{Packet: x, Head: p.sent.Head})
	if p.isSiteOfThisHub() {
		p.backingFunds += x.Amount
	}
}

// provesByzantine reports whether packet x is one that no correct peer would send. The caller has verified that the
// peer sent x.
func (l *Ledger) provesByzantine(p *peer, x federation.Packet) bool {
	first, last := x.From, x.To
	if x.Kind != federation.Payment {
		first, last = last, first
	}
	switch {
	case x.Amount == 0, x.From == x.To:
		return true
	case p.isSiteOfThisHub():
		return first != p.chainID || x.Amount > p.backingFunds
	}
	return last != l.ownChainID || satAdd(l.totalMoney(), x.Amount) > market.MaxSupply
}

// returnKindByReason maps the reason why the hub cannot forward a payment to the kind of packet that returns the
// payment.
var returnKindByReason = map[market.Code]federation.Kind{
	market.ErrPeerUnknown: federation.ReturnUnknownSite,
	market.ErrPeerFrozen:  federation.ReturnFrozen,
	market.ErrPeerBacklog: federation.ReturnBacklog,
}

// receivePacket processes the next packet of a peer.
func (l *Ledger) receivePacket(from *peer, x federation.Packet) federation.Outcome {
	from.received = extendStream(from.received, from.chainID, l.ownChainID, x)
	if from.isSiteOfThisHub() {
		from.backingFunds -= x.Amount
	}
	if x.Kind != federation.Payment {
		return l.receiveRefund(from, x)
	}
	switch onward := l.peer(x.To).checkCanSend(x.Kind); {
	case x.To == l.ownChainID && l.accountWithKey(x.Key) != 0:
		l.accounts[l.accountWithKey(x.Key)].balance += x.Amount
		return federation.Credited
	case x.To == l.ownChainID:
		x.Kind = federation.ReturnUnknownKey
	case onward == market.OK:
		l.peer(x.To).send(x)
		return federation.Forwarded
	default:
		x.Kind = returnKindByReason[onward]
	}
	return from.sendRefund(x, federation.Returned)
}

func (l *Ledger) receiveRefund(from *peer, x federation.Packet) federation.Outcome {
	if a := l.accounts[x.Account]; x.From == l.ownChainID && a != nil {
		a.balance += x.Amount
		return federation.Refunded
	}
	if origin := l.peer(x.From); origin != nil {
		return origin.sendRefund(x, federation.Forwarded)
	}
	from.unclaimedFunds += x.Amount
	return federation.LeftUnclaimed
}

// sendRefund sends the peer a packet that refunds a payment. If the peer cannot accept the packet, the amount is
// recorded as unclaimed.
func (p *peer) sendRefund(x federation.Packet, ifSent federation.Outcome) federation.Outcome {
	if p.checkCanSend(x.Kind) != market.OK {
		p.unclaimedFunds += x.Amount
		return federation.LeftUnclaimed
	}
	p.send(x)
	return ifSent
}
