// SPDX-License-Identifier: Apache-2.0

package market

// This file defines the records of the state. Each encodeOrDecode method defines the canonical encoding that the state
// tree covers. Every deadline is in ms of ledger time.

// Model describes a type of device. It is a row of table 02.
type Model struct {
	OEM      uint64
	TDSchema Hash
	Class    uint16
	Caps     uint32
}

func (m *Model) encodeOrDecode(c *codec) {
	c.u64(&m.OEM)
	c.hash(&m.TDSchema)
	c.u16(&m.Class)
	c.u32(&m.Caps)
}

// Device is a registered device, a row of table 03. Class is copied from the model, for the index that DevicesByFilter
// uses.
type Device struct {
	Key         Key
	Model       ID
	Class       uint16
	OEM         uint64
	Owner       uint64
	TDHash      Hash
	Lat, Lon    int32
	Caps        uint32
	Attrs       []Attr // never changed once stored
	CheckedIn   bool
	Flags       uint8
	MinPrice    uint64
	HourPrice   uint64
	Term        uint64
	Head        Hash   // latest hash of the ownership chain
	Hops        uint32 // number of ownership transfers
	Revoked     bool
	Reason      uint8
	ReadSeq     uint64
	ReadTime    uint64
	ReadHead    Hash // latest hash of the chain of readings
	LiveAuction ID   // zero if none is live
	// Since version 5: see DeviceCheckIn and GatewaySet.
	WindowMS, Gateway uint64
	// Rekeyed (since version 6) is the position of the last DeviceRekey, or 0.
	Rekeyed uint64
}

func (d *Device) encodeOrDecode(c *codec) {
	c.key(&d.Key)
	c.id(&d.Model)
	c.u16(&d.Class)
	c.u64(&d.OEM)
	c.u64(&d.Owner)
	c.hash(&d.TDHash)
	c.i32(&d.Lat)
	c.i32(&d.Lon)
	c.u32(&d.Caps)
	encodeOrDecodeAttrs(c, &d.Attrs)
	c.flag(&d.CheckedIn)
	c.u8(&d.Flags)
	c.u64(&d.MinPrice)
	c.u64(&d.HourPrice)
	c.u64(&d.Term)
	c.hash(&d.Head)
	c.u32(&d.Hops)
	c.flag(&d.Revoked)
	c.u8(&d.Reason)
	c.u64(&d.ReadSeq)
	c.u64(&d.ReadTime)
	c.hash(&d.ReadHead)
	c.id(&d.LiveAuction)
	d.encodeOrDecodeOptional(c)
}

// Reading is one of a device's readings.
type Reading struct {
	Seq, Time uint64
	Value     int64
	Unit      uint16
}

// Readings is a row of table 1A: the last readings of a device, the newest last. The list is never
// changed once stored.
type Readings struct{ Last []Reading }

// maxReadings is the maximum number of readings in one row, which must fit into maxRowBytes.
const maxReadings = 128

func (r *Readings) encodeOrDecode(c *codec) {
	list(c, &r.Last, maxReadings, 26, func(c *codec, v *Reading) {
		c.u64(&v.Seq)
		c.u64(&v.Time)
		c.i64(&v.Value)
		c.u16(&v.Unit)
	})
}

// Link is a row of table 04, one hop of a device's ownership chain.
type Link struct {
	From, To, Price, Time uint64
	Hash                  Hash
}

func (l *Link) encodeOrDecode(c *codec) {
	c.u64(&l.From)
	c.u64(&l.To)
	c.u64(&l.Price)
	c.u64(&l.Time)
	c.hash(&l.Hash)
}

// Auction is an auction of access to a device, a row of table 05. Opened is State.Position when the auction was opened.
// The auction keeps the parameter values from that position.
type Auction struct {
	Device      ID
	Owner       uint64 // the device's owner, who cannot change while the auction is live
	Requester   uint64
	Kind        AuctionKind
	Mode        AuctionMode
	Phase       Phase
	Reserve     uint64
	Bond        uint64
	Term        uint64
	CommitUntil uint64 // for an English auction, the current end
	RevealUntil uint64
	PayMS       uint32
	Opened      uint64
	Bids        uint32
	// Position counts the candidates of a bond-mode auction so far, and is unrelated to State.Position. Candidate is the
	// current candidate. Deadline is the time limit for the candidate's payment or the owner's key delivery.
	Position  uint8
	Candidate uint64
	Deadline  uint64
	// Winner and Price are set when the auction is awarded. Before that, an English auction uses these fields for the
	// highest bidder and bid so far.
	Winner     uint64
	Price      uint64
	Escrow     uint64 // the winner's payment, held until the access key is delivered
	Extensions uint16
	KeyHash    Hash
	Deposit    uint64 // locked by the requester while the auction is live; since version 5
}

