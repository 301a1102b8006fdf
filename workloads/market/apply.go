// SPDX-License-Identifier: Apache-2.0

package market

import (
	"bytes"
	"encoding/binary"

	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/internal/contract/bundle"
	"github.com/edgebft/edgebft/protocols"
)

// rule defines a transaction type: its decoder, its required signatures and its handler.
type rule struct {
	name         string
	sinceVersion uint64 // version of the rules that introduced the type
	newPayload   func() Payload
	// roles lists the signature roles in ascending order. The transaction needs exactly one signature for each role. If
	// needsAdminQuorum is set, it instead needs signatures with RoleAdmin from a quorum of administrators that includes
	// the sender.
	roles            []Role
	needsAdminQuorum bool
	apply            func(*State, Payload) Code
	// codes lists the error codes that apply can return, in the order of its checks.
	codes []Code
	// addsRows is set if the type can make the state count more against its budget. No other type is ever rejected for
	// lack of room.
	addsRows bool
}

// sinceRules sets the version of the rules that introduced the type.
func (r *rule) sinceRules(version uint64) *rule {
	r.sinceVersion = version
	return r
}

// byAdmins makes the rule require the signatures of a quorum of administrators.
func (r *rule) byAdmins() *rule {
	r.needsAdminQuorum = true
	return r
}

// withErrorCodes sets the error codes that the rule can return.
func (r *rule) withErrorCodes(codes ...Code) *rule {
	r.codes = codes
	return r
}

// newKeyPayload is a payload that carries the public key that verifies the signature with RoleNewKey or RoleDevice.
type newKeyPayload interface{ newKey() Key }

func (p *AccountOpen) newKey() Key    { return p.Key }
func (p *AccountRekey) newKey() Key   { return p.Key }
func (p *DeviceRegister) newKey() Key { return p.DeviceKey }

// countersignedPayload is a payload that names the account that must provide the signature with RoleCounterparty.
type countersignedPayload interface{ counterparty() uint64 }

func (p *OwnershipTransfer) counterparty() uint64 { return p.To }

// partnerSignedPayload is a payload that may or must also be signed by a second account, the partner. The partner's
// signature has RoleCounterparty, and the transaction's handler checks the partner's identity.
type partnerSignedPayload interface{ needsPartnerSignature() (may, must bool) }

// senderAndPartnerRoles lists the signature roles of a transaction that both the sender and a partner signed.
var senderAndPartnerRoles = []Role{RoleSender, RoleCounterparty}

// innerSignedPayload is a payload that contains signatures, in addition to the signatures of the transaction.
type innerSignedPayload interface {
	appendInnerChecks(s *State, dst []protocols.SigCheck) []protocols.SigCheck
}

func newRule[P any, PP interface {
	*P
	Payload
}](name string, apply func(*State, PP) Code, roles ...Role) *rule {
	return &rule{
		name:         name,
		sinceVersion: 1,
		newPayload:   func() Payload { return PP(new(P)) },
		roles:        roles,
		apply:        func(s *State, p Payload) Code { return apply(s, p.(PP)) },
	}
}

// tier2RulesVersion is the version of the rules that introduced tier 2.
const tier2RulesVersion = 4

// rules defines all transaction types. It is filled by init to avoid an initialisation cycle.
var rules [256]*rule

