// SPDX-License-Identifier: Apache-2.0

package market

import (
	"errors"

	"github.com/edgebft/edgebft/internal/federation"
	"github.com/edgebft/edgebft/protocols"
)

// federationRules is the first version of the rules with payments between ledgers. Package federation has these rules.
const federationRules = 7

func (s *State) siteOpen(p *SiteOpen) Code {
	if !s.signedByAdmins() {
		return ErrRole
	}
	err := federation.Open(federated{s}, federation.Terms{
		Hub:     federation.Identity{Chain: p.Hub, Epoch: p.HubEpoch, Validators: p.HubValidators},
		Site:    federation.Identity{Chain: p.Site, Epoch: p.SiteEpoch, Validators: p.SiteValidators},
		Backing: p.Backing, Window: p.Window,
	})
	if err != nil || p.Hub != s.Chain() {
		return federationCode(err)
	}
	if s.accounts.get(s.tx.Sender).Balance < p.Backing {
		return ErrFunds
	}
	s.debit(s.tx.Sender, p.Backing)
	return OK
}

func (s *State) remoteTransfer(p *RemoteTransfer) Code {
	sender := s.tx.Sender
	if p.Amount == 0 {
		return ErrZeroAmount
	}
	err := federation.Send(federated{s}, federation.Packet{
		Kind: federation.Payment, From: s.Chain(), Account: sender, Nonce: s.tx.Nonce,
		To: p.Chain, Key: p.Key, Amount: p.Amount,
	})
	switch {
	case err != nil:
		return federationCode(err)
	case s.accounts.get(sender).Balance < p.Amount:
		return ErrFunds
	case s.atLimit(sender):
		return ErrLimit
	}
	s.debit(sender, p.Amount)
	s.opened(sender)
	return OK
}

func (s *State) peerFreeze(p *PeerFreeze) Code {
	if !s.signedByAdmins() {
		return ErrRole
	}
	return federationCode(federation.Freeze(federated{s}, p.Peer))
}

func (s *State) unclaimedPay(p *UnclaimedPay) Code {
	switch {
	case !s.signedByAdmins():
		return ErrRole
	case s.accounts.get(p.To) == nil:
		return ErrUnknownRecipient
	case !federation.Withdraw(federated{s}, p.Peer, p.Amount):
		return ErrFunds
	}
	s.credit(p.To, p.Amount)
	return OK
}

// isRelayed reports whether op is an UPDATE or a DELIVER under the ledger's rules.
func (s *State) isRelayed(op []byte) bool {
	return federation.IsOperation(op) && s.rules() >= federationRules
}

func (s *State) applyRelayed(op []byte, verify protocols.Verify) Code {
	result, err := federation.Apply(federated{s}, op, verify)
	s.body = append(s.body, result...)
	return federationCode(err)
}

func federationCode(err error) Code {
	switch {
	case err == nil:
		return OK
	case errors.Is(err, federation.ErrUnknownPeer):
		return ErrPeerUnknown
	case errors.Is(err, federation.ErrFrozen):
		return ErrPeerFrozen
	case errors.Is(err, federation.ErrPeerExists):
		return ErrPeerExists
	case errors.Is(err, federation.ErrBacklog):
		return ErrPeerBacklog
	case errors.Is(err, federation.ErrTerms):
		return ErrPeerTerms
	case errors.Is(err, federation.ErrStale):
		return ErrRelayStale
	case errors.Is(err, federation.ErrProof):
		return ErrRelayProof
	}
	return ErrEncoding
}

// supply is the money in accounts and pots. Outside a federation, it is the money of the genesis.
func (s *State) supply() uint64 {
	return federation.Supply(federated{s}) - federation.Held(federated{s})
}

func (c *checker) streams() {
	onPending := func(account uint64) { c.count(account, "remote payment") }
	if err := federation.Check(federated{c.s}, len(c.s.packets.rows), onPending); err != nil {
		c.fail("streams: %v", err)
	}
}
