// SPDX-License-Identifier: Apache-2.0

package api

import (
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/workloads/market"
)

// The ledger's records under names that leave room for the field with their id.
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

// Records in answers: what the ledger has, behind the id by which payloads and events name them.
type (
	account struct {
		Account uint64
		AccountRecord
		found
	}
	model struct {
		Model market.ID
		ModelRecord
		found
	}
	device struct {
		Device market.ID
		DeviceRecord
		found
	}
	auction struct {
		Auction market.ID
		AuctionRecord
		found
	}
	bid struct {
		Auction market.ID
		Bidder  uint64
		BidRecord
		found
	}
	grant struct {
		Object  market.ID `doc:"A topic that access was bought to, or a device whose key was won."`
		Account uint64
		GrantRecord
		found
	}
	topic struct {
		Topic market.ID
		TopicRecord
		found
	}
	service struct {
		Service market.ID
		ServiceRecord
		found
	}
	offer struct {
		Service  market.ID
		Provider uint64
		OfferRecord
		found
	}
	judgement struct {
		Service market.ID
		Epoch   uint32
		JudgementRecord
		found
	}
	channel struct {
		Channel market.ID
		ChannelRecord
		found
	}
	clock struct {
		ClockRecord
		found
	}
	readings struct {
		Device   market.ID
		Readings []market.Reading `doc:"The newest last."`
		found
	}
	anchor struct {
		Site uint32
		Slot uint64
		AnchorRecord
		found
	}
)

// Rows of lists.

func deviceIn(v *ledger.View) func(market.ID) (device, bool) {
	return func(id market.ID) (x device, ok bool) {
		x.Device = id
		x.DeviceRecord, ok = v.Device(id)
		return x, ok
	}
}

func auctionIn(v *ledger.View) func(market.ID) (auction, bool) {
	return func(id market.ID) (x auction, ok bool) {
		x.Auction = id
		x.AuctionRecord, ok = v.Auction(id)
		x.Phase = v.PhaseOf(id)
		return x, ok
	}
}

func topicIn(v *ledger.View) func(market.ID) (topic, bool) {
	return func(id market.ID) (x topic, ok bool) {
		x.Topic = id
		x.TopicRecord, ok = v.Topic(id)
		return x, ok
	}
}

func serviceIn(v *ledger.View) func(market.ID) (service, bool) {
	return func(id market.ID) (x service, ok bool) {
		x.Service = id
		x.ServiceRecord, ok = v.Service(id)
		return x, ok
	}
}