func init() {
	self := RoleSender
	add := func(t Type, r *rule) { rules[t] = r }
	add(TypeAccountOpen, newRule("AccountOpen", (*State).accountOpen, self, RoleNewKey).withErrorCodes(ErrRole, ErrKeyInUse, ErrLimit))
	add(TypeTransfer, newRule("Transfer", (*State).transfer, self).withErrorCodes(ErrUnknownRecipient, ErrFunds))
	add(TypeClockTick, newRule("ClockTick", (*State).clockTick).withErrorCodes(ErrClockQuorum, ErrClockNotAhead))
	add(TypeBeaconReveal, newRule("BeaconReveal", (*State).beaconReveal, self).withErrorCodes(ErrRole, ErrBeaconEpoch, ErrBeaconReveal))
	add(TypeParamSet, newRule("ParamSet", (*State).paramSet).withErrorCodes(ErrRole, ErrPastHeight,
		ErrLimit).byAdmins())
	add(TypeAccountRekey, newRule("AccountRekey", (*State).accountRekey, self, RoleNewKey).withErrorCodes(ErrRole, ErrUnknownRecipient, ErrKeyInUse).sinceRules(2))
	add(TypeRekeyObject, newRule("RekeyObject", (*State).objectToRekey, self).withErrorCodes(ErrNoRekey).sinceRules(2))
	add(TypeModelPut, newRule("ModelPut", (*State).modelPut, self).withErrorCodes(ErrRole, ErrModel))
	add(TypeDeviceRegister, newRule("DeviceRegister", (*State).deviceRegister, self, RoleOwner, RoleDevice).
		withErrorCodes(ErrRole, ErrModel, ErrOEMMismatch, ErrDeviceExists))
	add(TypeDeviceCheckIn, newRule("DeviceCheckIn", (*State).deviceCheckIn, self).withErrorCodes(ErrDeviceUnknown, ErrNotOwner, ErrRevoked))
	add(TypeDeviceCheckOut, newRule("DeviceCheckOut", (*State).deviceCheckOut, self).withErrorCodes(ErrDeviceUnknown, ErrNotOwner, ErrBusy))
	add(TypeOwnershipTransfer, newRule("OwnershipTransfer", (*State).ownershipTransfer, self, RoleCounterparty).
		withErrorCodes(ErrDeviceUnknown, ErrStaleLink, ErrNotOwner, ErrRevoked, ErrBusy, ErrFunds, ErrTermsChanged))
	add(TypeDeviceRevoke, newRule("DeviceRevoke", (*State).deviceRevoke, self).withErrorCodes(ErrDeviceUnknown, ErrRole, ErrBusy))
	add(TypeDeviceDescribe, newRule("DeviceDescribe", (*State).deviceDescribe, self).withErrorCodes(ErrDeviceUnknown, ErrNotOwner, ErrRevoked, ErrBusy).sinceRules(2))
	add(TypeGatewaySet, newRule("GatewaySet", (*State).gatewaySet, self).withErrorCodes(ErrDeviceUnknown, ErrNotOwner, ErrRole).sinceRules(rulesV5))
	add(TypeDeviceClaim, newRule("DeviceClaim", (*State).deviceClaim, self, RoleDevice).
		withErrorCodes(ErrModel, ErrOEMMismatch, ErrDeviceExists).sinceRules(rulesV5))
	add(TypeDeviceRekey, newRule("DeviceRekey", (*State).deviceRekey, self, RoleDevice).
		withErrorCodes(ErrDeviceUnknown, ErrNotOwner, ErrRevoked, ErrKeyInUse).sinceRules(rulesV6))
	add(TypeAnchorReadings, newRule("AnchorReadings", (*State).anchorReadings, self).withErrorCodes(ErrRole, ErrSlotReplay))
	add(TypeReadingAppend, newRule("ReadingAppend", (*State).readingAppend, self).withErrorCodes(ErrDeviceUnknown, ErrRole, ErrRevoked, ErrSequence, ErrTimestamp))
	add(TypeAuctionOpen, newRule("AuctionOpen", (*State).auctionOpen, self).
		withErrorCodes(ErrDeviceUnknown, ErrRevoked, ErrNotCheckedIn, ErrAuctionLive, ErrPhase, ErrWindowShort, ErrLateEnd, ErrTerm, ErrReserve, ErrEscrow, ErrFunds, ErrLimit))
	add(TypeAuctionBatchOpen, newRule("AuctionBatchOpen", (*State).auctionBatchOpen, self).withErrorCodes(ErrLimit, ErrPhase, ErrWindowShort, ErrLateEnd))
	add(TypeBidCommit, newRule("BidCommit", (*State).bidCommit, self).withErrorCodes(ErrPhase, ErrSelfBid, ErrDuplicateBid, ErrEscrow, ErrFunds, ErrLimit))
	add(TypeBidReveal, newRule("BidReveal", (*State).bidReveal, self).withErrorCodes(ErrPhase, ErrCommitment, ErrEscrow, ErrReserve))
	add(TypeBidOpen, newRule("BidOpen", (*State).bidOpen, self).withErrorCodes(ErrPhase, ErrSelfBid, ErrReserve, ErrFunds, ErrLimit))
	add(TypeAuctionClose, newRule("AuctionClose", (*State).auctionClose, self).withErrorCodes(ErrPhase))
	add(TypeAwardPay, newRule("AwardPay", (*State).awardPay, self).withErrorCodes(ErrAlreadyAwarded, ErrPhase, ErrNotWinner, ErrPayLate, ErrEscrow, ErrFunds))
	add(TypeKeyDeliver, newRule("KeyDeliver", (*State).keyDeliver, self).withErrorCodes(ErrPhase, ErrNotOwner, ErrKeyLate, ErrSealed))
	add(TypeAwardCancel, newRule("AwardCancel", (*State).awardCancel, self).withErrorCodes(ErrPhase))
	add(TypeTopicPut, newRule("TopicPut", (*State).topicPut, self).withErrorCodes(ErrDeviceUnknown, ErrNotOwner, ErrTopicKind, ErrUnits, ErrLimit))
	add(TypeAccessBuy, newRule("AccessBuy", (*State).accessBuy, self).withErrorCodes(ErrTopicKind, ErrRevoked, ErrTermsChanged, ErrUnits, ErrMaximumTotal, ErrFunds, ErrSealed, ErrOverflow))
	add(TypeServicePost, newRule("ServicePost", (*State).servicePost, self).withErrorCodes(ErrBudget, ErrFunds, ErrLimit, ErrRole))
	add(TypeProviderOffer, newRule("ProviderOffer", (*State).providerOffer, self).withErrorCodes(ErrRole, ErrWindow,
		ErrPrice,
		ErrQoS, ErrDeviceUnknown, ErrNotOwner, ErrRevoked, ErrDistrict, ErrTermsChanged, ErrStake, ErrLimit))
	add(TypeServiceNotice, newRule("ServiceNotice", (*State).serviceNotice, self).
		withErrorCodes(ErrWindow, ErrWrongParty).sinceRules(rulesV6))
	add(TypeVoterEnrol, newRule("VoterEnrol", (*State).voterEnrol, self).
		withErrorCodes(ErrRole, ErrWindow, ErrSeatTaken, ErrVoterStake, ErrLimit).sinceRules(rulesV6))
	add(TypeVoterLeave, newRule("VoterLeave", (*State).voterLeave,
		self).withErrorCodes(ErrNotInPanel).sinceRules(rulesV6))
	add(TypeVerdictAbstain, newRule("VerdictAbstain", (*State).verdictAbstain, self).
		withErrorCodes(ErrWindow, ErrNotInPanel).sinceRules(rulesV6))
	add(TypeVerdictCommit, newRule("VerdictCommit", (*State).verdictCommit, self).withErrorCodes(ErrWindow, ErrNotInPanel, ErrVoterStake))
	add(TypeVerdictReveal, newRule("VerdictReveal", (*State).verdictReveal, self).withErrorCodes(ErrWindow, ErrNotInPanel, ErrSeal))
	add(TypeSampleReport, newRule("SampleReport", (*State).sampleReport, self).withErrorCodes(ErrRole, ErrSampleSize, ErrNotDue, ErrQoS))
	add(TypeAttestedVerdict, newRule("AttestedVerdict", (*State).attestedVerdict, self).
		withErrorCodes(ErrRole, ErrAttestation, ErrMeasurement, ErrCounterReplay, ErrNotDue, ErrQoS))
	add(TypeVerdictFinalize, newRule("VerdictFinalize", (*State).verdictFinalize, self).withErrorCodes(ErrNotDue, ErrWindow))
	add(TypeUptimeReport, newRule("UptimeReport", (*State).uptimeReport, self).withErrorCodes(ErrRole, ErrReportGap, ErrQoS))
	add(TypeStakeDeposit, newRule("StakeDeposit", (*State).stakeDeposit, self).withErrorCodes(ErrFunds))
	add(TypeStakeWithdraw, newRule("StakeWithdraw", (*State).stakeWithdraw, self).withErrorCodes(ErrStakeLocked, ErrLimit))
	add(TypeChannelOpen, newRule("ChannelOpen", (*State).channelOpen, self).withErrorCodes(ErrChannelParams, ErrFunds, ErrLimit))
	add(TypeChannelDeposit, newRule("ChannelDeposit", (*State).channelDeposit, self).withErrorCodes(ErrChannelState, ErrWrongParty, ErrFunds))
	add(TypeChannelClaim, newRule("ChannelClaim", (*State).channelClaim, self).withErrorCodes(ErrChannelState, ErrWrongParty, ErrPromise))
	add(TypeChannelStartSettle, newRule("ChannelStartSettle", (*State).channelStartSettle, self).withErrorCodes(ErrChannelState, ErrWrongParty))
	add(TypeChannelSettle, newRule("ChannelSettle", (*State).channelSettle, self).withErrorCodes(ErrChannelState, ErrTooEarly))
	add(TypeSiteOpen, newRule("SiteOpen", (*State).siteOpen).byAdmins().
		withErrorCodes(ErrRole, ErrPeerTerms, ErrPeerExists, ErrFunds).sinceRules(federationRulesVersion))
	add(TypeRemoteTransfer, newRule("RemoteTransfer", (*State).remoteTransfer, self).
		withErrorCodes(ErrZeroAmount, ErrPeerUnknown, ErrPeerFrozen, ErrPeerBacklog, ErrFunds, ErrLimit).sinceRules(federationRulesVersion))
	add(TypePeerFreeze, newRule("PeerFreeze", (*State).peerFreeze).byAdmins().
		withErrorCodes(ErrRole, ErrPeerUnknown, ErrPeerFrozen).sinceRules(federationRulesVersion))
	add(TypeUnclaimedPay, newRule("UnclaimedPay", (*State).unclaimedPay).byAdmins().
		withErrorCodes(ErrRole, ErrUnknownRecipient, ErrFunds).sinceRules(federationRulesVersion))

	tier2 := func(t Type, r *rule) { add(t, r.sinceRules(tier2RulesVersion)) }
	tier2(TypeFirmwareAnnounce, newRule("FirmwareAnnounce", (*State).firmwareAnnounce, self).withErrorCodes(ErrRole, ErrModel, ErrFirmwareVersion))
	tier2(TypeFirmwareAck, newRule("FirmwareAck", (*State).firmwareAck, self).withErrorCodes(ErrDeviceUnknown, ErrRole, ErrFirmwareHash))
	tier2(TypeFeatureUnlock, newRule("FeatureUnlock", (*State).featureUnlock, self).withErrorCodes(ErrDeviceUnknown, ErrNotOwner, ErrRevoked, ErrFunds))
	tier2(TypeEpcisAnchor, newRule("EpcisAnchor", (*State).epcisAnchor, self).withErrorCodes(ErrDuplicateEvent, ErrCustody, ErrUnknownRecipient, ErrFunds, ErrTermsChanged))
	tier2(TypeShipmentEscrow, newRule("ShipmentEscrow", (*State).shipmentEscrow, self).withErrorCodes(ErrPurchaseOrder, ErrUnknownRecipient, ErrTermsChanged, ErrFunds, ErrLimit))
	tier2(TypeTariffPut, newRule("TariffPut", (*State).tariffPut, self).withErrorCodes(ErrDeviceUnknown, ErrNotOwner))
	tier2(TypeSessionReserve, newRule("SessionReserve", (*State).sessionReserve, self).withErrorCodes(ErrNotCheckedIn, ErrEVSEBusy, ErrTariffChanged, ErrTimestamp, ErrEscrow, ErrFunds, ErrLimit))
	tier2(TypeSessionStart, newRule("SessionStart", (*State).sessionStart, self).withErrorCodes(ErrSessionState, ErrRole))
	tier2(TypeSessionStop, newRule("SessionStop", (*State).sessionStop, self).withErrorCodes(ErrSessionState, ErrRole, ErrMeter))
	tier2(TypeSessionExpire, newRule("SessionExpire", (*State).sessionExpire, self).withErrorCodes(ErrSessionState))
	tier2(TypeSlotOpen, newRule("SlotOpen", (*State).slotOpen, self).withErrorCodes(ErrRole, ErrSlotExists, ErrGate, ErrPriceBand, ErrLimit))
	tier2(TypeEnergyOrder, newRule("EnergyOrder", (*State).energyOrder, self).withErrorCodes(ErrGate, ErrPriceBand, ErrFunds, ErrLimit))
	tier2(TypeSlotClear, newRule("SlotClear", (*State).slotClear, self).withErrorCodes(ErrCleared, ErrGate))
	tier2(TypeMeterDeliver, newRule("MeterDeliver", (*State).meterDeliver, self).withErrorCodes(ErrEnergyMeter))
	tier2(TypeCoverOpen, newRule("CoverOpen", (*State).coverOpen, self).withErrorCodes(ErrDeviceUnknown, ErrRevoked, ErrUnknownRecipient, ErrTermsChanged, ErrFunds, ErrLimit))
	tier2(TypeCoverPay, newRule("CoverPay", (*State).coverPay, self).withErrorCodes(ErrCoverState, ErrWrongParty, ErrRevoked, ErrTermsChanged, ErrUnits, ErrFunds, ErrLimit))
	tier2(TypeCoverClose, newRule("CoverClose", (*State).coverClose, self).withErrorCodes(ErrCoverState, ErrWrongParty))

	for _, t := range []Type{
		TypeAccountOpen, TypeModelPut, TypeDeviceRegister, TypeDeviceClaim, TypeOwnershipTransfer, TypeAnchorReadings,
		TypeAuctionOpen, TypeAuctionBatchOpen, TypeBidCommit, TypeBidOpen, TypeTopicPut, TypeAccessBuy, TypeServicePost,
		TypeProviderOffer, TypeVoterEnrol, TypeChannelOpen, TypeFeatureUnlock, TypeEpcisAnchor, TypeShipmentEscrow,
		TypeSessionReserve, TypeSlotOpen, TypeEnergyOrder, TypeCoverOpen,
	} {
		rules[t].addsRows = true
		rules[t].codes = append(rules[t].codes, ErrShareFull, ErrStateFull)
	}
}

