// SPDX-License-Identifier: Apache-2.0

package market

// Version is the only supported envelope version.
const Version = 1

// SchemeEd25519 is the only signature scheme of AccountOpen. Runs with modelled signatures use the same number, and the
// host chooses the substitute for Ed25519.
const SchemeEd25519 = 1

// Role is the capacity in which a party signs a transaction.
type Role uint8

// Signature roles. Signature.Signer holds the signer's account handle. That field is 0 for RoleNewKey and RoleDevice,
// whose key is in the payload.
const (
	RoleSender Role = iota
	RoleNewKey
	RoleOwner
	RoleDevice
	RoleCounterparty
	RoleAdmin
)

// Account role bits.
const (
	Registrar uint16 = 1 << iota
	OEM
	Gateway
	Provider
	Auditor
	TEEBroker
	Replica
	Admin
	CPO
	MarketOp
	Meter
	DeviceRole
	Voter

	allRoles = Voter<<1 - 1
)

// AuctionKind selects the pricing rule of an auction.
type AuctionKind uint8

// Auction kinds.
const (
	FirstPrice  AuctionKind = 1
	SecondPrice AuctionKind = 2
	English     AuctionKind = 3
)

// AuctionMode selects the amount that a sealed bid locks.
type AuctionMode uint8

// Auction modes. In mode Full, a bidder locks at least the amount of its bid. In mode Bond, a bidder locks a fixed
// bond, and the winner pays afterwards.
const (
	Full AuctionMode = 1
	Bond AuctionMode = 2
)

// Phase is the stage of an auction. The reveal phase is derived from the clock and never stored.
type Phase uint8

// Auction phases.
const (
	PhaseCommit Phase = iota + 1
	PhaseReveal
	PhasePay
	PhaseAwarded
	PhaseDelivered
	PhaseCancelled
	PhaseFailed
)

func (p Phase) String() string {
	return [...]string{"?", "commit", "reveal", "pay", "awarded", "delivered", "cancelled", "failed"}[min(p, 7)]
}

// BidState is the state of a bid.
type BidState uint8

// Bid states.
const (
	BidCommitted BidState = iota + 1
	BidRevealed
	BidWon
	BidLost
	BidDefaulted
	BidUnrevealed
)

// TopicKind is the access policy of a topic.
type TopicKind uint8

// Topic kinds.
const (
	Public TopicKind = 1
	Live   TopicKind = 2
)

// Verdict is the result of verifying one epoch of a service.
type Verdict uint8

// Verdicts.
const (
	None Verdict = 0
	Pass Verdict = 1
	Fail Verdict = 2
)

func (v Verdict) String() string { return [...]string{"none", "pass", "fail", "?"}[min(v, 3)] }

// Mechanism is the method by which a service is verified.
type Mechanism uint8

// Verification mechanisms.
const (
	Sampling Mechanism = 1
	Voting   Mechanism = 2
	TEE      Mechanism = 3
	Uptime   Mechanism = 4
)

// ServiceState is the lifecycle state of a service.
type ServiceState uint8

// Service states: open and looking for its first provider, running, ended.
const (
	ServiceOpen ServiceState = iota + 1
	ServiceActive
	ServiceEnded
)

// OfferState is the lifecycle state of a provider's offer.
type OfferState uint8

// Offer states. A leaving offer keeps its stake locked until Offer.UnlockAt.
const (
	OfferCandidate OfferState = iota + 1
	OfferActive
	OfferLeaving
)

// JudgementState is the progress of verifying one epoch of a service.
type JudgementState uint8

// Judgement states: planned (a future epoch has a fixed panel), open (the epoch awaits its verdict) and settled.
const (
	JudgementPlanned JudgementState = iota + 1
	JudgementOpen
	JudgementSettled
)

// ChannelState is the lifecycle state of a payment channel.
type ChannelState uint8

// Channel states.
const (
	ChannelOpened ChannelState = iota + 1
	ChannelSettling
	ChannelClosed
)

// ExpiryKind is the type of action in an entry of the expiry queue. Entries with equal deadlines are ordered by kind.
type ExpiryKind uint8

