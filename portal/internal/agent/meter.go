// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/workloads/market"
)

// Meter is a household in a market for energy: it orders in each open slot, and reports what flowed when the slot is over. It keeps nothing itself,
// and finds in the ledger what it has done before a restart.
type Meter struct {
	// Portal is its URL.
	Portal string
	// Hardware is the meter, whose key has an account with the role meter. With an owner it is a device, and the owner trades; without one that account does.
	Hardware
	Schedule
	Profile Profile
	// Price is the most to pay for a kWh, or the least to take. If it is nil, it is the middle of the first slot's
	// price band, and the meter skips slots with a higher cap.
	Price *uint32

	Logger *slog.Logger
	// Told, if not nil, is told each order and each report, in words.
	Told func(string)
	// OnTrade, if set, is called with each order and each report.
	OnTrade func(EnergyTrade)
}

// EnergyTrade is an order of a Meter, or its settlement after the meter's report.
type EnergyTrade struct {
	// Event is "order" or "report", and Side is "buy" or "sell".
	Event string `json:"event"`
	Side  string `json:"side"`
	Slot  uint64 `json:"slot,string"`
	// Wh is the energy ordered, or in a report the energy traded.
	Wh uint32 `json:"wh"`
	// An order has a limit price per kWh, and a seller's order locks collateral.
	Price      uint32 `json:"price,omitempty"`
	Collateral uint64 `json:"collateral,string"`
	// A report has the metered energy, the value of the trade, and the charge or credit for the imbalance.
	MeteredWh uint32 `json:"meteredWh"`
	Amount    uint64 `json:"amount,string"`
	Charged   uint64 `json:"charged,string"`
	Credited  uint64 `json:"credited,string"`
}

// What a household needs of the portal's answers.
type (
	order struct {
		Market            uint32
		Slot              uint64 `json:",string"`
		Buy, Sell         limit
		Metered           bool
		Collateral        uint64 `json:",string"`
		Charged, Credited uint64 `json:",string"`
	}
	limit struct {
		Wh, FilledWh uint32
		Amount       uint64 `json:",string"`
	}
)

// reportFor is how long after its gate a slot takes reports at most, in ms.
const reportFor = 24 * hour

// household is a Meter that runs.
type household struct {
	*Meter
	*visit
	log           *slog.Logger
	meter, trader *client.Account
	// due has the slots that are to be reported on, each with the time at which that is given up.
	due map[uint64]uint64
	// secured has the slots in which collateral awaits a report.
	secured map[uint64]bool
	// first is the first open slot of this run. Its price band sets the default limits.
	first *slot
}

// Run trades until ctx ends.
func (m *Meter) Run(ctx context.Context) error {
	if err := m.Check(); err != nil {
		return err
	}
	h := &household{Meter: m, log: orSilent(m.Logger), due: make(map[uint64]uint64), secured: make(map[uint64]bool)}
	if err := h.settle(ctx); err != nil {
		return quiet(ctx, err)
	}
	err := again(ctx, m.Pause, func() error { return h.look(ctx) })
	if len(h.secured) > 0 {
		h.log.Warn("the collateral for energy sold is forfeited unless the meter reports: restart it within a day of "+
			"gate closure", "slots", slices.Sorted(maps.Keys(h.secured)))
	}
	return err
}

// settle finds the accounts, and the orders that nothing is reported on yet.
func (h *household) settle(ctx context.Context) (err error) {
	if h.visit, err = await(ctx, h.Portal, h.log); err != nil {
		return err
	}
	if err := h.identify(ctx, h.client); err != nil {
		return err
	}
	if h.meter, err = h.as(ctx, h.Key, roleMeter); err != nil {
		return err
	}
	h.trader = h.meter
	if h.Owner != nil {
		_, h.trader, err = h.enter(ctx, h.client, h.log, func() ([]byte, error) { return describeSilent(h.Chain, h.ID(), cmp.Or(h.Title, "Electricity meter")) })
	} else if d, missing := deviceOf(ctx, h.client, h.ID()); missing == nil {
		err = fmt.Errorf("the meter is a device that reports for account %d: provide that owner's key to place orders", d.Owner)
	}
	if err != nil {
		return err
	}
	_, err = all(ctx, h.client, fmt.Sprintf("/v1/accounts/%d/orders?limit=500", h.trader.Number), func(o order) {
		if o.Market == h.Market && !o.Metered {
			h.due[o.Slot] = h.Time + reportFor
			if o.Collateral != 0 {
				h.secured[o.Slot] = true
			}
		}
	})
	return err
}

// look orders in the slots that are new, and reports on those that are over.
func (h *household) look(ctx context.Context) error {
	now, err := h.now(ctx)
	if err != nil {
		return err
	}
	var open []slot
	if _, err := all(ctx, h.client, fmt.Sprintf("/v1/markets/%d/slots?limit=500&state=open", h.Market), func(s slot) { open = append(open, s) }); err != nil {
		return err
	}
	for _, s := range open {
		_, known := h.due[s.Slot]
		if h.due[s.Slot] = s.Gate + reportFor; !known && now < s.Gate {
			if err := refusal(h.log, "no order in this slot", h.place(ctx, &s)); err != nil {
				return err
			}
		}
	}
	for _, n := range slices.Sorted(maps.Keys(h.due)) {
		over := !h.moment(now).Before(begins(n).Add(h.Length)) && !slices.ContainsFunc(open, func(s slot) bool { return s.Slot == n })
		if over {
			if err := refusal(h.log, "no report on a slot", h.report(ctx, n)); err != nil {
				return err
			}
		}
		if over || now >= h.due[n] {
			delete(h.due, n)
			delete(h.secured, n)
		}
	}
	return nil
}

