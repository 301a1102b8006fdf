// SPDX-License-Identifier: Apache-2.0

package api

import (
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/workloads/market"
)

type (
	slot struct {
		Market uint32
		Slot   uint64
		SlotRecord
		recordMeta
	}
	slotOrder struct {
		Market  uint32
		Slot    uint64
		Account uint64
		OrderRecord
		recordMeta
	}
	energyMarket struct {
		Market uint32
		Slots  int    `doc:"Number of slots in the ledger."`
		Last   uint64 `doc:"Highest slot number."`
	}
)

// InSlot holds the path parameters that identify a slot.
type InSlot struct {
	Market uint32 `path:"market"`
	Slot   number `path:"slot"`
}

func (in *InSlot) slotID() market.ID { return market.SlotID(in.Market, in.Slot.Value) }

func readOrder(v *ledger.View, slot market.ID, account uint64) (x slotOrder, ok bool) {
	x.Market, x.Slot = market.SlotOf(slot)
	x.Account = account
	x.OrderRecord, ok = v.Order(slot, account)
	return x, ok
}

func (s *server) addEnergyRoutes() {
	registerGet(s, "markets", "/v1/markets", "List the energy markets that have slots", func(in *Numbers) (x page[energyMarket], err error) {
		s.ledger.View(func(v *ledger.View) {
			x = pageByNumber(v, v.Markets, *in, func(n uint64) (energyMarket, bool) {
				slots := v.Slots[uint32(n)]
				return energyMarket{uint32(n), len(slots), slots[len(slots)-1]}, true
			})
		})
		return x, nil
	})
	registerGet(s, "slots", "/v1/markets/{market}/slots", "List the slots of an energy market", func(in *struct {
		Market uint32 `path:"market"`
		State  string `query:"state" enum:"open,cleared,archived"`
		Numbers
	},
	) (x page[slot], err error) {
		s.ledger.View(func(v *ledger.View) {
			x = pageByNumber(v, v.Slots[in.Market], in.Numbers, func(n uint64) (a slot, ok bool) {
				a.Market, a.Slot = in.Market, n
				a.SlotRecord, ok = v.Slot(market.SlotID(in.Market, n))
				return a, ok && matchesState(in.State, a.State)
			})
		})
		return x, nil
	})
	registerGet(s, "slot", "/v1/markets/{market}/slots/{slot}", "Get a slot and its clearing result", func(in *struct {
		InSlot
		About
	},
	) (x slot, err error) {
		x.Market, x.Slot = in.Market, in.Slot.Value
		x.SlotRecord, x.recordMeta, err = readRecordByID(s, "slot", in.About, market.QuerySlot, in.slotID(), (*market.State).Slot)
		return x, err
	})
	registerGet(s, "orders", "/v1/markets/{market}/slots/{slot}/orders", "List the orders of a slot, by account", func(in *struct {
		InSlot
		Numbers
	},
	) (x page[slotOrder], err error) {
		s.ledger.View(func(v *ledger.View) {
			x = pageByNumber(v, v.Traders(in.slotID()), in.Numbers, func(account uint64) (slotOrder, bool) { return readOrder(v, in.slotID(), account) })
		})
		return x, nil
	})
	registerGet(s, "order", "/v1/markets/{market}/slots/{slot}/orders/{account}", "Get an account's orders in a slot", func(in *struct {
		InSlot
		Account number `path:"account"`
		About
	},
	) (x slotOrder, err error) {
		x.Market, x.Slot, x.Account = in.Market, in.Slot.Value, in.Account.Value
		x.OrderRecord, x.recordMeta, err = readRecord(s, "order", in.About, recordQuery[market.Order]{
			market.QueryOrder,
			[]any{in.slotID(), x.Account},
			func(v *ledger.View) (market.Order, bool) { return v.Order(in.slotID(), x.Account) },
		})
		return x, err
	})
	registerGet(s, "ordersOfAccount", "/v1/accounts/{account}/orders", "List an account's energy orders by market and slot", func(in *OfAccount) (x page[slotOrder], err error) {
		s.ledger.View(func(v *ledger.View) {
			x = pageByID(v, v.OrdersOf[in.Account.Value], in.Objects, func(id market.ID) (slotOrder, bool) { return readOrder(v, id, in.Account.Value) })
		})
		return x, nil
	})
}
