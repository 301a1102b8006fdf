// SPDX-License-Identifier: Apache-2.0

package market

import (
	"errors"

	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/protocols"
)

// federationRulesVersion is the first version of the rules with payments between ledgers. Package federation implements
// these payments.
const federationRulesVersion = 7

func (s *State) siteOpen(p *SiteOpen) Code {
	if !s.signedByAdmins() {
		return ErrRole
	}
	err := federation.Open(federationLedger{s}, federation.Terms{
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
	err := federation.Send(federationLedger{s}, federation.Packet{
		Kind: federation.Payment, From: s.Chain(), Account: sender, Nonce: s.tx.Nonce,
		To: p.Chain, Key: p.Key, Amount: p.Amount,
	})
	switch {
	case err != nil:
		return federationCode(err)
	case s.accounts.get(sender).Balance < p.Amount:
		return ErrFunds
	case s.isAtOpenObjectLimit(sender):
		return ErrLimit
	}
	s.debit(sender, p.Amount)
	s.addOpenObject(sender)
	return OK
}

func (s *State) peerFreeze(p *PeerFreeze) Code {
	if !s.signedByAdmins() {
		return ErrRole
	}
	return federationCode(federation.Freeze(federationLedger{s}, p.Peer))
}

func (s *State) unclaimedPay(p *UnclaimedPay) Code {
	switch {
	case !s.signedByAdmins():
		return ErrRole
	case s.accounts.get(p.To) == nil:
		return ErrUnknownRecipient
	case !federation.Withdraw(federationLedger{s}, p.Peer, p.Amount):
		return ErrFunds
	}
	s.credit(p.To, p.Amount)
	return OK
}

// isRelayed reports whether op is a message relayed from another ledger (UPDATE or DELIVER), and the ledger's rules
// accept such messages.
func (s *State) isRelayed(op []byte) bool {
	return federation.IsOperation(op) && s.rulesVersion() >= federationRulesVersion
}

func (s *State) applyRelayed(op []byte, verify protocols.Verify) Code {
	result, err := federation.Apply(federationLedger{s}, op, verify)
	s.resultBody = append(s.resultBody, result...)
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

// supply returns the total money in accounts and pots. Outside a federation, the total never changes after genesis.
func (s *State) supply() uint64 {
	return federation.Supply(federationLedger{s}) - federation.Held(federationLedger{s})
}

func (c *invariantChecker) checkStreams() {
	onPending := func(account uint64) { c.countOpenObject(account, "remote payment") }
	if err := federation.Check(federationLedger{c.s}, len(c.s.packets.rows), onPending); err != nil {
		c.fail("streams: %v", err)
	}
}
