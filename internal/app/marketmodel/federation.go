// SPDX-License-Identifier: Apache-2.0

package marketmodel

import (
	"slices"

	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/workloads/market"
)

// peer is another ledger of the federation: either this ledger's hub, or one of this ledger's sites.
type peer struct {
	chainID        uint32
	localChainID   uint32 // this ledger's chain ID when it registered the peer
	terms          federation.Terms
	epoch          uint64
	validatorsHash market.Hash

	sent, received federation.Stream
	unackedPackets []federation.Row // sent packets that the peer has not acknowledged, oldest first

	backingFunds, unclaimedFunds uint64
	frozen                       bool
}

func (p *peer) isSiteOfThisHub() bool { return p.terms.Hub.Chain == p.localChainID }

func (p *peer) ackedCount() uint64 { return p.sent.Count - uint64(len(p.unackedPackets)) }

func (p *peer) freeze() {
	p.frozen, p.backingFunds, p.unclaimedFunds = true, 0, p.unclaimedFunds+p.backingFunds
}

// checkUsable returns OK, or an error code if the peer is unknown (nil) or frozen.
func (p *peer) checkUsable() market.Code {
	switch {
	case p == nil:
		return market.ErrPeerUnknown
	case p.frozen:
		return market.ErrPeerFrozen
	}
	return market.OK
}

func needsFederationRules(p market.Payload) bool {
	switch p.(type) {
	case *market.SiteOpen, *market.RemoteTransfer, *market.PeerFreeze, *market.UnclaimedPay:
		return true
	}
	return false
}

// peer returns the peer with the given chain ID, or nil. It ignores peers that this ledger registered while the ledger
// itself had an earlier chain ID.
func (l *Ledger) peer(chain uint32) *peer {
	for _, p := range l.peers {
		if p.chainID == chain && p.localChainID == l.ownChainID {
			return p
		}
	}
	return nil
}

// freezeFormerPeers freezes the peers that this ledger registered while the ledger itself had an earlier chain ID. The
// chain ID changes only when the ledger is restored from a backup.
func (l *Ledger) freezeFormerPeers() {
	for _, p := range l.peers {
		if p.localChainID != l.ownChainID {
			p.freeze()
		}
	}
}

func (l *Ledger) siteOpen(p *market.SiteOpen) market.Code {
	terms := federation.Terms{
		Hub:     federation.Identity{Chain: p.Hub, Epoch: p.HubEpoch, Validators: p.HubValidators},
		Site:    federation.Identity{Chain: p.Site, Epoch: p.SiteEpoch, Validators: p.SiteValidators},
		Backing: p.Backing, Window: p.Window,
	}
	asHub, other, backing := p.Hub == l.ownChainID, terms.Hub, uint64(0)
	if asHub {
		other, backing = terms.Site, p.Backing
	}
	// A ledger keeps its role as hub or site forever. A site can join a new hub only if all its earlier hubs are frozen.
	conflicts := func(old *peer) bool { return old.isSiteOfThisHub() != asHub || !asHub && !old.frozen }
	switch {
	case !l.signedByAdmins():
		return market.ErrRole
	case p.Hub == p.Site, !asHub && p.Site != l.ownChainID, p.Window < 1, p.Window > 65_536:
		return market.ErrPeerTerms
	case l.peer(other.Chain) != nil, slices.ContainsFunc(l.peers, conflicts):
		return market.ErrPeerExists
	case !asHub && p.Backing != l.totalMoney():
		return market.ErrPeerTerms
	case l.sender().balance < backing:
		return market.ErrFunds
	}
	l.sender().balance -= backing
	l.peers = append(l.peers, &peer{
		chainID: other.Chain, localChainID: l.ownChainID, terms: terms, epoch: other.Epoch, validatorsHash: other.Validators,
		backingFunds: backing,
	})
	return market.OK
}

func (l *Ledger) remoteTransfer(p *market.RemoteTransfer) market.Code {
	via := l.peer(p.Chain)
	for _, hub := range l.peers { // a site sends everything to its newest hub
		if !hub.isSiteOfThisHub() && hub.localChainID == l.ownChainID && p.Chain != l.ownChainID {
			via = hub
		}
	}
	switch code := via.checkCanSend(federation.Payment); {
	case p.Amount == 0:
		return market.ErrZeroAmount
	case code != market.OK:
		return code
	case l.sender().balance < p.Amount:
		return market.ErrFunds
	case l.atObjectLimit(l.tx.Sender):
		return market.ErrLimit
	}
	l.sender().balance -= p.Amount
	via.send(federation.Packet{
		Kind: federation.Payment, From: l.ownChainID, Account: l.tx.Sender, Nonce: l.tx.Nonce,
		To: p.Chain, Key: p.Key, Amount: p.Amount,
	})
	return market.OK
}

// pendingPaymentCount counts an account's payments that an unfrozen peer has yet to acknowledge.
func (l *Ledger) pendingPaymentCount(acct uint64) (n uint64) {
	for _, p := range l.peers {
		for i := range p.unackedPackets {
			if x := &p.unackedPackets[i]; !p.frozen && x.Kind == federation.Payment && x.From == l.ownChainID &&
				x.Account == acct {
				n++
			}
		}
	}
	return n
}

func (l *Ledger) peerFreeze(p *market.PeerFreeze) market.Code {
	if !l.signedByAdmins() {
		return market.ErrRole
	}
	code := l.peer(p.Peer).checkUsable()
	if code == market.OK {
		l.peer(p.Peer).freeze()
	}
	return code
}

func (l *Ledger) unclaimedPay(p *market.UnclaimedPay) market.Code {
	sources := slices.DeleteFunc(l.sortedPeers(), func(x *peer) bool { return x.chainID != p.Peer })
	available := uint64(0)
	for _, x := range sources {
		available += x.unclaimedFunds
	}
	switch {
	case !l.signedByAdmins():
		return market.ErrRole
	case l.accounts[p.To] == nil:
		return market.ErrUnknownRecipient
	case available < p.Amount:
		return market.ErrFunds
	}
	l.accounts[p.To].balance += p.Amount
	due := p.Amount
	for _, x := range sources {
		paid := min(due, x.unclaimedFunds)
		x.unclaimedFunds -= paid
		due -= paid
	}
	return market.OK
}
