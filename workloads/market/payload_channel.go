// SPDX-License-Identifier: Apache-2.0

package market

// ChannelOpen opens a payment channel from the sender to the payee. [ChannelID] computes the channel's id.
type ChannelOpen struct {
	Payee    uint64
	Deposit  uint64
	SettleMS uint64
	// Price (since version 6) is the price per reading that the payer accepted, or 0. The ledger records the price but
	// does not enforce it. The payer's programs use it as their limit.
	Price uint64
}

// Type implements Payload.
func (*ChannelOpen) Type() Type { return TypeChannelOpen }

func (p *ChannelOpen) encodeOrDecode(c *codec) {
	c.u64(&p.Payee)
	c.u64(&p.Deposit)
	c.u64(&p.SettleMS)
	if setIfDecoding(c, &p.Price, 0); c.hasV6Fields(p.Price != 0, 0) {
		c.optionalV5Fields(&p.Price)
	}
}

// ChannelDeposit adds to the deposit of an open channel.
type ChannelDeposit struct {
	Channel ID
	Amount  uint64
}

// Type implements Payload.
func (*ChannelDeposit) Type() Type { return TypeChannelDeposit }

func (p *ChannelDeposit) encodeOrDecode(c *codec) {
	c.id(&p.Channel)
	c.u64(&p.Amount)
}

// ChannelClaim redeems a [Promise], the payer's signed off-ledger payment. The payee submits its largest promise.
type ChannelClaim struct {
	Channel  ID
	Cum      uint64
	PayerSig Sig
}

// Type implements Payload.
func (*ChannelClaim) Type() Type { return TypeChannelClaim }

func (p *ChannelClaim) encodeOrDecode(c *codec) {
	c.id(&p.Channel)
	c.u64(&p.Cum)
	c.sig(&p.PayerSig)
}

// ChannelStartSettle starts the settlement period, so that a payer can close a channel whose payee does not respond.
type ChannelStartSettle struct{ Channel ID }

// Type implements Payload.
func (*ChannelStartSettle) Type() Type { return TypeChannelStartSettle }

func (p *ChannelStartSettle) encodeOrDecode(c *codec) { c.id(&p.Channel) }

// ChannelSettle returns the deposit once the settle period is over.
type ChannelSettle struct{ Channel ID }

// Type implements Payload.
func (*ChannelSettle) Type() Type { return TypeChannelSettle }

func (p *ChannelSettle) encodeOrDecode(c *codec) { c.id(&p.Channel) }
