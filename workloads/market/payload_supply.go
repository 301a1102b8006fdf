// SPDX-License-Identifier: Apache-2.0

package market

// EventType is the type of an event in EPCIS 2.0.
type EventType uint8

// Types of events. The ledger rejects the last two, which describe the repacking of goods.
const (
	ObjectEvent EventType = iota + 1
	AggregationEvent
	TransactionEvent
	TransformationEvent
	AssociationEvent
)

// EventAction is the action of an event in EPCIS 2.0.
type EventAction uint8

// Actions of events.
const (
	ActionAdd EventAction = iota + 1
	ActionObserve
	ActionDelete
)

// BizStep is the business step of a parcel's event.
type BizStep uint16

// Business steps.
const (
	Commissioning BizStep = iota + 1
	Shipping
	SensorReporting
	Receiving
)

func (v *BizStep) encodeOrDecode(c *codec) {
	c.u16((*uint16)(v))
	if !c.isEncoding && (*v < Commissioning || *v > Receiving) {
		c.fail()
	}
}

// TempOffset is added to a temperature in tenths of °C to give the Disposition of a sensor event.
const TempOffset = 1000

// EpcisAnchor appends an event to the chain of a parcel. The document of the event stays off the ledger.
type EpcisAnchor struct {
	EventType   EventType
	Action      EventAction
	BizStep     BizStep
	Disposition uint16 // holds the temperature if BizStep is SensorReporting; see TempOffset
	EventHash   Hash
	// EpcRoot and EpcCount identify the parcel's contents. Events after Commissioning must repeat them or leave them
	// zero.
	EpcRoot  Hash
	EpcCount uint16
	Parent   ID // the parcel's id
	// ReadPoint is an account, whose meaning depends on BizStep:
	//   - Commissioning: an account that may report temperatures in addition to the custodian, or 0.
	//   - Shipping: the receiver.
	//   - Receiving (since version 5): the shipper to pay if the escrow names no payee.
	ReadPoint uint64
	EventTime uint64 // from the document; no rule depends on it
	ZoneMin   int16  // time zone offset of EventTime, in minutes
}

// Type implements Payload.
func (*EpcisAnchor) Type() Type { return TypeEpcisAnchor }

func (p *EpcisAnchor) encodeOrDecode(c *codec) {
	enum8(c, &p.EventType, ObjectEvent, AssociationEvent)
	enum8(c, &p.Action, ActionAdd, ActionDelete)
	p.BizStep.encodeOrDecode(c)
	c.u16(&p.Disposition)
	c.hash(&p.EventHash)
	c.hash(&p.EpcRoot)
	c.u16(&p.EpcCount)
	c.id(&p.Parent)
	c.u64(&p.ReadPoint)
	c.u64(&p.EventTime)
	c.i16(&p.ZoneMin)
}

// ShipmentEscrow locks the price of a parcel until its consignee receives it.
type ShipmentEscrow struct {
	Parcel     ID // the number of the purchase order, which is the Parent of the events
	Consignee  uint64
	Amount     uint64
	Deadline   uint64
	MaxTemp    int16 // tenths of °C
	PenaltyBps uint16
	// Payee (since version 5) is the seller, who must be the parcel's custodian or create the parcel with a Commissioning
	// event. If Payee is 0, the consignee names the shipper on receipt.
	Payee uint64
}

// Type implements Payload.
func (*ShipmentEscrow) Type() Type { return TypeShipmentEscrow }

func (p *ShipmentEscrow) encodeOrDecode(c *codec) {
	c.id(&p.Parcel)
	c.u64(&p.Consignee)
	c.u64(&p.Amount)
	c.u64(&p.Deadline)
	c.i16(&p.MaxTemp)
	c.u16(&p.PenaltyBps)
	c.optionalV5Fields(&p.Payee)
}

// Parcel is a row of table 0F: a parcel's custodian and the hash chain of its events.
type Parcel struct {
	Custodian uint64
	Receiver  uint64 // the recipient while in transit, otherwise 0
	Sensor    uint64 // account that may report temperatures in addition to the custodian, or 0
	EpcRoot   Hash
	EpcCount  uint16
	// Events is the total number of events. Kept is the number of the oldest retained event. The field Before holds the
	// head of the hash chain just before that event.
	Events, Kept uint64
	Before, Head Hash
	Due          uint64 // when the oldest retained event, if any, is pruned
}

func (v *Parcel) encodeOrDecode(c *codec) {
	c.u64(&v.Custodian)
	c.u64(&v.Receiver)
	c.u64(&v.Sensor)
	c.hash(&v.EpcRoot)
	c.u16(&v.EpcCount)
	c.u64(&v.Events)
	c.u64(&v.Kept)
	c.hash(&v.Before)
	c.hash(&v.Head)
	c.u64(&v.Due)
}

// ParcelEvent is one event in a parcel's history; see EpcisAnchor and NextEvent. It is a row of table 0F, keyed by the
// parcel and the event's number, which counts from 0.
type ParcelEvent struct {
	Party       uint64
	BizStep     BizStep
	Disposition uint16
	EventHash   Hash
	ReadPoint   uint64
	EventTime   uint64
	Time        uint64 // ledger time
}

func (v *ParcelEvent) encodeOrDecode(c *codec) {
	c.u64(&v.Party)
	v.BizStep.encodeOrDecode(c)
	c.u16(&v.Disposition)
	c.hash(&v.EventHash)
	c.u64(&v.ReadPoint)
	c.u64(&v.EventTime)
	c.u64(&v.Time)
}

// ShipmentState is the state of a shipment's escrow.
type ShipmentState uint8

// Shipment states.
const (
	ShipmentLocked ShipmentState = iota + 1
	ShipmentDelivered
	ShipmentRefunded
)

// Shipment is a row of table 10: the escrow for a parcel.
type Shipment struct {
	Buyer, Consignee uint64
	Shipper          uint64 // the first account to ship the parcel under this escrow, or 0
	Amount           uint64
	Deadline         uint64
	MaxTemp          int16
	PenaltyBps       uint16
	State            ShipmentState
	Excursions       uint32 // readings above MaxTemp
	Paid             uint64 // the amount paid to the shipper; the rest was refunded to the buyer
	Due              uint64 // the deadline; after the escrow has ended, the time of pruning
	// These fields exist since version 5. Opened is State.Position when the escrow was opened. Payee is 0 if the
	// consignee will name the payee on receipt. Deposit is the money that the buyer locked in addition to Amount.
	Opened, Payee, Deposit uint64
}

func (v *Shipment) encodeOrDecode(c *codec) {
	c.u64(&v.Buyer)
	c.u64(&v.Consignee)
	c.u64(&v.Shipper)
	c.u64(&v.Amount)
	c.u64(&v.Deadline)
	c.i16(&v.MaxTemp)
	c.u16(&v.PenaltyBps)
	enum8(c, &v.State, ShipmentLocked, ShipmentRefunded)
	c.u32(&v.Excursions)
	c.u64(&v.Paid)
	c.u64(&v.Due)
	c.optionalV5Fields(&v.Opened, &v.Payee, &v.Deposit)
}
