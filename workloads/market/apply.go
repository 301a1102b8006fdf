// SPDX-License-Identifier: Apache-2.0

package market

import (
	"bytes"
	"encoding/binary"

	"github.com/edgebft/edgebft/internal/app/bundle"
	"github.com/edgebft/edgebft/internal/federation"
	"github.com/edgebft/edgebft/protocols"
)

// rule is one row of the transaction tables: how a type is decoded, who signs it
// besides the envelope's rules, and what it does.
type rule struct {
	name    string
	since   uint64 // version of the rules that brought it
	payload func() Payload
	// roles that must have signed, ascending, each once. An administrative rule
	// instead wants m signatures in RoleAdmin, the sender's among them.
	roles []Role
	admin bool
	apply func(*State, Payload) Code
	// codes with which apply refuses, in the order of its checks.
	codes []Code
}

// of says which version of the rules brought the type.
func (r *rule) of(version uint64) *rule {
	r.since = version
	return r
}

// byAdmins makes a rule administrative.
func (r *rule) byAdmins() *rule {
	r.admin = true
	return r
}

// or names the codes with which a rule refuses.
func (r *rule) or(codes ...Code) *rule {
	r.codes = codes
	return r
}

// newKeyed is a payload that carries the key of RoleNewKey or RoleDevice.
type newKeyed interface{ newKey() Key }

func (p *AccountOpen) newKey() Key    { return p.Key }
func (p *AccountRekey) newKey() Key   { return p.Key }
func (p *DeviceRegister) newKey() Key { return p.DeviceKey }

// countersigned is a payload that names the account of RoleCounterparty.
type countersigned interface{ counterparty() uint64 }

func (p *OwnershipTransfer) counterparty() uint64 { return p.To }

// partnered is a payload that an account beside the sender may or must sign, in RoleCounterparty. Its rule says which account.
type partnered interface{ partner() (may, must bool) }

// withPartner are the roles of a transaction that its partner has signed.
var withPartner = []Role{RoleSender, RoleCounterparty}

// innerSigned is a payload that carries signatures of its own.
type innerSigned interface {
	innerChecks(s *State, dst []protocols.SigCheck) []protocols.SigCheck
}

func newRule[P any, PP interface {
	*P
	Payload
}](name string, apply func(*State, PP) Code, roles ...Role) *rule {
	return &rule{
		name:    name,
		since:   1,
		payload: func() Payload { return PP(new(P)) },
		roles:   roles,
		apply:   func(s *State, p Payload) Code { return apply(s, p.(PP)) },
	}
}

// tier2Rules is the version of the rules that brought tier 2.
const tier2Rules = 4

// rules is the one table that everything about a transaction type follows from.
// It is filled by init, because what it refers to refers back to it.
var rules [256]*rule

