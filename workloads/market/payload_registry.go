// SPDX-License-Identifier: Apache-2.0

package market

// ModelPut stores a device model of the sending OEM.
type ModelPut struct {
	Model    ID
	TDSchema Hash
	Class    uint16
	Caps     uint32
}

// Type implements Payload.
func (*ModelPut) Type() Type { return TypeModelPut }

func (p *ModelPut) encodeOrDecode(c *codec) {
	c.id(&p.Model)
	c.hash(&p.TDSchema)
	c.u16(&p.Class)
	c.u32(&p.Caps)
}

// Attr is one filterable attribute of a device.
type Attr struct {
	Key   uint16
	Value uint32
}

func encodeOrDecodeAttrs(c *codec, v *[]Attr) {
	list(c, v, MaxAttrs, 6, func(c *codec, a *Attr) {
		c.u16(&a.Key)
		c.u32(&a.Value)
	})
	for i := 1; i < len(*v); i++ {
		if (*v)[i].Key <= (*v)[i-1].Key {
			c.fail()
			return
		}
	}
}

// DeviceRegister registers a device. It is signed by the maker (OEM) of the device's model, by the device's first
// owner, and with the device's own key.
type DeviceRegister struct {
	DeviceKey Key
	Model     ID
	TDHash    Hash
	Lat, Lon  int32 // 1/1000 degree
	Caps      uint32
	Attrs     []Attr // ascending key
}

// Type implements Payload.
func (*DeviceRegister) Type() Type { return TypeDeviceRegister }

func (p *DeviceRegister) encodeOrDecode(c *codec) {
	c.key(&p.DeviceKey)
	c.id(&p.Model)
	c.hash(&p.TDHash)
	c.i32(&p.Lat)
	c.i32(&p.Lon)
	c.u32(&p.Caps)
	encodeOrDecodeAttrs(c, &p.Attrs)
}

// DeviceDescribe replaces the description, place, capabilities and attributes of a device. Its owner sends it.
type DeviceDescribe struct {
	Device   ID
	TDHash   Hash
	Lat, Lon int32 // 1/1000 degree
	Caps     uint32
	Attrs    []Attr // ascending key
}

// Type implements Payload.
func (*DeviceDescribe) Type() Type { return TypeDeviceDescribe }

func (p *DeviceDescribe) encodeOrDecode(c *codec) {
	c.id(&p.Device)
	c.hash(&p.TDHash)
	c.i32(&p.Lat)
	c.i32(&p.Lon)
	c.u32(&p.Caps)
	encodeOrDecodeAttrs(c, &p.Attrs)
}

// DeviceCheckIn makes a device available for auctions. The floor price is MinPrice, or the cost of the auctioned term
// at the hourly rate HourPrice if that is higher. Term is the maximum term; 0 means the parameter GrantTerm. Version 1
// of the rules uses only MinPrice.
type DeviceCheckIn struct {
	Device    ID
	Flags     uint8
	MinPrice  uint64
	HourPrice uint64
	Term      uint64 // ms
	// WindowMS (since version 5) is the minimum bidding time of an auction that another account opens; 0 means WMin.
	WindowMS uint64
}

// Type implements Payload.
func (*DeviceCheckIn) Type() Type { return TypeDeviceCheckIn }

func (p *DeviceCheckIn) encodeOrDecode(c *codec) {
	c.id(&p.Device)
	c.u8(&p.Flags)
	c.u64(&p.MinPrice)
	c.u64(&p.HourPrice)
	c.u64(&p.Term)
	c.optionalV5Fields(&p.WindowMS)
}

// DeviceCheckOut closes a device to new auctions. Since version 2 of the rules it also cancels an auction without bids.
type DeviceCheckOut struct{ Device ID }

// Type implements Payload.
func (*DeviceCheckOut) Type() Type { return TypeDeviceCheckOut }

func (p *DeviceCheckOut) encodeOrDecode(c *codec) { c.id(&p.Device) }

// OwnershipTransfer sells a device. The device's owner sends it, and the buyer co-signs.
type OwnershipTransfer struct {
	Device   ID
	PrevLink Hash
	To       uint64
	Price    uint64
	// GrantsUntil (since version 5) protects the buyer: the sale fails if a third party has access to the device beyond
	// this time. 0 means the current time plus GrantTerm.
	GrantsUntil uint64
}

