// SPDX-License-Identifier: Apache-2.0

package market

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/edgebft/edgebft/protocols"
)

func (s *State) channelOpen(p *ChannelOpen) Code {
	payer := s.tx.Sender
	if s.accounts.get(p.Payee) == nil || p.Payee == payer || p.SettleMS < s.param(SMin) {
		return ErrChannelParams
	}
	if s.accounts.get(payer).Balance < p.Deposit {
		return ErrFunds
	}
	if s.isAtOpenObjectLimit(payer) {
		return ErrLimit
	}
	id := ChannelID(s.config.currentChainID, payer, p.Payee, s.tx.Nonce)
	s.debit(payer, p.Deposit)
	s.creditPot(PotChannels, p.Deposit)
	s.addOpenObject(payer)
	v := Channel{Payer: payer, Payee: p.Payee, Deposit: p.Deposit, SettleMS: p.SettleMS, State: ChannelOpened}
	v.Price, v.Owner = p.Price, s.ownerOfDeviceAccount(p.Payee)
	if a := s.accounts.get(payer); a.Keys != nil && a.Keys.First != (Key{}) {
		v.PayerKey = a.Key
	}
	s.channels.put(id, v)
	s.appendResultID(id)
	return OK
}

func (s *State) channelDeposit(p *ChannelDeposit) Code {
	v := s.channels.get(p.Channel)
	switch {
	case v == nil || v.State != ChannelOpened:
		return ErrChannelState
	case v.Payer != s.tx.Sender:
		return ErrWrongParty
	case s.accounts.get(v.Payer).Balance < p.Amount:
		return ErrFunds
	}
	s.debit(v.Payer, p.Amount)
	s.creditPot(PotChannels, p.Amount)
	s.channels.mut(p.Channel).Deposit += p.Amount
	return OK
}

func (p *ChannelClaim) appendInnerChecks(s *State, dst []protocols.SigCheck) []protocols.SigCheck {
	v := s.channels.get(p.Channel)
	if v == nil || v.State == ChannelClosed {
		return dst
	}
	sig := append([]byte(nil), p.PayerSig[:]...)
	return append(dst, protocols.SigCheck{
		Key: s.promiseKey(v), Message: PromiseMessage(s.config.currentChainID, p.Channel, p.Cum), Signature: sig,
	})
}

// channelClaim pays the payee once and refunds the rest of the deposit. A claim is valid until the channel is closed,
// even if the payer has started the settlement period or that period has ended.
//
// If the payee is a device, and the device itself claims less than the deposit, the channel only enters the settlement
// period. During that period, a larger claim replaces the device's claim. Otherwise anyone with a copy of the device's
// key could close the channel with an old, small promise, and the device's owner would lose the later earnings.
func (s *State) channelClaim(p *ChannelClaim) Code {
	v := s.channels.get(p.Channel)
	if v == nil || v.State == ChannelClosed {
		return ErrChannelState
	}
	owner := v.Owner
	if owner == 0 { // no owner is recorded if the channel predates the device or version 6 of the rules
		owner = s.ownerOfDeviceAccount(v.Payee)
	}
	final := owner == 0 || owner == s.tx.Sender || p.Cum >= v.Deposit
	switch {
	case v.Payee != s.tx.Sender && owner != s.tx.Sender:
		return ErrWrongParty
	case !s.isSignedByPayer(v, p):
		return ErrPromise
	case !final && v.State == ChannelSettling && p.Cum <= v.Claimed:
		return ErrChannelState
	}
	v = s.channels.mut(p.Channel)
	v.Owner = owner
	if final {
		s.closeChannel(p.Channel, min(p.Cum, v.Deposit))
		return OK
	}
	v.Claimed = p.Cum
	if v.State == ChannelOpened {
		s.startSettling(p.Channel)
	}
	return OK
}

// isSignedByPayer reports whether the payer signed the promise.
func (s *State) isSignedByPayer(v *Channel, p *ChannelClaim) bool {
	_, ok := s.findChainID(func(chain uint32) bool {
		return s.verifyInnerSignature(s.promiseKey(v), PromiseMessage(chain, p.Channel, p.Cum), p.PayerSig)
	})
	return ok
}

func (s *State) channelStartSettle(p *ChannelStartSettle) Code {
	v := s.channels.get(p.Channel)
	switch {
	case v == nil || v.State != ChannelOpened:
		return ErrChannelState
	case v.Payer != s.tx.Sender:
		return ErrWrongParty
	}
	s.startSettling(p.Channel)
	return OK
}

func (s *State) startSettling(id ID) {
	v := s.channels.mut(id)
	v.State = ChannelSettling
	v.Until = addSat(s.Now(), v.SettleMS)
	s.scheduleExpiry(v.Until, ExpireChannelSettle, id)
}

