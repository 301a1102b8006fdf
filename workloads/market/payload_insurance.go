// SPDX-License-Identifier: Apache-2.0

package market

// CoverOpen offers a per-minute insurance policy and locks the insured sum. The id of the policy is CoverID.
type CoverOpen struct {
	Insured uint64
	// Sum is paid out if Device reports a reading whose unit is Unit and whose value is at least Threshold.
	Device      ID
	Unit        uint16
	Threshold   int64
	Sum         uint64
	MinutePrice uint64
	// Gateway (since version 5) is the device's gateway if the insurer accepts readings from that gateway, and otherwise
	// 0.
	Gateway uint64
}

// Type implements Payload.
func (*CoverOpen) Type() Type { return TypeCoverOpen }

func (p *CoverOpen) encodeOrDecode(c *codec) {
	c.u64(&p.Insured)
	c.id(&p.Device)
	c.u16(&p.Unit)
	c.i64(&p.Threshold)
	c.u64(&p.Sum)
	c.u64(&p.MinutePrice)
	c.optionalV5Fields(&p.Gateway)
}

// CoverPay prepays a number of minutes of insurance. These minutes begin now, or at the end of the time already paid.
type CoverPay struct {
	Cover   ID
	Minutes uint32
}

// Type implements Payload.
func (*CoverPay) Type() Type { return TypeCoverPay }

func (p *CoverPay) encodeOrDecode(c *codec) {
	c.id(&p.Cover)
	c.u32(&p.Minutes)
}

// CoverClose stops further premiums, and returns the sum to the insurer when the paid time ends.
type CoverClose struct{ Cover ID }

// Type implements Payload.
func (*CoverClose) Type() Type { return TypeCoverClose }

func (p *CoverClose) encodeOrDecode(c *codec) { c.id(&p.Cover) }

// CoverState is the state of an insurance policy.
type CoverState uint8

// Policy states. A closing policy remains in force until its paid time ends.
const (
	CoverOpened CoverState = iota + 1
	CoverClosing
	CoverPaidOut
	CoverClosed
)

// Cover is an insurance policy, a row of table 1E. See CoverOpen.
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
	Reading          uint64 // sequence number of the reading that triggered the payout, or 0
	Due              uint64 // ledger time of the next deadline: the policy ends if closing, or is pruned if ended
	// Opened is the sequence number ([State.Position]) of the transaction that opened the policy. Gateway is the gateway
	// account whose readings the insurer accepts, or 0. Both fields exist since version 5 of the rules.
	Opened, Gateway uint64
}

func (v *Cover) encodeOrDecode(c *codec) {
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
	c.optionalV5Fields(&v.Opened, &v.Gateway)
}
