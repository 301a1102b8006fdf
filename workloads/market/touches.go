// SPDX-License-Identifier: Apache-2.0

package market

import (
	"bytes"
	"encoding/binary"

	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/workloads/commute"
)

// Kinds of objects that transactions touch.
const (
	keyspaceLedgerTime uint8 = iota // ledger time
	keyspaceNonce
	keyspaceNewKey
	keyspaceNextAccount // the next account handle
	keyspaceBeacon
	keyspaceParam
	keyspaceModel
	keyspaceDevice
	keyspaceReadings // a device's series of readings
	keyspaceFirmware
	keyspaceSite
	keyspaceAuction
	keyspaceTopic
	keyspaceService
	keyspaceChannel
	keyspaceOrder
	keyspaceConnector
	keyspaceSession
	keyspaceSlot
	keyspaceInsurance
	keyspacePaymentStreams // the payment streams to and from all other ledgers
)

// objectAccess describes an object that a transaction type touches. The fields off and len locate the object's ID in
// the payload.
type objectAccess struct {
	keyspace uint8
	off, len int
	mode     commute.Mode
}

// accessesByType is the commutativity map of the marketplace. It omits balances, including the treasury: debits and
// credits commute as long as the balance suffices. Each bid is a separate object, so the sealed bids of an auction
// commute. Open bids do not, because each is compared with the highest. A transaction that ends an object conflicts
// with all others on that object, and a tick conflicts with all transactions that depend on ledger time.
//
// These conflicts cannot be detected without the state, and are treated as commuting:
//   - withdrawing a device from the market, and the bids in its live auction
//   - a reading, and the insurance policies that it triggers
//   - the end of a session, and the next reservation of its connector
//   - a firmware announcement, and a device's acknowledgement of it
//   - revoking a device, and its reports in a session or as a meter
//   - the sale of a device, and its channels or purchases of its topics
//   - the first slots of two operators in a market
//   - a claim of a device, and a change of its maker's key
//   - a change of a device, and the verdicts of the services to which it is offered
//   - a DeviceRekey, and the device's policies and account
//   - a tick, and a device's ChannelClaim or a ServicePost
//   - an auditor's VerdictAbstain, and the service's offers
//   - a delivered payment, and a change of its recipient's key
//   - two transactions that add rows to a state whose budget is full
var accessesByType = func() (t [256][]objectAccess) {
	now := objectAccess{keyspace: keyspaceLedgerTime, mode: commute.Read}
	object := func(space uint8, length int, mode commute.Mode) objectAccess {
		return objectAccess{keyspace: space, len: length, mode: mode}
	}
	at := func(off int, a objectAccess) objectAccess { a.off = off; return a }
	add := func(a objectAccess, types ...Type) {
		for _, x := range types {
			t[x] = append(t[x], a)
		}
	}
	add(object(keyspaceNewKey, 32, commute.Exclusive), TypeAccountOpen, TypeDeviceRegister, TypeDeviceClaim)
	add(at(8, object(keyspaceNewKey, 32, commute.Exclusive)), TypeAccountRekey)
	add(at(16, object(keyspaceNewKey, 32, commute.Exclusive)), TypeDeviceRekey)
	for _, space := range []uint8{keyspaceDevice, keyspaceReadings, keyspaceFirmware} {
		add(object(space, 16, commute.Exclusive), TypeDeviceRekey)
	}
	add(objectAccess{keyspace: keyspaceNextAccount}, TypeAccountOpen)
	add(objectAccess{keyspace: keyspacePaymentStreams}, TypeSiteOpen, TypeRemoteTransfer, TypePeerFreeze, TypeUnclaimedPay)
	add(objectAccess{keyspace: keyspaceLedgerTime}, TypeClockTick)
	add(objectAccess{keyspace: keyspaceBeacon}, TypeBeaconReveal)
	add(object(keyspaceParam, 2, commute.Exclusive), TypeParamSet)
	add(object(keyspaceModel, 16, commute.Exclusive), TypeModelPut, TypeFirmwareAnnounce)
	add(at(32, object(keyspaceModel, 16, commute.Read)), TypeDeviceRegister, TypeDeviceClaim)
	add(object(keyspaceDevice, 16, commute.Exclusive), TypeDeviceCheckIn, TypeDeviceCheckOut, TypeOwnershipTransfer, TypeDeviceRevoke, TypeDeviceDescribe, TypeAuctionOpen, TypeFeatureUnlock, TypeTariffPut, TypeGatewaySet)
	add(object(keyspaceFirmware, 16, commute.Exclusive), TypeFirmwareAck)
	add(object(keyspaceReadings, 16, commute.Exclusive), TypeReadingAppend, TypeGatewaySet, TypeOwnershipTransfer)
	add(object(keyspaceSite, 4, commute.Exclusive), TypeAnchorReadings)
	add(object(keyspaceAuction, 16, commute.Add), TypeBidCommit, TypeBidReveal)
	add(object(keyspaceAuction, 16, commute.Exclusive), TypeBidOpen, TypeAuctionClose, TypeAwardPay, TypeKeyDeliver, TypeAwardCancel)
	add(object(keyspaceTopic, 16, commute.Add), TypeAccessBuy)
	add(object(keyspaceService, 16, commute.Add), TypeProviderOffer, TypeVerdictCommit, TypeVerdictReveal)
	add(object(keyspaceService, 16, commute.Exclusive), TypeSampleReport, TypeAttestedVerdict, TypeVerdictFinalize, TypeUptimeReport)
	add(object(keyspaceService, 16, commute.Add), TypeVerdictAbstain)
	add(object(keyspaceService, 16, commute.Exclusive), TypeServiceNotice, TypeVoterEnrol, TypeVoterLeave)
	add(at(38, object(keyspaceDevice, 16, commute.Read)), TypeProviderOffer)
	add(now, TypeServiceNotice, TypeVoterEnrol, TypeVoterLeave, TypeVerdictAbstain)
	add(object(keyspaceChannel, 16, commute.Exclusive), TypeChannelDeposit, TypeChannelClaim, TypeChannelStartSettle, TypeChannelSettle)
	add(at(72, object(keyspaceOrder, 16, commute.Exclusive)), TypeEpcisAnchor) // the parcel's id is the field Parent
	add(object(keyspaceOrder, 16, commute.Exclusive), TypeShipmentEscrow)
	add(object(keyspaceConnector, 17, commute.Exclusive), TypeSessionReserve)
	add(object(keyspaceSession, 16, commute.Exclusive), TypeSessionStart, TypeSessionStop, TypeSessionExpire)
	add(object(keyspaceSlot, 12, commute.Add), TypeEnergyOrder, TypeMeterDeliver)
	add(object(keyspaceSlot, 12, commute.Exclusive), TypeSlotOpen, TypeSlotClear)
	add(object(keyspaceDevice, 16, commute.Read), TypeSessionReserve)
	add(object(keyspaceInsurance, 16, commute.Exclusive), TypeCoverPay, TypeCoverClose)
	add(now, TypeDeviceClaim, TypeFirmwareAnnounce, TypeFirmwareAck, TypeEpcisAnchor, TypeMeterDeliver, TypeCoverPay, TypeCoverClose)
	add(now, TypeAccountRekey, TypeRekeyObject, TypeDeviceRegister, TypeOwnershipTransfer, TypeReadingAppend, TypeAuctionOpen, TypeAuctionBatchOpen, TypeBidCommit, TypeBidReveal, TypeBidOpen,
		TypeAuctionClose, TypeAwardPay, TypeKeyDeliver, TypeAwardCancel, TypeAccessBuy, TypeProviderOffer, TypeVerdictCommit, TypeVerdictReveal,
		TypeSampleReport, TypeAttestedVerdict, TypeVerdictFinalize, TypeUptimeReport, TypeStakeWithdraw, TypeChannelStartSettle, TypeChannelSettle,
		TypeShipmentEscrow, TypeSessionReserve, TypeSessionStart, TypeSessionStop, TypeSessionExpire, TypeSlotOpen, TypeEnergyOrder, TypeSlotClear)
	return t
}()

