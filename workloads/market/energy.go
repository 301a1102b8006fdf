// SPDX-License-Identifier: Apache-2.0

package market

import (
	"cmp"
	"slices"

	"github.com/edgebft/edgebft/internal/base/arith"
)

const (
	// MaxTraders is the maximum number of accounts with orders in one slot. It bounds the time needed to run the slot's
	// auction (clearing).
	MaxTraders = 1 << 16
	// orderRetentionMS is how long a slot's orders are retained after clearing. Meters may report during this time.
	orderRetentionMS = dayMS
	// orderPruneBatchSize is the maximum number of orders that are pruned per entry of the expiry queue.
	orderPruneBatchSize = 1024
)

// costRoundedUp and costRoundedDown return the cost of wh watt-hours at a price per kWh.
func costRoundedUp(wh uint64, price uint32) uint64 { return arith.MulDivUp(wh, uint64(price), 1000) }

func costRoundedDown(wh uint64, price uint32) uint64 { return arith.MulDiv(wh, uint64(price), 1000) }

func (s *State) slotOpen(p *SlotOpen) Code {
	id, now := SlotID(p.Market, p.Slot), s.Now()
	switch {
	case !s.accounts.get(s.tx.Sender).Has(MarketOp), s.usesRulesV5() && !s.senderMayOperate(p.Market):
		return ErrRole
	case s.slots.get(id) != nil:
		return ErrSlotExists
	case p.Gate <= now || p.Gate-now > s.param(AuctionMS):
		return ErrGate
	case p.Floor > p.Cap:
		return ErrPriceBand
	case s.isAtOpenObjectLimit(s.tx.Sender):
		return ErrLimit
	}
	s.addOpenObject(s.tx.Sender)
	v := s.slots.put(id, Slot{Operator: s.tx.Sender, Gate: p.Gate, Floor: p.Floor, Cap: p.Cap, State: SlotOpened, Opened: s.positionOrZeroBeforeV5()})
	s.rescheduleExpiry(&v.Due, p.Gate, ExpireSlot, id)
	return OK
}

// senderMayOperate reports whether the sender may open a slot in an energy market. The market must have no slots, or
// already have a slot that the sender opened. By choosing a market, traders thus also choose its operator.
func (s *State) senderMayOperate(market uint32) bool {
	_, found := slices.BinarySearch(s.index.operatorsByMarket[market], s.tx.Sender)
	return found || len(s.index.operatorsByMarket[market]) == 0
}

// collateral returns the charge for a shortfall of wh watt-hours. Slots from before rules version 5 require no
// collateral.
func (v *Slot) collateral(wh uint32) uint64 {
	if v.Opened == 0 {
		return 0
	}
	return costRoundedUp(uint64(wh), v.Cap)
}

func (s *State) energyOrder(p *EnergyOrder) Code {
	id, sender := SlotID(p.Market, p.Slot), s.tx.Sender
	v := s.slots.get(id)
	if v == nil || v.State != SlotOpened || s.Now() >= v.Gate {
		return ErrGate
	}
	k := partyKey{id, sender}
	o, known := read(s.orders, k)
	side, held, lock := &o.Sell, &o.Collateral, v.collateral(p.Wh)
	if p.Side == Buy {
		side, held, lock = &o.Buy, &o.Lock, costRoundedUp(uint64(p.Wh), p.Price)
	}
	switch {
	case p.Price < v.Floor || p.Price > v.Cap || p.Wh == 0 || uint64(p.Wh) > s.param(SlotWh) || side.Wh != 0:
		return ErrPriceBand
	case s.accounts.get(sender).Balance < lock:
		return ErrFunds
	case !known && (v.Traders == MaxTraders || s.isAtOpenObjectLimit(sender)):
		return ErrLimit
	}
	if !known {
		s.addOpenObject(sender)
		s.slots.mut(id).Traders++
	}
	s.debit(sender, lock)
	s.creditPot(PotOrders, lock)
	*side = Limit{Wh: p.Wh, Price: p.Price}
	*held += lock
	s.orders.put(k, o)
	return OK
}

