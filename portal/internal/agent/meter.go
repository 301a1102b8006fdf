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

// Meter trades for a household in an energy market. It places an order in each open slot, and reports the metered
// energy when the slot has ended. It stores nothing locally: after a restart, it reads its earlier orders from the
// ledger.
type Meter struct {
	// Portal is the portal's URL.
	Portal string
	// Hardware identifies the meter, whose key must have an account with the role meter. If Owner is set, the meter is a
	// registered device and the owner's account trades. Otherwise the meter's own account trades.
	Hardware
	Schedule
	Profile Profile
	// Price is the limit price per kWh: the maximum when buying and the minimum when selling. If it is nil, the limit is
	// the middle of the first slot's price band. The meter then skips slots whose price cap exceeds the first slot's cap.
	Price *uint32

	Logger *slog.Logger
	// Told, if set, is called with a text description of each order and each report.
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
	// Wh is the energy ordered if Event is "order", and the energy traded if Event is "report".
	Wh uint32 `json:"wh"`
	// The following fields are set for an order: the limit price per kWh, and the collateral that a seller locks.
	Price      uint32 `json:"price,omitempty"`
	Collateral uint64 `json:"collateral,string"`
	// The following fields are set for a report: the metered energy, the value of the trade, and the charge or credit for
	// the imbalance.
	MeteredWh uint32 `json:"meteredWh"`
	Amount    uint64 `json:"amount,string"`
	Charged   uint64 `json:"charged,string"`
	Credited  uint64 `json:"credited,string"`
}

// These types hold the fields of the portal's responses that a household uses.
type (
	order struct {
		Market            uint32
		Slot              uint64 `json:",string"`
		Buy, Sell         orderSide
		Metered           bool
		Collateral        uint64 `json:",string"`
		Charged, Credited uint64 `json:",string"`
	}
	orderSide struct {
		Wh, FilledWh uint32
		Amount       uint64 `json:",string"`
	}
)

// reportWindowMS is the longest time for which a trading slot accepts meter reports after it has closed for orders.
const reportWindowMS = 24 * msPerHour

// household is the state of a running Meter.
type household struct {
	*Meter
	*portalSession
	log                         *slog.Logger
	meterAccount, traderAccount *client.Account
	// reportDeadlines maps each slot that needs a report to the deadline for that report.
	reportDeadlines map[uint64]uint64
	// slotsWithCollateral holds the slots whose collateral stays locked until the meter reports.
	slotsWithCollateral map[uint64]bool
	// firstSlot is the first open trading slot that this run saw. If Meter.Price is nil, that slot's price range
	// determines the order price and the highest acceptable price cap.
	firstSlot *tradingSlot
}

// Run trades until ctx ends.
func (m *Meter) Run(ctx context.Context) error {
	if err := m.Check(); err != nil {
		return err
	}
	h := &household{
		Meter: m, log: loggerOrDiscard(m.Logger), reportDeadlines: make(map[uint64]uint64), slotsWithCollateral: make(map[uint64]bool),
	}
	if err := h.loadState(ctx); err != nil {
		return ignoreCancellation(ctx, err)
	}
	err := repeatEvery(ctx, m.Pause, func() error { return h.poll(ctx) })
	if len(h.slotsWithCollateral) > 0 {
		h.log.Warn("the collateral for energy sold is forfeited unless the meter reports: restart it within a day of "+
			"gate closure", "slots", slices.Sorted(maps.Keys(h.slotsWithCollateral)))
	}
	return err
}

// loadState looks up the accounts and the orders that still need a report.
func (h *household) loadState(ctx context.Context) (err error) {
	if h.portalSession, err = awaitPortal(ctx, h.Portal, h.log); err != nil {
		return err
	}
	if err := h.lookUpID(ctx, h.client); err != nil {
		return err
	}
	if h.meterAccount, err = h.loginWithRole(ctx, h.Key, roleMeter); err != nil {
		return err
	}
	h.traderAccount = h.meterAccount
	if h.Owner != nil {
		_, h.traderAccount, err = h.ensureRegistered(ctx, h.client, h.log, func() ([]byte, error) {
			return describeWithoutReadings(h.Chain, h.ID(), cmp.Or(h.Title, "Electricity meter"))
		})
	} else if d, missing := fetchDevice(ctx, h.client, h.ID()); missing == nil {
		err = fmt.Errorf("the meter is a device that reports for account %d: provide that owner's key to place orders", d.Owner)
	}
	if err != nil {
		return err
	}
	_, err = forEachItem(ctx, h.client, fmt.Sprintf("/v1/accounts/%d/orders?limit=500", h.traderAccount.Number), func(o order) {
		if o.Market == h.Market && !o.Metered {
			h.reportDeadlines[o.Slot] = h.Time + reportWindowMS
			if o.Collateral != 0 {
				h.slotsWithCollateral[o.Slot] = true
			}
		}
	})
	return err
}