func init() {
	self := RoleSender
	add := func(t Type, r *rule) { rules[t] = r }
	add(TypeAccountOpen, newRule("AccountOpen", (*State).accountOpen, self, RoleNewKey).or(ErrRole, ErrKeyInUse, ErrLimit))
	add(TypeTransfer, newRule("Transfer", (*State).transfer, self).or(ErrUnknownRecipient, ErrFunds))
	add(TypeClockTick, newRule("ClockTick", (*State).clockTick).or(ErrClockQuorum, ErrClockNotAhead))
	add(TypeBeaconReveal, newRule("BeaconReveal", (*State).beaconReveal, self).or(ErrRole, ErrBeaconEpoch, ErrBeaconReveal))
	add(TypeParamSet, newRule("ParamSet", (*State).paramSet).or(ErrRole, ErrPastHeight, ErrLimit).byAdmins())
	add(TypeAccountRekey, newRule("AccountRekey", (*State).accountRekey, self, RoleNewKey).or(ErrRole, ErrUnknownRecipient, ErrKeyInUse).of(2))
	add(TypeRekeyObject, newRule("RekeyObject", (*State).rekeyObject, self).or(ErrNoRekey).of(2))
	add(TypeModelPut, newRule("ModelPut", (*State).modelPut, self).or(ErrRole, ErrModel))
	add(TypeDeviceRegister, newRule("DeviceRegister", (*State).deviceRegister, self, RoleOwner, RoleDevice).
		or(ErrRole, ErrModel, ErrOEMMismatch, ErrDeviceExists))
	add(TypeDeviceCheckIn, newRule("DeviceCheckIn", (*State).deviceCheckIn, self).or(ErrDeviceUnknown, ErrNotOwner, ErrRevoked))
	add(TypeDeviceCheckOut, newRule("DeviceCheckOut", (*State).deviceCheckOut, self).or(ErrDeviceUnknown, ErrNotOwner, ErrBusy))
	add(TypeOwnershipTransfer, newRule("OwnershipTransfer", (*State).ownershipTransfer, self, RoleCounterparty).
		or(ErrDeviceUnknown, ErrStaleLink, ErrNotOwner, ErrRevoked, ErrBusy, ErrFunds, ErrTermsChanged))
	add(TypeDeviceRevoke, newRule("DeviceRevoke", (*State).deviceRevoke, self).or(ErrDeviceUnknown, ErrRole, ErrBusy))
	add(TypeDeviceDescribe, newRule("DeviceDescribe", (*State).deviceDescribe, self).or(ErrDeviceUnknown, ErrNotOwner, ErrRevoked, ErrBusy).of(2))
	add(TypeGatewaySet, newRule("GatewaySet", (*State).gatewaySet, self).or(ErrDeviceUnknown, ErrNotOwner, ErrRole).of(fairRules))
	add(TypeDeviceClaim, newRule("DeviceClaim", (*State).deviceClaim, self, RoleDevice).
		or(ErrModel, ErrOEMMismatch, ErrDeviceExists).of(fairRules))
	add(TypeDeviceRekey, newRule("DeviceRekey", (*State).deviceRekey, self, RoleDevice).
		or(ErrDeviceUnknown, ErrNotOwner, ErrRevoked, ErrKeyInUse).of(soundRules))
	add(TypeAnchorReadings, newRule("AnchorReadings", (*State).anchorReadings, self).or(ErrRole, ErrSlotReplay))
	add(TypeReadingAppend, newRule("ReadingAppend", (*State).readingAppend, self).or(ErrDeviceUnknown, ErrRole, ErrRevoked, ErrSequence, ErrTimestamp))
	add(TypeAuctionOpen, newRule("AuctionOpen", (*State).auctionOpen, self).
		or(ErrDeviceUnknown, ErrRevoked, ErrNotCheckedIn, ErrAuctionLive, ErrPhase, ErrWindowShort, ErrLateEnd, ErrTerm, ErrReserve, ErrEscrow, ErrFunds, ErrLimit))
	add(TypeAuctionBatchOpen, newRule("AuctionBatchOpen", (*State).auctionBatchOpen, self).or(ErrLimit, ErrPhase, ErrWindowShort, ErrLateEnd))
	add(TypeBidCommit, newRule("BidCommit", (*State).bidCommit, self).or(ErrPhase, ErrSelfBid, ErrDuplicateBid, ErrEscrow, ErrFunds, ErrLimit))
	add(TypeBidReveal, newRule("BidReveal", (*State).bidReveal, self).or(ErrPhase, ErrCommitment, ErrEscrow, ErrReserve))
	add(TypeBidOpen, newRule("BidOpen", (*State).bidOpen, self).or(ErrPhase, ErrSelfBid, ErrReserve, ErrFunds, ErrLimit))
	add(TypeAuctionClose, newRule("AuctionClose", (*State).auctionClose, self).or(ErrPhase))
	add(TypeAwardPay, newRule("AwardPay", (*State).awardPay, self).or(ErrAlreadyAwarded, ErrPhase, ErrNotWinner, ErrPayLate, ErrEscrow, ErrFunds))
	add(TypeKeyDeliver, newRule("KeyDeliver", (*State).keyDeliver, self).or(ErrPhase, ErrNotOwner, ErrKeyLate, ErrSealed))
	add(TypeAwardCancel, newRule("AwardCancel", (*State).awardCancel, self).or(ErrPhase))
	add(TypeTopicPut, newRule("TopicPut", (*State).topicPut, self).or(ErrDeviceUnknown, ErrNotOwner, ErrTopicKind, ErrUnits, ErrLimit))
	add(TypeAccessBuy, newRule("AccessBuy", (*State).accessBuy, self).or(ErrTopicKind, ErrRevoked, ErrTermsChanged, ErrUnits, ErrMaximumTotal, ErrFunds, ErrSealed, ErrOverflow))
	add(TypeServicePost, newRule("ServicePost", (*State).servicePost, self).or(ErrBudget, ErrFunds, ErrLimit, ErrRole))
	add(TypeProviderOffer, newRule("ProviderOffer", (*State).providerOffer, self).or(ErrRole, ErrWindow, ErrPrice,
		ErrQoS, ErrDeviceUnknown, ErrNotOwner, ErrRevoked, ErrDistrict, ErrTermsChanged, ErrStake, ErrLimit))
	add(TypeServiceNotice, newRule("ServiceNotice", (*State).serviceNotice, self).
		or(ErrWindow, ErrWrongParty).of(soundRules))
	add(TypeVoterEnrol, newRule("VoterEnrol", (*State).voterEnrol, self).
		or(ErrRole, ErrWindow, ErrSeatTaken, ErrVoterStake, ErrLimit).of(soundRules))
	add(TypeVoterLeave, newRule("VoterLeave", (*State).voterLeave, self).or(ErrNotInPanel).of(soundRules))
	add(TypeVerdictAbstain, newRule("VerdictAbstain", (*State).verdictAbstain, self).
		or(ErrWindow, ErrNotInPanel).of(soundRules))
	add(TypeVerdictCommit, newRule("VerdictCommit", (*State).verdictCommit, self).or(ErrWindow, ErrNotInPanel, ErrVoterStake))
	add(TypeVerdictReveal, newRule("VerdictReveal", (*State).verdictReveal, self).or(ErrWindow, ErrNotInPanel, ErrSeal))
	add(TypeSampleReport, newRule("SampleReport", (*State).sampleReport, self).or(ErrRole, ErrSampleSize, ErrNotDue, ErrQoS))
	add(TypeAttestedVerdict, newRule("AttestedVerdict", (*State).attestedVerdict, self).
		or(ErrRole, ErrAttestation, ErrMeasurement, ErrCounterReplay, ErrNotDue, ErrQoS))
	add(TypeVerdictFinalize, newRule("VerdictFinalize", (*State).verdictFinalize, self).or(ErrNotDue, ErrWindow))
	add(TypeUptimeReport, newRule("UptimeReport", (*State).uptimeReport, self).or(ErrRole, ErrReportGap, ErrQoS))
	add(TypeStakeDeposit, newRule("StakeDeposit", (*State).stakeDeposit, self).or(ErrFunds))
	add(TypeStakeWithdraw, newRule("StakeWithdraw", (*State).stakeWithdraw, self).or(ErrStakeLocked, ErrLimit))
	add(TypeChannelOpen, newRule("ChannelOpen", (*State).channelOpen, self).or(ErrChannelParams, ErrFunds, ErrLimit))
	add(TypeChannelDeposit, newRule("ChannelDeposit", (*State).channelDeposit, self).or(ErrChannelState, ErrWrongParty, ErrFunds))
	add(TypeChannelClaim, newRule("ChannelClaim", (*State).channelClaim, self).or(ErrChannelState, ErrWrongParty, ErrPromise))
	add(TypeChannelStartSettle, newRule("ChannelStartSettle", (*State).channelStartSettle, self).or(ErrChannelState, ErrWrongParty))
	add(TypeChannelSettle, newRule("ChannelSettle", (*State).channelSettle, self).or(ErrChannelState, ErrTooEarly))
	add(TypeSiteOpen, newRule("SiteOpen", (*State).siteOpen).byAdmins().
		or(ErrRole, ErrPeerTerms, ErrPeerExists, ErrFunds).of(federationRules))
	add(TypeRemoteTransfer, newRule("RemoteTransfer", (*State).remoteTransfer, self).
		or(ErrZeroAmount, ErrPeerUnknown, ErrPeerFrozen, ErrPeerBacklog, ErrFunds, ErrLimit).of(federationRules))
	add(TypePeerFreeze, newRule("PeerFreeze", (*State).peerFreeze).byAdmins().
		or(ErrRole, ErrPeerUnknown, ErrPeerFrozen).of(federationRules))
	add(TypeUnclaimedPay, newRule("UnclaimedPay", (*State).unclaimedPay).byAdmins().
		or(ErrRole, ErrUnknownRecipient, ErrFunds).of(federationRules))

	tier2 := func(t Type, r *rule) { add(t, r.of(tier2Rules)) }
	tier2(TypeFirmwareAnnounce, newRule("FirmwareAnnounce", (*State).firmwareAnnounce, self).or(ErrRole, ErrModel, ErrFirmwareVersion))
	tier2(TypeFirmwareAck, newRule("FirmwareAck", (*State).firmwareAck, self).or(ErrDeviceUnknown, ErrRole, ErrFirmwareHash))
	tier2(TypeFeatureUnlock, newRule("FeatureUnlock", (*State).featureUnlock, self).or(ErrDeviceUnknown, ErrNotOwner, ErrRevoked, ErrFunds))
	tier2(TypeEpcisAnchor, newRule("EpcisAnchor", (*State).epcisAnchor, self).or(ErrDuplicateEvent, ErrCustody, ErrUnknownRecipient, ErrFunds, ErrTermsChanged))
	tier2(TypeShipmentEscrow, newRule("ShipmentEscrow", (*State).shipmentEscrow, self).or(ErrPurchaseOrder, ErrUnknownRecipient, ErrTermsChanged, ErrFunds, ErrLimit))
	tier2(TypeTariffPut, newRule("TariffPut", (*State).tariffPut, self).or(ErrDeviceUnknown, ErrNotOwner))
	tier2(TypeSessionReserve, newRule("SessionReserve", (*State).sessionReserve, self).or(ErrNotCheckedIn, ErrEVSEBusy, ErrTariffChanged, ErrTimestamp, ErrEscrow, ErrFunds, ErrLimit))
	tier2(TypeSessionStart, newRule("SessionStart", (*State).sessionStart, self).or(ErrSessionState, ErrRole))
	tier2(TypeSessionStop, newRule("SessionStop", (*State).sessionStop, self).or(ErrSessionState, ErrRole, ErrMeter))
	tier2(TypeSessionExpire, newRule("SessionExpire", (*State).sessionExpire, self).or(ErrSessionState))
	tier2(TypeSlotOpen, newRule("SlotOpen", (*State).slotOpen, self).or(ErrRole, ErrSlotExists, ErrGate, ErrPriceBand, ErrLimit))
	tier2(TypeEnergyOrder, newRule("EnergyOrder", (*State).energyOrder, self).or(ErrGate, ErrPriceBand, ErrFunds, ErrLimit))
	tier2(TypeSlotClear, newRule("SlotClear", (*State).slotClear, self).or(ErrCleared, ErrGate))
	tier2(TypeMeterDeliver, newRule("MeterDeliver", (*State).meterDeliver, self).or(ErrEnergyMeter))
	tier2(TypeCoverOpen, newRule("CoverOpen", (*State).coverOpen, self).or(ErrDeviceUnknown, ErrRevoked, ErrUnknownRecipient, ErrTermsChanged, ErrFunds, ErrLimit))
	tier2(TypeCoverPay, newRule("CoverPay", (*State).coverPay, self).or(ErrCoverState, ErrWrongParty, ErrRevoked, ErrTermsChanged, ErrUnits, ErrFunds, ErrLimit))
	tier2(TypeCoverClose, newRule("CoverClose", (*State).coverClose, self).or(ErrCoverState, ErrWrongParty))
}