func (s *State) slotClear(p *SlotClear) Code {
	id := SlotID(p.Market, p.Slot)
	switch v := s.slots.get(id); {
	case v != nil && v.State != SlotOpened:
		return ErrCleared
	case v == nil || s.Now() < v.Gate:
		return ErrGate
	}
	s.clearSlot(id)
	return OK
}

// clearSlot runs the uniform-price double auction of a slot.
func (s *State) clearSlot(id ID) {
	traders := s.index.tradersBySlot[id]
	orders := make([]*Order, len(traders))
	var buys, sells []*Limit
	for i, acc := range traders {
		o := s.orders.mut(partyKey{id, acc})
		orders[i] = o
		if o.Buy.Wh != 0 {
			buys = append(buys, &o.Buy)
		}
		if o.Sell.Wh != 0 {
			sells = append(sells, &o.Sell)
		}
	}
	v := s.slots.mut(id)
	v.State = SlotCleared
	v.MatchedWh, v.Price = matchOrders(rankOrders(buys, Buy), rankOrders(sells, Sell))
	var locked, paid, earned uint64
	for i, o := range orders {
		o.Buy.Amount, o.Sell.Amount = costRoundedUp(uint64(o.Buy.FilledWh), v.Price), costRoundedDown(uint64(o.Sell.FilledWh), v.Price)
		a := s.accounts.mut(traders[i])
		a.Balance += o.Lock - o.Buy.Amount + o.Sell.Amount
		a.Open--
		locked, paid, earned = locked+o.Lock, paid+o.Buy.Amount, earned+o.Sell.Amount
		o.Lock = 0
		s.releaseCollateral(traders[i], o, o.Collateral-v.collateral(o.Sell.FilledWh))
	}
	v.Residue = paid - earned
	s.debitPot(PotOrders, locked)
	s.creditPot(Kitty, v.Residue)
	s.removeOpenObject(v.Operator)
	s.rescheduleExpiry(&v.Due, addSat(s.Now(), min(s.param(TRetain), orderRetentionMS)), ExpireSlot, id)
}

func (s *State) releaseCollateral(seller uint64, o *Order, amount uint64) {
	o.Collateral -= amount
	s.debitPot(PotOrders, amount)
	s.credit(seller, amount)
}

// rankOrders returns the orders of one side, best price first. The input is sorted by account, which breaks ties.
func rankOrders(orders []*Limit, side Side) []*Limit {
	keys := make([]uint64, len(orders))
	for i, o := range orders {
		price := o.Price
		if side == Buy {
			price = ^price
		}
		keys[i] = uint64(price)<<32 | uint64(i)
	}
	slices.Sort(keys)
	out := make([]*Limit, len(keys))
	for i, k := range keys {
		out[i] = orders[uint32(k)]
	}
	return out
}

// matchOrders fills the buy and sell orders, in ranked order, as long as the buy price is at least the sell price. The
// clearing price is the midpoint of the prices of the last matched pair.
func matchOrders(buys, sells []*Limit) (wh uint64, price uint32) {
	for len(buys) > 0 && len(sells) > 0 && buys[0].Price >= sells[0].Price {
		b, s := buys[0], sells[0]
		n := min(b.Wh-b.FilledWh, s.Wh-s.FilledWh)
		b.FilledWh, s.FilledWh = b.FilledWh+n, s.FilledWh+n
		wh, price = wh+uint64(n), s.Price+(b.Price-s.Price)/2
		if b.FilledWh == b.Wh {
			buys = buys[1:]
		}
		if s.FilledWh == s.Wh {
			sells = sells[1:]
		}
	}
	return wh, price
}