// parseTx decodes op into the scratch transaction, for execution at the given position. The returned payload is scratch
// space too.
func (s *State) parseTx(op []byte, position uint64) (Payload, *rule) {
	if len(op) > MaxTx || !s.tx.decode(op) {
		return nil, nil
	}
	r, version := rules[s.tx.Type], s.rulesVersion()
	if r == nil || r.sinceVersion > version || r.sinceVersion == tier2RulesVersion && s.paramAt(Tier, position) < 2 {
		return nil, nil
	}
	p := s.payloadByType[s.tx.Type]
	if p == nil {
		p = r.newPayload()
		s.payloadByType[s.tx.Type] = p
	}
	c := &s.decoder // a local codec would escape to the heap through the interface
	*c = codec{
		b: s.tx.Payload, beforeV2: version < 2, beforeV5: version < rulesV5, beforeV6: version < rulesV6,
		beforeV7: version < offerQueueVersion,
	}
	p.encodeOrDecode(c)
	if !c.isFullyDecoded() {
		return nil, nil
	}
	return p, r
}

// Apply implements protocols.Application. The result is the u16 result code. Some types append their output: the
// account handle, the id of the auction, topic, service, channel, session or insurance policy, or the codes of a batch.
// An operation built by NewRead returns the answer to its query. A bundle returns OK and the results of its
// transactions.
func (s *State) Apply(op []byte, verify protocols.Verify) []byte {
	return s.ApplyEach(op, verify, func(_, _ []byte) {})
}

