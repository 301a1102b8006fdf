// SPDX-License-Identifier: Apache-2.0

package market

// AuctionOpen opens an auction on a checked-in device. Times are in ms. An English auction ends at CommitUntil, and is
// never extended beyond RevealUntil.
//
// Term is the duration of the auctioned access. A Term of 0 selects the longest term that the owner allows, except
// under version 1 of the rules, where it means no time at all. Since version 5, an auction that is requested by an
// account other than the device's owner uses the owner's term and minimum price. Term is then the shortest term that
// the sender accepts, and Reserve is the highest reserve price that it accepts.
type AuctionOpen struct {
	Device      ID
	Kind        AuctionKind
	Mode        AuctionMode
	Reserve     uint64
	Bond        uint64
	Term        uint64
	CommitUntil uint64
	RevealUntil uint64
	PayMS       uint32
}

// Type implements Payload.
func (*AuctionOpen) Type() Type { return TypeAuctionOpen }

func (p *AuctionOpen) encodeOrDecode(c *codec) {
	c.id(&p.Device)
	enum8(c, &p.Kind, FirstPrice, English)
	enum8(c, &p.Mode, Full, Bond)
	c.u64(&p.Reserve)
	c.u64(&p.Bond)
	c.u64(&p.Term)
	c.u64(&p.CommitUntil)
	c.u64(&p.RevealUntil)
	c.u32(&p.PayMS)
}

// AuctionBatchOpen opens an auction for each listed device. The reserve price is the owner's minimum price for the
// term. A device is skipped if that price exceeds MaxPrice.
type AuctionBatchOpen struct {
	Kind        AuctionKind
	Mode        AuctionMode
	MaxPrice    uint64
	Bond        uint64
	Term        uint64
	CommitUntil uint64
	RevealUntil uint64
	PayMS       uint32
	Devices     []ID // ascending
}

// Type implements Payload.
func (*AuctionBatchOpen) Type() Type { return TypeAuctionBatchOpen }

func (p *AuctionBatchOpen) encodeOrDecode(c *codec) {
	enum8(c, &p.Kind, FirstPrice, English)
	enum8(c, &p.Mode, Full, Bond)
	c.u64(&p.MaxPrice)
	c.u64(&p.Bond)
	c.u64(&p.Term)
	c.u64(&p.CommitUntil)
	c.u64(&p.RevealUntil)
	c.u32(&p.PayMS)
	// The handler checks order and length (code 114). Here, only the payload length bounds the list.
	list(c, &p.Devices, MaxPayload/16, 16, func(c *codec, d *ID) { c.id(d) })
}

// BidCommit makes a sealed bid.
type BidCommit struct {
	Auction    ID
	Commitment Hash
	Lock       uint64
}

// Type implements Payload.
func (*BidCommit) Type() Type { return TypeBidCommit }

func (p *BidCommit) encodeOrDecode(c *codec) {
	c.id(&p.Auction)
	c.hash(&p.Commitment)
	c.u64(&p.Lock)
}

// BidReveal opens a sealed bid.
type BidReveal struct {
	Auction ID
	Amount  uint64
	Salt    Hash
}

// Type implements Payload.
func (*BidReveal) Type() Type { return TypeBidReveal }

func (p *BidReveal) encodeOrDecode(c *codec) {
	c.id(&p.Auction)
	c.u64(&p.Amount)
	c.hash(&p.Salt)
}

// BidOpen bids openly in an English auction.
type BidOpen struct {
	Auction ID
	Amount  uint64
}

// Type implements Payload.
func (*BidOpen) Type() Type { return TypeBidOpen }

func (p *BidOpen) encodeOrDecode(c *codec) {
	c.id(&p.Auction)
	c.u64(&p.Amount)
}

// AuctionClose ends the bidding of an auction whose time is over.
type AuctionClose struct{ Auction ID }

// Type implements Payload.
func (*AuctionClose) Type() Type { return TypeAuctionClose }

func (p *AuctionClose) encodeOrDecode(c *codec) { c.id(&p.Auction) }

// AwardPay pays the sender's bid in a bond-mode auction. The sender must be the current candidate.
type AwardPay struct {
	Auction ID
	Amount  uint64
}

// Type implements Payload.
func (*AwardPay) Type() Type { return TypeAwardPay }

func (p *AwardPay) encodeOrDecode(c *codec) {
	c.id(&p.Auction)
	c.u64(&p.Amount)
}

// KeyDeliver hands the sealed access key to the winner and releases the payment.
type KeyDeliver struct {
	Auction   ID
	SealedKey []byte
	KeyHash   Hash
}

// Type implements Payload.
func (*KeyDeliver) Type() Type { return TypeKeyDeliver }

func (p *KeyDeliver) encodeOrDecode(c *codec) {
	c.id(&p.Auction)
	c.bytes(&p.SealedKey, MaxSealed)
	c.hash(&p.KeyHash)
}

// AwardCancel refunds a winner who got no key in time.
type AwardCancel struct{ Auction ID }

// Type implements Payload.
func (*AwardCancel) Type() Type { return TypeAwardCancel }

func (p *AwardCancel) encodeOrDecode(c *codec) { c.id(&p.Auction) }
