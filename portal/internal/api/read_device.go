// SPDX-License-Identifier: Apache-2.0

package api

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/workloads/market"
)

// owners is the ownership history of a device, from its maker to its current owner.
type owners struct {
	market.Ownership
	Applied uint64
}

// access is the result of checking whether an account may read a topic.
type access struct {
	Allowed bool
	At      uint64 `doc:"The time that was asked for, in ms of the ledger's time."`
	Until   uint64 `json:"until,omitempty" doc:"Expiry of the purchased access, in ms of ledger time."`
	Applied uint64
}

func (s *server) addDeviceRoutes() {
	registerGet(s, "models", "/v1/models", "List device models", func(in *Objects) (x page[model], err error) {
		s.ledger.View(func(v *ledger.View) {
			x = pageByID(v, v.Models, *in, func(id market.ID) (m model, ok bool) {
				m.Model = id
				m.ModelRecord, ok = v.Model(id)
				return m, ok
			})
		})
		return x, nil
	})
	registerGet(s, "model", "/v1/models/{model}", "Get a device model", func(in *struct {
		Model object `path:"model"`
		About
	},
	) (x model, err error) {
		x.Model = market.ID(in.Model)
		x.ModelRecord, x.recordMeta, err = readRecord(s, "model", in.About, recordQuery[market.Model]{
			market.QueryModel,
			[]any{x.Model},
			func(v *ledger.View) (market.Model, bool) { return v.Model(x.Model) },
		})
		return x, err
	})
	huma.Register(s.api, huma.Operation{
		OperationID: "devices", Method: http.MethodGet, Path: "/v1/devices", Summary: "Search devices by location, class, capabilities and price",
		Description: "attr.NAME=min..max filters by an attribute's name or number, and can be repeated.",
	}, func(_ context.Context, in *deviceQuery) (*bodyResponse[page[device]], error) {
		if err := in.resolve(&in.requestURL, &s.options.Vocabulary); err != nil {
			return nil, err
		}
		var x bodyResponse[page[device]]
		s.ledger.View(func(v *ledger.View) {
			x.Body = pageByID(v, candidateIDs(v.Devices, in.Objects), in.Objects, func(id market.ID) (d device, ok bool) {
				d.Device = id
				d.DeviceRecord, ok = v.Device(id)
				return d, ok && in.matches(&d.DeviceRecord)
			})
		})
		return &x, nil
	})
	registerGet(s, "device", "/v1/devices/{device}", "A device", func(in *struct {
		Device object `path:"device"`
		About
	},
	) (x device, err error) {
		x.Device = market.ID(in.Device)
		x.DeviceRecord, x.recordMeta, err = readRecord(s, "device", in.About, recordQuery[market.Device]{
			market.QueryDevice,
			[]any{x.Device},
			func(v *ledger.View) (market.Device, bool) { return v.Device(x.Device) },
		})
		return x, err
	})
	registerGet(s, "readingsOfDevice", "/v1/devices/{device}/readings", "List a device's latest readings in the ledger", func(in *struct {
		Device object `path:"device"`
		About
	},
	) (x readings, err error) {
		x.Device = market.ID(in.Device)
		var r market.Readings
		r, x.recordMeta, err = readRecord(s, "list of readings", in.About, recordQuery[market.Readings]{
			market.QueryReadings,
			[]any{x.Device},
			func(v *ledger.View) (market.Readings, bool) {
				list := v.Readings(x.Device)
				return market.Readings{Last: list}, len(list) > 0
			},
		})
		x.Readings = r.Last
		return x, err
	})
	registerGet(s, "ownersOfDevice", "/v1/devices/{device}/owners", "List a device's ownership history", func(in *struct {
		Device object `path:"device"`
	},
	) (x owners, err error) {
		ok := false
		s.ledger.View(func(v *ledger.View) {
			_, ok = v.Device(market.ID(in.Device))
			x.Ownership, x.Applied = v.OwnerChain(market.ID(in.Device)), v.Version()
		})
		if !ok {
			err = notFound("device", recordMeta{Applied: x.Applied})
		}
		return x, err
	})
	registerGet(s, "topicsOfDevice", "/v1/devices/{device}/topics", "List a device's topics", func(in *OfDevice) (x page[topic], err error) {
		s.ledger.View(func(v *ledger.View) { x = pageByID(v, v.Topics[market.ID(in.Device)], in.Objects, topicReader(v)) })
		return x, nil
	})
	registerGet(s, "auctionsOfDevice", "/v1/devices/{device}/auctions", "List the auctions on a device", func(in *OfDevice) (x page[auction], err error) {
		s.ledger.View(func(v *ledger.View) { x = pageByID(v, v.Auctions[market.ID(in.Device)], in.Objects, auctionReader(v)) })
		return x, nil
	})
	registerGet(s, "topic", "/v1/topics/{topic}", "Get a topic of a device", func(in *struct {
		Topic object `path:"topic"`
		About
	},
	) (x topic, err error) {
		x.Topic = market.ID(in.Topic)
		x.TopicRecord, x.recordMeta, err = readRecord(s, "topic", in.About, recordQuery[market.Topic]{
			market.QueryTopic,
			[]any{x.Topic},
			func(v *ledger.View) (market.Topic, bool) { return v.Topic(x.Topic) },
		})
		return x, err
	})
	registerGet(s, "access", "/v1/topics/{topic}/access", "Check whether an account may read a topic", func(in *struct {
		Topic   object `path:"topic"`
		Account number `query:"account" doc:"If absent, checks for public access."`
		At      number `query:"at" doc:"In ms of the ledger's time; now, if absent."`
	},
	) (x access, err error) {
		id, ok := market.ID(in.Topic), false
		s.ledger.View(func(v *ledger.View) {
			if x.At = v.Now(); in.At.Given {
				x.At = in.At.Value
			}
			var t market.Topic
			t, ok = v.Topic(id)
			x.Allowed, x.Applied = v.AccessCheck(id, in.Account.Value, x.At), v.Version()
			for _, object := range []market.ID{id, t.Device} {
				if g, is := v.Grant(object, in.Account.Value); is && x.Allowed {
					x.Until = max(x.Until, g.End)
				}
			}
		})
		if !ok {
			err = notFound("topic", recordMeta{Applied: x.Applied})
		}
		return x, err
	})
	registerGet(s, "anchor", "/v1/anchors/{site}/{slot}", "Get the anchor of a site's readings for a slot", func(in *struct {
		Site uint32 `path:"site"`
		Slot number `path:"slot"`
		About
	},
	) (x anchor, err error) {
		x.Site, x.Slot = in.Site, in.Slot.Value
		x.AnchorRecord, x.recordMeta, err = readRecord(s, "anchor", in.About, recordQuery[market.Anchor]{
			market.QueryAnchor,
			[]any{x.Site, x.Slot},
			func(v *ledger.View) (market.Anchor, bool) { return v.Anchor(x.Site, x.Slot) },
		})
		return x, err
	})
}