// ApplyEach is like [State.Apply], but also calls onResult: after each transaction of a bundle, or once after any other
// operation. onResult may read the state's rows and call LastChanges.
func (s *State) ApplyEach(op []byte, verify protocols.Verify, onResult func(tx, result []byte)) (result []byte) {
	s.startBackgroundHashing()
	s.maintainMeter()
	s.version++
	s.journalStep = firstJournalStep(s.version)
	if c := s.DueCommittee(); c != nil {
		s.installCommittee(c)
	}
	if len(s.config.formerChainIDs) > 0 && s.restoreErr == nil {
		federation.FreezeFormerPeers(federationLedger{s})
	}
	if transactions, ok := s.unbundle(op); ok {
		return s.applyBundle(transactions, verify, onResult)
	}
	switch query, isRead := bytes.CutPrefix(op, []byte(domainRead)); {
	case isRead:
		result = s.read(query)
	case bundle.Is(op) && s.AcceptsBundles():
		result = codeOnlyResults[ErrEncoding]
	default:
		result = s.applyTransaction(op, verify)
	}
	onResult(op, result)
	return result
}

func (s *State) applyTransaction(op []byte, verify protocols.Verify) []byte {
	s.resultBody, s.createdID = s.resultBody[:0], ID{}
	code := s.execute(op, verify)
	if code != OK || len(s.resultBody) == 0 {
		return codeOnlyResults[code]
	}
	out := make([]byte, 2, 2+len(s.resultBody))
	binary.BigEndian.PutUint16(out, uint16(code))
	return append(out, s.resultBody...)
}

