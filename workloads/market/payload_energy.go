// SPDX-License-Identifier: Apache-2.0

package market

import "encoding/binary"

// SlotID returns the id of a trading period (slot) in a neighbourhood's energy market. The id consists of the market
// number, the slot number and four zero bytes.
func SlotID(market uint32, slot uint64) (id ID) {
	binary.BigEndian.PutUint32(id[:], market)
	binary.BigEndian.PutUint64(id[4:], slot)
	return id
}

// SlotOf is the inverse of SlotID.
func SlotOf(id ID) (market uint32, slot uint64) {
	return binary.BigEndian.Uint32(id[:]), binary.BigEndian.Uint64(id[4:])
}

// SlotOpen opens a trading period (slot) of an energy market. Orders are accepted until the ledger time in Gate. Prices
// are per kWh.
type SlotOpen struct {
	Market     uint32
	Slot       uint64
	Gate       uint64
	Floor, Cap uint32
}

// Type implements Payload.
func (*SlotOpen) Type() Type { return TypeSlotOpen }

func (p *SlotOpen) encodeOrDecode(c *codec) {
	c.u32(&p.Market)
	c.u64(&p.Slot)
	c.u64(&p.Gate)
	c.u32(&p.Floor)
	c.u32(&p.Cap)
}

// Side tells whether an energy order buys or sells.
type Side uint8

// Sides.
const (
	Buy  Side = 1
	Sell Side = 2
)

// EnergyOrder is a limit order to buy or sell Wh watt-hours in a slot. Price is per kWh.
type EnergyOrder struct {
	Market uint32
	Slot   uint64
	Side   Side
	Wh     uint32
	Price  uint32
}

// Type implements Payload.
func (*EnergyOrder) Type() Type { return TypeEnergyOrder }

func (p *EnergyOrder) encodeOrDecode(c *codec) {
	c.u32(&p.Market)
	c.u64(&p.Slot)
	enum8(c, &p.Side, Buy, Sell)
	c.u32(&p.Wh)
	c.u32(&p.Price)
}

// SlotClear matches the orders of a slot after its order deadline, if the expiry queue has not done so yet.
type SlotClear struct {
	Market uint32
	Slot   uint64
}

// Type implements Payload.
func (*SlotClear) Type() Type { return TypeSlotClear }

func (p *SlotClear) encodeOrDecode(c *codec) {
	c.u32(&p.Market)
	c.u64(&p.Slot)
}

// MeterDeliver reports the energy that a household fed into the grid during a slot; consumption is negative. The sender
// must have the role Meter. If the sender's key belongs to a device, the report applies to the device's owner.
// Otherwise the report applies to the sender.
type MeterDeliver struct {
	Market uint32
	Slot   uint64
	Wh     int32
}

// Type implements Payload.
func (*MeterDeliver) Type() Type { return TypeMeterDeliver }

func (p *MeterDeliver) encodeOrDecode(c *codec) {
	c.u32(&p.Market)
	c.u64(&p.Slot)
	c.i32(&p.Wh)
}

// SlotState is the lifecycle state of a slot.
type SlotState uint8

// Slot states. Meters report on a cleared slot. The orders of an archived slot are pruned, or about to be.
const (
	SlotOpened SlotState = iota + 1
	SlotCleared
	SlotArchived
)

// Slot is one trading period of an energy market. It is a row of table 13, keyed by SlotID.
type Slot struct {
	Operator   uint64
	Gate       uint64
	Floor, Cap uint32
	State      SlotState
	Traders    uint32 // accounts that have ordered
	// The result of clearing: the price per kWh, the traded energy, and the rounding remainder paid to the treasury.
	Price     uint32
	MatchedWh uint64
	Residue   uint64
	Due       uint64 // when the current state expires
	// Opened is State.Position when the slot was opened. Balancing is the total charged for shortfalls, minus the total
	// credited for surpluses. Both exist since version 5.
	Opened, Balancing uint64
}

func (v *Slot) encodeOrDecode(c *codec) {
	c.u64(&v.Operator)
	c.u64(&v.Gate)
	c.u32(&v.Floor)
	c.u32(&v.Cap)
	enum8(c, &v.State, SlotOpened, SlotArchived)
	c.u32(&v.Traders)
	c.u32(&v.Price)
	c.u64(&v.MatchedWh)
	c.u64(&v.Residue)
	c.u64(&v.Due)
	c.optionalV5Fields(&v.Opened, &v.Balancing)
}

// Limit is the buy side or the sell side of an Order; Wh is 0 if that side is unused.
type Limit struct {
	Wh, Price uint32
	FilledWh  uint32
	Amount    uint64 // cost or proceeds of the filled part
}

func (v *Limit) encodeOrDecode(c *codec) {
	c.u32(&v.Wh)
	c.u32(&v.Price)
	c.u32(&v.FilledWh)
	c.u64(&v.Amount)
}

// Order is a row of table 14: one account's buy and sell orders in a slot.
type Order struct {
	Buy, Sell Limit
	Lock      uint64 // funds locked for the buy order until the slot is cleared
	// The meter's report, and the amount paid to the treasury for a shortfall or by the treasury for a surplus.
	Metered           bool
	DeliveredWh       int32
	Charged, Credited uint64
	// Collateral (since version 5) covers the seller's shortfall until the meter reports.
	Collateral uint64
}

func (v *Order) encodeOrDecode(c *codec) {
	v.Buy.encodeOrDecode(c)
	v.Sell.encodeOrDecode(c)
	c.u64(&v.Lock)
	c.flag(&v.Metered)
	c.i32(&v.DeliveredWh)
	c.u64(&v.Charged)
	c.u64(&v.Credited)
	c.optionalV5Fields(&v.Collateral)
}
