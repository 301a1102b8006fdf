// SPDX-License-Identifier: Apache-2.0

package marketmodel

import (
	"maps"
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
	case l.sender().balance < p.Sum:
		return market.ErrFunds
	case l.crowded(l.tx.Sender):
		return market.ErrLimit
	}
	id := name("BFTMKT/cover/v1", l.chain, l.tx.Sender, l.tx.Nonce)
	l.sender().balance -= p.Sum
	l.covers[id] = &cover{id: id, insurer: l.tx.Sender, terms: *p, state: market.CoverOpened}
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
	case p.Minutes == 0 || max(c.paid, l.now)-l.now+uint64(p.Minutes)*minute > 31*24*60*minute:
		return market.ErrUnits
	}
	premium := portion(c.terms.MinutePrice, uint64(p.Minutes), 1)
	if l.sender().balance < premium {
		return market.ErrFunds
	}
	if c.paid == 0 && l.watched(c) {
		return market.ErrLimit
	}
	l.sender().balance -= premium
	l.accounts[c.insurer].balance += premium
	c.paid = after(max(c.paid, l.now), uint64(p.Minutes)*minute)
	return market.OK
}

// watched reports whether the device of a cover has no place for another one that was paid for.
func (l *Ledger) watched(c *cover) bool {
	places := 256
	if l.devices[c.terms.Device].owner == c.terms.Insured {
		places = 512
	}
	for _, other := range ordered(l.covers) {
		if other.live() && other.paid > 0 && other.terms.Device == c.terms.Device {
			places--
		}
	}
	return places <= 0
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
	for _, who := range slices.Sorted(maps.Keys(l.accounts)) {
		if l.accounts[who].key == l.devices[p.Device].key && who != l.tx.Sender {
			return // the device could have said so itself
		}
	}
	for _, c := range ordered(l.covers) {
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