// batchDevicesOffset is the offset of the device list in an AuctionBatchOpen payload.
const batchDevicesOffset = 46

// Touches is a commute.Func for marketplace transactions. It does not read the state, so it also reports conflicts that
// arise only if both transactions succeed.
func Touches(dst []commute.Touch, op []byte) []commute.Touch {
	if transactions, ok := DecodeBundle(op); ok {
		for _, tx := range transactions {
			dst = Touches(dst, tx)
		}
		return dst
	}
	if federation.IsOperation(op) {
		return append(dst, commute.Touch{Key: commute.Key(keyspacePaymentStreams, nil)})
	}
	if len(op) <= EnvelopeSize {
		return dst
	}
	typ, payload := Type(op[5]), op[EnvelopeSize:]
	if typ != TypeClockTick { // transactions of one sender conflict, because nonces are sequential
		dst = append(dst, commute.Touch{Key: commute.Key(keyspaceNonce, op[6:14])})
	}
	for _, a := range accessesByType[typ] {
		if end := a.off + a.len; end <= len(payload) {
			dst = append(dst, commute.Touch{Key: commute.Key(a.keyspace, payload[a.off:end]), Mode: a.mode})
		}
	}
	switch {
	// a registrar changes the key of another account
	case typ == TypeAccountRekey && len(payload) >= 8 && !bytes.Equal(payload[:8], op[6:14]):
		dst = append(dst, commute.Touch{Key: commute.Key(keyspaceNonce, payload[:8])})
	case typ == TypeTopicPut && len(payload) >= 48:
		id := TopicID(binary.BigEndian.Uint32(op[1:]), ID(payload[:16]), Hash(payload[16:48]))
		dst = append(dst, commute.Touch{Key: commute.Key(keyspaceTopic, id[:])})
	case typ == TypeAuctionBatchOpen && len(payload) >= batchDevicesOffset+2:
		list := payload[batchDevicesOffset+2:]
		for n := int(binary.BigEndian.Uint16(payload[batchDevicesOffset:])); n > 0 && len(list) >= 16; n-- {
			dst = append(dst, commute.Touch{Key: commute.Key(keyspaceDevice, list[:16])})
			list = list[16:]
		}
	}
	return dst
}