// Type implements Payload.
func (*OwnershipTransfer) Type() Type { return TypeOwnershipTransfer }

func (p *OwnershipTransfer) encodeOrDecode(c *codec) {
	c.id(&p.Device)
	c.hash(&p.PrevLink)
	c.u64(&p.To)
	c.u64(&p.Price)
	c.optionalV5Fields(&p.GrantsUntil)
}

// DeviceRevoke permanently withdraws a device, with a reason code.
type DeviceRevoke struct {
	Device ID
	Reason uint8
}

// Type implements Payload.
func (*DeviceRevoke) Type() Type { return TypeDeviceRevoke }

func (p *DeviceRevoke) encodeOrDecode(c *codec) {
	c.id(&p.Device)
	c.u8(&p.Reason)
}

// GatewaySet appoints the gateway that may append a device's readings; a Gateway of 0 removes the current gateway. The
// device's owner sends it.
type GatewaySet struct {
	Device  ID
	Gateway uint64
}

// Type implements Payload.
func (*GatewaySet) Type() Type { return TypeGatewaySet }

func (p *GatewaySet) encodeOrDecode(c *codec) {
	c.id(&p.Device)
	c.u64(&p.Gateway)
}

// AnchorReadings records the Merkle root of the readings that a site collected in one time slot.
type AnchorReadings struct {
	Site     uint32
	Slot     uint64
	SlotMS   uint32
	Count    uint32
	Root     Hash
	Sum      int64
	Min, Max int32
}

// Type implements Payload.
func (*AnchorReadings) Type() Type { return TypeAnchorReadings }

func (p *AnchorReadings) encodeOrDecode(c *codec) {
	c.u32(&p.Site)
	c.u64(&p.Slot)
	c.u32(&p.SlotMS)
	c.u32(&p.Count)
	c.hash(&p.Root)
	c.i64(&p.Sum)
	c.i32(&p.Min)
	c.i32(&p.Max)
}

// ReadingAppend appends one reading to a device's series.
type ReadingAppend struct {
	Device ID
	Seq    uint64
	Time   uint64 // ms
	Value  int64
	Unit   uint16
}

// Type implements Payload.
func (*ReadingAppend) Type() Type { return TypeReadingAppend }

func (p *ReadingAppend) encodeOrDecode(c *codec) {
	c.id(&p.Device)
	c.u64(&p.Seq)
	c.u64(&p.Time)
	c.i64(&p.Value)
	c.u16(&p.Unit)
}

// NotForSale is the UnitPrice that stops the sale of a topic. The price exceeds any money supply, so it works under all
// versions of the rules. Existing grants stay valid.
const NotForSale uint64 = 1<<64 - 1

// TopicPut stores a data topic of a device.
type TopicPut struct {
	Device    ID
	Topic     Hash
	Kind      TopicKind
	UnitPrice uint64
	UnitMS    uint64
	MinUnits  uint16
}

// Type implements Payload.
func (*TopicPut) Type() Type { return TypeTopicPut }

func (p *TopicPut) encodeOrDecode(c *codec) {
	c.id(&p.Device)
	c.hash(&p.Topic)
	// The handler rejects an unknown kind (code 801), so it is not an encoding error.
	enum8(c, &p.Kind, 0, 255)
	c.u64(&p.UnitPrice)
	c.u64(&p.UnitMS)
	c.u16(&p.MinUnits)
}

// AccessBuy buys time on a live topic.
type AccessBuy struct {
	Topic    ID
	Units    uint32
	MaxTotal uint64
	Cred     []byte
	// UnitMS and Payee (since version 5) are the topic's unit of time and the device's owner, as the buyer saw them
	// before buying. UnitMS 0 means the longest unit that the topic has had, and Payee 0 accepts any owner.
	UnitMS, Payee uint64
}

// Type implements Payload.
func (*AccessBuy) Type() Type { return TypeAccessBuy }

func (p *AccessBuy) encodeOrDecode(c *codec) {
	c.id(&p.Topic)
	c.u32(&p.Units)
	c.u64(&p.MaxTotal)
	c.bytes(&p.Cred, MaxSealed)
	c.optionalV5Fields(&p.UnitMS, &p.Payee)
}
