// SPDX-License-Identifier: Apache-2.0

// Package marketmodel is an independent reference model of the marketplace, used for differential testing: the same
// operations must give the same results and balances. It follows the marketplace specification and shares only data
// formats, not rules, with packages market and federation.
//
// The model favours readability over speed. It has no rollback, so every rule validates everything before it changes
// state; only the state budget restores a copy. Derived values are not stored: escrows, for example, are sums over
// objects. The exception is the expiry queue, because the entries that one tick leaves unprocessed must keep their
// order until the next tick.
//
// [Judge] runs a marketplace and its model side by side.
package marketmodel

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"maps"
	"math"
	"math/bits"
	"slices"

	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/market"
)

// Ledger is the model's state of the marketplace.
type Ledger struct {
	rulesVersion            uint64 // version of the ledger rules
	ownChainID              uint32
	replicaAccounts         []uint64
	hasValidatorCommittee   bool // if set, validators have separate clock keys and may rekey their accounts
	f                       int
	usesMinClockReport      bool // set for 2f+1 replicas: ledger time is the minimum of f+1 clock reports
	adminCount, adminQuorum int
	brokers                 []broker
	enclaveMeasurements     map[market.GenesisMeasurement]bool

	appliedCount       uint64 // transactions and reads, including the current one
	now                uint64 // ledger time in ms
	wallClockMS        uint64 // the validators' time at the last tick
	clocksWereSetBack  bool
	possibleClockLagMS uint64 // how far ledger time may lag after the last tick, because of a slow validator clock
	tickNumber         uint64
	nextAccountNumber  uint64 // number of the next account to be opened
	params             map[market.Param][]paramSetting

	treasury, fees uint64

	accounts        map[uint64]*account
	makerByModel    map[market.ID]uint64 // the maker's account, by device model
	devices         map[market.ID]*device
	rekeyedDevices  []*device
	readings        map[market.ID][]market.Reading
	lastSlotBySite  map[uint32]uint64 // for each site, the slot number of its last AnchorReadings transaction
	auctions        map[market.ID]*auction
	grants          map[grantKey]grant
	topics          map[market.ID]market.Topic
	services        map[market.ID]*service
	channels        map[market.ID]*channel
	enclaveCounters map[market.Key]uint64

	latestFirmware map[market.ID]market.Firmware // latest firmware, by device model
	sessions       map[market.ID]*session
	slots          map[market.ID]*energySlot
	parcels        map[market.ID]*parcel
	shipments      map[market.ID]*shipment
	policies       map[market.ID]*policy

	peers []*peer // in the order of registration

	expiryQueue map[expiry]bool
	beacon      beacon

	budget      budgetStart
	anchorTimes map[anchorKey]uint64 // the anchors of gateways

	// The operation that is being applied.
	tx     *market.Tx
	verify protocols.Verify

	usesCofactoredVerification bool // market.Genesis.Cofactored
	resultBody                 []byte
	usesReservedRoom           bool // an escrow has reserved room for the operation's event
}

type account struct {
	key              market.Key
	roles            uint16
	org              uint32
	balance          uint64
	nonce            uint64
	stake            uint64 // stake that is not locked
	withdrawals      []withdrawal
	credibilityScore uint32
	reputation       uint64
	lastReceipt      market.Receipt
	firstKey         market.Key
	keyChanged       bool     // the key has been changed at least once
	pendingRekey     struct { // pending key change, requested by a registrar
		key market.Key
		at  uint64
	}
}

type withdrawal struct{ amount, unlockAt uint64 }

type broker struct{ account, from, until uint64 }

// paramSetting is a parameter value and the ledger position at which it takes effect.
type paramSetting struct{ effectiveAt, value uint64 }

// grantKey identifies a consumer's access to a device or topic, and grant holds the period of that access.
type (
	grantKey struct {
		object   market.ID
		consumer uint64
	}
	grant struct {
		start, end uint64
		sealedKey  string
	}
)

const fullBps = 10_000 // 100 % in basis points; also the maximum reputation and quality

// paramAt returns the value that a parameter has at a ledger position. A position is a count of applied operations.
func (l *Ledger) paramAt(p market.Param, position uint64) uint64 {
	value, latest := p.Default(), uint64(0)
	for _, s := range l.params[p] {
		if s.effectiveAt <= position && s.effectiveAt >= latest {
			value, latest = s.value, s.effectiveAt
		}
	}
	return value
}

