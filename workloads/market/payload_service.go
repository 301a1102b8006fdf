// SPDX-License-Identifier: Apache-2.0

package market

// ServicePost is a client's request for a paid service whose delivery the ledger verifies automatically (SAVS).
type ServicePost struct {
	SpecHash  Hash
	QMin      uint16 // quality 0..10,000
	DelayMS   uint16
	UptimeBps uint16
	PriceMax  uint64 // per epoch
	EpochMS   uint32
	Epochs    uint32
	Mechanism Mechanism
	Trust     uint32 // a verdict needs a credibility above 1 - 1/Trust; ignored since version 6
	SampleK   uint16
	MinStake  uint64
	HystBps   uint16
	PanelFee  uint64 // per epoch
	Budget    uint64
	// Auditor (since version 5) is the only account that may report. For Sampling and Uptime, 0 selects the oldest
	// auditor outside the client's organisation. For TEE, 0 admits every attested reporter. Voting requires 0.
	Auditor uint64
	// IntervalMS (since version 5) is the agreed time between two readings, or 0. The auditor checks this requirement.
	IntervalMS uint64

	// The remaining fields require version 6 of the rules.

	// If Hire is set, every offer must name a device that is owned by the offer's provider.
	Hire bool
	// Resolution is the required height of images in lines, or 0. The verifiers check this requirement.
	Resolution uint16
	// District is the area in which the hired device must be located. The zero value allows any location.
	District BBox
	// Quorum is the minimum number of equal votes for a verdict, 2 to 33. It must be 0 unless the mechanism is Voting.
	// For Voting, 0 selects a majority of the voters' organisations, counting at most PanelSize organisations. Since
	// version 7, the ledger clamps Quorum between that default and a majority of all voters' organisations.
	Quorum uint8

	// Device (since version 7), unless zero, is the only device that a provider may name in an offer. Hire must then be
	// set. The device's owner can make an offer without having the role Provider.
	Device ID
}

// Type implements Payload.
func (*ServicePost) Type() Type { return TypeServicePost }

func (p *ServicePost) encodeOrDecode(c *codec) {
	c.hash(&p.SpecHash)
	c.u16(&p.QMin)
	c.u16(&p.DelayMS)
	c.u16(&p.UptimeBps)
	c.u64(&p.PriceMax)
	c.u32(&p.EpochMS)
	c.u32(&p.Epochs)
	enum8(c, &p.Mechanism, Sampling, Uptime)
	c.u32(&p.Trust)
	c.u16(&p.SampleK)
	c.u64(&p.MinStake)
	c.u16(&p.HystBps)
	c.u64(&p.PanelFee)
	c.u64(&p.Budget)
	if !c.isEncoding {
		p.Hire, p.Resolution, p.District, p.Quorum, p.Device = false, 0, BBox{}, 0, ID{}
	}
	if !c.hasV6Fields(p.usesV6Fields(), 2*8) {
		c.optionalV5Fields(&p.Auditor, &p.IntervalMS)
		return
	}
	c.u64(&p.Auditor)
	c.u64(&p.IntervalMS)
	c.flag(&p.Hire)
	c.u16(&p.Resolution)
	p.District.encodeOrDecode(c)
	c.u8(&p.Quorum)
	if c.hasV7Fields(p.Device != ID{}) {
		c.id(&p.Device)
		c.requireCanonical(p.Device != ID{})
	}
	c.requireCanonical(p.usesV6Fields())
}

func (p *ServicePost) usesV6Fields() bool {
	return p.Hire || p.Resolution != 0 || p.District != BBox{} || p.Quorum != 0 || p.Device != ID{}
}

// ProviderOffer offers to provide a service, backed by locked stake.
//
// Since version 2 of the rules, a provider can send another ProviderOffer to update its offer. The offer's lifetime
// changes at once, and its price changes from the next epoch on. Stake is the new total and cannot decrease. Q does not
// replace the recorded quality. Since version 7, such an update also renews an offer that has ended.
type ProviderOffer struct {
	Service   ID
	Price     uint64 // per epoch
	Stake     uint64
	Q         uint16 // promised quality 0..10,000
	TTLEpochs uint32
	Device    ID // since version 6: see ServicePost.Hire
}

// Type implements Payload.
func (*ProviderOffer) Type() Type { return TypeProviderOffer }

func (p *ProviderOffer) encodeOrDecode(c *codec) {
	c.id(&p.Service)
	c.u64(&p.Price)
	c.u64(&p.Stake)
	c.u16(&p.Q)
	c.u32(&p.TTLEpochs)
	if setIfDecoding(c, &p.Device, ID{}); c.hasV6Fields(p.Device != ID{}, 0) {
		c.id(&p.Device)
		c.requireCanonical(p.Device != ID{})
	}
}

// VerdictCommit is a panel voter's sealed vote.
type VerdictCommit struct {
	Service ID
	Epoch   uint32
	Seal    Hash
}

// Type implements Payload.
func (*VerdictCommit) Type() Type { return TypeVerdictCommit }

func (p *VerdictCommit) encodeOrDecode(c *codec) {
	c.id(&p.Service)
	c.u32(&p.Epoch)
	c.hash(&p.Seal)
}

// VerdictReveal opens a panel voter's vote.
type VerdictReveal struct {
	Service  ID
	Epoch    uint32
	Verdict  Verdict
	QBucket  uint16
	Evidence Hash
	Salt     Hash
	Cause    Cause // as in SampleReport; not included in the vote's commitment (VoteSeal)
}

