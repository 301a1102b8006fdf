// SPDX-License-Identifier: Apache-2.0

package marketmodel

import (
	"slices"

	"github.com/edgebft/edgebft/workloads/market"
)

// cover is a sum that waits for a reading.
type cover struct {
	id      market.ID
	insurer uint64
	terms   market.CoverOpen
	state   market.CoverState
	paid    uint64 // until
	opened  uint64 // position in the order; 0 before version 5 of the rules
}

func (c *cover) live() bool { return c.state == market.CoverOpened || c.state == market.CoverClosing }

const minute = 60_000 // ms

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
	case l.crowded(l.tx.Sender):
		return market.ErrLimit
	}
	id := name("BFTMKT/cover/v1", l.chain, l.tx.Sender, l.tx.Nonce)
	l.sender().balance -= p.Sum
	l.covers[id] = &cover{
		id: id, insurer: l.tx.Sender, terms: *p, state: market.CoverOpened, opened: l.since5(l.applied),
	}
	l.body = id[:]
	return market.OK
}

func (l *Ledger) coverPay(p *market.CoverPay) market.Code {
	c := l.covers[p.Cover]
	switch {
	case c == nil || c.state != market.CoverOpened:
		return market.ErrCoverState
	case c.terms.Insured != l.tx.Sender:
		return market.ErrWrongParty
	case l.devices[c.terms.Device].revoked:
		return market.ErrRevoked
	case c.terms.Gateway != 0 && c.terms.Gateway != l.devices[c.terms.Device].gateway:
		return market.ErrTermsChanged
	case c.terms.Gateway == 0 && l.devices[c.terms.Device].rekeyed > c.opened:
		return market.ErrTermsChanged
	case p.Minutes == 0 || max(c.paid, l.now)-l.now+uint64(p.Minutes)*minute > 31*24*60*minute:
		return market.ErrUnits
	}
	premium := portion(c.terms.MinutePrice, uint64(p.Minutes), 1)
	owner, paid := l.devices[c.terms.Device].owner, l.paidCovers(c.terms.Device)
	running := slices.DeleteFunc(slices.Clone(paid), func(other *cover) bool { return other.paid <= l.now })
	places, rent := 256, uint64(0)
	if owner == l.tx.Sender {
		places = 512
	} else if c.opened != 0 && len(running) >= 128 {
		hours := (max(c.paid, l.now)%hour + uint64(p.Minutes)*minute) / hour
		rent = hours * l.param(market.HoldPrice, c.opened)
	}
	if l.sender().balance < after(premium, rent) {
		return market.ErrFunds
	}
	if c.paid == 0 && len(paid) >= places {
		lapsed := slices.IndexFunc(paid, func(other *cover) bool { return other.paid <= l.now })
		if !l.fair() || lapsed < 0 {
			return market.ErrLimit
		}
		l.endCover(paid[lapsed], market.CoverClosed, paid[lapsed].insurer)
	}
	l.sender().balance -= premium + rent
	l.accounts[owner].balance += rent
	l.accounts[c.insurer].balance += premium
	c.paid = after(max(c.paid, l.now), uint64(p.Minutes)*minute)
	return market.OK
}

// paidCovers returns the live policies on a device that were ever paid for, by ID.
func (l *Ledger) paidCovers(device market.ID) []*cover {
	return slices.DeleteFunc(ordered(l.covers), func(c *cover) bool {
		return !c.live() || c.paid == 0 || c.terms.Device != device
	})
}

func (l *Ledger) coverClose(p *market.CoverClose) market.Code {
	c := l.covers[p.Cover]
	switch {
	case c == nil || c.state != market.CoverOpened:
		return market.ErrCoverState
	case c.insurer != l.tx.Sender:
		return market.ErrWrongParty
	}
	if c.paid <= l.now {
		l.endCover(c, market.CoverClosed, c.insurer)
		return market.OK
	}
	c.state = market.CoverClosing
	l.expect(c.paid, market.ExpireCover, c.id)
	return market.OK
}

// claim pays the covers that a reading is a case for.
func (l *Ledger) claim(p *market.ReadingAppend) {
	itself := l.holder(l.devices[p.Device].key)
	for _, c := range ordered(l.covers) {
		sameKey := l.tx.Sender == itself && l.devices[p.Device].rekeyed <= c.opened
		// A policy from before version 5 trusts any gateway, unless the device has an account.
		if trusted := sameKey || l.tx.Sender == c.terms.Gateway || c.opened == 0 && itself == 0; !trusted {
			continue
		}
		if c.live() && l.now < c.paid && c.terms.Device == p.Device && c.terms.Unit == p.Unit && p.Value >= c.terms.Threshold {
			l.endCover(c, market.CoverPaidOut, c.terms.Insured)
		}
	}
}

// endCover gives the sum to one of the two.
func (l *Ledger) endCover(c *cover, state market.CoverState, to uint64) {
	l.forget(c.paid, market.ExpireCover, c.id)
	l.accounts[to].balance += c.terms.Sum
	c.state = state
	l.expect(l.retention(), market.ExpireCover, c.id)
}

func (l *Ledger) expireCover(c *cover) {
	if c.live() {
		l.endCover(c, market.CoverClosed, c.insurer)
	} else {
		delete(l.covers, c.id)
	}
}