func (a *Auction) encodeOrDecode(c *codec) {
	c.id(&a.Device)
	c.u64(&a.Owner)
	c.u64(&a.Requester)
	enum8(c, &a.Kind, FirstPrice, English)
	enum8(c, &a.Mode, Full, Bond)
	enum8(c, &a.Phase, PhaseCommit, PhaseFailed)
	c.u64(&a.Reserve)
	c.u64(&a.Bond)
	c.u64(&a.Term)
	c.u64(&a.CommitUntil)
	c.u64(&a.RevealUntil)
	c.u32(&a.PayMS)
	c.u64(&a.Opened)
	c.u32(&a.Bids)
	c.u8(&a.Position)
	c.u64(&a.Candidate)
	c.u64(&a.Deadline)
	c.u64(&a.Winner)
	c.u64(&a.Price)
	c.u64(&a.Escrow)
	c.u16(&a.Extensions)
	c.hash(&a.KeyHash)
	c.optionalV5Fields(&a.Deposit)
}

// isLive reports whether the auction is still in progress, and therefore blocks its device.
func (a *Auction) isLive() bool { return a.Phase < PhaseDelivered }

// Bid is one account's bid in an auction. It is a row of table 06.
type Bid struct {
	Commitment Hash
	Lock       uint64 // amount currently in escrow
	Amount     uint64 // once revealed
	State      BidState
}

func (b *Bid) encodeOrDecode(c *codec) {
	c.hash(&b.Commitment)
	c.u64(&b.Lock)
	c.u64(&b.Amount)
	enum8(c, &b.State, BidCommitted, BidUnrevealed)
}

// Grant gives a consumer access to a device or topic during [Start, End). It is a row of table 07. Ref is the id of the
// auction that was won or the topic that was bought.
type Grant struct {
	Start, End uint64
	Ref        ID
	Purchase   bool
	KeyHash    Hash
	// Sealed (since version 2) is the encrypted access key from KeyDeliver or the encrypted credential from AccessBuy,
	// for the consumer or the broker to decrypt. It has SealedSize bytes or is empty.
	Sealed string
}

func (g *Grant) encodeOrDecode(c *codec) {
	c.u64(&g.Start)
	c.u64(&g.End)
	c.id(&g.Ref)
	var purchase uint8
	if g.Purchase {
		purchase = 1
	}
	more := enumWithExtensionFlag(c, &purchase, 0, 1, g.Sealed != "")
	setIfDecoding(c, &g.Purchase, purchase == 1)
	c.hash(&g.KeyHash)
	if more {
		c.text(&g.Sealed, SealedSize)
	} else {
		setIfDecoding(c, &g.Sealed, "")
	}
}

// Topic is a data stream of a device, with its terms of access. It is a row of table 08.
type Topic struct {
	Device    ID
	Kind      TopicKind
	UnitPrice uint64
	UnitMS    uint64
	MinUnits  uint16
	// LongestMS (since version 5) is the largest value that UnitMS has had. It is 0 if the current value is the
	// largest.
	LongestMS uint64
	// Suspended (since version 5) is the position at which the device was sold, or 0. After a sale, access to the topic
	// cannot be bought until the new owner sets a price.
	Suspended uint64
}

func (t *Topic) encodeOrDecode(c *codec) {
	c.id(&t.Device)
	enum8(c, &t.Kind, Public, Live)
	c.u64(&t.UnitPrice)
	c.u64(&t.UnitMS)
	c.u16(&t.MinUnits)
	c.optionalV5Fields(&t.LongestMS, &t.Suspended)
}