func (l *Ledger) currentParam(p market.Param) uint64 { return l.paramAt(p, l.appliedCount) }

// pruneTime returns the time at which an object that ends now will be pruned.
func (l *Ledger) pruneTime() uint64 { return satAdd(l.now, l.currentParam(market.TRetain)) }

// Apply applies an operation and returns its result. The result "known" is false for reads, which the model does not
// answer.
func (l *Ledger) Apply(op []byte, verify protocols.Verify) (result []byte, known bool) {
	if transactions, ok := market.DecodeBundle(op); ok && l.rulesVersion >= 7 {
		result = binary.BigEndian.AppendUint16(nil, uint16(market.OK))
		for _, tx := range transactions {
			one, _ := l.Apply(tx, verify)
			result = append(binary.AppendUvarint(result, uint64(len(one))), one...)
		}
		return result, true
	}
	l.appliedCount++
	l.freezeFormerPeers()
	if len(op) >= len(readPrefix) && string(op[:len(readPrefix)]) == readPrefix {
		return nil, false
	}
	l.resultBody, l.verify = nil, func(c protocols.SigCheck) bool {
		c.Cofactored = l.usesCofactoredVerification || l.rulesVersion >= 5
		return verify(c)
	}
	code := l.applyOperation(op)
	result = binary.BigEndian.AppendUint16(nil, uint16(code))
	if code == market.OK {
		result = append(result, l.resultBody...)
	}
	return result, true
}

func (l *Ledger) applyOperation(op []byte) market.Code {
	if o, err := federation.Decode(op); err == nil && l.rulesVersion >= 7 {
		return l.applyRelayed(o)
	}
	tx, p, err := market.DecodeTx(op)
	if err != nil || l.rulesVersion == 1 && needsVersion2(p) || !l.hasRulesVersion5() && needsVersion5(p) ||
		l.currentParam(market.Tier) < 2 && isSectorMarketTx(p) || l.rulesVersion < 7 && needsFederationRules(p) {
		return market.ErrEncoding
	}
	if l.rulesVersion < 6 && (serviceNeedsVersion6(p) || needsDeviceKeyRules(p)) {
		return market.ErrEncoding
	}
	if post, ok := p.(*market.ServicePost); ok && post.Device != (market.ID{}) && l.rulesVersion < 7 {
		return market.ErrEncoding
	}
	if tick, ok := p.(*market.ClockTick); ok && tick.IdleMS != 0 && l.rulesVersion < 6 {
		return market.ErrEncoding
	}
	l.tx = tx
	if code := l.checkEnvelope(p); code != market.OK {
		return code
	}
	if tx.Type != market.TypeClockTick {
		a := l.accounts[tx.Sender]
		a.nonce++
		a.balance -= uint64(tx.Fee)
		l.fees += uint64(tx.Fee)
	}
	code := l.executeWithinBudget(p)
	if l.rulesVersion > 1 && tx.Type != market.TypeClockTick {
		last := market.Receipt{Tx: hash("BFTMKT/txid/v1", encodeEnvelope(tx), tx.Payload), Code: code}
		if code == market.OK && tx.Type != market.TypeAuctionBatchOpen { // a batch's result lists codes, not an ID
			copy(last.Made[16-len(l.resultBody):], l.resultBody)
		}
		l.accounts[tx.Sender].lastReceipt = last
	}
	return code
}

// needsVersion2 reports whether a payload has a type or field that was added in version 2 of the rules.
func needsVersion2(p market.Payload) bool {
	switch p := p.(type) {
	case *market.AccountRekey, *market.RekeyObject, *market.DeviceDescribe:
		return true
	case *market.SampleReport:
		return p.DelayMS != 0
	case *market.AttestedVerdict:
		return p.DelayMS != 0
	case *market.UptimeReport:
		return p.DelayMS != 0
	}
	return false
}

// isSectorMarketTx reports whether a transaction belongs to the sector markets (tier 2), such as charging or energy.
func isSectorMarketTx(p market.Payload) bool {
	switch p.(type) {
	case *market.FirmwareAnnounce, *market.FirmwareAck, *market.FeatureUnlock, *market.EpcisAnchor, *market.ShipmentEscrow,
		*market.TariffPut, *market.SessionReserve, *market.SessionStart, *market.SessionStop, *market.SessionExpire,
		*market.SlotOpen, *market.EnergyOrder, *market.SlotClear, *market.MeterDeliver, *market.CoverOpen, *market.CoverPay, *market.CoverClose:
		return true
	}
	return false
}

