// SPDX-License-Identifier: Apache-2.0

package marketmodel

import (
	"slices"

	"github.com/edgebft/edgebft/workloads/market"
)

// policy is an insurance policy: a locked sum that is paid out when a sensor reading reaches a threshold.
type policy struct {
	id           market.ID
	insurer      uint64
	terms        market.CoverOpen
	state        market.CoverState
	paidUntil    uint64 // end of the period for which the premium is paid
	openPosition uint64 // ledger position at opening; 0 before version 5 of the rules
}

func (c *policy) isLive() bool {
	return c.state == market.CoverOpened || c.state == market.CoverClosing
}

const minuteMS = 60_000 // ms

func (l *Ledger) coverOpen(p *market.CoverOpen) market.Code {
	d := l.devices[p.Device]
	switch {
	case d == nil:
		return market.ErrDeviceUnknown
	case d.revoked:
		return market.ErrRevoked
	case l.accounts[p.Insured] == nil:
		return market.ErrUnknownRecipient
	case p.Gateway != 0 && p.Gateway != d.gateway:
		return market.ErrTermsChanged
	case l.sender().balance < p.Sum:
		return market.ErrFunds
	case l.atObjectLimit(l.tx.Sender):
		return market.ErrLimit
	}
	id := deriveID("BFTMKT/cover/v1", l.ownChainID, l.tx.Sender, l.tx.Nonce)
	l.sender().balance -= p.Sum
	l.policies[id] = &policy{
		id: id, insurer: l.tx.Sender, terms: *p, state: market.CoverOpened,
		openPosition: l.zeroBeforeV5(l.appliedCount),
	}
	l.resultBody = id[:]
	return market.OK
}

func (l *Ledger) coverPay(p *market.CoverPay) market.Code {
	c := l.policies[p.Cover]
	switch {
	case c == nil || c.state != market.CoverOpened:
		return market.ErrCoverState
	case c.terms.Insured != l.tx.Sender:
		return market.ErrWrongParty
	case l.devices[c.terms.Device].revoked:
		return market.ErrRevoked
	case c.terms.Gateway != 0 && c.terms.Gateway != l.devices[c.terms.Device].gateway:
		return market.ErrTermsChanged
	case c.terms.Gateway == 0 && l.devices[c.terms.Device].rekeyPosition > c.openPosition:
		return market.ErrTermsChanged
	case p.Minutes == 0 || max(c.paidUntil, l.now)-l.now+uint64(p.Minutes)*minuteMS > 31*24*60*minuteMS:
		return market.ErrUnits
	}
	premium := mulDiv(c.terms.MinutePrice, uint64(p.Minutes), 1)
	owner, paid := l.devices[c.terms.Device].owner, l.paidPolicies(c.terms.Device)
	running := slices.DeleteFunc(slices.Clone(paid), func(other *policy) bool { return other.paidUntil <= l.now })
	places, rent := 256, uint64(0)
	if owner == l.tx.Sender {
		places = 512
	} else if c.openPosition != 0 && len(running) >= 128 {
		hours := (max(c.paidUntil, l.now)%hourMS + uint64(p.Minutes)*minuteMS) / hourMS
		rent = hours * l.paramAt(market.HoldPrice, c.openPosition)
	}
	if l.sender().balance < satAdd(premium, rent) {
		return market.ErrFunds
	}
	if c.paidUntil == 0 && len(paid) >= places {
		lapsed := slices.IndexFunc(paid, func(other *policy) bool { return other.paidUntil <= l.now })
		if !l.hasRulesVersion5() || lapsed < 0 {
			return market.ErrLimit
		}
		l.endPolicy(paid[lapsed], market.CoverClosed, paid[lapsed].insurer)
	}
	l.sender().balance -= premium + rent
	l.accounts[owner].balance += rent
	l.accounts[c.insurer].balance += premium
	c.paidUntil = satAdd(max(c.paidUntil, l.now), uint64(p.Minutes)*minuteMS)
	return market.OK
}

// paidPolicies returns the live policies on a device for which any premium has been paid, sorted by ID.
func (l *Ledger) paidPolicies(device market.ID) []*policy {
	return slices.DeleteFunc(sortedByID(l.policies), func(c *policy) bool {
		return !c.isLive() || c.paidUntil == 0 || c.terms.Device != device
	})
}

func (l *Ledger) coverClose(p *market.CoverClose) market.Code {
	c := l.policies[p.Cover]
	switch {
	case c == nil || c.state != market.CoverOpened:
		return market.ErrCoverState
	case c.insurer != l.tx.Sender:
		return market.ErrWrongParty
	}
	if c.paidUntil <= l.now {
		l.endPolicy(c, market.CoverClosed, c.insurer)
		return market.OK
	}
	c.state = market.CoverClosing
	l.scheduleExpiry(c.paidUntil, market.ExpireCover, c.id)
	return market.OK
}

// payTriggeredPolicies pays out the insurance policies whose threshold a sensor reading has reached.
func (l *Ledger) payTriggeredPolicies(p *market.ReadingAppend) {
	itself := l.accountWithKey(l.devices[p.Device].key)
	for _, c := range sortedByID(l.policies) {
		sameKey := l.tx.Sender == itself && l.devices[p.Device].rekeyPosition <= c.openPosition
		// Policies opened before version 5 of the rules (openPosition 0) accept readings from any gateway, unless the
		// device has its own account.
		if trusted := sameKey || l.tx.Sender == c.terms.Gateway || c.openPosition == 0 && itself == 0; !trusted {
			continue
		}
		if c.isLive() && l.now < c.paidUntil && c.terms.Device == p.Device && c.terms.Unit == p.Unit &&
			p.Value >= c.terms.Threshold {
			l.endPolicy(c, market.CoverPaidOut, c.terms.Insured)
		}
	}
}

// endPolicy ends a policy and pays its sum to the given account, which is the insurer or the insured.
func (l *Ledger) endPolicy(c *policy, state market.CoverState, to uint64) {
	l.cancelExpiry(c.paidUntil, market.ExpireCover, c.id)
	l.accounts[to].balance += c.terms.Sum
	c.state = state
	l.schedulePruning(l.pruneTime(), market.ExpireCover, c.id)
}

func (l *Ledger) expirePolicy(c *policy) {
	if c.isLive() {
		l.endPolicy(c, market.CoverClosed, c.insurer)
	} else {
		delete(l.policies, c.id)
	}
}
