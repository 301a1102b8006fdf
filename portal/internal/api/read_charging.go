// SPDX-License-Identifier: Apache-2.0

package api

import (
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/workloads/market"
)

type (
	stationTariff struct {
		Station market.ID
		TariffRecord
		recordMeta
	}
	session struct {
		Session market.ID
		SessionRecord
		recordMeta
	}
	// station holds the data that a driver needs to choose a charging station.
	station struct {
		Station   market.ID
		Owner     uint64
		Lat, Lon  int32
		CheckedIn bool `doc:"Whether the station accepts reservations."`
		Tariff    market.Tariff
		Occupied  []uint16 `doc:"Connectors that are reserved or charging; all others are free. The ledger does not know how many there are."`
	}
)

// SessionFilter narrows a list of sessions.
type SessionFilter struct {
	State string `query:"state" enum:"reserved,active,stopped,closed,expired"`
}

func (f SessionFilter) rowReader(v *ledger.View) func(market.ID) (session, bool) {
	return func(id market.ID) (x session, ok bool) {
		x.Session = id
		x.SessionRecord, ok = v.Session(id)
		return x, ok && matchesState(f.State, x.State)
	}
}

func (s *server) addChargingRoutes() {
	registerGet(s, "stations", "/v1/stations", "List charging stations and their occupied connectors", func(in *Objects) (x page[station], err error) {
		s.ledger.View(func(v *ledger.View) {
			x = pageByID(v, v.Stations, *in, func(id market.ID) (station, bool) {
				d, _ := v.Device(id)
				t, ok := v.Tariff(id)
				return station{id, d.Owner, d.Lat, d.Lon, d.CheckedIn, t, append([]uint16(nil), v.Occupied[id]...)}, ok && !d.Revoked
			})
		})
		return x, nil
	})
	registerGet(s, "tariff", "/v1/devices/{device}/tariff", "Get a station's charging tariff", func(in *struct {
		Device object `path:"device"`
		About
	},
	) (x stationTariff, err error) {
		x.Station = market.ID(in.Device)
		x.TariffRecord, x.recordMeta, err = readRecordByID(s, "tariff", in.About, market.QueryTariff, x.Station, (*market.State).Tariff)
		return x, err
	})
	registerGet(s, "sessionsOfDevice", "/v1/devices/{device}/sessions", "List the charging sessions at a station", func(in *struct {
		OfDevice
		SessionFilter
	},
	) (x page[session], err error) {
		s.ledger.View(func(v *ledger.View) {
			x = pageByID(v, v.SessionsAt[market.ID(in.Device)], in.Objects, in.rowReader(v))
		})
		return x, nil
	})
	registerGet(s, "sessionsOfAccount", "/v1/accounts/{account}/sessions", "List the charging sessions that an account pays, or is paid for", func(in *struct {
		OfAccount
		SessionFilter
	},
	) (x page[session], err error) {
		s.ledger.View(func(v *ledger.View) { x = pageByID(v, v.SessionsOf[in.Account.Value], in.Objects, in.rowReader(v)) })
		return x, nil
	})
	registerGet(s, "session", "/v1/sessions/{session}", "Get a charging session", func(in *struct {
		Session object `path:"session"`
		About
	},
	) (x session, err error) {
		x.Session = market.ID(in.Session)
		x.SessionRecord, x.recordMeta, err = readRecordByID(s, "session", in.About, market.QuerySession, x.Session, (*market.State).Session)
		return x, err
	})
}
