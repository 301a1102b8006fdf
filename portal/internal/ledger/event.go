// SPDX-License-Identifier: Apache-2.0

package ledger

import (
	"github.com/edgebft/edgebft/workloads/market"
)

// Types of events, in the past tense.
const (
	AccountOpened    = "accountOpened"
	Transferred      = "transferred"
	DeviceRegistered = "deviceRegistered"
	DeviceDescribed  = "deviceDescribed"
	DeviceCheckedIn  = "deviceCheckedIn"
	DeviceCheckedOut = "deviceCheckedOut"
	DeviceSold       = "deviceSold"
	DeviceRevoked    = "deviceRevoked"
	DeviceRekeyed    = "deviceRekeyed"
	GatewaySet       = "gatewaySet" // Counterparty is the gateway, or 0 if the appointment ended
	ReadingAppended  = "readingAppended"
	AuctionOpened    = "auctionOpened"
	AuctionRevealing = "auctionRevealing"
	PaymentDue       = "paymentDue"
	AuctionAwarded   = "auctionAwarded"
	KeyDelivered     = "keyDelivered"
	KeyWithheld      = "keyWithheld" // the winner was refunded, and the owner lost reputation
	AuctionCancelled = "auctionCancelled"
	AuctionFailed    = "auctionFailed"
	BidPlaced        = "bidPlaced"
	BidTopped        = "bidTopped" // the bidder was outbid in an English auction
	BidRevealed      = "bidRevealed"
	BidWon           = "bidWon"
	BidLost          = "bidLost"
	BidForfeited     = "bidForfeited"
	TopicOffered     = "topicOffered"
	TopicSuspended   = "topicSuspended" // by its owner, or by the sale of its device
	AccessBought     = "accessBought"
	AccessGranted    = "accessGranted"
	AccessEnded      = "accessEnded"
	ServicePosted    = "servicePosted"
	ServiceEnded     = "serviceEnded"
	ProviderSelected = "providerSelected"
	OfferMade        = "offerMade"
	OfferWithdrawn   = "offerWithdrawn"
	VerdictGiven     = "verdictGiven"
	ChannelOpened    = "channelOpened"
	ChannelSettling  = "channelSettling"
	ChannelClosed    = "channelClosed"
)

// Place is the position of an event: the height of the operation that caused it, and its zero-based index among that
// operation's events.
type Place struct {
	Applied uint64
	Index   int
}

// Compare orders places.
func (p Place) Compare(q Place) int {
	switch {
	case p.Applied != q.Applied && p.Applied < q.Applied, p.Applied == q.Applied && p.Index < q.Index:
		return -1
	case p == q:
		return 0
	}
	return 1
}

// Event describes a change in the ledger. Fields that do not apply to its type are zero.
type Event struct {
	Place
	Type string
	// Time is the ledger time in ms.
	Time uint64
	// Account is the primary party: the sender, owner, bidder, buyer or provider. Counterparty is the other party. Third
	// is a further party, such as the buyer who waits for a parcel or the consignee of a shipment.
	Account, Counterparty, Third uint64
	Device                       market.ID
	// Object is the auction, topic, service, channel, session, slot, parcel, insurance policy or model.
	Object market.ID
	Amount uint64
	// Until is the deadline or the end time that the event announces, in ms of ledger time.
	Until uint64
	// Epoch is an epoch of a service, and Verdict is the verdict on that epoch.
	Epoch   uint32
	Verdict market.Verdict
	// OfferEnd is the cause of an OfferWithdrawn event. Slashed is the stake that a provider has lost. In an event about
	// a verdict, Slashed is the loss from that verdict. In an event about an offer, Slashed is the offer's total loss.
	OfferEnd OfferEnd
	Slashed  uint64
	// Side and Wh describe traded energy. Temp is in tenths of °C. Number is a connector, version, feature or count.
	Side   market.Side
	Temp   int32
	Wh     int64
	Number uint64
	// Chain is another ledger of the federation, and Reason is Payment.Reason.
	Chain  uint32
	Reason string
}

// Concerns reports whether an account is a party to an event.
func (e *Event) Concerns(account uint64) bool {
	return e.Account == account || e.Counterparty == account || e.Third == account
}

// eventRecorder collects the events of one operation. A nil recorder discards them, for use while existing rows are
// being indexed.
type eventRecorder struct {
	height     uint64
	time       uint64
	nextIndex  int
	paidAmount uint64 // the amount that the current transaction paid for access or a feature
	feed       *eventFeed
	incomes    *incomes
}

// add records an event. For a cleared energy slot, it also records the results of the slot's orders (fills), which come
// directly after the event in the feed.
func (h *eventRecorder) add(e Event, fills ...orderFill) {
	if h == nil {
		return
	}
	e.Place, e.Time = Place{h.height, h.nextIndex}, h.time
	x := feedEntry{e, fills}
	for i := range len(fills) + 1 {
		x.read(i, &e)
		h.incomes.record(&e)
		h.nextIndex++
	}
	h.feed.add(x)
}