func (s *State) channelSettle(p *ChannelSettle) Code {
	v := s.channels.get(p.Channel)
	switch {
	case v == nil || v.State != ChannelSettling:
		return ErrChannelState
	case s.Now() < v.Until:
		return ErrTooEarly
	}
	s.closeChannel(p.Channel, 0)
	return OK
}

// onSettlementDeadline performs a ChannelSettle for the expiry queue.
func (s *State) onSettlementDeadline(id ID) {
	if v := s.channels.get(id); v != nil && v.State == ChannelSettling && s.Now() >= v.Until {
		s.closeChannel(id, 0)
	}
}

// closeChannel splits the deposit and ends the channel.
func (s *State) closeChannel(id ID, toPayee uint64) {
	v := s.channels.mut(id)
	if v.State == ChannelSettling {
		s.unscheduleExpiry(v.Until, ExpireChannelSettle, id)
	}
	v.State = ChannelClosed
	toPayee = max(toPayee, v.Claimed)
	v.Paid, v.Claimed = toPayee, 0
	s.debitPot(PotChannels, v.Deposit)
	s.credit(cmp.Or(v.Owner, v.Payee), toPayee)
	s.credit(v.Payer, v.Deposit-toPayee)
	s.removeOpenObject(v.Payer)
	s.schedulePruning(id, addSat(s.Now(), s.param(TRetain)))
}

// Promise is an off-ledger payment: the payer's signed statement that it owes a total of Cum on a channel.
type Promise struct {
	Channel ID
	Cum     uint64
	Sig     Sig
}

// PromiseSize is the wire size of a promise in bytes.
const PromiseSize = 16 + 8 + 64

// SignPromise returns a promise signed with the payer's private key, which is derived from seed.
func SignPromise(scheme protocols.AppScheme, seed [32]byte, chain uint32, channel ID, cum uint64) Promise {
	return Promise{channel, cum, Sig(scheme.Sign(seed, PromiseMessage(chain, channel, cum)))}
}

func (p *Promise) encodeOrDecode(c *codec) {
	c.id(&p.Channel)
	c.u64(&p.Cum)
	c.sig(&p.Sig)
}

// Append appends the wire form.
func (p *Promise) Append(dst []byte) []byte {
	c := codec{isEncoding: true, b: dst}
	p.encodeOrDecode(&c)
	return c.b
}

// DecodePromise reads the wire form, exactly PromiseSize bytes.
func DecodePromise(b []byte) (Promise, error) {
	c := codec{b: b}
	var p Promise
	p.encodeOrDecode(&c)
	if !c.isFullyDecoded() {
		return Promise{}, fmt.Errorf("promise of %d bytes, want %d", len(b), PromiseSize)
	}
	return p, nil
}

// Claim returns the payload of the transaction that redeems the promise.
func (p *Promise) Claim() *ChannelClaim {
	return &ChannelClaim{Channel: p.Channel, Cum: p.Cum, PayerSig: p.Sig}
}

// Receiver is the payee's end of a channel. It accepts off-ledger promises and keeps only the largest. Best is zero
// until the first promise.
type Receiver struct {
	Chain     uint32
	Channel   ID
	PayerKey  Key
	Deposit   uint64
	Settle    uint64 // ms
	MinSettle uint64 // shortest settlement period that the payee accepts, in ms
	// Price is the minimum that each promise must add; 0 accepts any payment schedule.
	Price uint64
	Best  Promise
}

// Reasons why a Receiver refuses a promise.
var (
	ErrPromiseChannel   = errors.New("promise is for another channel")
	ErrPromiseRange     = errors.New("promise exceeds the deposit")
	ErrPromiseShort     = errors.New("promise adds less than the price")
	ErrPromiseSignature = errors.New("promise signature does not verify")
	ErrSettleShort      = errors.New("settle period of the channel is below the payee's minimum")
)

// Accept validates a promise and stores it in Best. The argument "owed" is the total amount that is due by now under
// the agreed payment schedule.
func (r *Receiver) Accept(p Promise, owed uint64, scheme protocols.AppScheme) error {
	switch {
	case p.Channel != r.Channel:
		return ErrPromiseChannel
	case r.Settle < r.MinSettle:
		return ErrSettleShort
	case p.Cum > r.Deposit:
		return fmt.Errorf("%w: %d of %d", ErrPromiseRange, p.Cum, r.Deposit)
	case p.Cum < owed || p.Cum < r.Best.Cum || p.Cum-r.Best.Cum < r.Price:
		return fmt.Errorf("%w: %d after %d, owed %d, price %d", ErrPromiseShort, p.Cum, r.Best.Cum, owed, r.Price)
	case !scheme.Verify(r.PayerKey, PromiseMessage(r.Chain, p.Channel, p.Cum), p.Sig[:]):
		return ErrPromiseSignature
	}
	r.Best = p
	return nil
}