// Service holds the terms and the progress of a service that a client has posted. It is a row of table 09.
type Service struct {
	Client    uint64
	SpecHash  Hash
	QMin      uint16
	DelayMS   uint16
	UptimeBps uint16
	PriceMax  uint64
	EpochMS   uint32
	Epochs    uint32
	Mechanism Mechanism
	Trust     uint32
	SampleK   uint16
	MinStake  uint64
	HystBps   uint16
	PanelFee  uint64
	Opened    uint64
	State     ServiceState
	Budget    uint64 // amount still locked
	// Active is the active provider, or 0. Start is the start time of the first epoch. Epoch is the current epoch, and
	// NextEdge is the time at which that epoch ends. Idle counts the epoch boundaries that passed before the first epoch.
	Active     uint64
	Start      uint64
	Epoch      uint32
	NextEdge   uint64
	Idle       uint32
	LastSwitch uint32 // epoch of the last change of provider
	Pending    uint32 // number of ended epochs that await a verdict
	Judged     uint32 // epochs below this one are settled
	// Since version 5: see ServicePost.
	Auditor, IntervalMS uint64
	// BonusPool (since version 5) is the stake slashed in this service, less the bonuses paid.
	BonusPool uint64
	// These fields exist since version 6; see ServicePost. Quorum holds the effective value, with the default applied.
	// It is nonzero if and only if the service uses enrolled voters.
	Hire       bool
	Resolution uint16
	District   BBox
	Quorum     uint8
	Notice     bool    // the client has terminated the service early, which has reduced Epochs
	UnservedMS uint32  // part of the current epoch for which the active provider is not paid
	Roster     *Roster // nil without voters
	// These fields exist since version 7. The client owes HoldRate for each started hour since the time in Posted.
	// Deposit is the amount locked to cover this cost.
	HoldRate, Deposit, Posted uint64
	Device                    ID // see ServicePost
	// Setbacks counts the providers that went unpaid in one of their first eight epochs. The count is capped at six. Each
	// increment doubles the wait (CooldownEpochs) before a better offer can replace the active provider.
	Setbacks uint8
}

func (v *Service) encodeOrDecode(c *codec) {
	c.u64(&v.Client)
	c.hash(&v.SpecHash)
	c.u16(&v.QMin)
	c.u16(&v.DelayMS)
	c.u16(&v.UptimeBps)
	c.u64(&v.PriceMax)
	c.u32(&v.EpochMS)
	c.u32(&v.Epochs)
	enum8(c, &v.Mechanism, Sampling, Uptime)
	c.u32(&v.Trust)
	c.u16(&v.SampleK)
	c.u64(&v.MinStake)
	c.u16(&v.HystBps)
	c.u64(&v.PanelFee)
	c.u64(&v.Opened)
	enum8(c, &v.State, ServiceOpen, ServiceEnded)
	c.u64(&v.Budget)
	c.u64(&v.Active)
	c.u64(&v.Start)
	c.u32(&v.Epoch)
	c.u64(&v.NextEdge)
	c.u32(&v.Idle)
	c.u32(&v.LastSwitch)
	c.u32(&v.Pending)
	c.u32(&v.Judged)
	v.encodeOrDecodeOptional(c)
}

// maxQualitySamples is the number of recent quality scores over which a provider's quality is averaged.
const maxQualitySamples = 8

// Offer is a provider's offer for a service, with the provider's recent results. It is a row of table 0A.
type Offer struct {
	Price    uint64
	Stake    uint64 // locked
	State    OfferState
	LastTill uint32 // the offer may be chosen for epochs below this one
	UnlockAt uint64 // when the stake of an ended offer is unlocked
	Verdicts uint32 // the last 16 verdicts, two bits each, with the newest in the lowest bits
	Qs       uint8
	Q        [maxQualitySamples]uint16 // recent quality scores, newest last
	// If Repriced is set, NextPrice is the price from the next epoch on. Otherwise NextPrice is 0.
	Repriced  bool
	NextPrice uint64
	// Since version 6: see ProviderOffer and ServiceNotice.
	Device ID
	Notice bool
	// Since version 7.
	Queued uint32 // place in the queue; the lowest is the front
	Unpaid uint8  // one bit for each of the last eight settled epochs, set unless it passed; bit 0 is the newest
	Lost   uint64 // stake slashed; cleared once TUnbond has passed since the last loss
	LostAt uint64 // time of the last loss
	// Penalised is set if the offer has ended and its stake was unlocked, except for an amount equal to Lost.
	Penalised bool
}