// checkEnvelope runs the checks that apply to all transactions, in the order that the specification prescribes.
func (l *Ledger) checkEnvelope(p market.Payload) market.Code {
	tx := l.tx
	switch {
	case tx.Version != 1:
		return market.ErrVersion
	case tx.Chain != l.ownChainID:
		return market.ErrChain
	}
	clock := tx.Type == market.TypeClockTick
	if clock != (tx.Sender == 0) || !clock && l.accounts[tx.Sender] == nil {
		return market.ErrUnknownSigner
	}
	keys := make([]market.Key, len(tx.Signatures))
	for i, g := range tx.Signatures {
		fresh := g.Role == market.RoleNewKey || g.Role == market.RoleDevice
		a := l.accounts[g.Signer]
		switch {
		case fresh && g.Signer != 0 || !fresh && a == nil:
			return market.ErrUnknownSigner
		case !fresh:
			keys[i] = a.key
		}
		switch x := p.(type) {
		case *market.AccountOpen:
			if fresh {
				keys[i] = x.Key
			}
		case *market.AccountRekey:
			if fresh {
				keys[i] = x.Key
			}
		case *market.DeviceRekey:
			if fresh {
				keys[i] = x.Key
			}
		case *market.DeviceClaim:
			if fresh {
				keys[i] = x.DeviceKey
			}
		case *market.DeviceRegister:
			if fresh {
				keys[i] = x.DeviceKey
			}
		}
	}
	if !l.hasRequiredSigners(p) {
		return market.ErrCoSignature
	}
	message := encodeFields("BFTMKT/tx/v1", encodeEnvelope(tx), tx.Payload)
	for i, g := range tx.Signatures {
		if !l.verify(protocols.SigCheck{Key: keys[i], Message: message, Signature: slices.Clone(g.Sig[:])}) {
			return market.ErrSignature
		}
	}
	last := l.tickNumber
	if !clock {
		last = l.accounts[tx.Sender].nonce
	}
	switch {
	case tx.Nonce <= last:
		return market.ErrNonceReplay
	case tx.Nonce > last+1:
		return market.ErrNonceGap
	case l.now >= tx.ValidUntil:
		return market.ErrExpired
	case clock && tx.Fee != 0:
		return market.ErrFee
	case !clock && (uint64(tx.Fee) < l.currentParam(market.MinimumFee) || uint64(tx.Fee) > l.accounts[tx.Sender].balance):
		return market.ErrFee
	}
	return market.OK
}

// hasRequiredSigners reports whether a transaction has exactly the signers that its type requires.
func (l *Ledger) hasRequiredSigners(p market.Payload) bool {
	type signer struct {
		role market.Role
		acct uint64
	}
	var have []signer
	for _, g := range l.tx.Signatures {
		have = append(have, signer{g.Role, g.Signer})
	}
	sender := signer{market.RoleSender, l.tx.Sender}
	// The counterparty may be any account.
	joint := len(have) == 2 && have[0] == sender && have[1].role == market.RoleCounterparty
	switch x := p.(type) {
	case *market.ClockTick:
		return len(have) == 0
	case *market.ParamSet, *market.SiteOpen, *market.PeerFreeze, *market.UnclaimedPay:
		for i, s := range have {
			if s.role != market.RoleAdmin || slices.Contains(have[:i], s) {
				return false
			}
		}
		return len(have) >= l.adminQuorum && len(have) <= l.adminCount &&
			slices.Contains(have, signer{market.RoleAdmin, l.tx.Sender})
	case *market.AccountOpen, *market.AccountRekey:
		return slices.Equal(have, []signer{sender, {market.RoleNewKey, 0}})
	case *market.DeviceClaim, *market.DeviceRekey:
		return slices.Equal(have, []signer{sender, {market.RoleDevice, 0}})
	case *market.DeviceRegister: // any account can be the owner
		return len(have) == 3 && slices.Equal(have, []signer{sender, {market.RoleOwner, have[1].acct}, {market.RoleDevice, 0}})
	case *market.OwnershipTransfer:
		return slices.Equal(have, []signer{sender, {market.RoleCounterparty, x.To}})
	case *market.SessionStop:
		if joint {
			return true
		}
	case *market.FeatureUnlock:
		if x.Price > 0 {
			return joint
		}
	}
	return slices.Equal(have, []signer{sender})
}

