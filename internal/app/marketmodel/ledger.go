// SPDX-License-Identifier: Apache-2.0

// Package marketmodel is an independent reference model of the marketplace, used for differential testing: the same
// operations must give the same results and balances. It follows the marketplace specification and shares only data
// formats, not rules, with packages market and federation.
//
// The model favours readability over speed. It has no rollback, so every rule validates everything before it changes
// state. Derived values are not stored: escrows, for example, are sums over objects. The exception is the expiry queue,
// because entries left over from one tick must wait for the next in order.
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

	"github.com/edgebft/edgebft/internal/federation"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/market"
)

// Ledger is the marketplace after some operations.
type Ledger struct {
	rules          uint64 // their version
	chain          uint32
	replicas       []uint64
	seated         bool // a committee holds the clock keys, so validators may rekey their accounts
	f              int
	minimum        bool // 2f+1 replicas: the least of f+1 clocks
	admins, quorum int
	brokers        []broker
	measured       map[market.GenesisMeasurement]bool

	applied uint64 // transactions and reads, including the current one
	now     uint64 // ms
	wall    uint64 // now, plus all outages
	saved   uint64 // time that a lagging validator may have withheld
	tick    uint64
	next    uint64 // account handle
	params  map[market.Param][]setting

	kitty, fees uint64

	accounts map[uint64]*account
	models   map[market.ID]uint64 // their OEM
	devices  map[market.ID]*device
	rekeyed  []*device
	readings map[market.ID][]market.Reading
	sites    map[uint32]uint64 // last slot
	auctions map[market.ID]*auction
	grants   map[holding]span
	topics   map[market.ID]market.Topic
	services map[market.ID]*service
	channels map[market.ID]*channel
	enclaves map[market.Key]uint64

	announced map[market.ID]market.Firmware // last, by model
	sessions  map[market.ID]*session
	slots     map[market.ID]*slot
	parcels   map[market.ID]*parcel
	shipments map[market.ID]*shipment
	covers    map[market.ID]*cover

	peers []*peer // in the order of opening

	queue  map[expiry]bool
	beacon beacon

	// The operation that is being applied.
	tx     *market.Tx
	verify protocols.Verify

	cofactored bool // market.Genesis.Cofactored
	body       []byte
}

type account struct {
	key       market.Key
	roles     uint16
	org       uint32
	balance   uint64
	nonce     uint64
	stake     uint64 // free
	withdrawn []withdrawal
	score     uint32
	rep       uint64
	last      market.Receipt
	first     market.Key
	changed   bool     // the key, if ever
	next      struct { // that a registrar wants it to have
		key market.Key
		at  uint64
	}
}

type withdrawal struct{ amount, until uint64 }

type broker struct{ account, from, until uint64 }

// setting is a value that a parameter has from a position in the order on.
type setting struct{ at, value uint64 }

// holding is the access of a consumer to a device or topic, span its beginning and end.
type (
	holding struct {
		object   market.ID
		consumer uint64
	}
	span struct {
		start, end uint64
		sealed     string
	}
)

const full = 10_000 // basis points, and the best reputation and quality

// param returns the value of a parameter for an operation at a position.
func (l *Ledger) param(p market.Param, position uint64) uint64 {
	value, latest := p.Default(), uint64(0)
	for _, s := range l.params[p] {
		if s.at <= position && s.at >= latest {
			value, latest = s.value, s.at
		}
	}
	return value
}

func (l *Ledger) present(p market.Param) uint64 { return l.param(p, l.applied) }

// retention is when something that ends now is forgotten.
func (l *Ledger) retention() uint64 { return after(l.now, l.present(market.TRetain)) }