// parse decodes op, for a position in the order, into the scratch transaction. The payload returned is scratch
// as well.
func (s *State) parse(op []byte, position uint64) (Payload, *rule) {
	if len(op) > MaxTx || !s.tx.decode(op) {
		return nil, nil
	}
	r, version := rules[s.tx.Type], s.rules()
	if r == nil || r.since > version || r.since == tier2Rules && s.paramAt(Tier, position) < 2 {
		return nil, nil
	}
	p := s.scratch[s.tx.Type]
	if p == nil {
		p = r.payload()
		s.scratch[s.tx.Type] = p
	}
	c := &s.in // one of its own would escape through the interface
	*c = codec{
		b: s.tx.Payload, first: version < 2, legacy: version < fairRules, before6: version < soundRules,
		before7: version < queueRules,
	}
	p.fields(c)
	if !c.done() {
		return nil, nil
	}
	return p, r
}

// Apply implements protocols.Application. The result is the u16 result code,
// followed, for some types, by what came of it: the account handle, the id of the
// auction, topic, service, channel, session or cover, the list of codes of a batch. An operation made by
// NewRead results in the answer to its query. A bundle results in OK and the results of its transactions.
func (s *State) Apply(op []byte, verify protocols.Verify) []byte {
	return s.ApplyEach(op, verify, func(_, _ []byte) {})
}

