// SPDX-License-Identifier: Apache-2.0

package market

import (
	"bytes"
	"encoding/binary"

	"github.com/edgebft/edgebft/internal/app/bundle"
	"github.com/edgebft/edgebft/internal/federation"
	"github.com/edgebft/edgebft/protocols"
)

// rule defines a transaction type: its decoder, its required signatures and its handler.
type rule struct {
	name    string
	since   uint64 // version of the rules that introduced the type
	payload func() Payload
	// roles lists the roles that must each sign once, in ascending order. An administrative rule instead requires m
	// signatures in RoleAdmin, including the sender's.
	roles []Role
	admin bool
	apply func(*State, Payload) Code
	// codes lists the error codes that apply can return, in the order of its checks.
	codes []Code
}

// sinceRules sets the version of the rules that introduced the type.
func (r *rule) sinceRules(version uint64) *rule {
	r.since = version
	return r
}

// byAdmins makes a rule administrative.
func (r *rule) byAdmins() *rule {
	r.admin = true
	return r
}

// rejects sets the error codes that the rule can return.
func (r *rule) rejects(codes ...Code) *rule {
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

// partnered is a payload that an account other than the sender may or must sign, in RoleCounterparty. The handler
// checks that it is the right account.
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

// tier2Rules is the version of the rules that introduced tier 2.
const tier2Rules = 4

// rules defines all transaction types. It is filled by init to avoid an initialisation cycle.
var rules [256]*rule

func init() {
	self := RoleSender
	add := func(t Type, r *rule) { rules[t] = r }
	add(TypeAccountOpen, newRule("AccountOpen", (*State).accountOpen, self, RoleNewKey).rejects(ErrRole, ErrKeyInUse, ErrLimit))
	add(TypeTransfer, newRule("Transfer", (*State).transfer, self).rejects(ErrUnknownRecipient, ErrFunds))
	add(TypeClockTick, newRule("ClockTick", (*State).clockTick).rejects(ErrClockQuorum, ErrClockNotAhead))
	add(TypeBeaconReveal, newRule("BeaconReveal", (*State).beaconReveal, self).rejects(ErrRole, ErrBeaconEpoch, ErrBeaconReveal))
	add(TypeParamSet, newRule("ParamSet", (*State).paramSet).rejects(ErrRole, ErrPastHeight, ErrLimit).byAdmins())
	add(TypeAccountRekey, newRule("AccountRekey", (*State).accountRekey, self, RoleNewKey).rejects(ErrRole, ErrUnknownRecipient, ErrKeyInUse).sinceRules(2))
	add(TypeRekeyObject, newRule("RekeyObject", (*State).rekeyObject, self).rejects(ErrNoRekey).sinceRules(2))
	add(TypeModelPut, newRule("ModelPut", (*State).modelPut, self).rejects(ErrRole, ErrModel))
	add(TypeDeviceRegister, newRule("DeviceRegister", (*State).deviceRegister, self, RoleOwner, RoleDevice).
		rejects(ErrRole, ErrModel, ErrOEMMismatch, ErrDeviceExists))
	add(TypeDeviceCheckIn, newRule("DeviceCheckIn", (*State).deviceCheckIn, self).rejects(ErrDeviceUnknown, ErrNotOwner, ErrRevoked))
	add(TypeDeviceCheckOut, newRule("DeviceCheckOut", (*State).deviceCheckOut, self).rejects(ErrDeviceUnknown, ErrNotOwner, ErrBusy))
	add(TypeOwnershipTransfer, newRule("OwnershipTransfer", (*State).ownershipTransfer, self, RoleCounterparty).
		rejects(ErrDeviceUnknown, ErrStaleLink, ErrNotOwner, ErrRevoked, ErrBusy, ErrFunds, ErrTermsChanged))
	add(TypeDeviceRevoke, newRule("DeviceRevoke", (*State).deviceRevoke, self).rejects(ErrDeviceUnknown, ErrRole, ErrBusy))
	add(TypeDeviceDescribe, newRule("DeviceDescribe", (*State).deviceDescribe, self).rejects(ErrDeviceUnknown, ErrNotOwner, ErrRevoked, ErrBusy).sinceRules(2))
	add(TypeGatewaySet, newRule("GatewaySet", (*State).gatewaySet, self).rejects(ErrDeviceUnknown, ErrNotOwner, ErrRole).sinceRules(fairRules))
	add(TypeDeviceClaim, newRule("DeviceClaim", (*State).deviceClaim, self, RoleDevice).
		rejects(ErrModel, ErrOEMMismatch, ErrDeviceExists).sinceRules(fairRules))
	add(TypeDeviceRekey, newRule("DeviceRekey", (*State).deviceRekey, self, RoleDevice).
		rejects(ErrDeviceUnknown, ErrNotOwner, ErrRevoked, ErrKeyInUse).sinceRules(soundRules))
	add(TypeAnchorReadings, newRule("AnchorReadings", (*State).anchorReadings, self).rejects(ErrRole, ErrSlotReplay))
	add(TypeReadingAppend, newRule("ReadingAppend", (*State).readingAppend, self).rejects(ErrDeviceUnknown, ErrRole, ErrRevoked, ErrSequence, ErrTimestamp))
	add(TypeAuctionOpen, newRule("AuctionOpen", (*State).auctionOpen, self).
		rejects(ErrDeviceUnknown, ErrRevoked, ErrNotCheckedIn, ErrAuctionLive, ErrPhase, ErrWindowShort, ErrLateEnd, ErrTerm, ErrReserve, ErrEscrow, ErrFunds, ErrLimit))
	add(TypeAuctionBatchOpen, newRule("AuctionBatchOpen", (*State).auctionBatchOpen, self).rejects(ErrLimit, ErrPhase, ErrWindowShort, ErrLateEnd))
	add(TypeBidCommit, newRule("BidCommit", (*State).bidCommit, self).rejects(ErrPhase, ErrSelfBid, ErrDuplicateBid, ErrEscrow, ErrFunds, ErrLimit))
	add(TypeBidReveal, newRule("BidReveal", (*State).bidReveal, self).rejects(ErrPhase, ErrCommitment, ErrEscrow, ErrReserve))
	add(TypeBidOpen, newRule("BidOpen", (*State).bidOpen, self).rejects(ErrPhase, ErrSelfBid, ErrReserve, ErrFunds, ErrLimit))
	add(TypeAuctionClose, newRule("AuctionClose", (*State).auctionClose, self).rejects(ErrPhase))
	add(TypeAwardPay, newRule("AwardPay", (*State).awardPay, self).rejects(ErrAlreadyAwarded, ErrPhase, ErrNotWinner, ErrPayLate, ErrEscrow, ErrFunds))
	add(TypeKeyDeliver, newRule("KeyDeliver", (*State).keyDeliver, self).rejects(ErrPhase, ErrNotOwner, ErrKeyLate, ErrSealed))
	add(TypeAwardCancel, newRule("AwardCancel", (*State).awardCancel, self).rejects(ErrPhase))
	add(TypeTopicPut, newRule("TopicPut", (*State).topicPut, self).rejects(ErrDeviceUnknown, ErrNotOwner, ErrTopicKind, ErrUnits, ErrLimit))
	add(TypeAccessBuy, newRule("AccessBuy", (*State).accessBuy, self).rejects(ErrTopicKind, ErrRevoked, ErrTermsChanged, ErrUnits, ErrMaximumTotal, ErrFunds, ErrSealed, ErrOverflow))
	add(TypeServicePost, newRule("ServicePost", (*State).servicePost, self).rejects(ErrBudget, ErrFunds, ErrLimit, ErrRole))
	add(TypeProviderOffer, newRule("ProviderOffer", (*State).providerOffer, self).rejects(ErrRole, ErrWindow, ErrPrice,
		ErrQoS, ErrDeviceUnknown, ErrNotOwner, ErrRevoked, ErrDistrict, ErrTermsChanged, ErrStake, ErrLimit))
	add(TypeServiceNotice, newRule("ServiceNotice", (*State).serviceNotice, self).
		rejects(ErrWindow, ErrWrongParty).sinceRules(soundRules))
	add(TypeVoterEnrol, newRule("VoterEnrol", (*State).voterEnrol, self).
		rejects(ErrRole, ErrWindow, ErrSeatTaken, ErrVoterStake, ErrLimit).sinceRules(soundRules))
	add(TypeVoterLeave, newRule("VoterLeave", (*State).voterLeave, self).rejects(ErrNotInPanel).sinceRules(soundRules))
	add(TypeVerdictAbstain, newRule("VerdictAbstain", (*State).verdictAbstain, self).
		rejects(ErrWindow, ErrNotInPanel).sinceRules(soundRules))
	add(TypeVerdictCommit, newRule("VerdictCommit", (*State).verdictCommit, self).rejects(ErrWindow, ErrNotInPanel, ErrVoterStake))
	add(TypeVerdictReveal, newRule("VerdictReveal", (*State).verdictReveal, self).rejects(ErrWindow, ErrNotInPanel, ErrSeal))
	add(TypeSampleReport, newRule("SampleReport", (*State).sampleReport, self).rejects(ErrRole, ErrSampleSize, ErrNotDue, ErrQoS))
	add(TypeAttestedVerdict, newRule("AttestedVerdict", (*State).attestedVerdict, self).
		rejects(ErrRole, ErrAttestation, ErrMeasurement, ErrCounterReplay, ErrNotDue, ErrQoS))
	add(TypeVerdictFinalize, newRule("VerdictFinalize", (*State).verdictFinalize, self).rejects(ErrNotDue, ErrWindow))
	add(TypeUptimeReport, newRule("UptimeReport", (*State).uptimeReport, self).rejects(ErrRole, ErrReportGap, ErrQoS))
	add(TypeStakeDeposit, newRule("StakeDeposit", (*State).stakeDeposit, self).rejects(ErrFunds))
	add(TypeStakeWithdraw, newRule("StakeWithdraw", (*State).stakeWithdraw, self).rejects(ErrStakeLocked, ErrLimit))
	add(TypeChannelOpen, newRule("ChannelOpen", (*State).channelOpen, self).rejects(ErrChannelParams, ErrFunds, ErrLimit))
	add(TypeChannelDeposit, newRule("ChannelDeposit", (*State).channelDeposit, self).rejects(ErrChannelState, ErrWrongParty, ErrFunds))
	add(TypeChannelClaim, newRule("ChannelClaim", (*State).channelClaim, self).rejects(ErrChannelState, ErrWrongParty, ErrPromise))
	add(TypeChannelStartSettle, newRule("ChannelStartSettle", (*State).channelStartSettle, self).rejects(ErrChannelState, ErrWrongParty))
	add(TypeChannelSettle, newRule("ChannelSettle", (*State).channelSettle, self).rejects(ErrChannelState, ErrTooEarly))
	add(TypeSiteOpen, newRule("SiteOpen", (*State).siteOpen).byAdmins().
		rejects(ErrRole, ErrPeerTerms, ErrPeerExists, ErrFunds).sinceRules(federationRules))
	add(TypeRemoteTransfer, newRule("RemoteTransfer", (*State).remoteTransfer, self).
		rejects(ErrZeroAmount, ErrPeerUnknown, ErrPeerFrozen, ErrPeerBacklog, ErrFunds, ErrLimit).sinceRules(federationRules))
	add(TypePeerFreeze, newRule("PeerFreeze", (*State).peerFreeze).byAdmins().
		rejects(ErrRole, ErrPeerUnknown, ErrPeerFrozen).sinceRules(federationRules))
	add(TypeUnclaimedPay, newRule("UnclaimedPay", (*State).unclaimedPay).byAdmins().
		rejects(ErrRole, ErrUnknownRecipient, ErrFunds).sinceRules(federationRules))

	tier2 := func(t Type, r *rule) { add(t, r.sinceRules(tier2Rules)) }
	tier2(TypeFirmwareAnnounce, newRule("FirmwareAnnounce", (*State).firmwareAnnounce, self).rejects(ErrRole, ErrModel, ErrFirmwareVersion))
	tier2(TypeFirmwareAck, newRule("FirmwareAck", (*State).firmwareAck, self).rejects(ErrDeviceUnknown, ErrRole, ErrFirmwareHash))
	tier2(TypeFeatureUnlock, newRule("FeatureUnlock", (*State).featureUnlock, self).rejects(ErrDeviceUnknown, ErrNotOwner, ErrRevoked, ErrFunds))
	tier2(TypeEpcisAnchor, newRule("EpcisAnchor", (*State).epcisAnchor, self).rejects(ErrDuplicateEvent, ErrCustody, ErrUnknownRecipient, ErrFunds, ErrTermsChanged))
	tier2(TypeShipmentEscrow, newRule("ShipmentEscrow", (*State).shipmentEscrow, self).rejects(ErrPurchaseOrder, ErrUnknownRecipient, ErrTermsChanged, ErrFunds, ErrLimit))
	tier2(TypeTariffPut, newRule("TariffPut", (*State).tariffPut, self).rejects(ErrDeviceUnknown, ErrNotOwner))
	tier2(TypeSessionReserve, newRule("SessionReserve", (*State).sessionReserve, self).rejects(ErrNotCheckedIn, ErrEVSEBusy, ErrTariffChanged, ErrTimestamp, ErrEscrow, ErrFunds, ErrLimit))
	tier2(TypeSessionStart, newRule("SessionStart", (*State).sessionStart, self).rejects(ErrSessionState, ErrRole))
	tier2(TypeSessionStop, newRule("SessionStop", (*State).sessionStop, self).rejects(ErrSessionState, ErrRole, ErrMeter))
	tier2(TypeSessionExpire, newRule("SessionExpire", (*State).sessionExpire, self).rejects(ErrSessionState))
	tier2(TypeSlotOpen, newRule("SlotOpen", (*State).slotOpen, self).rejects(ErrRole, ErrSlotExists, ErrGate, ErrPriceBand, ErrLimit))
	tier2(TypeEnergyOrder, newRule("EnergyOrder", (*State).energyOrder, self).rejects(ErrGate, ErrPriceBand, ErrFunds, ErrLimit))
	tier2(TypeSlotClear, newRule("SlotClear", (*State).slotClear, self).rejects(ErrCleared, ErrGate))
	tier2(TypeMeterDeliver, newRule("MeterDeliver", (*State).meterDeliver, self).rejects(ErrEnergyMeter))
	tier2(TypeCoverOpen, newRule("CoverOpen", (*State).coverOpen, self).rejects(ErrDeviceUnknown, ErrRevoked, ErrUnknownRecipient, ErrTermsChanged, ErrFunds, ErrLimit))
	tier2(TypeCoverPay, newRule("CoverPay", (*State).coverPay, self).rejects(ErrCoverState, ErrWrongParty, ErrRevoked, ErrTermsChanged, ErrUnits, ErrFunds, ErrLimit))
	tier2(TypeCoverClose, newRule("CoverClose", (*State).coverClose, self).rejects(ErrCoverState, ErrWrongParty))
}

// parse decodes op into the scratch transaction, for execution at the given position. The returned payload is scratch
// space too.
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
	c := &s.in // a local codec would escape to the heap through the interface
	*c = codec{
		b: s.tx.Payload, before2: version < 2, before5: version < fairRules, before6: version < soundRules,
		before7: version < queueRules,
	}
	p.fields(c)
	if !c.done() {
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
		result = codeOnlyResults[ErrEncoding]
	default:
		result = s.applyTransaction(op, verify)
	}
	onResult(op, result)
	return result
}