// Type implements Payload.
func (*VerdictReveal) Type() Type { return TypeVerdictReveal }

func (p *VerdictReveal) encodeOrDecode(c *codec) {
	c.id(&p.Service)
	c.u32(&p.Epoch)
	enum8(c, &p.Verdict, Pass, Fail)
	c.u16(&p.QBucket)
	c.hash(&p.Evidence)
	c.hash(&p.Salt)
	encodeOrDecodeCause(c, &p.Cause)
}

// SampleReport is an auditor's result on a random sample.
type SampleReport struct {
	Service      ID
	Epoch        uint32
	K            uint16
	Fails        uint16
	EvidenceRoot Hash
	// DelayMS is the longest delay that was measured among the data counted as good, rounded up and at least 1. It is
	// required if the service bounds the delay; see ServicePost. 0 means absent and is not encoded. Version 1 of the
	// rules lacks this field.
	DelayMS uint16
	// Cause (since version 6) is an optional reason that is recorded if the epoch fails. It does not affect payments.
	Cause Cause
}

// Type implements Payload.
func (*SampleReport) Type() Type { return TypeSampleReport }

func (p *SampleReport) encodeOrDecode(c *codec) {
	c.id(&p.Service)
	c.u32(&p.Epoch)
	c.u16(&p.K)
	c.u16(&p.Fails)
	c.hash(&p.EvidenceRoot)
	encodeOrDecodeReportTail(c, &p.DelayMS, &p.Cause)
}

// AttestedVerdict is a verdict signed by an enclave (TEE), for whose key a trusted broker vouches.
type AttestedVerdict struct {
	Service     ID
	Epoch       uint32
	Verdict     Verdict
	QBucket     uint16
	Measurement Hash
	Enclave     Key
	Counter     uint64
	BrokerSig   Sig
	EnclaveSig  Sig
	// DelayMS is as in SampleReport. If DelayMS is not 0, the enclave also signs this value, as a big-endian u16 after
	// EnclaveMessage.
	DelayMS uint16
	Cause   Cause // as in SampleReport; the enclave does not sign it
}

// Type implements Payload.
func (*AttestedVerdict) Type() Type { return TypeAttestedVerdict }

func (p *AttestedVerdict) encodeOrDecode(c *codec) {
	c.id(&p.Service)
	c.u32(&p.Epoch)
	enum8(c, &p.Verdict, Pass, Fail)
	c.u16(&p.QBucket)
	c.hash(&p.Measurement)
	c.key(&p.Enclave)
	c.u64(&p.Counter)
	c.sig(&p.BrokerSig)
	c.sig(&p.EnclaveSig)
	encodeOrDecodeReportTail(c, &p.DelayMS, &p.Cause)
}

// VerdictFinalize tallies the votes on an epoch.
type VerdictFinalize struct {
	Service ID
	Epoch   uint32
}

// Type implements Payload.
func (*VerdictFinalize) Type() Type { return TypeVerdictFinalize }

func (p *VerdictFinalize) encodeOrDecode(c *codec) {
	c.id(&p.Service)
	c.u32(&p.Epoch)
}

// UptimeReport is an SLA auditor's measurement of one epoch.
type UptimeReport struct {
	Service ID
	Epoch   uint32
	UpMS    uint64
	TotalMS uint64
	DelayMS uint16 // as in SampleReport
	Cause   Cause  // as in SampleReport
}

// Type implements Payload.
func (*UptimeReport) Type() Type { return TypeUptimeReport }

func (p *UptimeReport) encodeOrDecode(c *codec) {
	c.id(&p.Service)
	c.u32(&p.Epoch)
	c.u64(&p.UpMS)
	c.u64(&p.TotalMS)
	encodeOrDecodeReportTail(c, &p.DelayMS, &p.Cause)
}

// ServiceNotice gives notice of termination. A notice from the client ends the service, and a notice from a provider
// ends that provider's offer. The current epoch is still served, judged and paid. A provider can withdraw its notice by
// making a new offer.
type ServiceNotice struct{ Service ID }

// Type implements Payload.
func (*ServiceNotice) Type() Type { return TypeServiceNotice }

func (p *ServiceNotice) encodeOrDecode(c *codec) { c.id(&p.Service) }

// VoterEnrol makes the sender a voter of a service from the next epoch on, and locks the sender's bond.
type VoterEnrol struct{ Service ID }

// Type implements Payload.
func (*VoterEnrol) Type() Type { return TypeVoterEnrol }

func (p *VoterEnrol) encodeOrDecode(c *codec) { c.id(&p.Service) }

// VoterLeave removes the sender from a service's voters after the current epoch. The sender's bond is refunded when
// that epoch is settled.
type VoterLeave struct{ Service ID }

// Type implements Payload.
func (*VoterLeave) Type() Type { return TypeVoterLeave }

func (p *VoterLeave) encodeOrDecode(c *codec) { c.id(&p.Service) }

// VerdictAbstain is sent instead of a VerdictCommit by a voter that has no conclusive measurement. Since version 7, a
// service's auditor can also abstain if the provider was unreachable. An auditor's abstention settles the epoch without
// a verdict.
type VerdictAbstain struct {
	Service ID
	Epoch   uint32
}

// Type implements Payload.
func (*VerdictAbstain) Type() Type { return TypeVerdictAbstain }

func (p *VerdictAbstain) encodeOrDecode(c *codec) {
	c.id(&p.Service)
	c.u32(&p.Epoch)
}
