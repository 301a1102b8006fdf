// SPDX-License-Identifier: Apache-2.0

package marketmodel

import (
	"cmp"
	"encoding/binary"
	"maps"
	"math"
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/market"
)

func (a *account) hasRole(role uint16) bool { return a.roles&role != 0 }

// reduceReputation multiplies an account's reputation by RepLossThirds/3, which by default removes a third. It uses the
// value that the ledger parameter RepLossThirds had at the ledger position "opened".
func (l *Ledger) reduceReputation(acct, opened uint64) {
	a := l.accounts[acct]
	a.reputation = a.reputation * l.paramAt(market.RepLossThirds, opened) / 3
}

func (l *Ledger) accountOpen(p *market.AccountOpen) market.Code {
	if !l.sender().hasRole(market.Registrar) || p.Roles&(market.Replica|market.Admin) != 0 {
		return market.ErrRole
	}
	if l.accountWithKey(p.Key) != 0 {
		return market.ErrKeyInUse
	}
	if l.nextAccountNumber == math.MaxUint64 {
		return market.ErrLimit
	}
	l.accounts[l.nextAccountNumber] = &account{
		key: p.Key, firstKey: p.Key, roles: p.Roles, org: p.Org, reputation: l.currentParam(market.RepInit),
	}
	l.resultBody = encodeFields("", l.nextAccountNumber)
	l.nextAccountNumber++
	return market.OK
}

func (l *Ledger) accountRekey(p *market.AccountRekey) market.Code {
	a, self := l.accounts[p.Account], p.Account == l.tx.Sender
	switch {
	case !self && !l.sender().hasRole(market.Registrar):
		return market.ErrRole
	case a == nil:
		return market.ErrUnknownRecipient
	case a.hasRole(market.Replica) && (!l.hasValidatorCommittee || !self), a.hasRole(market.Admin) && !self,
		l.isKeyBoundToDevice(p.Account):
		return market.ErrRole
	case l.accountWithKey(p.Key) != 0:
		return market.ErrKeyInUse
	}
	l.cancelExpiry(a.pendingRekey.at, market.ExpireRekey, accountObjectID(p.Account))
	a.pendingRekey.key, a.pendingRekey.at = market.Key{}, 0
	if self {
		a.key, a.keyChanged = p.Key, true
		return market.OK
	}
	a.pendingRekey.key, a.pendingRekey.at = p.Key, satAdd(l.now, l.currentParam(market.RekeyMS))
	l.scheduleExpiry(a.pendingRekey.at, market.ExpireRekey, accountObjectID(p.Account))
	return market.OK
}

func (l *Ledger) cancelPendingRekey(p *market.RekeyObject) market.Code {
	a := l.sender()
	if a.pendingRekey.at == 0 || a.pendingRekey.key != p.Key {
		return market.ErrNoRekey
	}
	l.cancelExpiry(a.pendingRekey.at, market.ExpireRekey, accountObjectID(l.tx.Sender))
	a.pendingRekey.key, a.pendingRekey.at = market.Key{}, 0
	return market.OK
}

// applyPendingKey completes an account's pending key change, which the account's owner has not objected to. The account
// keeps its old key if the new key is already in use.
func (l *Ledger) applyPendingKey(a *account) {
	if l.accountWithKey(a.pendingRekey.key) == 0 {
		a.key, a.keyChanged = a.pendingRekey.key, true
	}
	a.pendingRekey.key, a.pendingRekey.at = market.Key{}, 0
}

// accountWithKey returns the account that has the key, or 0.
func (l *Ledger) accountWithKey(key market.Key) uint64 {
	for _, acct := range slices.Sorted(maps.Keys(l.accounts)) {
		if l.accounts[acct].key == key {
			return acct
		}
	}
	return 0
}

// accountObjectID encodes an account number as an object ID.
func accountObjectID(acct uint64) (id market.ID) {
	binary.BigEndian.PutUint64(id[8:], acct)
	return id
}