// Apply applies an operation and returns its result. known is false for reads, which the model
// does not answer.
func (l *Ledger) Apply(op []byte, verify protocols.Verify) (result []byte, known bool) {
	if transactions, ok := market.DecodeBundle(op); ok && l.rules >= 7 {
		result = binary.BigEndian.AppendUint16(nil, uint16(market.OK))
		for _, tx := range transactions {
			one, _ := l.Apply(tx, verify)
			result = append(binary.AppendUvarint(result, uint64(len(one))), one...)
		}
		return result, true
	}
	l.applied++
	l.freezeFormerPeers()
	if len(op) >= len(read) && string(op[:len(read)]) == read {
		return nil, false
	}
	l.body, l.verify = nil, func(c protocols.SigCheck) bool {
		c.Cofactored = l.cofactored || l.rules >= 5
		return verify(c)
	}
	code := l.run(op)
	result = binary.BigEndian.AppendUint16(nil, uint16(code))
	if code == market.OK {
		result = append(result, l.body...)
	}
	return result, true
}

func (l *Ledger) run(op []byte) market.Code {
	if o, err := federation.Decode(op); err == nil && l.rules >= 7 {
		return l.relayed(o)
	}
	tx, p, err := market.DecodeTx(op)
	if err != nil || l.rules == 1 && newer(p) || !l.fair() && needsVersion5(p) ||
		l.present(market.Tier) < 2 && tier2(p) || l.rules < 7 && needsFederationRules(p) {
		return market.ErrEncoding
	}
	if l.rules < 6 && (serviceNeedsVersion6(p) || needsDeviceKeyRules(p)) {
		return market.ErrEncoding
	}
	if post, ok := p.(*market.ServicePost); ok && post.Device != (market.ID{}) && l.rules < 7 {
		return market.ErrEncoding
	}
	if tick, ok := p.(*market.ClockTick); ok && tick.IdleMS != 0 && l.rules < 6 {
		return market.ErrEncoding
	}
	l.tx = tx
	if code := l.envelope(p); code != market.OK {
		return code
	}
	if tx.Type != market.TypeClockTick {
		a := l.accounts[tx.Sender]
		a.nonce++
		a.balance -= uint64(tx.Fee)
		l.fees += uint64(tx.Fee)
	}
	code := l.execute(p)
	if l.rules > 1 && tx.Type != market.TypeClockTick {
		last := market.Receipt{Tx: hash("BFTMKT/txid/v1", envelopeOf(tx), tx.Payload), Code: code}
		if code == market.OK && tx.Type != market.TypeAuctionBatchOpen { // whose body is a list of codes
			copy(last.Made[16-len(l.body):], l.body)
		}
		l.accounts[tx.Sender].last = last
	}
	return code
}