// Quality returns the integer mean of the recent quality scores. Before the first measurement, that is the promised
// quality.
func (o *Offer) Quality() uint16 {
	if o.Qs == 0 {
		return 0
	}
	var sum uint32
	for _, q := range o.Q[:o.Qs] {
		sum += uint32(q)
	}
	return uint16(sum / uint32(o.Qs))
}

func (o *Offer) encodeOrDecode(c *codec) {
	c.u64(&o.Price)
	c.u64(&o.Stake)
	setIfDecoding(c, &o.Repriced, enumWithExtensionFlag(c, &o.State, OfferCandidate, OfferLeaving, o.Repriced))
	c.u32(&o.LastTill)
	c.u64(&o.UnlockAt)
	c.u32(&o.Verdicts)
	enum8(c, &o.Qs, 0, maxQualitySamples)
	for i := range min(o.Qs, maxQualitySamples) {
		c.u16(&o.Q[i])
	}
	if o.Repriced {
		c.u64(&o.NextPrice)
	} else {
		setIfDecoding(c, &o.NextPrice, 0)
	}
	o.encodeOrDecodeOptional(c)
}

// Judgement is a row of table 0B: the verification state of one epoch of a service.
type Judgement struct {
	Provider uint64
	Price    uint64
	Due      uint64
	State    JudgementState
	Verdict  Verdict
	QBucket  uint16
	Evidence Hash
	Panel    []uint64 // ascending; never changed once drawn
	Commits  uint8
	Reveals  uint8
	First    uint64 // the voter who revealed first
	Slashed  uint64
	// Since version 6.
	Cause      Cause
	Device     ID     // the device named in the provider's offer
	UnservedMS uint32 // part of the epoch that Price excludes
	Quorum     uint8  // equal votes that a verdict needs
	// Delayed (since version 7) is true if a backlog in the expiry queue opened the vote late, after more than half of
	// the commit window had passed.
	Delayed bool
}

func (j *Judgement) encodeOrDecode(c *codec) {
	c.u64(&j.Provider)
	c.u64(&j.Price)
	c.u64(&j.Due)
	enum8(c, &j.State, JudgementPlanned, JudgementSettled)
	enum8(c, &j.Verdict, None, Fail)
	c.u16(&j.QBucket)
	c.hash(&j.Evidence)
	list(c, &j.Panel, maxPanelSize, 8, func(c *codec, v *uint64) { c.u64(v) })
	c.u8(&j.Commits)
	c.u8(&j.Reveals)
	c.u64(&j.First)
	c.u64(&j.Slashed)
	j.encodeOrDecodeOptional(c)
}

// Vote is one voter's vote on an epoch of a service. It is a row of table 0C.
type Vote struct {
	Seal     Hash
	Stake    uint64 // locked
	Revealed bool
	Verdict  Verdict
	QBucket  uint16
	Evidence Hash
	Cause    Cause // since version 6
}

func (v *Vote) encodeOrDecode(c *codec) {
	c.hash(&v.Seal)
	c.u64(&v.Stake)
	c.flag(&v.Revealed)
	enum8(c, &v.Verdict, None, Fail)
	c.u16(&v.QBucket)
	c.hash(&v.Evidence)
	encodeOrDecodeCause(c, &v.Cause)
}

// Channel is a payment channel. It is a row of table 0D.
type Channel struct {
	Payer, Payee uint64
	Deposit      uint64
	SettleMS     uint64
	State        ChannelState
	Until        uint64 // end of the settlement period
	Paid         uint64 // the amount paid to the payee when the channel closed
	// PayerKey is the key that the payer had when the channel opened. All promises must be signed with this key. PayerKey
	// is zero if the payer still had its original key at that time.
	PayerKey Key
	// These fields exist since version 6. Price is ChannelOpen.Price. Owner and Claimed apply if the payee is a device's
	// account. Owner is the account that owned the device when the channel opened, and is paid instead of the device.
	// Claimed is the largest amount claimed so far, which is paid when the settlement period ends.
	Price, Owner, Claimed uint64
}

