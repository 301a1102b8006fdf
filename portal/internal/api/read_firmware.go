// SPDX-License-Identifier: Apache-2.0

package api

import (
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/workloads/market"
)

type (
	// announced is the firmware that was announced for a device model.
	announced struct {
		Model market.ID
		FirmwareRecord
		recordMeta
	}
	// installed is the firmware that a device last reported as installed.
	installed struct {
		Device market.ID
		FirmwareRecord
		recordMeta
	}
	feature struct {
		Device  market.ID
		Feature uint16
		FeatureRecord
		recordMeta
	}
)

func (s *server) addFirmwareRoutes() {
	type One struct {
		Device object `path:"device"`
		About
	}
	registerGet(s, "firmwareOfModel", "/v1/models/{model}/firmware", "Get the latest firmware announced for a model", func(in *struct {
		Model object `path:"model"`
		About
	},
	) (x announced, err error) {
		x.Model = market.ID(in.Model)
		x.FirmwareRecord, x.recordMeta, err = readRecordByID(s, "firmware", in.About, market.QueryAnnounced, x.Model, (*market.State).Announced)
		return x, err
	})
	registerGet(s, "firmwareOfDevice", "/v1/devices/{device}/firmware", "Get the firmware that a device last reported", func(in *One) (x installed, err error) {
		x.Device = market.ID(in.Device)
		x.FirmwareRecord, x.recordMeta, err = readRecordByID(s, "firmware", in.About, market.QueryInstalled, x.Device, (*market.State).Installed)
		return x, err
	})
	registerGet(s, "featuresOfDevice", "/v1/devices/{device}/features", "List a device's current and expired features", func(in *struct {
		Device object `path:"device"`
		Numbers
	},
	) (x page[feature], err error) {
		id := market.ID(in.Device)
		s.ledger.View(func(v *ledger.View) {
			x = pageByNumber(v, v.Features[id], in.Numbers, func(n uint64) (f feature, ok bool) {
				f.Device, f.Feature = id, uint16(n)
				f.FeatureRecord, ok = v.Feature(id, f.Feature)
				return f, ok
			})
		})
		return x, nil
	})
	registerGet(s, "feature", "/v1/devices/{device}/features/{feature}", "Get the expiry time of a device feature", func(in *struct {
		One
		Feature uint16 `path:"feature"`
	},
	) (x feature, err error) {
		x.Device, x.Feature = market.ID(in.Device), in.Feature
		x.FeatureRecord, x.recordMeta, err = readRecord(s, "feature", in.About, recordQuery[market.Feature]{
			market.QueryFeature,
			[]any{x.Device, uint64(x.Feature)},
			func(v *ledger.View) (market.Feature, bool) { return v.Feature(x.Device, x.Feature) },
		})
		return x, err
	})
}
