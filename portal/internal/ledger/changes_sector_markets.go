// SPDX-License-Identifier: Apache-2.0

package ledger

import (
	"cmp"
	"iter"
	"math"

	"github.com/edgebft/edgebft/workloads/market"
)

// Event types of tier 2, which covers charging, energy, parcels, insurance and device features.
// docs/reference/http-api.md describes their fields.
const (
	TariffSet       = "tariffSet"
	SessionReserved = "sessionReserved"
	SessionStarted  = "sessionStarted"
	SessionStopped  = "sessionStopped"
	SessionClosed   = "sessionClosed"
	SessionExpired  = "sessionExpired"
	NoShowCharged   = "noShowCharged"

	SlotOpened          = "slotOpened"
	SlotCleared         = "slotCleared"
	OrderPlaced         = "orderPlaced"
	OrderFilled         = "orderFilled" // wholly or in part
	OrderUnfilled       = "orderUnfilled"
	MeterReported       = "meterReported"
	ShortfallCharged    = "shortfallCharged"
	SurplusCredited     = "surplusCredited"
	CollateralForfeited = "collateralForfeited"

	ParcelCommissioned = "parcelCommissioned"
	ParcelPacked       = "parcelPacked"
	ParcelShipped      = "parcelShipped"
	ParcelMeasured     = "parcelMeasured"
	ParcelReceived     = "parcelReceived"
	ShipmentLocked     = "shipmentLocked"
	ShipmentOverheated = "shipmentOverheated"
	ShipmentDelivered  = "shipmentDelivered"
	ShipmentRefunded   = "shipmentRefunded"

	CoverOpened    = "coverOpened"
	CoverExtended  = "coverExtended"
	CoverLapsed    = "coverLapsed" // the paid minutes have run out; more can be bought
	CoverCancelled = "coverCancelled"
	CoverPaidOut   = "coverPaidOut"
	CoverClosed    = "coverClosed"

	FirmwareAnnounced = "firmwareAnnounced"
	FirmwareInstalled = "firmwareInstalled"
	FeatureSet        = "featureSet"
)

// The event types of tier 2, grouped by market.
var (
	ChargingEvents = []string{TariffSet, SessionReserved, SessionStarted, SessionStopped, SessionClosed, SessionExpired, NoShowCharged}
	EnergyEvents   = []string{SlotOpened, SlotCleared, OrderPlaced, OrderFilled, OrderUnfilled, MeterReported, ShortfallCharged, SurplusCredited, CollateralForfeited}
	ParcelEvents   = []string{ParcelCommissioned, ParcelPacked, ParcelShipped, ParcelMeasured, ParcelReceived, ShipmentLocked, ShipmentOverheated, ShipmentDelivered, ShipmentRefunded}
	CoverEvents    = []string{CoverOpened, CoverExtended, CoverLapsed, CoverCancelled, CoverPaidOut, CoverClosed}
	FirmwareEvents = []string{FirmwareAnnounced, FirmwareInstalled, FeatureSet}
)

// The following methods turn a changed row of tier 2 into events. The parameter before is nil for a new row. The
// parameter now is nil for a pruned row; pruning is not an event in itself.

// addDeviceEvent records an event that concerns the owner and the maker of a device.
func (h *eventRecorder) addDeviceEvent(v *View, e Event) {
	d, _ := v.Device(e.Device)
	e.Account, e.Counterparty = d.Owner, d.OEM
	h.add(e)
}

func (h *eventRecorder) onSessionChange(id market.ID, before, now *market.Session) {
	if now == nil || before != nil && before.State == now.State {
		return
	}
	e := Event{Account: now.Driver, Counterparty: now.Operator, Device: now.Station, Object: id, Number: uint64(now.Connector), Amount: now.MaxCost, Until: now.Due}
	switch now.State {
	case market.SessionReserved:
		e.Type = SessionReserved
	case market.SessionActive:
		e.Type = SessionStarted
	case market.SessionExpired:
		if e.Until = 0; now.NoShowFee != 0 {
			e.Type, e.Amount = NoShowCharged, now.NoShowFee
			h.add(e)
		}
		e.Type, e.Amount = SessionExpired, now.MaxCost-now.NoShowFee
	default:
		e.Type, e.Amount, e.Wh = SessionStopped, now.Cost, int64(min(now.StopWh-now.StartWh, math.MaxInt64))
	}
	if now.State == market.SessionClosed {
		// If the driver co-signed the stop, the session closes in the same transaction. Record the stop event first.
		if e.Until = 0; before != nil && before.State == market.SessionActive {
			h.add(e)
		}
		e.Type = SessionClosed
	}
	h.add(e)
}

func (h *eventRecorder) onSlotChange(v *View, id market.ID, before, now *market.Slot) {
	switch {
	case h == nil || now == nil:
	case before == nil:
		h.add(Event{Type: SlotOpened, Account: now.Operator, Object: id, Until: now.Gate})
	case before.State == market.SlotOpened && now.State != market.SlotOpened:
		fills := make([]orderFill, 0, now.Traders)
		for _, account := range v.Traders(id) {
			o, _ := v.Order(id, account)
			for side, l := range Sides(&o) {
				fills = append(fills, orderFill{account, l.Amount, l.FilledWh, side})
			}
		}
		h.add(Event{Type: SlotCleared, Account: now.Operator, Object: id, Amount: uint64(now.Price), Wh: int64(now.MatchedWh)}, fills...)
	}
}