func (l *Ledger) transfer(p *market.Transfer) market.Code {
	to := l.accounts[p.To]
	switch {
	case to == nil:
		return market.ErrUnknownRecipient
	case l.sender().balance < p.Amount:
		return market.ErrFunds
	}
	l.sender().balance -= p.Amount
	to.balance += p.Amount
	return market.OK
}

func (l *Ledger) signedByAdmins() bool {
	for _, g := range l.tx.Signatures {
		if !l.accounts[g.Signer].hasRole(market.Admin) {
			return false
		}
	}
	return true
}

func (l *Ledger) paramSet(p *market.ParamSet) market.Code {
	switch {
	case !l.signedByAdmins():
		return market.ErrRole
	case p.EffectiveAt <= l.appliedCount:
		return market.ErrPastHeight
	case p.Key.Check(p.Value) != nil, p.Key == market.RulesVersion, p.Key == market.Tier && p.Value == 1,
		p.Key > market.RulesVersion && l.rulesVersion < 2, p.Key >= market.Tier && l.rulesVersion < 4,
		p.Key >= market.HoldPrice && !l.hasRulesVersion5(), p.Key > market.EscrowMS && l.rulesVersion < 6,
		p.Key >= market.StateBudget && l.rulesVersion < 8, p.Key == market.StateBudget && p.Value == 0:
		return market.ErrLimit
	}
	// if two settings have the same position, the later setting wins
	l.params[p.Key] = append(l.params[p.Key], paramSetting{p.EffectiveAt, p.Value})
	return market.OK
}

func (l *Ledger) stakeDeposit(p *market.StakeDeposit) market.Code {
	a := l.sender()
	if a.balance < p.Amount {
		return market.ErrFunds
	}
	a.balance -= p.Amount
	a.stake += p.Amount
	return market.OK
}

// maxPendingWithdrawals is the maximum number of pending stake withdrawals per account.
const maxPendingWithdrawals = 4

func (l *Ledger) stakeWithdraw(p *market.StakeWithdraw) market.Code {
	a := l.sender()
	switch {
	case a.stake < p.Amount:
		return market.ErrStakeLocked
	case len(a.withdrawals) == maxPendingWithdrawals:
		return market.ErrLimit
	}
	until := satAdd(l.now, l.currentParam(market.TUnbond))
	a.stake -= p.Amount
	a.withdrawals = append(a.withdrawals, withdrawal{p.Amount, until})
	l.scheduleExpiry(until, market.ExpireUnbonding, accountObjectID(l.tx.Sender))
	return market.OK
}

// payOutUnbondedStake pays out the withdrawals whose unbonding period has ended.
func (l *Ledger) payOutUnbondedStake(a *account) {
	a.withdrawals = slices.DeleteFunc(a.withdrawals, func(w withdrawal) bool {
		if w.unlockAt > l.now {
			return false
		}
		a.balance += w.amount
		return true
	})
}

// channel is a one-way payment channel.
type channel struct {
	id               market.ID
	payer, payee     uint64
	payerKey         market.Key // the payer's key when the channel was opened
	deposit          uint64     // locked amount
	settlePeriodMS   uint64     // settlement period in ms
	deadline         uint64
	payeeDeviceOwner uint64 // the device's owner, if the payee is a device
	claimed          uint64
	price            uint64
	state            market.ChannelState
}

func (l *Ledger) channelOpen(p *market.ChannelOpen) market.Code {
	payer := l.tx.Sender
	switch {
	case l.accounts[p.Payee] == nil || p.Payee == payer || p.SettleMS < l.currentParam(market.SMin):
		return market.ErrChannelParams
	case l.sender().balance < p.Deposit:
		return market.ErrFunds
	case l.atObjectLimit(payer):
		return market.ErrLimit
	}
	id := deriveID("BFTMKT/chan/v1", l.ownChainID, payer, p.Payee, l.tx.Nonce)
	l.sender().balance -= p.Deposit
	l.channels[id] = &channel{
		id: id, payer: payer, payee: p.Payee, payerKey: l.sender().key, deposit: p.Deposit, settlePeriodMS: p.SettleMS,
		state: market.ChannelOpened,
	}
	l.channels[id].payeeDeviceOwner, l.channels[id].price = l.deviceOwnerOf(p.Payee), p.Price
	l.resultBody = id[:]
	return market.OK
}