func (s *State) execute(op []byte, verify protocols.Verify) Code {
	if s.restoreErr != nil {
		return ErrEncoding
	}
	if s.isRelayed(op) {
		return s.applyRelayed(op, verify)
	}
	p, r := s.parseTx(op, s.Position())
	if r == nil {
		return ErrEncoding
	}
	if code := s.validateEnvelope(p, r, verify); code != OK {
		return code
	}
	if sender := s.tx.Sender; sender != 0 {
		a := s.accounts.mut(sender)
		a.Nonce++
		fee := uint64(s.tx.Fee)
		a.Balance -= fee
		s.creditPot(Fees, fee)
	}
	// The transaction's body (its payload) has its own step in the undo journal, so that the changes of a handler that
	// fails midway can be rolled back.
	s.journalStep++
	// Handlers use s.verify for signatures inside the payload.
	s.verify = verify
	var code Code
	if r.addsRows && s.enforcesBudget() {
		code = s.applyWithinBudget(r, p)
	} else {
		code = r.apply(s, p)
	}
	s.verify = nil
	if code != OK {
		for _, t := range s.tables {
			t.revert(s.journalStep - 1)
		}
		s.createdID = ID{}
	}
	if s.tx.Sender != 0 && s.rulesVersion() >= 2 {
		s.accounts.mut(s.tx.Sender).Last = &Receipt{Tx: s.tx.ID(), Code: code, Made: s.createdID}
	}
	return code
}

