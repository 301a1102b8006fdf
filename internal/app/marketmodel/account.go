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

func (a *account) has(role uint16) bool { return a.roles&role != 0 }

// punish takes a third of a reputation, or what the parameter leaves.
func (l *Ledger) punish(who, opened uint64) {
	a := l.accounts[who]
	a.rep = a.rep * l.param(market.RepLossThirds, opened) / 3
}

func (l *Ledger) accountOpen(p *market.AccountOpen) market.Code {
	if !l.sender().has(market.Registrar) || p.Roles&(market.Replica|market.Admin) != 0 {
		return market.ErrRole
	}
	if l.holder(p.Key) != 0 {
		return market.ErrKeyInUse
	}
	if l.next == math.MaxUint64 {
		return market.ErrLimit
	}
	l.accounts[l.next] = &account{key: p.Key, first: p.Key, roles: p.Roles, org: p.Org, rep: l.present(market.RepInit)}
	l.body = under("", l.next)
	l.next++
	return market.OK
}

func (l *Ledger) accountRekey(p *market.AccountRekey) market.Code {
	a, self := l.accounts[p.Account], p.Account == l.tx.Sender
	switch {
	case !self && !l.sender().has(market.Registrar):
		return market.ErrRole
	case a == nil:
		return market.ErrUnknownRecipient
	case a.has(market.Replica) && (!l.seated || !self), a.has(market.Admin) && !self, l.followsDevice(p.Account):
		return market.ErrRole
	case l.holder(p.Key) != 0:
		return market.ErrKeyInUse
	}
	l.forget(a.next.at, market.ExpireRekey, handle(p.Account))
	a.next.key, a.next.at = market.Key{}, 0
	if self {
		a.key, a.changed = p.Key, true
		return market.OK
	}
	a.next.key, a.next.at = p.Key, after(l.now, l.present(market.RekeyMS))
	l.expect(a.next.at, market.ExpireRekey, handle(p.Account))
	return market.OK
}

func (l *Ledger) rekeyObject(p *market.RekeyObject) market.Code {
	a := l.sender()
	if a.next.at == 0 || a.next.key != p.Key {
		return market.ErrNoRekey
	}
	l.forget(a.next.at, market.ExpireRekey, handle(l.tx.Sender))
	a.next.key, a.next.at = market.Key{}, 0
	return market.OK
}

// takeKey gives an account the key that nobody has objected to.
func (l *Ledger) takeKey(a *account) {
	if l.holder(a.next.key) == 0 {
		a.key, a.changed = a.next.key, true
	}
	a.next.key, a.next.at = market.Key{}, 0
}

// holder is the account that has a key, 0 if there is none.
func (l *Ledger) holder(key market.Key) uint64 {
	for _, who := range slices.Sorted(maps.Keys(l.accounts)) {
		if l.accounts[who].key == key {
			return who
		}
	}
	return 0
}

// handle is an account in the place of an id.
func handle(who uint64) (id market.ID) {
	binary.BigEndian.PutUint64(id[8:], who)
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
		if !l.accounts[g.Signer].has(market.Admin) {
			return false
		}
	}
	return true
}

