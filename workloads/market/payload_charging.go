// SPDX-License-Identifier: Apache-2.0

package market

// TariffPut sets the charging prices of a station, which is a device of the sender.
type TariffPut struct {
	Station   ID
	KwhPrice  uint64
	StepWh    uint32 // energy is billed in whole steps; 0 means 1
	MinPrice  uint64
	HourPrice uint64
	Flat      uint64
}

// Type implements Payload.
func (*TariffPut) Type() Type { return TypeTariffPut }

func (p *TariffPut) encodeOrDecode(c *codec) {
	c.id(&p.Station)
	c.u64(&p.KwhPrice)
	c.u32(&p.StepWh)
	c.u64(&p.MinPrice)
	c.u64(&p.HourPrice)
	c.u64(&p.Flat)
}

// SessionReserve reserves a connector and locks the driver's maximum payment. The id of the session is SessionID.
type SessionReserve struct {
	Station   ID
	Connector uint8
	Revision  uint32 // revision of the tariff that the driver accepts
	MaxCost   uint64
	Expires   uint64
}

// Type implements Payload.
func (*SessionReserve) Type() Type { return TypeSessionReserve }

func (p *SessionReserve) encodeOrDecode(c *codec) {
	c.id(&p.Station)
	c.u8(&p.Connector)
	c.u32(&p.Revision)
	c.u64(&p.MaxCost)
	c.u64(&p.Expires)
}

// SessionStart reports that charging has begun. MeterWh is the station's meter reading, and Time is the time on the
// station's own clock in ms.
type SessionStart struct {
	Session ID
	MeterWh uint64
	Time    uint64
}

// Type implements Payload.
func (*SessionStart) Type() Type { return TypeSessionStart }

func (p *SessionStart) encodeOrDecode(c *codec) {
	c.id(&p.Session)
	c.u64(&p.MeterWh)
	c.u64(&p.Time)
}

// SessionStop reports that charging has ended. The session is paid as soon as the driver confirms it, by co-signing
// with RoleCounterparty or by sending the same payload later.
type SessionStop struct {
	Session    ID
	MeterWh    uint64
	Time       uint64
	RecordHash Hash // hash of the charging record, which is stored off the ledger
}

// Type implements Payload.
func (*SessionStop) Type() Type { return TypeSessionStop }

func (p *SessionStop) encodeOrDecode(c *codec) {
	c.id(&p.Session)
	c.u64(&p.MeterWh)
	c.u64(&p.Time)
	c.hash(&p.RecordHash)
}

func (*SessionStop) needsPartnerSignature() (may, must bool) { return true, false }

// SessionExpire ends an expired session that the expiry queue has not processed yet.
type SessionExpire struct{ Session ID }

// Type implements Payload.
func (*SessionExpire) Type() Type { return TypeSessionExpire }

func (p *SessionExpire) encodeOrDecode(c *codec) { c.id(&p.Session) }

// Tariff holds the prices of a charging station. It is a row of table 11. Revision counts from 1.
type Tariff struct {
	Revision  uint32
	KwhPrice  uint64
	StepWh    uint32
	MinPrice  uint64
	HourPrice uint64
	Flat      uint64
}

func (v *Tariff) encodeOrDecode(c *codec) {
	c.u32(&v.Revision)
	c.u64(&v.KwhPrice)
	c.u32(&v.StepWh)
	c.u64(&v.MinPrice)
	c.u64(&v.HourPrice)
	c.u64(&v.Flat)
}

// SessionState is the lifecycle state of a charging session.
type SessionState uint8

// Session states. A stopped session has only the station's report, and waits for the driver's confirmation or the end
// of the dispute window.
const (
	SessionReserved SessionState = iota + 1
	SessionActive
	SessionStopped
	SessionClosed
	SessionExpired
)

// Session is a charging session, from reservation to payment. It is a row of table 12.
type Session struct {
	Station   ID
	Connector uint8
	Driver    uint64
	Operator  uint64 // the payee: the station's owner at the time of the reservation
	Tariff    Tariff // the tariff at the time of the reservation
	Opened    uint64 // State.Position at the reservation; the session uses the parameters of that position
	State     SessionState
	MaxCost   uint64 // locked until the session is closed or has expired
	// The values that the station has reported.
	StartWh, StartTime uint64
	StopWh, StopTime   uint64
	RecordHash         Hash
	// Cost is paid to the operator when the session closes. Overrun is the unpaid part of the price above MaxCost.
	Cost, Overrun uint64
	Due           uint64 // when the current state expires; a closed or expired session is then pruned
	// NoShowFee (since version 5) goes to the operator if the reservation expires unused. It is 0 once charging has
	// started.
	NoShowFee uint64
}

func (v *Session) encodeOrDecode(c *codec) {
	c.id(&v.Station)
	c.u8(&v.Connector)
	c.u64(&v.Driver)
	c.u64(&v.Operator)
	v.Tariff.encodeOrDecode(c)
	c.u64(&v.Opened)
	enum8(c, &v.State, SessionReserved, SessionExpired)
	c.u64(&v.MaxCost)
	c.u64(&v.StartWh)
	c.u64(&v.StartTime)
	c.u64(&v.StopWh)
	c.u64(&v.StopTime)
	c.hash(&v.RecordHash)
	c.u64(&v.Cost)
	c.u64(&v.Overrun)
	c.u64(&v.Due)
	c.optionalV5Fields(&v.NoShowFee)
}
