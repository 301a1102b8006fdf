// SPDX-License-Identifier: Apache-2.0

package marketmodel

import (
	"cmp"
	"maps"
	"slices"

	"github.com/edgebft/edgebft/workloads/market"
)

// energySlot is a delivery period for which neighbours trade energy.
type energySlot struct {
	isShortfallCapped bool // if set, a device's owner pays at most the collateral for a shortfall
	id                market.ID
	operator          uint64
	terms             market.SlotOpen
	state             market.SlotState
	deadline          uint64 // deadline of the current state
	clearingPrice     uint32 // clearing price
	traders           map[uint64]*trader
	openPosition      uint64 // ledger position at opening; 0 before version 5 of the rules
	balancingFunds    uint64 // charges collected for shortfalls, minus credits paid for surpluses
}

// trader holds an account's orders and collateral in a slot.
type trader struct {
	buy, sell      order
	hasMeterReport bool
	collateral     uint64
}

// order is an order to buy or sell energy. If wh is 0, no order was placed.
type order struct{ wh, price, filledWh uint32 }

const (
	maxTraders          = 65_536
	meterWindowMS       = 24 * 60 * minuteMS // period in which meters may report
	orderPruneBatchSize = 1024               // maximum number of traders whose orders are pruned at once
)

// buyerCost returns the cost of energy at a price per kWh, rounded up. sellerIncome rounds the same amount down.
func buyerCost(wh uint64, price uint32) uint64 {
	return sellerIncome(wh, price) + min(wh%1000*uint64(price)%1000, 1)
}
func sellerIncome(wh uint64, price uint32) uint64 { return mulDiv(wh, uint64(price), 1000) }

// lockedAmount returns the maximum cost of a buy order.
func (o order) lockedAmount() uint64 { return buyerCost(uint64(o.wh), o.price) }

func (t *trader) orderOnSide(side market.Side) *order {
	if side == market.Buy {
		return &t.buy
	}
	return &t.sell
}

func (s *energySlot) accounts() []uint64 { return slices.Sorted(maps.Keys(s.traders)) }

