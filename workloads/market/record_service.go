// SPDX-License-Identifier: Apache-2.0

package market

import "slices"

// Cause is the reason why the provider was not paid for an epoch.
type Cause uint8

// The causes up to CauseInvalid are reported by verifiers. The other causes are set by the ledger.
const (
	NoCause Cause = iota
	CauseMissing
	CauseLate
	CauseResolution
	CauseInvalid
	CauseUnverified
	CauseNoQuorum
	CauseRevoked
)

// String returns a human-readable description.
func (c Cause) String() string {
	return [...]string{
		"no cause was reported", "data was missing", "data arrived late", "the resolution was too low", "data was invalid",
		"no report arrived in time", "the votes reached no quorum", "the device was revoked", "?",
	}[min(c, CauseRevoked+1)]
}

// Roster lists the voters of a service by ascending account. It is never changed once stored.
type Roster struct{ Voters []Enrolment }

// maxRosterSize is the maximum length of a Roster: a full panel, plus the same number of departing voters.
const maxRosterSize = 2 * maxPanelSize

// Enrolment is a voter's seat in a service. It remains in the roster until its last epoch is settled.
type Enrolment struct {
	Voter uint64
	Bond  uint64 // locked
	// The voter judges the epochs in [From, Until). The field Until is 0 as long as the voter keeps its seat.
	From, Until uint32
	Misses      uint8 // consecutive epochs without a revealed vote
}

func (e *Enrolment) isSeatedIn(epoch uint32) bool {
	return e.From <= epoch && (e.Until == 0 || epoch < e.Until)
}

// Voters returns the roster, including departing voters. The list must not be changed.
func (v *Service) Voters() []Enrolment {
	if v.Roster == nil {
		return nil
	}
	return v.Roster.Voters
}

func (v *Service) setVoters(voters []Enrolment) {
	if v.Roster = nil; len(voters) > 0 {
		v.Roster = &Roster{voters}
	}
}

// Enrolled reports whether an account is a voter in the service's next epoch.
func (v *Service) Enrolled(acc uint64) bool { return v.rosterIndexOf(acc) >= 0 }

func (v *Service) rosterIndexOf(acc uint64) int {
	return slices.IndexFunc(v.Voters(), func(e Enrolment) bool { return e.Voter == acc && e.Until == 0 })
}

// Accepts returns OK if the provider may offer device d to this service, which must have Hire set. Pass nil for an
// unknown device.
func (v *Service) Accepts(d *Device, provider uint64) Code {
	switch {
	case d == nil:
		return ErrDeviceUnknown
	case d.Owner != provider:
		return ErrNotOwner
	case d.Revoked:
		return ErrRevoked
	case v.District != BBox{} && !v.District.contains(d):
		return ErrDistrict
	}
	return OK
}

func (b *BBox) contains(d *Device) bool {
	return b.MinLat <= d.Lat && d.Lat <= b.MaxLat && b.MinLon <= d.Lon && d.Lon <= b.MaxLon
}

func (b *BBox) encodeOrDecode(c *codec) {
	c.i32(&b.MinLat)
	c.i32(&b.MaxLat)
	c.i32(&b.MinLon)
	c.i32(&b.MaxLon)
}

func (v *Service) usesV6Fields() bool {
	return v.Hire || v.Resolution != 0 || v.District != BBox{} || v.Quorum != 0 || v.Notice || v.UnservedMS != 0 ||
		v.Roster != nil || v.usesV7Fields()
}

func (v *Service) usesV7Fields() bool {
	return v.HoldRate != 0 || v.Deposit != 0 || v.Posted != 0 || v.Device != ID{} || v.Setbacks != 0
}

