// SPDX-License-Identifier: Apache-2.0

package api

import (
	"encoding/base64"
	"encoding/json"
	"net/http"

	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/workloads/market"
)

// activity reports when this portal's broker last received a message from a device. This information is not in the
// ledger, so it has no proof.
type activity struct {
	Heard    bool   `doc:"Whether the device has published since this portal's broker started."`
	SilentMS uint64 `doc:"Time since the device's last message, or since the broker started."`
}

// publishesElsewhere reports whether a device appears to use another portal's broker. That is assumed if the device's
// Thing Description names only other brokers, or if this portal cannot read the description.
func (s *server) publishesElsewhere(d *market.Device) bool {
	if s.descriptionStore == nil || s.options.Broker == nil || d.TDHash == (market.Hash{}) {
		return false
	}
	var description struct {
		SecurityDefinitions map[string]struct {
			Key string `json:"edge:brokerKey"`
		}
	}
	b, err := s.descriptionStore.Get(d.TDHash)
	if err != nil || json.Unmarshal(b, &description) != nil {
		return true
	}
	elsewhere := false
	for _, scheme := range description.SecurityDefinitions {
		if scheme.Key == base64.RawURLEncoding.EncodeToString(s.options.Broker.Key[:]) {
			return false
		}
		elsewhere = elsewhere || scheme.Key != ""
	}
	return elsewhere
}

func (s *server) addActivityRoutes() {
	type One struct {
		Device object `path:"device"`
	}
	const summary = "Get the time since a device last published"
	registerGet(s, "activityOfDevice", "/v1/devices/{device}/activity", summary, func(in *One) (activity, error) {
		id, known := market.ID(in.Device), false
		var d market.Device
		s.ledger.View(func(v *ledger.View) { d, known = v.Device(id) })
		switch {
		case !known:
			return activity{}, notFound("device", recordMeta{Applied: s.ledger.Applied()})
		case s.options.LastHeard == nil:
			return activity{}, &problem{Status: http.StatusNotFound, Detail: "this portal has no broker: ask the device's portal"}
		}
		at, since := s.options.LastHeard(id)
		heard := !at.IsZero()
		if !heard {
			if s.publishesElsewhere(&d) {
				return activity{}, &problem{Status: http.StatusNotFound, Detail: "the device uses another broker: ask its portal"}
			}
			at = since
		}
		return activity{heard, uint64(max(0, s.options.Now().Sub(at).Milliseconds()))}, nil
	})
}