func (l *Ledger) channelDeposit(p *market.ChannelDeposit) market.Code {
	c := l.channels[p.Channel]
	switch {
	case c == nil || c.state != market.ChannelOpened:
		return market.ErrChannelState
	case c.payer != l.tx.Sender:
		return market.ErrWrongParty
	case l.sender().balance < p.Amount:
		return market.ErrFunds
	}
	l.sender().balance -= p.Amount
	c.deposit += p.Amount
	return market.OK
}

func (l *Ledger) channelClaim(p *market.ChannelClaim) market.Code {
	c := l.channels[p.Channel]
	switch {
	case c == nil || c.state == market.ChannelClosed:
		return market.ErrChannelState
	case c.payee != l.tx.Sender && cmp.Or(c.payeeDeviceOwner, l.deviceOwnerOf(c.payee)) != l.tx.Sender:
		return market.ErrWrongParty
	case !l.verify(protocols.SigCheck{
		Key: c.payerKey, Message: encodeFields("BFTMKT/promise/v1", l.ownChainID, p.Channel, p.Cum), Signature: slices.Clone(p.PayerSig[:]),
	}):
		return market.ErrPromise
	}
	switch owner := cmp.Or(c.payeeDeviceOwner, l.deviceOwnerOf(c.payee)); {
	case cmp.Or(owner, c.payee) == l.tx.Sender, p.Cum >= c.deposit:
		c.payeeDeviceOwner = owner
		l.settleChannel(c, min(p.Cum, c.deposit))
	case c.state == market.ChannelOpened:
		c.payeeDeviceOwner, c.claimed, c.state, c.deadline =
			owner, p.Cum, market.ChannelSettling, satAdd(l.now, c.settlePeriodMS)
		l.scheduleExpiry(c.deadline, market.ExpireChannelSettle, c.id)
	case p.Cum > c.claimed:
		c.payeeDeviceOwner, c.claimed = owner, p.Cum
	default:
		return market.ErrChannelState
	}
	return market.OK
}

func (l *Ledger) channelStartSettle(p *market.ChannelStartSettle) market.Code {
	c := l.channels[p.Channel]
	switch {
	case c == nil || c.state != market.ChannelOpened:
		return market.ErrChannelState
	case c.payer != l.tx.Sender:
		return market.ErrWrongParty
	}
	c.state, c.deadline = market.ChannelSettling, satAdd(l.now, c.settlePeriodMS)
	l.scheduleExpiry(c.deadline, market.ExpireChannelSettle, c.id)
	return market.OK
}

func (l *Ledger) channelSettle(p *market.ChannelSettle) market.Code {
	c := l.channels[p.Channel]
	switch {
	case c == nil || c.state != market.ChannelSettling:
		return market.ErrChannelState
	case l.now < c.deadline:
		return market.ErrTooEarly
	}
	l.settleChannel(c, 0)
	return market.OK
}

// settleChannel closes a channel. It pays the earned amount to the payee and refunds the rest to the payer.
func (l *Ledger) settleChannel(c *channel, earned uint64) {
	l.cancelExpiry(c.deadline, market.ExpireChannelSettle, c.id)
	earned, c.claimed = max(earned, c.claimed), 0
	l.accounts[cmp.Or(c.payeeDeviceOwner, c.payee)].balance += earned
	l.accounts[c.payer].balance += c.deposit - earned
	c.deposit, c.state = 0, market.ChannelClosed
	l.schedulePruning(l.pruneTime(), market.ExpirePrune, c.id)
}
