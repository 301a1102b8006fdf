// SPDX-License-Identifier: Apache-2.0

package marketmodel

import (
	"cmp"
	"maps"
	"slices"

	"github.com/edgebft/edgebft/workloads/market"
)

// slot is a time for which neighbours trade energy.
type slot struct {
	bounded   bool // a device's report costs at most the collateral
	id        market.ID
	operator  uint64
	terms     market.SlotOpen
	state     market.SlotState
	until     uint64 // the state lasts
	price     uint32 // at which it was cleared
	traders   map[uint64]*trader
	opened    uint64 // position in the order; 0 before version 5 of the rules
	balancing uint64 // shortfall charges less surplus credits
}

// trader is what an account does in a slot.
type trader struct {
	buy, sell  order
	metered    bool
	collateral uint64
}

// order is for no energy if there is none.
type order struct{ wh, price, filled uint32 }

const (
	maxTraders = 65_536
	meterMS    = 24 * 60 * minute // in which meters report
	ordersGo   = 1024             // at a time
)

// Energy at a price per kWh costs its buyer an amount that is rounded up, and earns its seller one that is rounded down.
func costs(wh uint64, price uint32) uint64 {
	return earns(wh, price) + min(wh%1000*uint64(price)%1000, 1)
}
func earns(wh uint64, price uint32) uint64 { return portion(wh, uint64(price), 1000) }

// lock is the most that an order to buy can cost.
func (o order) lock() uint64 { return costs(uint64(o.wh), o.price) }

func (t *trader) side(side market.Side) *order {
	if side == market.Buy {
		return &t.buy
	}
	return &t.sell
}

func (s *slot) accounts() []uint64 { return slices.Sorted(maps.Keys(s.traders)) }

// ranking returns the orders of a side, the best first.
func (s *slot) ranking(side market.Side) []*order {
	var out []*order
	for _, who := range s.accounts() {
		if o := s.traders[who].side(side); o.wh > 0 {
			out = append(out, o)
		}
	}
	slices.SortStableFunc(out, func(a, b *order) int {
		if side == market.Buy {
			return cmp.Compare(b.price, a.price)
		}
		return cmp.Compare(a.price, b.price)
	})
	return out
}

func slotName(neighbourhood uint32, number uint64) market.ID {
	return market.ID(under("", neighbourhood, number, uint32(0)))
}

// enter gives a slot its next state, and that its end.
func (l *Ledger) enter(s *slot, state market.SlotState, until uint64) {
	l.forget(s.until, market.ExpireSlot, s.id)
	s.state, s.until = state, until
	l.expect(until, market.ExpireSlot, s.id)
}

// operatedByOthers reports whether a market has slots, and none of them is the sender's.
func (l *Ledger) operatedByOthers(number uint32) bool {
	slots := slices.DeleteFunc(ordered(l.slots), func(s *slot) bool { return s.terms.Market != number })
	return len(slots) > 0 && !slices.ContainsFunc(slots, func(s *slot) bool { return s.operator == l.tx.Sender })
}

// collateral is the amount that a seller locks for energy.
func (s *slot) collateral(wh uint32) uint64 {
	if s.opened == 0 {
		return 0
	}
	return costs(uint64(wh), s.terms.Cap)
}

func (l *Ledger) slotOpen(p *market.SlotOpen) market.Code {
	id := slotName(p.Market, p.Slot)
	switch {
	case !l.sender().has(market.MarketOp), l.fair() && l.operatedByOthers(p.Market):
		return market.ErrRole
	case l.slots[id] != nil:
		return market.ErrSlotExists
	case p.Gate <= l.now || p.Gate > after(l.now, l.present(market.AuctionMS)):
		return market.ErrGate
	case p.Floor > p.Cap:
		return market.ErrPriceBand
	case l.crowded(l.tx.Sender):
		return market.ErrLimit
	}
	l.slots[id] = &slot{bounded: l.rules >= 6, id: id, operator: l.tx.Sender, terms: *p, traders: make(map[uint64]*trader)}
	l.slots[id].opened = l.since5(l.applied)
	l.enter(l.slots[id], market.SlotOpened, p.Gate)
	return market.OK
}