// MeteredBy returns the account on whose behalf a meter reports. It returns 0 if the argument is not a meter's account,
// or if the meter is revoked.
func (s *State) MeteredBy(meter uint64) uint64 {
	a := s.accounts.get(meter)
	if a == nil || !a.Has(Meter) {
		return 0
	}
	d := s.devices.get(DeviceID(a.Key))
	if a.Keys != nil { // a key change does not detach a meter from its device
		d = cmp.Or(s.devices.get(DeviceID(a.Keys.First)), d)
	}
	if id, ok := s.index.rekeyedDevices[a.Key]; ok {
		d = s.devices.get(id)
	}
	switch {
	case d == nil:
		return meter
	case d.Revoked, d.Rekeyed != 0 && d.Key != a.Key:
		return 0
	default:
		return d.Owner
	}
}

// meterDeliver bills the difference between traded and delivered energy, up to the available funds.
func (s *State) meterDeliver(p *MeterDeliver) Code {
	id := SlotID(p.Market, p.Slot)
	k := partyKey{id, s.MeteredBy(s.tx.Sender)}
	v, o := s.slots.get(id), s.orders.get(k)
	if o == nil || o.Metered || v.State != SlotCleared || s.Now() >= v.Due {
		return ErrEnergyMeter
	}
	o = s.orders.mut(k)
	o.Metered, o.DeliveredWh = true, p.Wh
	s.releaseCollateral(k.party, o, o.Collateral)
	maxWh := int64(s.param(SlotWh))
	if imbalance := max(-maxWh, min(maxWh, int64(p.Wh)-int64(o.Sell.FilledWh)+int64(o.Buy.FilledWh))); imbalance < 0 {
		o.Charged = min(costRoundedUp(uint64(-imbalance), v.Cap), s.accounts.get(k.party).Balance)
		// If a device reports on behalf of its owner, charge the owner at most the collateral.
		if k.party != s.tx.Sender && v.Opened != 0 && s.usesRulesV6At(v.Opened) {
			o.Charged = min(o.Charged, v.collateral(o.Sell.FilledWh))
		}
		s.debit(k.party, o.Charged)
		s.creditPot(Kitty, o.Charged)
	} else {
		o.Credited = min(costRoundedDown(uint64(imbalance), v.Floor), s.Pot(Kitty))
		if v.Opened != 0 { // without this cap, a false report could drain the treasury
			o.Credited = min(o.Credited, v.Balancing)
		}
		s.debitPot(Kitty, o.Credited)
		s.credit(k.party, o.Credited)
	}
	if v.Opened != 0 && o.Charged != o.Credited {
		s.slots.mut(id).Balancing += o.Charged - o.Credited
	}
	return OK
}

// onSlotDeadline handles a slot's entry in the expiry queue. Successive calls clear the slot, prune its orders in one
// batch per tick, and finally delete the slot.
func (s *State) onSlotDeadline(id ID) {
	v := s.slots.get(id)
	traders := s.index.tradersBySlot[id]
	switch {
	case v == nil:
	case v.State == SlotOpened:
		s.clearSlot(id)
	case v.State == SlotArchived && len(traders) == 0:
		s.slots.del(id)
	default:
		for _, acc := range slices.Clone(traders[:min(len(traders), orderPruneBatchSize)]) {
			forfeit := s.orders.get(partyKey{id, acc}).Collateral // nonzero if the seller's meter never reported
			s.debitPot(PotOrders, forfeit)
			s.creditPot(Kitty, forfeit)
			s.orders.del(partyKey{id, acc})
		}
		v = s.slots.mut(id)
		v.State = SlotArchived
		switch next := addSat(s.Now(), 1); {
		case len(traders) > orderPruneBatchSize:
			s.rescheduleExpiry(&v.Due, next, ExpireSlot, id)
		case s.hasBudget():
			s.rescheduleExpiry(&v.Due, v.Gate, ExpireSlot|retiredFlag, id)
		default:
			s.rescheduleExpiry(&v.Due, max(next, addSat(v.Gate, s.param(TRetain))), ExpireSlot, id)
		}
	}
}
