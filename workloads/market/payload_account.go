// SPDX-License-Identifier: Apache-2.0

package market

// AccountOpen creates an account. It is signed by a registrar and with the new account's key.
type AccountOpen struct {
	Key    Key
	Scheme uint8
	Roles  uint16
	Org    uint32
}

// Type implements Payload.
func (*AccountOpen) Type() Type { return TypeAccountOpen }

func (p *AccountOpen) encodeOrDecode(c *codec) {
	c.key(&p.Key)
	enum8(c, &p.Scheme, SchemeEd25519, SchemeEd25519)
	c.u16(&p.Roles)
	c.u32(&p.Org)
	if p.Roles&^allRoles != 0 {
		c.fail()
	}
}

// Transfer moves money.
type Transfer struct {
	To     uint64
	Amount uint64
	Memo   []byte
}

// Type implements Payload.
func (*Transfer) Type() Type { return TypeTransfer }

func (p *Transfer) encodeOrDecode(c *codec) {
	c.u64(&p.To)
	c.u64(&p.Amount)
	c.bytes(&p.Memo, MaxMemo)
}

// ClockReport is one replica's signed reading of its clock, in ms.
type ClockReport struct {
	Replica uint16
	Time    uint64
	Sig     Sig
}

// ClockTick advances the ledger's time, using the clock reports of a quorum of replicas. It carries no signature of its
// own.
type ClockTick struct {
	Reports []ClockReport // sorted by replica
	// IdleMS is how long the collector of the reports deliberately delayed this tick. A delay of up to IdleTickMS does
	// not count as an outage.
	IdleMS uint64
}

// Type implements Payload.
func (*ClockTick) Type() Type { return TypeClockTick }

func (p *ClockTick) encodeOrDecode(c *codec) {
	list(c, &p.Reports, MaxReports, 74, func(c *codec, r *ClockReport) {
		c.u16(&r.Replica)
		c.u64(&r.Time)
		c.sig(&r.Sig)
	})
	if c.hasV6Fields(p.IdleMS != 0, 0) {
		c.u64(&p.IdleMS)
		c.requireCanonical(p.IdleMS != 0)
	} else {
		setIfDecoding(c, &p.IdleMS, 0)
	}
	for i := 1; i < len(p.Reports); i++ {
		if p.Reports[i].Replica <= p.Reports[i-1].Replica {
			c.fail()
			return
		}
	}
}

// BeaconReveal opens a replica's commitment for the current epoch and commits to its value for the next. A replica
// without a commitment for the current epoch reveals zero and only commits.
type BeaconReveal struct {
	Epoch      uint32
	CommitNext Hash
	Reveal     Hash
}

// Type implements Payload.
func (*BeaconReveal) Type() Type { return TypeBeaconReveal }

func (p *BeaconReveal) encodeOrDecode(c *codec) {
	c.u32(&p.Epoch)
	c.hash(&p.CommitNext)
	c.hash(&p.Reveal)
}

// ParamSet schedules a parameter's value to take effect at a position. All its signatures, including the sender's, have
// the role RoleAdmin.
type ParamSet struct {
	Key         Param
	Value       uint64
	EffectiveAt uint64 // a position; see State.Position
}

// Type implements Payload.
func (*ParamSet) Type() Type { return TypeParamSet }

func (p *ParamSet) encodeOrDecode(c *codec) {
	k := uint16(p.Key)
	c.u16(&k)
	p.Key = Param(k)
	c.u64(&p.Value)
	c.u64(&p.EffectiveAt)
}

// AccountRekey gives an account a new key, which must also sign. If the account itself is the sender, the change is
// immediate. A registrar can also request the change for a user who has lost the old key. The change then takes effect
// after RekeyMS, unless the holder of the old key sends a RekeyObject or another AccountRekey.
type AccountRekey struct {
	Account uint64
	Key     Key
	Scheme  uint8
}

// Type implements Payload.
func (*AccountRekey) Type() Type { return TypeAccountRekey }

func (p *AccountRekey) encodeOrDecode(c *codec) {
	c.u64(&p.Account)
	c.key(&p.Key)
	enum8(c, &p.Scheme, SchemeEd25519, SchemeEd25519)
}

// RekeyObject is an account's objection to a key change that a registrar has requested for that account. It cancels the
// change.
type RekeyObject struct{ Key Key }

// Type implements Payload.
func (*RekeyObject) Type() Type { return TypeRekeyObject }

func (p *RekeyObject) encodeOrDecode(c *codec) { c.key(&p.Key) }

// StakeDeposit moves money into the sender's free stake.
type StakeDeposit struct{ Amount uint64 }

// Type implements Payload.
func (*StakeDeposit) Type() Type { return TypeStakeDeposit }

func (p *StakeDeposit) encodeOrDecode(c *codec) { c.u64(&p.Amount) }

// StakeWithdraw starts unbonding free stake. The amount returns to the balance after the unbonding period.
type StakeWithdraw struct{ Amount uint64 }

// Type implements Payload.
func (*StakeWithdraw) Type() Type { return TypeStakeWithdraw }

func (p *StakeWithdraw) encodeOrDecode(c *codec) { c.u64(&p.Amount) }
