// SPDX-License-Identifier: Apache-2.0

package market

// CoverOpen offers cover by the minute, and locks its sum. The id of the cover is CoverID.
type CoverOpen struct {
	Insured uint64
	// A reading of Device in Unit at or above Threshold pays the Sum.
	Device      ID
	Unit        uint16
	Threshold   int64
	Sum         uint64
	MinutePrice uint64
	// Gateway (since version 5) is the device's gateway if the insurer accepts its readings, and otherwise 0.
	Gateway uint64
}

// Type implements Payload.
func (*CoverOpen) Type() Type { return TypeCoverOpen }

func (p *CoverOpen) fields(c *codec) {
	c.u64(&p.Insured)
	c.id(&p.Device)
	c.u16(&p.Unit)
	c.i64(&p.Threshold)
	c.u64(&p.Sum)
	c.u64(&p.MinutePrice)
	c.added(&p.Gateway)
}

// CoverPay pays minutes in advance. They begin now, or where those that are paid end.
type CoverPay struct {
	Cover   ID
	Minutes uint32
}

// Type implements Payload.
func (*CoverPay) Type() Type { return TypeCoverPay }

func (p *CoverPay) fields(c *codec) {
	c.id(&p.Cover)
	c.u32(&p.Minutes)
}

// CoverClose takes no more minutes, and returns the sum to the insurer after the last one that is paid.
type CoverClose struct{ Cover ID }

// Type implements Payload.
func (*CoverClose) Type() Type { return TypeCoverClose }

func (p *CoverClose) fields(c *codec) { c.id(&p.Cover) }

// CoverState of a cover.
type CoverState uint8

// Cover states. A closing cover still holds for the minutes that are paid.
const (
	CoverOpened CoverState = iota + 1
	CoverClosing
	CoverPaidOut
	CoverClosed
)

// Cover is a row of table 1E. See CoverOpen.
type Cover struct {
	Insurer, Insured uint64
	Device           ID
	Unit             uint16
	Threshold        int64
	Sum              uint64
	MinutePrice      uint64
	State            CoverState
	PaidUntil        uint64
	Premiums         uint64 // paid so far
	Reading          uint64 // the number of the one that has paid the sum, or 0
	Due              uint64 // when a closing cover ends, or one that has ended is forgotten
	// Since version 5: the policy's position in the order, and CoverOpen.Gateway.
	Opened, Gateway uint64
}

func (v *Cover) fields(c *codec) {
	c.u64(&v.Insurer)
	c.u64(&v.Insured)
	c.id(&v.Device)
	c.u16(&v.Unit)
	c.i64(&v.Threshold)
	c.u64(&v.Sum)
	c.u64(&v.MinutePrice)
	enum8(c, &v.State, CoverOpened, CoverClosed)
	c.u64(&v.PaidUntil)
	c.u64(&v.Premiums)
	c.u64(&v.Reading)
	c.u64(&v.Due)
	c.added(&v.Opened, &v.Gateway)
}