// rankedOrders returns the buy orders by descending price, or the sell orders by ascending price.
func (s *energySlot) rankedOrders(side market.Side) []*order {
	var out []*order
	for _, acct := range s.accounts() {
		if o := s.traders[acct].orderOnSide(side); o.wh > 0 {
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

func slotID(neighbourhood uint32, number uint64) market.ID {
	return market.ID(encodeFields("", neighbourhood, number, uint32(0)))
}

// setSlotState sets a slot's state and schedules the expiry of that state.
func (l *Ledger) setSlotState(s *energySlot, state market.SlotState, until uint64) {
	l.cancelExpiry(s.deadline, market.ExpireSlot, s.id)
	s.state, s.deadline = state, until
	l.scheduleExpiry(until, market.ExpireSlot, s.id)
}

// isOperatedByOthers reports whether the energy market with the given number has slots, and the sender operates none of
// them.
func (l *Ledger) isOperatedByOthers(number uint32) bool {
	slots := slices.DeleteFunc(sortedByID(l.slots), func(s *energySlot) bool { return s.terms.Market != number })
	return len(slots) > 0 && !slices.ContainsFunc(slots, func(s *energySlot) bool { return s.operator == l.tx.Sender })
}

// collateralFor returns the amount that a seller must lock to offer wh watt-hours.
func (s *energySlot) collateralFor(wh uint32) uint64 {
	if s.openPosition == 0 {
		return 0
	}
	return buyerCost(uint64(wh), s.terms.Cap)
}

func (l *Ledger) slotOpen(p *market.SlotOpen) market.Code {
	id := slotID(p.Market, p.Slot)
	switch {
	case !l.sender().hasRole(market.MarketOp), l.hasRulesVersion5() && l.isOperatedByOthers(p.Market):
		return market.ErrRole
	case l.slots[id] != nil:
		return market.ErrSlotExists
	case p.Gate <= l.now || p.Gate > satAdd(l.now, l.currentParam(market.AuctionMS)):
		return market.ErrGate
	case p.Floor > p.Cap:
		return market.ErrPriceBand
	case l.atObjectLimit(l.tx.Sender):
		return market.ErrLimit
	}
	l.slots[id] = &energySlot{
		isShortfallCapped: l.rulesVersion >= 6, id: id, operator: l.tx.Sender, terms: *p, traders: make(map[uint64]*trader),
	}
	l.slots[id].openPosition = l.zeroBeforeV5(l.appliedCount)
	l.setSlotState(l.slots[id], market.SlotOpened, p.Gate)
	return market.OK
}

func (l *Ledger) energyOrder(p *market.EnergyOrder) market.Code {
	s := l.slots[slotID(p.Market, p.Slot)]
	if s == nil || l.now >= s.terms.Gate {
		return market.ErrGate
	}
	t, known := s.traders[l.tx.Sender]
	if !known {
		t = &trader{}
	}
	o, lock := order{wh: p.Wh, price: p.Price}, s.collateralFor(p.Wh)
	if p.Side == market.Buy {
		lock = o.lockedAmount()
	}
	switch {
	case p.Wh == 0 || uint64(p.Wh) > l.currentParam(market.SlotWh) || p.Price < s.terms.Floor ||
		p.Price > s.terms.Cap || t.orderOnSide(p.Side).wh > 0:
		return market.ErrPriceBand
	case l.sender().balance < lock:
		return market.ErrFunds
	case !known && (len(s.traders) == maxTraders || l.atObjectLimit(l.tx.Sender)):
		return market.ErrLimit
	}
	l.sender().balance -= lock
	*t.orderOnSide(p.Side) = o
	t.collateral = s.collateralFor(t.sell.wh)
	s.traders[l.tx.Sender] = t
	return market.OK
}

func (l *Ledger) slotClear(p *market.SlotClear) market.Code {
	s := l.slots[slotID(p.Market, p.Slot)]
	switch {
	case s != nil && s.state != market.SlotOpened:
		return market.ErrCleared
	case s == nil || l.now < s.terms.Gate:
		return market.ErrGate
	}
	l.matchOrders(s)
	return market.OK
}

// matchOrders matches a slot's buy and sell orders, and settles them at the clearing price.
func (l *Ledger) matchOrders(s *energySlot) {
	buys, sells := s.rankedOrders(market.Buy), s.rankedOrders(market.Sell)
	for len(buys) > 0 && len(sells) > 0 && buys[0].price >= sells[0].price {
		buy, sell := buys[0], sells[0]
		wh := min(buy.wh-buy.filledWh, sell.wh-sell.filledWh)
		buy.filledWh += wh
		sell.filledWh += wh
		s.clearingPrice = sell.price + (buy.price-sell.price)/2
		if buy.filledWh == buy.wh {
			buys = buys[1:]
		}
		if sell.filledWh == sell.wh {
			sells = sells[1:]
		}
	}
	var paid, earned uint64
	for _, acct := range s.accounts() {
		t := s.traders[acct]
		cost, income := buyerCost(uint64(t.buy.filledWh), s.clearingPrice), sellerIncome(uint64(t.sell.filledWh), s.clearingPrice)
		released := t.collateral - s.collateralFor(t.sell.filledWh)
		t.collateral -= released
		l.accounts[acct].balance += t.buy.lockedAmount() - cost + income + released
		paid += cost
		earned += income
	}
	l.treasury += paid - earned
	l.setSlotState(s, market.SlotCleared, satAdd(l.now, min(meterWindowMS, l.currentParam(market.TRetain))))
}

// meteredAccount returns the account for which the sender reports meter readings, or 0.
func (l *Ledger) meteredAccount() uint64 {
	d := l.devices[deriveID("", l.sender().firstKey)]
	if d == nil {
		d = l.devices[deriveID("", l.sender().key)]
	}
	if current := l.deviceWithKey(l.sender().key); current != nil && current.rekeyPosition != 0 {
		d = current
	} else if d != nil && d.rekeyPosition != 0 {
		return 0
	}
	switch {
	case !l.sender().hasRole(market.Meter), d != nil && d.revoked:
		return 0
	case d != nil:
		return d.owner
	}
	return l.tx.Sender
}

func (l *Ledger) meterDeliver(p *market.MeterDeliver) market.Code {
	acct := l.meteredAccount()
	s := l.slots[slotID(p.Market, p.Slot)]
	if s == nil || s.state != market.SlotCleared || l.now >= s.deadline || s.traders[acct] == nil ||
		s.traders[acct].hasMeterReport {
		return market.ErrEnergyMeter
	}
	t, a := s.traders[acct], l.accounts[acct]
	a.balance += t.collateral
	t.hasMeterReport, t.collateral = true, 0
	if over := int64(p.Wh) - (int64(t.sell.filledWh) - int64(t.buy.filledWh)); over < 0 {
		charge := min(buyerCost(min(uint64(-over), l.currentParam(market.SlotWh)), s.terms.Cap), a.balance)
		if s.isShortfallCapped && acct != l.tx.Sender {
			charge = min(charge, s.collateralFor(t.sell.filledWh))
		}
		a.balance -= charge
		l.treasury += charge
		if s.openPosition != 0 {
			s.balancingFunds += charge
		}
	} else {
		credit := min(sellerIncome(min(uint64(over), l.currentParam(market.SlotWh)), s.terms.Floor), l.treasury)
		if s.openPosition != 0 {
			credit = min(credit, s.balancingFunds)
			s.balancingFunds -= credit
		}
		l.treasury -= credit
		a.balance += credit
	}
	return market.OK
}

// expireSlot handles a slot's deadline. At the first deadline it clears the market by matching the slot's orders. At
// later deadlines it prunes the orders in batches, and finally deletes the slot.
func (l *Ledger) expireSlot(s *energySlot) {
	switch {
	case s.state == market.SlotOpened:
		l.matchOrders(s)
	case s.state == market.SlotArchived && len(s.traders) == 0:
		delete(l.slots, s.id)
	default:
		for _, acct := range s.accounts()[:min(len(s.traders), orderPruneBatchSize)] {
			l.treasury += s.traders[acct].collateral
			delete(s.traders, acct)
		}
		next := satAdd(l.now, 1)
		if len(s.traders) == 0 {
			next = max(next, satAdd(s.terms.Gate, l.currentParam(market.TRetain)))
		}
		l.setSlotState(s, market.SlotArchived, next)
		if len(s.traders) == 0 && l.budget.hasStarted {
			l.cancelExpiry(next, market.ExpireSlot, s.id)
			s.deadline = s.terms.Gate
			l.scheduleExpiry(s.deadline, market.ExpireSlot|retired, s.id)
		}
	}
}