// order reads that of the household in a slot. It is empty if there is none.
func (h *household) order(ctx context.Context, slot uint64) (o order, err error) {
	if err = ask(ctx, h.client, fmt.Sprintf("/v1/markets/%d/slots/%d/orders/%d", h.Market, slot, h.trader.Number), &o); absent(err) {
		return o, nil
	}
	return o, err
}

// place orders what the profile expects, unless the household has ordered.
func (h *household) place(ctx context.Context, s *slot) error {
	h.first = cmp.Or(h.first, s)
	wh, _ := h.Profile(begins(s.Slot), h.Length)
	if o, err := h.order(ctx, s.Slot); err != nil || wh == 0 || o != (order{}) {
		return err
	}
	price := h.first.Floor + (h.first.Cap-h.first.Floor)/2
	if h.Price != nil {
		price = *h.Price
	} else if s.Cap > h.first.Cap { // collateral and shortfall charges grow with the cap
		h.log.Warn("order skipped: the price cap has risen; restart or set --price to accept it",
			"cap", s.Cap, "before", h.first.Cap)
		return nil
	}
	p, verb := &market.EnergyOrder{Market: h.Market, Slot: s.Slot, Side: market.Sell, Wh: uint32(wh), Price: max(price, s.Floor)}, "offers"
	if wh < 0 {
		p.Side, p.Wh, p.Price, verb = market.Buy, uint32(-wh), min(price, s.Cap), "asks for"
	}
	if p.Price < s.Floor || p.Price > s.Cap {
		h.log.Warn("order skipped: the price is outside the slot's price band", "price", price, "floor", s.Floor, "cap", s.Cap)
		return nil
	}
	trade := EnergyTrade{Event: "order", Side: "buy", Slot: s.Slot, Wh: p.Wh, Price: p.Price}
	if p.Side == market.Sell {
		trade.Side = "sell"
	}
	if p.Side == market.Sell && s.Opened != 0 {
		trade.Collateral = (uint64(p.Wh)*uint64(s.Cap) + 999) / 1000
		if ok, err := h.canSecure(ctx, trade.Collateral); !ok {
			return err
		}
	}
	if _, err := h.trader.Send(ctx, p); err != nil {
		return err
	}
	if trade.Collateral != 0 {
		h.secured[s.Slot] = true
		h.log.Info("collateral is locked until the meter reports", "slot", s.Slot, "tokens", trade.Collateral)
	}
	h.tell(trade, "%s %d Wh at %d", verb, p.Wh, p.Price)
	return nil
}

// canSecure reports whether the seller can lock collateral and the meter can pay for the reports that release it. It
// logs a lack of funds.
func (h *household) canSecure(ctx context.Context, collateral uint64) (bool, error) {
	needs := map[uint64]uint64{h.trader.Number: collateral + uint64(h.trader.Fee())}
	needs[h.meter.Number] += uint64(h.trader.Fee()) * uint64(len(h.secured)+1)
	for _, number := range slices.Sorted(maps.Keys(needs)) {
		x, err := h.account(ctx, number)
		if err != nil {
			return false, err
		}
		if x.Balance < needs[number] {
			h.log.Warn("offer skipped: add funds for the collateral and for the fees of the order and the meter's report",
				"account", number, "balance", x.Balance, "needed", needs[number])
			return false, nil
		}
	}
	return true, nil
}

// report says how much of what was traded has flowed. What flows beyond that is between the household and the grid's supplier.
func (h *household) report(ctx context.Context, slot uint64) error {
	o, err := h.order(ctx, slot)
	if err != nil || o.Metered || o == (order{}) {
		return err
	}
	_, flowed := h.Profile(begins(slot), h.Length)
	wh := max(min(int64(flowed), int64(o.Sell.FilledWh)), -int64(o.Buy.FilledWh))
	if _, err := h.meter.Send(ctx, &market.MeterDeliver{Market: h.Market, Slot: slot, Wh: int32(wh)}); err != nil {
		return err
	}
	if o, err = h.order(ctx, slot); err != nil {
		return err
	}
	verb, name, side := "sold", "sell", o.Sell
	if o.Buy.Wh != 0 {
		verb, name, side = "bought", "buy", o.Buy
	}
	t := EnergyTrade{
		Event: "report", Side: name, Slot: slot, Wh: side.FilledWh, MeteredWh: uint32(max(wh, -wh)),
		Amount: side.Amount, Charged: o.Charged, Credited: o.Credited,
	}
	h.tell(t, "%s %d Wh for %d; %d Wh metered, charged %d, credited %d",
		verb, t.Wh, t.Amount, t.MeteredWh, t.Charged, t.Credited)
	return nil
}

func (h *household) tell(t EnergyTrade, format string, args ...any) {
	if h.Told != nil {
		h.Told(fmt.Sprintf("slot %d, from %s: ", t.Slot, begins(t.Slot).Format(time.TimeOnly)) + fmt.Sprintf(format, args...))
	}
	if h.OnTrade != nil {
		h.OnTrade(t)
	}
}