func (s *State) applyTransaction(op []byte, verify protocols.Verify) []byte {
	s.body, s.createdID = s.body[:0], ID{}
	code := s.execute(op, verify)
	if code != OK || len(s.body) == 0 {
		return codeOnlyResults[code]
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
	// The body has its own journal step, so that the changes of a handler that fails midway can be rolled back.
	s.step++
	// Handlers use s.verify for signatures inside the payload.
	s.verify = verify
	code := r.apply(s, p)
	s.verify = nil
	if code != OK {
		for _, t := range s.tables {
			t.revert(s.step - 1)
		}
		s.createdID = ID{}
	}
	if s.tx.Sender != 0 && s.rules() >= 2 {
		s.accounts.mut(s.tx.Sender).Last = &Receipt{Tx: s.tx.ID(), Code: code, Made: s.createdID}
	}
	return code
}

// admit validates the envelope and returns the code of the first check that fails.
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
	if !s.hasRequiredSigners(p, r) {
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

// hasRequiredSigners reports whether the transaction has exactly the signatures that the rule requires. Administrators'
// signatures must not outnumber the administrators. It does not check that the signers exist.
func (s *State) hasRequiredSigners(p Payload, r *rule) bool {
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
	// Apply rejects unexpected signatures without verifying them, so they are skipped here too. Otherwise one cheap
	// transaction could cause 255 verifications.
	if !s.hasRequiredSigners(p, r) {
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

// check verifies one signature inside a payload.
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
	s.body, s.createdID = binary.BigEndian.AppendUint64(s.body, acc), accountID(acc)
}

func (s *State) answerID(id ID) { s.body, s.createdID = append(s.body, id[:]...), id }

func (s *State) answerCode(c Code) { s.body = binary.BigEndian.AppendUint16(s.body, uint16(c)) }
