// SPDX-License-Identifier: Apache-2.0

package api

import (
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/workloads/market"
)

// Aliases of the ledger's record types. A response type embeds the alias instead of the original type, so that the
// original name, such as Device, remains free for the response's ID field.
type (
	AccountRecord   = market.Account
	ModelRecord     = market.Model
	DeviceRecord    = market.Device
	AuctionRecord   = market.Auction
	BidRecord       = market.Bid
	GrantRecord     = market.Grant
	TopicRecord     = market.Topic
	ServiceRecord   = market.Service
	OfferRecord     = market.Offer
	JudgementRecord = market.Judgement
	ChannelRecord   = market.Channel
	AnchorRecord    = market.Anchor
	ClockRecord     = market.Clock

	TariffRecord      = market.Tariff
	SessionRecord     = market.Session
	SlotRecord        = market.Slot
	OrderRecord       = market.Order
	ParcelRecord      = market.Parcel
	ParcelEventRecord = market.ParcelEvent
	ShipmentRecord    = market.Shipment
	CoverRecord       = market.Cover
	FirmwareRecord    = market.Firmware
	FeatureRecord     = market.Feature
)

// Response types for records. Each has the key by which payloads and events refer to the record, and then the record's
// fields.
type (
	account struct {
		Account uint64
		AccountRecord
		recordMeta
	}
	model struct {
		Model market.ID
		ModelRecord
		recordMeta
	}
	device struct {
		Device market.ID
		DeviceRecord
		recordMeta
	}
	auction struct {
		Auction market.ID
		AuctionRecord
		recordMeta
	}
	bid struct {
		Auction market.ID
		Bidder  uint64
		BidRecord
		recordMeta
	}
	grant struct {
		Object  market.ID `doc:"A topic that access was bought to, or a device whose key was won."`
		Account uint64
		GrantRecord
		recordMeta
	}
	topic struct {
		Topic market.ID
		TopicRecord
		recordMeta
	}
	service struct {
		Service market.ID
		ServiceRecord
		recordMeta
	}
	offer struct {
		Service  market.ID
		Provider uint64
		OfferRecord
		recordMeta
	}
	judgement struct {
		Service market.ID
		Epoch   uint32
		JudgementRecord
		recordMeta
	}
	channel struct {
		Channel market.ID
		ChannelRecord
		recordMeta
	}
	clock struct {
		ClockRecord
		recordMeta
	}
	readings struct {
		Device   market.ID
		Readings []market.Reading `doc:"The newest last."`
		recordMeta
	}
	anchor struct {
		Site uint32
		Slot uint64
		AnchorRecord
		recordMeta
	}
)

// The following functions return the row callbacks for pageByID.

func deviceReader(v *ledger.View) func(market.ID) (device, bool) {
	return func(id market.ID) (x device, ok bool) {
		x.Device = id
		x.DeviceRecord, ok = v.Device(id)
		return x, ok
	}
}

func auctionReader(v *ledger.View) func(market.ID) (auction, bool) {
	return func(id market.ID) (x auction, ok bool) {
		x.Auction = id
		x.AuctionRecord, ok = v.Auction(id)
		x.Phase = v.PhaseOf(id)
		return x, ok
	}
}

func topicReader(v *ledger.View) func(market.ID) (topic, bool) {
	return func(id market.ID) (x topic, ok bool) {
		x.Topic = id
		x.TopicRecord, ok = v.Topic(id)
		return x, ok
	}
}

func serviceReader(v *ledger.View) func(market.ID) (service, bool) {
	return func(id market.ID) (x service, ok bool) {
		x.Service = id
		x.ServiceRecord, ok = v.Service(id)
		return x, ok
	}
}