// ApplyEach is Apply. It also calls onResult after each transaction of a bundle, or once after any other operation.
// onResult may read the state's rows and call LastChanges.
func (s *State) ApplyEach(op []byte, verify protocols.Verify, onResult func(tx, result []byte)) (result []byte) {
	s.hashAhead()
	s.version++
	s.step = firstStep(s.version)
	if c := s.DueCommittee(); c != nil {
		s.reseat(c)
	}
	if len(s.config.former) > 0 && s.broken == nil {
		federation.FreezeFormerPeers(federated{s})
	}
	if transactions, ok := s.unbundle(op); ok {
		return s.applyBundle(transactions, verify, onResult)
	}
	switch query, isRead := bytes.CutPrefix(op, []byte(domainRead)); {
	case isRead:
		result = s.read(query)
	case bundle.Is(op) && s.AcceptsBundles():
		result = plain[ErrEncoding]
	default:
		result = s.applyTransaction(op, verify)
	}
	onResult(op, result)
	return result
}

func (s *State) applyTransaction(op []byte, verify protocols.Verify) []byte {
	s.body, s.made = s.body[:0], ID{}
	code := s.execute(op, verify)
	if code != OK || len(s.body) == 0 {
		return plain[code]
	}
	out := make([]byte, 2, 2+len(s.body))
	binary.BigEndian.PutUint16(out, uint16(code))
	return append(out, s.body...)
}

