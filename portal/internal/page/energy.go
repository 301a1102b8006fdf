// SPDX-License-Identifier: Apache-2.0

package page

import (
	"strconv"

	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/portal/internal/plain"
	"github.com/edgebft/edgebft/workloads/market"
)

type slot struct {
	market.Slot
	ID     market.ID
	Market uint32
	Number uint64
	Is     string // the name of the state
}

type order struct {
	market.Order
	In      slot
	Account uint64
	Flow    string // the energy that the meter reported
}

// energyPage is the template data of /energy: all slots, one slot with its orders, or an account's orders.
type energyPage struct {
	*sectorPageContext
	Slots   tablePage[slot]
	Orders  tablePage[order]
	MostWh  uint64 // the maximum size of an order
	NoMeter bool   // the selected account has no meter
}

func slotOf(v *ledger.View, id market.ID) slot {
	x := slot{ID: id}
	x.Slot, _ = v.Slot(id)
	x.Market, x.Number = market.SlotOf(id)
	x.Is = plain.Name(x.State)
	return x
}

func orderOf(v *ledger.View, id market.ID, account uint64) order {
	o, _ := v.Order(id, account)
	return order{o, slotOf(v, id), account, formatEnergyFlow(int64(o.DeliveredWh))}
}

func (s *server) fillEnergyPage(v *ledger.View, in *sectorPageContext) (any, string) {
	x, slots := &energyPage{sectorPageContext: in, MostWh: v.Param(market.SlotWh)}, v.AllSlots
	x.NoMeter = in.Account != 0 && !hasMeter(v, in.Account)
	rank := func(id market.ID) uint64 {
		t, _ := v.Slot(id)
		return activeFirstRank(t.State == market.SlotOpened, t.Gate)
	}
	if in.query.Has("slot") {
		marketID, marketErr := strconv.ParseUint(in.query.Get("market"), 10, 32)
		number, err := strconv.ParseUint(in.query.Get("slot"), 10, 64)
		id := market.SlotID(uint32(marketID), number)
		if _, ok := v.Slot(id); !ok || marketErr != nil || err != nil {
			return nil, "There is no such slot, or it has been pruned."
		}
		in.Object, slots = &id, []market.ID{id}
		x.Orders = paginate(in, "orders", v.Traders(id), nil, func(account uint64) order { return orderOf(v, id, account) })
	} else if in.Account != 0 {
		x.Orders = paginate(in, "orders", v.OrdersOf[in.Account], rank, func(id market.ID) order { return orderOf(v, id, in.Account) })
	}
	x.Slots = paginate(in, "slots", slots, rank, func(id market.ID) slot { return slotOf(v, id) })
	return x, ""
}