// Sides iterates over the non-empty sides of an energy order: first the buy side, then the sell side.
func Sides(o *market.Order) iter.Seq2[market.Side, market.Limit] {
	return func(yield func(market.Side, market.Limit) bool) {
		if (o.Buy.Wh == 0 || yield(market.Buy, o.Buy)) && o.Sell.Wh != 0 {
			yield(market.Sell, o.Sell)
		}
	}
}

// onOrderChange records the events of an energy order. The order's fills are not included; onSlotChange records them.
func (h *eventRecorder) onOrderChange(slot market.ID, account uint64, before, now *market.Order) {
	if now == nil {
		if before != nil && before.Collateral != 0 {
			h.add(Event{Type: CollateralForfeited, Account: account, Object: slot, Amount: before.Collateral})
		}
		return
	}
	var was market.Order
	if before != nil {
		was = *before
	}
	for side, l := range Sides(now) {
		if side == market.Buy && was.Buy.Wh == 0 || side == market.Sell && was.Sell.Wh == 0 {
			h.add(Event{Type: OrderPlaced, Account: account, Object: slot, Side: side, Wh: int64(l.Wh), Amount: uint64(l.Price)})
		}
	}
	if !now.Metered || was.Metered {
		return
	}
	h.add(Event{Type: MeterReported, Account: account, Object: slot, Wh: int64(now.DeliveredWh)})
	switch surplus := int64(now.DeliveredWh) - int64(now.Sell.FilledWh) + int64(now.Buy.FilledWh); {
	case surplus < 0:
		h.add(Event{Type: ShortfallCharged, Account: account, Object: slot, Wh: -surplus, Amount: now.Charged})
	case surplus > 0:
		h.add(Event{Type: SurplusCredited, Account: account, Object: slot, Wh: surplus, Amount: now.Credited})
	}
}

// onParcelChange records a parcel's newest event. The buyer named in the parcel's shipment is also a party to that
// event.
func (h *eventRecorder) onParcelChange(v *View, id market.ID, before, now *market.Parcel) {
	if h == nil || now == nil || before != nil && before.Events == now.Events {
		return
	}
	last, _ := v.ParcelEvent(id, now.Events-1)
	s, _ := v.Shipment(id)
	e := Event{Account: last.Party, Counterparty: last.ReadPoint, Third: s.Buyer, Object: id, Number: now.Events - 1}
	switch {
	case before == nil:
		e.Type = ParcelCommissioned
	case last.BizStep == market.Commissioning:
		e.Type, e.Counterparty = ParcelPacked, now.Sensor
	case last.BizStep == market.Shipping:
		e.Type = ParcelShipped
	case last.BizStep == market.SensorReporting:
		e.Type, e.Counterparty, e.Temp = ParcelMeasured, now.Custodian, int32(last.Disposition)-market.TempOffset
	default:
		e.Type, e.Counterparty = ParcelReceived, before.Custodian
	}
	h.add(e)
}

func (h *eventRecorder) onShipmentChange(id market.ID, before, now *market.Shipment) {
	if now == nil {
		return
	}
	e := Event{
		Account: now.Buyer, Counterparty: cmp.Or(now.Shipper, now.Payee), Third: now.Consignee,
		Object: id, Amount: now.Amount,
	}
	switch {
	case before == nil || before.Opened != now.Opened: // a new escrow can replace one that has ended
		e.Type, e.Until = ShipmentLocked, now.Deadline
	case before.Excursions != now.Excursions:
		e.Type, e.Amount, e.Number = ShipmentOverheated, 0, uint64(now.Excursions)
	case before.State == now.State:
		return
	case now.State == market.ShipmentDelivered:
		e.Type, e.Amount = ShipmentDelivered, now.Paid
	default:
		e.Type = ShipmentRefunded
	}
	h.add(e)
}

func insuranceEvent(kind string, id market.ID, c *market.Cover) Event {
	return Event{Type: kind, Account: c.Insured, Counterparty: c.Insurer, Device: c.Device, Object: id, Amount: c.Sum}
}

func (h *eventRecorder) onCoverChange(id market.ID, before, now *market.Cover) {
	if now == nil {
		return
	}
	e := insuranceEvent(CoverOpened, id, now)
	switch {
	case before == nil:
	case before.PaidUntil != now.PaidUntil:
		e.Type, e.Amount, e.Until = CoverExtended, now.Premiums-before.Premiums, now.PaidUntil
	case before.State == now.State:
		return
	case now.State == market.CoverClosing:
		e.Type, e.Until = CoverCancelled, now.PaidUntil
	case now.State == market.CoverPaidOut:
		e.Type, e.Number = CoverPaidOut, now.Reading
	default:
		e.Type = CoverClosed
	}
	h.add(e)
}