func (s *State) execute(op []byte, verify protocols.Verify) Code {
	if s.broken != nil {
		return ErrEncoding
	}
	if s.isRelayed(op) {
		return s.applyRelayed(op, verify)
	}
	p, r := s.parse(op, s.Position())
	if r == nil {
		return ErrEncoding
	}
	if code := s.admit(p, r, verify); code != OK {
		return code
	}
	if sender := s.tx.Sender; sender != 0 {
		a := s.accounts.mut(sender)
		a.Nonce++
		fee := uint64(s.tx.Fee)
		a.Balance -= fee
		s.pay(Fees, fee)
	}
	// The body has a step of its own: a rule that fails in the middle leaves
	// nothing behind.
	s.step++
	// Rules that check inner signatures do so through this.
	s.verify = verify
	code := r.apply(s, p)
	s.verify = nil
	if code != OK {
		for _, t := range s.tables {
			t.revert(s.step - 1)
		}
		s.made = ID{}
	}
	if s.tx.Sender != 0 && s.rules() >= 2 {
		s.accounts.mut(s.tx.Sender).Last = &Receipt{Tx: s.tx.ID(), Code: code, Made: s.made}
	}
	return code
}

// admit makes the checks of the envelope, in their order.
func (s *State) admit(p Payload, r *rule, verify protocols.Verify) Code {
	x := &s.tx
	if x.Version != Version {
		return ErrVersion
	}
	if x.Chain != s.config.chain {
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
	if !s.complete(p, r) {
		return ErrCoSignature
	}
	if len(x.Signatures) > 0 {
		msg := x.signedMessage()
		for i := range x.Signatures {
			key, _ := s.signerKey(p, &x.Signatures[i])
			if !verify(protocols.SigCheck{Key: key, Message: msg, Signature: x.Signatures[i].Sig[:], Cofactored: s.cofactored()}) {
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

// complete reports whether exactly the signatures are there that the rule asks
// for, and of administrators not more than there are. Whether signers exist is
// another question.
func (s *State) complete(p Payload, r *rule) bool {
	x := &s.tx
	if r.admin {
		own := false
		for i := range x.Signatures {
			g := &x.Signatures[i]
			if g.Role != RoleAdmin || i > 0 && g.Signer == x.Signatures[i-1].Signer {
				return false
			}
			own = own || g.Signer == x.Sender
		}
		return own && len(x.Signatures) >= s.config.adminsMin && len(x.Signatures) <= s.config.admins
	}
	roles := r.roles
	if q, ok := p.(partnered); ok {
		if may, must := q.partner(); must || may && len(x.Signatures) > 1 {
			roles = withPartner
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
			if c, named := p.(countersigned); named && g.Signer != c.counterparty() {
				return false
			}
		}
	}
	return true
}

// signerKey is the key that a signature must verify under.
func (s *State) signerKey(p Payload, g *Signature) (Key, bool) {
	if g.Role == RoleNewKey || g.Role == RoleDevice {
		k, ok := p.(newKeyed)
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

// signerIn returns the account that signed in a role.
func (s *State) signerIn(role Role) uint64 {
	for i := range s.tx.Signatures {
		if s.tx.Signatures[i].Role == role {
			return s.tx.Signatures[i].Signer
		}
	}
	return 0
}

// Checks implements protocols.Application. sharedExecution.checks depends on which rows it reads.
//
// It uses the keys from before a bundle. If the bundle replaces a key and then uses it, Apply asks for another check.
func (s *State) Checks(dst []protocols.SigCheck, op []byte) []protocols.SigCheck {
	if s.broken != nil {
		return dst
	}
	if transactions, ok := s.unbundle(op); ok {
		for _, tx := range transactions {
			dst = s.Checks(dst, tx)
		}
		return dst
	}
	if s.isRelayed(op) {
		return federation.Checks(dst, federated{s}, op)
	}
	p, r := s.parse(op, s.Position()+1)
	if r == nil || s.tx.Version != Version || s.tx.Chain != s.config.chain {
		return dst
	}
	// Signatures that nobody asked for are refused unseen, so they are not worth a check
	// either: otherwise 255 of them would ride on one cheap transaction.
	if !s.complete(p, r) {
		return dst
	}
	first := len(dst)
	if len(s.tx.Signatures) > 0 {
		msg := s.tx.signedMessage()
		for i := range s.tx.Signatures {
			g := &s.tx.Signatures[i]
			if key, ok := s.signerKey(p, g); ok {
				// The scratch transaction is reused; the check is not.
				sig := append([]byte(nil), g.Sig[:]...)
				dst = append(dst, protocols.SigCheck{Key: key, Message: msg, Signature: sig})
			}
		}
	}
	if in, ok := p.(innerSigned); ok {
		dst = in.innerChecks(s, dst)
	}
	for i := first; i < len(dst); i++ {
		dst[i].Cofactored = s.cofactored()
	}
	return dst
}

// check asks for one signature inside a payload.
func (s *State) check(key Key, message []byte, sig Sig) bool {
	return s.verify(protocols.SigCheck{Key: key, Message: message, Signature: sig[:], Cofactored: s.cofactored()})
}

// batchRules is the first version of the rules that verifies signatures by ZIP-215 and coalesces blocks.
const batchRules = 5

func (s *State) cofactored() bool { return s.config.cofactored || s.rules() >= batchRules }

// CoalescesBlocks reports whether replicas may certify a batch of transactions at once where a block would otherwise be a
// single transaction. Every reader that knows version 5 of the rules accepts such blocks.
func (s *State) CoalescesBlocks() bool { return s.rules() >= batchRules }

// answer appends a handle to the result, answerID an id, answerCode one of several codes.
func (s *State) answer(acc uint64) {
	s.body, s.made = binary.BigEndian.AppendUint64(s.body, acc), accountID(acc)
}

func (s *State) answerID(id ID) { s.body, s.made = append(s.body, id[:]...), id }

func (s *State) answerCode(c Code) { s.body = binary.BigEndian.AppendUint16(s.body, uint16(c)) }