func (l *Ledger) energyOrder(p *market.EnergyOrder) market.Code {
	s := l.slots[slotName(p.Market, p.Slot)]
	if s == nil || l.now >= s.terms.Gate {
		return market.ErrGate
	}
	t, known := s.traders[l.tx.Sender]
	if !known {
		t = &trader{}
	}
	o, lock := order{wh: p.Wh, price: p.Price}, s.collateral(p.Wh)
	if p.Side == market.Buy {
		lock = o.lock()
	}
	switch {
	case p.Wh == 0 || uint64(p.Wh) > l.present(market.SlotWh) || p.Price < s.terms.Floor || p.Price > s.terms.Cap || t.side(p.Side).wh > 0:
		return market.ErrPriceBand
	case l.sender().balance < lock:
		return market.ErrFunds
	case !known && (len(s.traders) == maxTraders || l.crowded(l.tx.Sender)):
		return market.ErrLimit
	}
	l.sender().balance -= lock
	*t.side(p.Side) = o
	t.collateral = s.collateral(t.sell.wh)
	s.traders[l.tx.Sender] = t
	return market.OK
}

func (l *Ledger) slotClear(p *market.SlotClear) market.Code {
	s := l.slots[slotName(p.Market, p.Slot)]
	switch {
	case s != nil && s.state != market.SlotOpened:
		return market.ErrCleared
	case s == nil || l.now < s.terms.Gate:
		return market.ErrGate
	}
	l.match(s)
	return market.OK
}

// match clears a slot.
func (l *Ledger) match(s *slot) {
	buys, sells := s.ranking(market.Buy), s.ranking(market.Sell)
	for len(buys) > 0 && len(sells) > 0 && buys[0].price >= sells[0].price {
		buy, sell := buys[0], sells[0]
		wh := min(buy.wh-buy.filled, sell.wh-sell.filled)
		buy.filled += wh
		sell.filled += wh
		s.price = sell.price + (buy.price-sell.price)/2
		if buy.filled == buy.wh {
			buys = buys[1:]
		}
		if sell.filled == sell.wh {
			sells = sells[1:]
		}
	}
	var paid, earned uint64
	for _, who := range s.accounts() {
		t := s.traders[who]
		cost, income := costs(uint64(t.buy.filled), s.price), earns(uint64(t.sell.filled), s.price)
		released := t.collateral - s.collateral(t.sell.filled)
		t.collateral -= released
		l.accounts[who].balance += t.buy.lock() - cost + income + released
		paid += cost
		earned += income
	}
	l.kitty += paid - earned
	l.enter(s, market.SlotCleared, after(l.now, min(meterMS, l.present(market.TRetain))))
}

// metered is the account that the sender speaks for as a meter, 0 if there is none.
func (l *Ledger) metered() uint64 {
	d := l.devices[name("", l.sender().first)]
	if d == nil {
		d = l.devices[name("", l.sender().key)]
	}
	if current := l.deviceWith(l.sender().key); current != nil && current.rekeyed != 0 {
		d = current
	} else if d != nil && d.rekeyed != 0 {
		return 0
	}
	switch {
	case !l.sender().has(market.Meter), d != nil && d.revoked:
		return 0
	case d != nil:
		return d.owner
	}
	return l.tx.Sender
}

func (l *Ledger) meterDeliver(p *market.MeterDeliver) market.Code {
	who := l.metered()
	s := l.slots[slotName(p.Market, p.Slot)]
	if s == nil || s.state != market.SlotCleared || l.now >= s.until || s.traders[who] == nil || s.traders[who].metered {
		return market.ErrEnergyMeter
	}
	t, a := s.traders[who], l.accounts[who]
	a.balance += t.collateral
	t.metered, t.collateral = true, 0
	if over := int64(p.Wh) - (int64(t.sell.filled) - int64(t.buy.filled)); over < 0 {
		charge := min(costs(min(uint64(-over), l.present(market.SlotWh)), s.terms.Cap), a.balance)
		if s.bounded && who != l.tx.Sender {
			charge = min(charge, s.collateral(t.sell.filled))
		}
		a.balance -= charge
		l.kitty += charge
		if s.opened != 0 {
			s.balancing += charge
		}
	} else {
		credit := min(earns(min(uint64(over), l.present(market.SlotWh)), s.terms.Floor), l.kitty)
		if s.opened != 0 {
			credit = min(credit, s.balancing)
			s.balancing -= credit
		}
		l.kitty -= credit
		a.balance += credit
	}
	return market.OK
}

// expireSlot clears a slot, or forgets some of its orders, or when there are none the slot.
func (l *Ledger) expireSlot(s *slot) {
	switch {
	case s.state == market.SlotOpened:
		l.match(s)
	case s.state == market.SlotArchived && len(s.traders) == 0:
		delete(l.slots, s.id)
	default:
		for _, who := range s.accounts()[:min(len(s.traders), ordersGo)] {
			l.kitty += s.traders[who].collateral
			delete(s.traders, who)
		}
		next := after(l.now, 1)
		if len(s.traders) == 0 {
			next = max(next, after(s.terms.Gate, l.present(market.TRetain)))
		}
		l.enter(s, market.SlotArchived, next)
	}
}