func (v *Service) encodeOrDecodeOptional(c *codec) {
	if !c.isEncoding {
		v.Hire, v.Resolution, v.District, v.Quorum, v.Notice, v.UnservedMS, v.Roster = false, 0, BBox{}, 0, false, 0, nil
		v.HoldRate, v.Deposit, v.Posted, v.Device, v.Setbacks = 0, 0, 0, ID{}, 0
	}
	if !c.hasV6Fields(v.usesV6Fields(), 3*8) {
		c.optionalV5Fields(&v.Auditor, &v.IntervalMS, &v.BonusPool)
		return
	}
	c.u64(&v.Auditor)
	c.u64(&v.IntervalMS)
	c.u64(&v.BonusPool)
	c.flag(&v.Hire)
	c.u16(&v.Resolution)
	v.District.encodeOrDecode(c)
	c.u8(&v.Quorum)
	c.flag(&v.Notice)
	c.u32(&v.UnservedMS)
	voters := v.Voters()
	list(c, &voters, maxRosterSize, 25, func(c *codec, e *Enrolment) {
		c.u64(&e.Voter)
		c.u64(&e.Bond)
		c.u32(&e.From)
		c.u32(&e.Until)
		c.u8(&e.Misses)
	})
	if !c.isEncoding {
		v.setVoters(voters)
	}
	if c.hasV7Fields(v.usesV7Fields()) {
		c.u64(&v.HoldRate)
		c.u64(&v.Deposit)
		c.u64(&v.Posted)
		c.id(&v.Device)
		enum8(c, &v.Setbacks, 0, maxSetbacks)
		c.requireCanonical(v.usesV7Fields())
	}
	c.requireCanonical(v.usesV6Fields())
}

func (o *Offer) usesV6Fields() bool { return o.Device != ID{} || o.Notice || o.usesV7Fields() }

func (o *Offer) usesV7Fields() bool {
	return o.Queued != 0 || o.Unpaid != 0 || o.Lost != 0 || o.LostAt != 0 || o.Penalised
}

func (o *Offer) encodeOrDecodeOptional(c *codec) {
	if !c.isEncoding {
		o.Device, o.Notice, o.Queued, o.Unpaid, o.Lost, o.LostAt, o.Penalised = ID{}, false, 0, 0, 0, 0, false
	}
	if !c.hasV6Fields(o.usesV6Fields(), 0) {
		return
	}
	c.id(&o.Device)
	c.flag(&o.Notice)
	if c.hasV7Fields(o.usesV7Fields()) {
		c.u32(&o.Queued)
		c.u8(&o.Unpaid)
		c.u64(&o.Lost)
		c.u64(&o.LostAt)
		c.flag(&o.Penalised)
		c.requireCanonical(o.usesV7Fields())
	}
	c.requireCanonical(o.usesV6Fields())
}

func (j *Judgement) usesV6Fields() bool {
	return j.Cause != NoCause || j.Device != ID{} || j.UnservedMS != 0 || j.Quorum != 0 || j.Delayed
}

func (j *Judgement) encodeOrDecodeOptional(c *codec) {
	if c.hasV6Fields(j.usesV6Fields(), 0) {
		enum8(c, &j.Cause, NoCause, CauseRevoked)
		c.id(&j.Device)
		c.u32(&j.UnservedMS)
		c.u8(&j.Quorum)
		if setIfDecoding(c, &j.Delayed, false); c.hasV7Fields(j.Delayed) {
			c.flag(&j.Delayed)
			c.requireCanonical(j.Delayed)
		}
		c.requireCanonical(j.usesV6Fields())
	} else if !c.isEncoding {
		j.Cause, j.Device, j.UnservedMS, j.Quorum, j.Delayed = NoCause, ID{}, 0, 0, false
	}
}

// encodeOrDecodeCause encodes the optional cause at the end of a vote or report.
func encodeOrDecodeCause(c *codec, cause *Cause) {
	if c.hasV6Fields(*cause != NoCause, 0) {
		enum8(c, cause, CauseMissing, CauseInvalid)
	} else {
		setIfDecoding(c, cause, NoCause)
	}
}

// encodeOrDecodeReportTail encodes the optional fields of a report.
func encodeOrDecodeReportTail(c *codec, delay *uint16, cause *Cause) {
	if c.hasV6Fields(*cause != NoCause, 2) {
		c.u16(delay)
	} else {
		c.optionalV2Field(delay)
	}
	encodeOrDecodeCause(c, cause)
}