// signedBy reports whether the current transaction carries the account's signature, regardless of the signer's role.
func (l *Ledger) signedBy(acct uint64) bool {
	for _, g := range l.tx.Signatures {
		if g.Signer == acct {
			return true
		}
	}
	return false
}

// execute applies a transaction and returns OK, or rejects it and returns the error code.
func (l *Ledger) execute(p market.Payload) market.Code {
	switch p := p.(type) {
	case *market.AccountOpen:
		return l.accountOpen(p)
	case *market.Transfer:
		return l.transfer(p)
	case *market.ClockTick:
		return l.clockTick(p)
	case *market.BeaconReveal:
		return l.beaconReveal(p)
	case *market.ParamSet:
		return l.paramSet(p)
	case *market.StakeDeposit:
		return l.stakeDeposit(p)
	case *market.StakeWithdraw:
		return l.stakeWithdraw(p)
	case *market.AccountRekey:
		return l.accountRekey(p)
	case *market.RekeyObject:
		return l.cancelPendingRekey(p)
	case *market.ModelPut:
		return l.modelPut(p)
	case *market.DeviceRegister:
		return l.deviceRegister(p)
	case *market.DeviceCheckIn:
		return l.deviceCheckIn(p)
	case *market.DeviceCheckOut:
		return l.deviceCheckOut(p)
	case *market.OwnershipTransfer:
		return l.ownershipTransfer(p)
	case *market.DeviceRevoke:
		return l.deviceRevoke(p)
	case *market.DeviceDescribe:
		return l.deviceDescribe(p)
	case *market.GatewaySet:
		return l.gatewaySet(p)
	case *market.DeviceClaim:
		return l.deviceClaim(p)
	case *market.DeviceRekey:
		return l.deviceRekey(p)
	case *market.AnchorReadings:
		return l.anchorReadings(p)
	case *market.ReadingAppend:
		return l.readingAppend(p)
	case *market.TopicPut:
		return l.topicPut(p)
	case *market.AccessBuy:
		return l.accessBuy(p)
	case *market.AuctionOpen:
		return l.auctionOpen(p)
	case *market.AuctionBatchOpen:
		return l.auctionBatchOpen(p)
	case *market.BidCommit:
		return l.bidCommit(p)
	case *market.BidReveal:
		return l.bidReveal(p)
	case *market.BidOpen:
		return l.bidOpen(p)
	case *market.AuctionClose:
		return l.auctionClose(p)
	case *market.AwardPay:
		return l.awardPay(p)
	case *market.KeyDeliver:
		return l.keyDeliver(p)
	case *market.AwardCancel:
		return l.awardCancel(p)
	case *market.ServicePost:
		return l.servicePost(p)
	case *market.ProviderOffer:
		return l.providerOffer(p)
	case *market.ServiceNotice:
		return l.serviceNotice(p)
	case *market.VoterEnrol:
		return l.voterEnrol(p)
	case *market.VoterLeave:
		return l.voterLeave(p)
	case *market.VerdictAbstain:
		return l.verdictAbstain(p)
	case *market.VerdictCommit:
		return l.verdictCommit(p)
	case *market.VerdictReveal:
		return l.verdictReveal(p)
	case *market.VerdictFinalize:
		return l.verdictFinalize(p)
	case *market.SampleReport:
		return l.sampleReport(p)
	case *market.AttestedVerdict:
		return l.attestedVerdict(p)
	case *market.UptimeReport:
		return l.uptimeReport(p)
	case *market.ChannelOpen:
		return l.channelOpen(p)
	case *market.ChannelDeposit:
		return l.channelDeposit(p)
	case *market.ChannelClaim:
		return l.channelClaim(p)
	case *market.ChannelStartSettle:
		return l.channelStartSettle(p)
	case *market.ChannelSettle:
		return l.channelSettle(p)
	case *market.FirmwareAnnounce:
		return l.firmwareAnnounce(p)
	case *market.FirmwareAck:
		return l.firmwareAck(p)
	case *market.FeatureUnlock:
		return l.featureUnlock(p)
	case *market.EpcisAnchor:
		return l.epcisAnchor(p)
	case *market.ShipmentEscrow:
		return l.shipmentEscrow(p)
	case *market.TariffPut:
		return l.tariffPut(p)
	case *market.SessionReserve:
		return l.sessionReserve(p)
	case *market.SessionStart:
		return l.sessionStart(p)
	case *market.SessionStop:
		return l.sessionStop(p)
	case *market.SessionExpire:
		return l.sessionExpire(p)
	case *market.SlotOpen:
		return l.slotOpen(p)
	case *market.EnergyOrder:
		return l.energyOrder(p)
	case *market.SlotClear:
		return l.slotClear(p)
	case *market.MeterDeliver:
		return l.meterDeliver(p)
	case *market.CoverOpen:
		return l.coverOpen(p)
	case *market.CoverPay:
		return l.coverPay(p)
	case *market.CoverClose:
		return l.coverClose(p)
	case *market.SiteOpen:
		return l.siteOpen(p)
	case *market.RemoteTransfer:
		return l.remoteTransfer(p)
	case *market.PeerFreeze:
		return l.peerFreeze(p)
	case *market.UnclaimedPay:
		return l.unclaimedPay(p)
	}
	panic(fmt.Sprintf("model: %s has no rule", p.Type())) // every new transaction type must be added to the model
}