func (v *Channel) encodeOrDecode(c *codec) {
	c.u64(&v.Payer)
	c.u64(&v.Payee)
	c.u64(&v.Deposit)
	c.u64(&v.SettleMS)
	more := enumWithExtensionFlag(c, &v.State, ChannelOpened, ChannelClosed, v.PayerKey != Key{})
	c.u64(&v.Until)
	c.u64(&v.Paid)
	if !c.isEncoding {
		v.PayerKey = Key{}
	}
	if more {
		c.key(&v.PayerKey)
		if v.PayerKey == (Key{}) {
			c.fail()
		}
	}
	c.optionalV5Fields(&v.Price, &v.Owner, &v.Claimed)
}

// Anchor records the Merkle root of a site's readings in one slot. It is a row of table 0E, keyed by site and slot. The
// field At holds the position of the anchoring transaction.
type Anchor struct {
	Gateway  uint64
	SlotMS   uint32
	Count    uint32
	Root     Hash
	Sum      int64
	Min, Max int32
	Time, At uint64
}

func (a *Anchor) encodeOrDecode(c *codec) {
	c.u64(&a.Gateway)
	c.u32(&a.SlotMS)
	c.u32(&a.Count)
	c.hash(&a.Root)
	c.i64(&a.Sum)
	c.i32(&a.Min)
	c.i32(&a.Max)
	c.u64(&a.Time)
	c.u64(&a.At)
}

// Clock is the only row of table 19: the ledger time, the next account handle and the beacon's state.
type Clock struct {
	Now         uint64
	Tick        uint64
	NextAccount uint64
	// The current beacon epoch, its end time, and its number of valid reveals.
	Epoch   uint32
	EpochAt uint64
	Reveals uint16
	// Beacon is the latest finalized random value, and BeaconOf is its epoch. Beacon is zero until the first value.
	Beacon   Hash
	BeaconOf uint32
	// Paused is the total time for which ledger time has stood still, so the validators' clocks read Now + Paused,
	// less LastTick.Lead. Slack is extra time by which the next tick may advance. Slack arises only with 2f+1
	// validators, while their clock reports disagree.
	Paused, Slack uint64
	// History is nil while Paused is 0. It is never changed once stored.
	History *PauseHistory
}

func (v *Clock) encodeOrDecode(c *codec) {
	c.u64(&v.Now)
	c.u64(&v.Tick)
	c.u64(&v.NextAccount)
	c.u32(&v.Epoch)
	c.u64(&v.EpochAt)
	c.u16(&v.Reveals)
	c.hash(&v.Beacon)
	c.u32(&v.BeaconOf)
	v.encodeOrDecodePauses(c)
}

// Share is a replica's contribution to the random beacon. It is a row of table 17, keyed by replica.
type Share struct {
	Commit      Hash
	CommitEpoch uint32 // the epoch of Commit; meaningful if Committed is set
	Committed   bool
	Reveal      Hash
	RevealEpoch uint32 // meaningful if Revealed
	Revealed    bool
	Withheld    uint32 // number of commitments never revealed, kept as evidence
}

func (v *Share) encodeOrDecode(c *codec) {
	c.hash(&v.Commit)
	c.u32(&v.CommitEpoch)
	c.flag(&v.Committed)
	c.hash(&v.Reveal)
	c.u32(&v.RevealEpoch)
	c.flag(&v.Revealed)
	c.u32(&v.Withheld)
}

// Beacon is the random value of an epoch. It is a row of table 17, keyed by epoch. The field At holds the position at
// which the value was finalized.
type Beacon struct {
	Value    Hash
	Time, At uint64
}

func (v *Beacon) encodeOrDecode(c *codec) {
	c.hash(&v.Value)
	c.u64(&v.Time)
	c.u64(&v.At)
}

// Broker is a party that is trusted to vouch for enclave keys during [From, Until). It is a row of table 18.
type Broker struct {
	Key         Key
	From, Until uint64
}

func (v *Broker) encodeOrDecode(c *codec) {
	c.key(&v.Key)
	c.u64(&v.From)
	c.u64(&v.Until)
}