// validateEnvelope validates the envelope and returns the code of the first check that fails.
func (s *State) validateEnvelope(p Payload, r *rule, verify protocols.Verify) Code {
	x := &s.tx
	if x.Version != Version {
		return ErrVersion
	}
	if x.Chain != s.config.currentChainID {
		return ErrChain
	}
	tick := x.Type == TypeClockTick
	var sender *Account
	if tick {
		if x.Sender != 0 {
			return ErrUnknownSigner
		}
	} else if sender = s.accounts.get(x.Sender); sender == nil {
		return ErrUnknownSigner
	}
	for i := range x.Signatures {
		g := &x.Signatures[i]
		if g.Role == RoleNewKey || g.Role == RoleDevice {
			if g.Signer != 0 {
				return ErrUnknownSigner
			}
		} else if s.accounts.get(g.Signer) == nil {
			return ErrUnknownSigner
		}
	}
	if !s.hasRequiredSigners(p, r) {
		return ErrCoSignature
	}
	if len(x.Signatures) > 0 {
		msg := x.signedMessage()
		for i := range x.Signatures {
			key, _ := s.signerKey(p, &x.Signatures[i])
			if !verify(protocols.SigCheck{Key: key, Message: msg, Signature: x.Signatures[i].Sig[:], Cofactored: s.usesCofactoredRule()}) {
				return ErrSignature
			}
		}
	}
	var last uint64
	if tick {
		last = s.clock.get(0).Tick
	} else {
		last = sender.Nonce
	}
	if x.Nonce <= last {
		return ErrNonceReplay
	}
	if x.Nonce != last+1 {
		return ErrNonceGap
	}
	if s.Now() >= x.ValidUntil {
		return ErrExpired
	}
	if tick {
		if x.Fee != 0 {
			return ErrFee
		}
	} else if fee := uint64(x.Fee); fee < s.param(MinimumFee) || fee > sender.Balance {
		return ErrFee
	}
	return OK
}

// hasRequiredSigners reports whether the transaction has exactly the signatures that the rule requires. Administrators'
// signatures must not outnumber the administrators. The function does not check that the signers exist.
func (s *State) hasRequiredSigners(p Payload, r *rule) bool {
	x := &s.tx
	if r.needsAdminQuorum {
		own := false
		for i := range x.Signatures {
			g := &x.Signatures[i]
			if g.Role != RoleAdmin || i > 0 && g.Signer == x.Signatures[i-1].Signer {
				return false
			}
			own = own || g.Signer == x.Sender
		}
		return own && len(x.Signatures) >= s.config.adminQuorum && len(x.Signatures) <= s.config.adminCount
	}
	roles := r.roles
	if q, ok := p.(partnerSignedPayload); ok {
		if may, must := q.needsPartnerSignature(); must || may && len(x.Signatures) > 1 {
			roles = senderAndPartnerRoles
		}
	}
	if len(x.Signatures) != len(roles) {
		return false
	}
	for i, role := range roles {
		g := &x.Signatures[i]
		if g.Role != role {
			return false
		}
		switch role {
		case RoleSender:
			if g.Signer != x.Sender {
				return false
			}
		case RoleCounterparty:
			if c, named := p.(countersignedPayload); named && g.Signer != c.counterparty() {
				return false
			}
		}
	}
	return true
}