// Expiry kinds.
const (
	ExpireAuctionClose ExpiryKind = iota + 1
	ExpirePay
	ExpireKey
	ExpireVerdict
	ExpireServiceEpoch
	ExpireChannelSettle
	ExpireUnbonding
	ExpireSession
	ExpireSlot
	ExpirePurchaseOrder
	ExpireBeaconEpoch
	ExpirePrune
	ExpireRekey
	ExpireParcel
	ExpireCover
)

// Type is the code of a transaction.
type Type uint8

// Transaction codes of tier 1.
const (
	TypeAccountOpen        Type = 0x01
	TypeTransfer           Type = 0x02
	TypeClockTick          Type = 0x03
	TypeBeaconReveal       Type = 0x04
	TypeParamSet           Type = 0x05
	TypeAccountRekey       Type = 0x07
	TypeRekeyObject        Type = 0x08
	TypeModelPut           Type = 0x10
	TypeDeviceRegister     Type = 0x11
	TypeDeviceCheckIn      Type = 0x12
	TypeDeviceCheckOut     Type = 0x13
	TypeOwnershipTransfer  Type = 0x14
	TypeDeviceRevoke       Type = 0x15
	TypeDeviceDescribe     Type = 0x19
	TypeGatewaySet         Type = 0x1A
	TypeDeviceClaim        Type = 0x1B
	TypeDeviceRekey        Type = 0x1C
	TypeAnchorReadings     Type = 0x20
	TypeReadingAppend      Type = 0x21
	TypeAuctionOpen        Type = 0x30
	TypeAuctionBatchOpen   Type = 0x31
	TypeBidCommit          Type = 0x32
	TypeBidReveal          Type = 0x33
	TypeBidOpen            Type = 0x34
	TypeAuctionClose       Type = 0x35
	TypeAwardPay           Type = 0x36
	TypeKeyDeliver         Type = 0x37
	TypeAwardCancel        Type = 0x38
	TypeTopicPut           Type = 0x3A
	TypeAccessBuy          Type = 0x3B
	TypeServicePost        Type = 0x40
	TypeProviderOffer      Type = 0x41
	TypeVerdictCommit      Type = 0x42
	TypeVerdictReveal      Type = 0x43
	TypeSampleReport       Type = 0x44
	TypeAttestedVerdict    Type = 0x45
	TypeVerdictFinalize    Type = 0x46
	TypeUptimeReport       Type = 0x47
	TypeStakeDeposit       Type = 0x48
	TypeStakeWithdraw      Type = 0x49
	TypeServiceNotice      Type = 0x4A
	TypeVoterEnrol         Type = 0x4B
	TypeVoterLeave         Type = 0x4C
	TypeVerdictAbstain     Type = 0x4D
	TypeChannelOpen        Type = 0x50
	TypeChannelDeposit     Type = 0x51
	TypeChannelClaim       Type = 0x52
	TypeChannelStartSettle Type = 0x53
	TypeChannelSettle      Type = 0x54
)

// Transaction codes of federations. They need version 7 of the rules.
const (
	TypeSiteOpen       Type = 0x90
	TypeRemoteTransfer Type = 0x91
	TypePeerFreeze     Type = 0x92
	TypeUnclaimedPay   Type = 0x93
)

// Transaction codes of tier 2. They need version 4 of the rules, and the parameter Tier must be 2.
const (
	TypeFirmwareAnnounce Type = 0x16
	TypeFirmwareAck      Type = 0x17
	TypeFeatureUnlock    Type = 0x18
	TypeEpcisAnchor      Type = 0x22
	TypeShipmentEscrow   Type = 0x23
	TypeTariffPut        Type = 0x60
	TypeSessionReserve   Type = 0x61
	TypeSessionStart     Type = 0x62
	TypeSessionStop      Type = 0x63
	TypeSessionExpire    Type = 0x64
	TypeSlotOpen         Type = 0x70
	TypeEnergyOrder      Type = 0x71
	TypeSlotClear        Type = 0x72
	TypeMeterDeliver     Type = 0x73
	TypeCoverOpen        Type = 0x80
	TypeCoverPay         Type = 0x81
	TypeCoverClose       Type = 0x82
)