func (l *Ledger) paramSet(p *market.ParamSet) market.Code {
	switch {
	case !l.signedByAdmins():
		return market.ErrRole
	case p.EffectiveAt <= l.applied:
		return market.ErrPastHeight
	case p.Key.Check(p.Value) != nil, p.Key == market.RulesVersion, p.Key == market.Tier && p.Value == 1,
		p.Key > market.RulesVersion && l.rules < 2, p.Key >= market.Tier && l.rules < 4,
		p.Key >= market.HoldPrice && !l.fair(), p.Key > market.EscrowMS && l.rules < 6:
		return market.ErrLimit
	}
	l.params[p.Key] = append(l.params[p.Key], setting{p.EffectiveAt, p.Value}) // of two for one position the later counts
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

// maxWithdrawn is how much stake may be on its way back at a time, in withdrawals.
const maxWithdrawn = 4

func (l *Ledger) stakeWithdraw(p *market.StakeWithdraw) market.Code {
	a := l.sender()
	switch {
	case a.stake < p.Amount:
		return market.ErrStakeLocked
	case len(a.withdrawn) == maxWithdrawn:
		return market.ErrLimit
	}
	until := after(l.now, l.present(market.TUnbond))
	a.stake -= p.Amount
	a.withdrawn = append(a.withdrawn, withdrawal{p.Amount, until})
	l.expect(until, market.ExpireUnbonding, handle(l.tx.Sender))
	return market.OK
}

// unbond returns the stake whose time is over.
func (l *Ledger) unbond(a *account) {
	a.withdrawn = slices.DeleteFunc(a.withdrawn, func(w withdrawal) bool {
		if w.until > l.now {
			return false
		}
		a.balance += w.amount
		return true
	})
}

// channel is a one-way payment channel.
type channel struct {
	id           market.ID
	payer, payee uint64
	key          market.Key // of the payer, when it was opened
	deposit      uint64     // locked
	settle       uint64     // ms
	until        uint64
	owner        uint64 // of the payee, if that is a device
	claimed      uint64
	price        uint64
	state        market.ChannelState
}

func (l *Ledger) channelOpen(p *market.ChannelOpen) market.Code {
	payer := l.tx.Sender
	switch {
	case l.accounts[p.Payee] == nil || p.Payee == payer || p.SettleMS < l.present(market.SMin):
		return market.ErrChannelParams
	case l.sender().balance < p.Deposit:
		return market.ErrFunds
	case l.crowded(payer):
		return market.ErrLimit
	}
	id := name("BFTMKT/chan/v1", l.chain, payer, p.Payee, l.tx.Nonce)
	l.sender().balance -= p.Deposit
	l.channels[id] = &channel{id: id, payer: payer, payee: p.Payee, key: l.sender().key, deposit: p.Deposit, settle: p.SettleMS, state: market.ChannelOpened}
	l.channels[id].owner, l.channels[id].price = l.ownerFor(p.Payee), p.Price
	l.body = id[:]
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
	case c.payee != l.tx.Sender && cmp.Or(c.owner, l.ownerFor(c.payee)) != l.tx.Sender:
		return market.ErrWrongParty
	case !l.verify(protocols.SigCheck{
		Key: c.key, Message: under("BFTMKT/promise/v1", l.chain, p.Channel, p.Cum), Signature: slices.Clone(p.PayerSig[:]),
	}):
		return market.ErrPromise
	}
	switch owner := cmp.Or(c.owner, l.ownerFor(c.payee)); {
	case cmp.Or(owner, c.payee) == l.tx.Sender, p.Cum >= c.deposit:
		c.owner = owner
		l.settleChannel(c, min(p.Cum, c.deposit))
	case c.state == market.ChannelOpened:
		c.owner, c.claimed, c.state, c.until = owner, p.Cum, market.ChannelSettling, after(l.now, c.settle)
		l.expect(c.until, market.ExpireChannelSettle, c.id)
	case p.Cum > c.claimed:
		c.owner, c.claimed = owner, p.Cum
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
	c.state, c.until = market.ChannelSettling, after(l.now, c.settle)
	l.expect(c.until, market.ExpireChannelSettle, c.id)
	return market.OK
}

func (l *Ledger) channelSettle(p *market.ChannelSettle) market.Code {
	c := l.channels[p.Channel]
	switch {
	case c == nil || c.state != market.ChannelSettling:
		return market.ErrChannelState
	case l.now < c.until:
		return market.ErrTooEarly
	}
	l.settleChannel(c, 0)
	return market.OK
}

// settleChannel ends a channel: so much for the payee, the rest for the payer.
func (l *Ledger) settleChannel(c *channel, earned uint64) {
	l.forget(c.until, market.ExpireChannelSettle, c.id)
	earned, c.claimed = max(earned, c.claimed), 0
	l.accounts[cmp.Or(c.owner, c.payee)].balance += earned
	l.accounts[c.payer].balance += c.deposit - earned
	c.deposit, c.state = 0, market.ChannelClosed
	l.expect(l.retention(), market.ExpirePrune, c.id)
}