// signerKey returns the public key with which signature g must be verified.
func (s *State) signerKey(p Payload, g *Signature) (Key, bool) {
	if g.Role == RoleNewKey || g.Role == RoleDevice {
		k, ok := p.(newKeyPayload)
		if !ok {
			return Key{}, false
		}
		return k.newKey(), true
	}
	a := s.accounts.get(g.Signer)
	if a == nil {
		return Key{}, false
	}
	return a.Key, true
}

// signerWithRole returns the account whose signature on the current transaction has the given role, or 0 if there is
// none.
func (s *State) signerWithRole(role Role) uint64 {
	for i := range s.tx.Signatures {
		if s.tx.Signatures[i].Role == role {
			return s.tx.Signatures[i].Signer
		}
	}
	return 0
}

// Checks implements protocols.Application. For a bundle, Checks uses the keys that the accounts have before the bundle
// is executed. If the bundle replaces a key and then uses the new key, Apply requests an additional check.
//
// sharedExecution.checks relies on the exact set of rows that Checks reads.
func (s *State) Checks(dst []protocols.SigCheck, op []byte) []protocols.SigCheck {
	if s.restoreErr != nil {
		return dst
	}
	if transactions, ok := s.unbundle(op); ok {
		for _, tx := range transactions {
			dst = s.Checks(dst, tx)
		}
		return dst
	}
	if s.isRelayed(op) {
		return federation.Checks(dst, federationLedger{s}, op)
	}
	p, r := s.parseTx(op, s.Position()+1)
	if r == nil || s.tx.Version != Version || s.tx.Chain != s.config.currentChainID {
		return dst
	}
	// Apply rejects a transaction with unexpected signatures without verifying them, so Checks skips them too. Otherwise
	// one cheap transaction could cause 255 verifications.
	if !s.hasRequiredSigners(p, r) {
		return dst
	}
	first := len(dst)
	if len(s.tx.Signatures) > 0 {
		msg := s.tx.signedMessage()
		for i := range s.tx.Signatures {
			g := &s.tx.Signatures[i]
			if key, ok := s.signerKey(p, g); ok {
				// Copy the signature, because the returned check outlives the scratch transaction.
				sig := append([]byte(nil), g.Sig[:]...)
				dst = append(dst, protocols.SigCheck{Key: key, Message: msg, Signature: sig})
			}
		}
	}
	if in, ok := p.(innerSignedPayload); ok {
		dst = in.appendInnerChecks(s, dst)
	}
	for i := first; i < len(dst); i++ {
		dst[i].Cofactored = s.usesCofactoredRule()
	}
	return dst
}

// verifyInnerSignature verifies one signature inside a payload.
func (s *State) verifyInnerSignature(key Key, message []byte, sig Sig) bool {
	return s.verify(protocols.SigCheck{Key: key, Message: message, Signature: sig[:], Cofactored: s.usesCofactoredRule()})
}

// batchVerificationVersion is the first version of the rules that verifies Ed25519 signatures by the cofactored rule of
// ZIP-215, which allows batch verification. This version also enables [State.CoalescesBlocks].
const batchVerificationVersion = 5

func (s *State) usesCofactoredRule() bool {
	return s.config.usesCofactoredVerification || s.rulesVersion() >= batchVerificationVersion
}

// CoalescesBlocks reports whether replicas may combine several single-transaction blocks into one certified block. All
// software that supports version 5 of the rules accepts such blocks.
func (s *State) CoalescesBlocks() bool { return s.rulesVersion() >= batchVerificationVersion }

// appendResultAccount appends an account handle to the result of the current transaction.
func (s *State) appendResultAccount(acc uint64) {
	s.resultBody, s.createdID = binary.BigEndian.AppendUint64(s.resultBody, acc), expiryIDOfAccount(acc)
}

func (s *State) appendResultID(id ID) { s.resultBody, s.createdID = append(s.resultBody, id[:]...), id }

func (s *State) appendResultCode(c Code) {
	s.resultBody = binary.BigEndian.AppendUint16(s.resultBody, uint16(c))
}