// poll places orders in new slots, and reports on the slots that have ended.
func (h *household) poll(ctx context.Context) error {
	now, err := h.fetchLedgerTime(ctx)
	if err != nil {
		return err
	}
	var open []tradingSlot
	if _, err := forEachItem(ctx, h.client, fmt.Sprintf("/v1/markets/%d/slots?limit=500&state=open", h.Market), func(s tradingSlot) {
		open = append(open, s)
	}); err != nil {
		return err
	}
	for _, s := range open {
		_, known := h.reportDeadlines[s.Slot]
		if h.reportDeadlines[s.Slot] = s.Gate + reportWindowMS; !known && now < s.Gate {
			if err := logRejection(h.log, "cannot place an order in this slot", h.placeOrder(ctx, &s)); err != nil {
				return err
			}
		}
	}
	for _, n := range slices.Sorted(maps.Keys(h.reportDeadlines)) {
		over := !h.wallTime(now).Before(slotStart(n).Add(h.Length)) && !slices.ContainsFunc(open, func(s tradingSlot) bool {
			return s.Slot == n
		})
		if over {
			if err := logRejection(h.log, "cannot report on a slot", h.submitReport(ctx, n)); err != nil {
				return err
			}
		}
		if over || now >= h.reportDeadlines[n] {
			delete(h.reportDeadlines, n)
			delete(h.slotsWithCollateral, n)
		}
	}
	return nil
}

// fetchOrder returns the household's order in a slot, or the zero value if it has none.
func (h *household) fetchOrder(ctx context.Context, slot uint64) (o order, err error) {
	if err = getWithRetry(ctx, h.client, fmt.Sprintf("/v1/markets/%d/slots/%d/orders/%d", h.Market, slot, h.traderAccount.Number), &o); isNotFound(err) {
		return o, nil
	}
	return o, err
}

// placeOrder orders the energy that the profile forecasts, unless the household already has an order in the slot.
func (h *household) placeOrder(ctx context.Context, s *tradingSlot) error {
	h.firstSlot = cmp.Or(h.firstSlot, s)
	wh, _ := h.Profile(slotStart(s.Slot), h.Length)
	if o, err := h.fetchOrder(ctx, s.Slot); err != nil || wh == 0 || o != (order{}) {
		return err
	}
	price := h.firstSlot.Floor + (h.firstSlot.Cap-h.firstSlot.Floor)/2
	if h.Price != nil {
		price = *h.Price
	} else if s.Cap > h.firstSlot.Cap { // a higher price cap raises the collateral and shortfall charges
		h.log.Warn("order skipped: the price cap has risen; restart or set --price to accept it",
			"cap", s.Cap, "before", h.firstSlot.Cap)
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
		if ok, err := h.canAffordCollateral(ctx, trade.Collateral); !ok {
			return err
		}
	}
	if _, err := h.traderAccount.Send(ctx, p); err != nil {
		return err
	}
	if trade.Collateral != 0 {
		h.slotsWithCollateral[s.Slot] = true
		h.log.Info("collateral is locked until the meter reports", "slot", s.Slot, "tokens", trade.Collateral)
	}
	h.notifyTrade(trade, "%s %d Wh at %d", verb, p.Wh, p.Price)
	return nil
}

// canAffordCollateral reports whether the seller can lock the collateral and the meter can pay the fees for the reports
// that release it. It logs a lack of funds.
func (h *household) canAffordCollateral(ctx context.Context, collateral uint64) (bool, error) {
	needs := map[uint64]uint64{h.traderAccount.Number: collateral + uint64(h.traderAccount.Fee())}
	needs[h.meterAccount.Number] += uint64(h.traderAccount.Fee()) * uint64(len(h.slotsWithCollateral)+1)
	for _, number := range slices.Sorted(maps.Keys(needs)) {
		x, err := h.fetchAccount(ctx, number)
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

// submitReport submits the meter's report for a slot: how much of the traded energy was actually metered. The household
// settles any further energy with its grid supplier.
func (h *household) submitReport(ctx context.Context, slot uint64) error {
	o, err := h.fetchOrder(ctx, slot)
	if err != nil || o.Metered || o == (order{}) {
		return err
	}
	_, flowed := h.Profile(slotStart(slot), h.Length)
	wh := max(min(int64(flowed), int64(o.Sell.FilledWh)), -int64(o.Buy.FilledWh))
	if _, err := h.meterAccount.Send(ctx, &market.MeterDeliver{Market: h.Market, Slot: slot, Wh: int32(wh)}); err != nil {
		return err
	}
	if o, err = h.fetchOrder(ctx, slot); err != nil {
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
	h.notifyTrade(t, "%s %d Wh for %d; %d Wh metered, charged %d, credited %d",
		verb, t.Wh, t.Amount, t.MeteredWh, t.Charged, t.Credited)
	return nil
}

func (h *household) notifyTrade(t EnergyTrade, format string, args ...any) {
	if h.Told != nil {
		h.Told(fmt.Sprintf("slot %d, from %s: ", t.Slot, slotStart(t.Slot).Format(time.TimeOnly)) + fmt.Sprintf(format, args...))
	}
	if h.OnTrade != nil {
		h.OnTrade(t)
	}
}
