// SPDX-License-Identifier: Apache-2.0

package market

import (
	"crypto/sha256"
	"encoding/binary"
)

// Domain separation strings, in ASCII without a terminator. Each is the prefix of a hashed or signed message.
const (
	domainTx      = "BFTMKT/tx/v1"
	domainTxID    = "BFTMKT/txid/v1"
	domainBid     = "BFTMKT/bid/v1"
	domainTie     = "BFTMKT/tie/v1"
	domainChannel = "BFTMKT/chan/v1"
	domainPromise = "BFTMKT/promise/v1"
	domainSample  = "BFTMKT/sample/v1"
	domainSeal    = "BFTMKT/seal/v1"
	domainAuction = "BFTMKT/auction/v1"
	domainTopic   = "BFTMKT/topic/v1"
	domainService = "BFTMKT/service/v1"
	domainPanel   = "BFTMKT/panel/v1"
	domainClock   = "BFTMKT/clock/v1"
	domainBeacon  = "BFTMKT/beacon/v1"
	domainLink    = "BFTMKT/link/v1"
	domainDevice  = "BFTMKT/device/v1"
	domainTEE     = "BFTMKT/tee/v1"
	domainBroker  = "BFTMKT/broker/v1"
	domainSession = "BFTMKT/session/v1"
	domainCover   = "BFTMKT/cover/v1"
	domainEvent   = "BFTMKT/event/v1"
	// domainReading is the domain of the hash chain of a device's readings.
	domainReading = "BFTMKT/reading/v1"
)

// preimage builds a message to hash or sign, starting with a domain string.
type preimage []byte

func newPreimage(domain string) preimage   { return append(make(preimage, 0, 192), domain...) }
func (p preimage) u8(v uint8) preimage     { return append(p, v) }
func (p preimage) u16(v uint16) preimage   { return binary.BigEndian.AppendUint16(p, v) }
func (p preimage) u32(v uint32) preimage   { return binary.BigEndian.AppendUint32(p, v) }
func (p preimage) u64(v uint64) preimage   { return binary.BigEndian.AppendUint64(p, v) }
func (p preimage) bytes(v []byte) preimage { return append(p, v...) }
func (p preimage) hash() Hash              { return sha256.Sum256(p) }
func (p preimage) id() ID {
	h := p.hash()
	return ID(h[:16])
}

// BidCommitment returns the commitment that BidCommit carries and BidReveal opens.
func BidCommitment(chain uint32, auction ID, bidder, amount uint64, salt Hash) Hash {
	return newPreimage(domainBid).u32(chain).bytes(auction[:]).u64(bidder).u64(amount).bytes(salt[:]).hash()
}

// TieHash ranks equal bids: the smaller hash ranks first.
func TieHash(auction ID, bidder uint64) Hash {
	return newPreimage(domainTie).bytes(auction[:]).u64(bidder).hash()
}

// ChannelID returns the id of the channel opened by the payer's transaction with this nonce.
func ChannelID(chain uint32, payer, payee, nonce uint64) ID {
	return newPreimage(domainChannel).u32(chain).u64(payer).u64(payee).u64(nonce).id()
}

// PromiseMessage returns the message that a channel's payer signs to promise a cumulative amount cum.
func PromiseMessage(chain uint32, channel ID, cum uint64) []byte {
	return newPreimage(domainPromise).u32(chain).bytes(channel[:]).u64(cum)
}

// VoteSeal returns the hash commitment to a vote. A VerdictCommit carries this commitment.
func VoteSeal(service ID, epoch uint32, voter uint64, verdict Verdict, qBucket uint16, evidence, salt Hash) Hash {
	return newPreimage(domainSeal).bytes(service[:]).u32(epoch).u64(voter).u8(uint8(verdict)).u16(qBucket).
		bytes(evidence[:]).bytes(salt[:]).hash()
}

// AuctionID returns the id of the auction that is opened on a device by the sender's transaction with this nonce.
func AuctionID(chain uint32, device ID, sender, nonce uint64) ID {
	return newPreimage(domainAuction).u32(chain).bytes(device[:]).u64(sender).u64(nonce).id()
}

// TopicID returns the id of a device's topic.
func TopicID(chain uint32, device ID, topic Hash) ID {
	return newPreimage(domainTopic).u32(chain).bytes(device[:]).bytes(topic[:]).id()
}

// ServiceID returns the id of the service posted by the sender's transaction with this nonce.
func ServiceID(chain uint32, sender, nonce uint64) ID {
	return newPreimage(domainService).u32(chain).u64(sender).u64(nonce).id()
}

// SessionID returns the id of the charging session reserved by the sender's transaction with this nonce.
func SessionID(chain uint32, sender, nonce uint64) ID {
	return newPreimage(domainSession).u32(chain).u64(sender).u64(nonce).id()
}

// CoverID returns the id of the insurance policy opened by the sender's transaction with this nonce.
func CoverID(chain uint32, sender, nonce uint64) ID {
	return newPreimage(domainCover).u32(chain).u64(sender).u64(nonce).id()
}

// NextEvent returns the head of a parcel's hash chain after appending event e. For the first event, prev is zero.
func NextEvent(prev Hash, parcel ID, e *ParcelEvent) Hash {
	return newPreimage(domainEvent).bytes(parcel[:]).bytes(prev[:]).u64(e.Party).u16(uint16(e.BizStep)).u16(e.Disposition).
		bytes(e.EventHash[:]).u64(e.ReadPoint).u64(e.EventTime).u64(e.Time).hash()
}

// DeviceID returns the first 16 bytes of the hash of a device's public key, without a domain string.
func DeviceID(key Key) ID {
	h := sha256.Sum256(key[:])
	return ID(h[:16])
}

// ClockMessage returns the message that a replica signs to report its clock for tick k.
func ClockMessage(chain uint32, k, ts uint64) []byte {
	return newPreimage(domainClock).u32(chain).u64(k).u64(ts)
}

// BeaconCommitment binds a replica to the value it reveals in an epoch.
func BeaconCommitment(chain, epoch uint32, replica uint16, reveal Hash) Hash {
	return newPreimage(domainBeacon).u32(chain).u32(epoch).u16(replica).bytes(reveal[:]).hash()
}

// LinkGenesis returns the initial hash of a device's chain of ownership transfers.
func LinkGenesis(chain uint32, device ID, oem uint64) Hash {
	return newPreimage(domainLink).u32(chain).bytes(device[:]).u64(oem).hash()
}

// NextLink returns the head of a device's ownership hash chain after appending one transfer.
func NextLink(prev Hash, from, to, time uint64) Hash {
	return make(preimage, 0, 64).bytes(prev[:]).u64(from).u64(to).u64(time).hash()
}

// EnclaveMessage returns the message that an enclave signs about an epoch of a service.
func EnclaveMessage(service ID, epoch uint32, counter uint64, verdict Verdict, qBucket uint16, measurement Hash) []byte {
	return newPreimage(domainTEE).bytes(service[:]).u32(epoch).u64(counter).u8(uint8(verdict)).u16(qBucket).bytes(measurement[:])
}

// BrokerMessage returns the message that a TEE broker signs to vouch for an enclave key.
func BrokerMessage(reporter uint64, service ID, enclave Key) []byte {
	return newPreimage(domainBroker).u64(reporter).bytes(service[:]).bytes(enclave[:])
}