// newer reports whether a transaction is of version 2 of the rules.
func newer(p market.Payload) bool {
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

// tier2 reports whether a transaction is of tier 2.
func tier2(p market.Payload) bool {
	switch p.(type) {
	case *market.FirmwareAnnounce, *market.FirmwareAck, *market.FeatureUnlock, *market.EpcisAnchor, *market.ShipmentEscrow,
		*market.TariffPut, *market.SessionReserve, *market.SessionStart, *market.SessionStop, *market.SessionExpire,
		*market.SlotOpen, *market.EnergyOrder, *market.SlotClear, *market.MeterDeliver, *market.CoverOpen, *market.CoverPay, *market.CoverClose:
		return true
	}
	return false
}

// envelope makes the checks that all transactions have in common, in their order.
func (l *Ledger) envelope(p market.Payload) market.Code {
	tx := l.tx
	switch {
	case tx.Version != 1:
		return market.ErrVersion
	case tx.Chain != l.chain:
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
	if !l.signed(p) {
		return market.ErrCoSignature
	}
	message := under("BFTMKT/tx/v1", envelopeOf(tx), tx.Payload)
	for i, g := range tx.Signatures {
		if !l.verify(protocols.SigCheck{Key: keys[i], Message: message, Signature: slices.Clone(g.Sig[:])}) {
			return market.ErrSignature
		}
	}
	last := l.tick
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
	case !clock && (uint64(tx.Fee) < l.present(market.MinimumFee) || uint64(tx.Fee) > l.accounts[tx.Sender].balance):
		return market.ErrFee
	}
	return market.OK
}

// signed reports whether a transaction has the signatures that its type asks for, and no others.
func (l *Ledger) signed(p market.Payload) bool {
	type signer struct {
		role market.Role
		who  uint64
	}
	var have []signer
	for _, g := range l.tx.Signatures {
		have = append(have, signer{g.Role, g.Signer})
	}
	sender := signer{market.RoleSender, l.tx.Sender}
	joint := len(have) == 2 && have[0] == sender && have[1].role == market.RoleCounterparty // with any account
	switch x := p.(type) {
	case *market.ClockTick:
		return len(have) == 0
	case *market.ParamSet, *market.SiteOpen, *market.PeerFreeze, *market.UnclaimedPay:
		for i, s := range have {
			if s.role != market.RoleAdmin || slices.Contains(have[:i], s) {
				return false
			}
		}
		return len(have) >= l.quorum && len(have) <= l.admins && slices.Contains(have, signer{market.RoleAdmin, l.tx.Sender})
	case *market.AccountOpen, *market.AccountRekey:
		return slices.Equal(have, []signer{sender, {market.RoleNewKey, 0}})
	case *market.DeviceClaim, *market.DeviceRekey:
		return slices.Equal(have, []signer{sender, {market.RoleDevice, 0}})
	case *market.DeviceRegister: // any account can be the owner
		return len(have) == 3 && slices.Equal(have, []signer{sender, {market.RoleOwner, have[1].who}, {market.RoleDevice, 0}})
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

// signedBy reports whether an account has signed the transaction, in any role.
func (l *Ledger) signedBy(who uint64) bool {
	for _, g := range l.tx.Signatures {
		if g.Signer == who {
			return true
		}
	}
	return false
}

// execute applies a transaction, or returns the code for its refusal.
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
		return l.rekeyObject(p)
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
	panic(fmt.Sprintf("model: %s has no rule", p.Type())) // a new one needs a second opinion
}

func (l *Ledger) sender() *account { return l.accounts[l.tx.Sender] }

// crowded reports whether an account has as many open objects as it may: live auctions that it
// asked for, bids in live auctions, services, offers, channels, remote payments, and what is not settled in tier 2.
func (l *Ledger) crowded(who uint64) bool {
	open := l.pendingPayments(who)
	count := func(yes bool) {
		if yes {
			open++
		}
	}
	for _, a := range ordered(l.auctions) {
		count(a.live() && a.requester == who)
		count(a.live() && a.bids[who] != nil)
	}
	for _, v := range ordered(l.services) {
		count(v.state != market.ServiceEnded && v.client == who)
		count(v.offers[who] != nil)
	}
	for _, c := range ordered(l.channels) {
		count(c.state != market.ChannelClosed && c.payer == who)
	}
	for _, s := range ordered(l.sessions) {
		count(s.live() && s.driver == who)
	}
	for _, s := range ordered(l.slots) {
		count(s.state == market.SlotOpened && s.operator == who)
		count(s.state == market.SlotOpened && s.traders[who] != nil)
	}
	for _, s := range ordered(l.shipments) {
		count(s.state == market.ShipmentLocked && s.buyer == who)
	}
	for _, c := range ordered(l.covers) {
		count(c.live() && c.insurer == who)
	}
	return open >= l.present(market.OpenObjects)
}

// ordered returns the objects of a table by their ids.
func ordered[V any](table map[market.ID]V) []V {
	var out []V
	for _, id := range slices.SortedFunc(maps.Keys(table), compare) {
		out = append(out, table[id])
	}
	return out
}

func compare(a, b market.ID) int {
	return cmp.Or(cmp.Compare(binary.BigEndian.Uint64(a[:]), binary.BigEndian.Uint64(b[:])), cmp.Compare(binary.BigEndian.Uint64(a[8:]), binary.BigEndian.Uint64(b[8:])))
}

// after is a time so much later, or the end of time.
func after(at, ms uint64) uint64 {
	if sum, over := bits.Add64(at, ms, 0); over == 0 {
		return sum
	}
	return math.MaxUint64
}

// share is ⌊v·bps/10⁴⌋ of an amount of money, all of which is less than 2^62.
func share(v, bps uint64) uint64 { return portion(v, bps, full) }

// portion is ⌊v·a/b⌋, where that fits.
func portion(v, a, b uint64) uint64 {
	hi, lo := bits.Mul64(v, a)
	if hi >= b {
		return math.MaxUint64
	}
	q, _ := bits.Div64(hi, lo, b)
	return q
}