func (l *Ledger) sender() *account { return l.accounts[l.tx.Sender] }

// atObjectLimit reports whether an account has reached its limit of open objects. These objects count:
//   - live auctions that the account requested, and its bids in live auctions
//   - its services, offers, channels and remote payments
//   - its unsettled objects in the sector markets (tier 2)
func (l *Ledger) atObjectLimit(acct uint64) bool {
	open := l.pendingPaymentCount(acct)
	count := func(yes bool) {
		if yes {
			open++
		}
	}
	for _, a := range sortedByID(l.auctions) {
		count(a.isLive() && a.requester == acct)
		count(a.isLive() && a.bids[acct] != nil)
	}
	for _, v := range sortedByID(l.services) {
		count(v.state != market.ServiceEnded && v.client == acct)
		count(v.offers[acct] != nil)
	}
	for _, c := range sortedByID(l.channels) {
		count(c.state != market.ChannelClosed && c.payer == acct)
	}
	for _, s := range sortedByID(l.sessions) {
		count(s.isLive() && s.driver == acct)
	}
	for _, s := range sortedByID(l.slots) {
		count(s.state == market.SlotOpened && s.operator == acct)
		count(s.state == market.SlotOpened && s.traders[acct] != nil)
	}
	for _, s := range sortedByID(l.shipments) {
		count(s.state == market.ShipmentLocked && s.buyer == acct)
	}
	for _, c := range sortedByID(l.policies) {
		count(c.isLive() && c.insurer == acct)
	}
	return open >= l.currentParam(market.OpenObjects)
}

// sortedByID returns the objects of a table, sorted by ID.
func sortedByID[V any](table map[market.ID]V) []V {
	var out []V
	for _, id := range slices.SortedFunc(maps.Keys(table), compareIDs) {
		out = append(out, table[id])
	}
	return out
}

func compareIDs(a, b market.ID) int {
	return cmp.Or(cmp.Compare(binary.BigEndian.Uint64(a[:]), binary.BigEndian.Uint64(b[:])), cmp.Compare(binary.BigEndian.Uint64(a[8:]), binary.BigEndian.Uint64(b[8:])))
}

// satAdd returns at+ms, saturating at math.MaxUint64.
func satAdd(at, ms uint64) uint64 {
	if sum, over := bits.Add64(at, ms, 0); over == 0 {
		return sum
	}
	return math.MaxUint64
}

// applyBps returns ⌊v·bps/10⁴⌋ for an amount of money v. The total supply is below 2^62.
func applyBps(v, bps uint64) uint64 { return mulDiv(v, bps, fullBps) }

// mulDiv returns ⌊v·a/b⌋, saturating at math.MaxUint64.
func mulDiv(v, a, b uint64) uint64 {
	hi, lo := bits.Mul64(v, a)
	if hi >= b {
		return math.MaxUint64
	}
	q, _ := bits.Div64(hi, lo, b)
	return q
}
