// SPDX-License-Identifier: Apache-2.0

package page

import (
	"math"
	"slices"
	"time"

	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/portal/internal/plain"
	"github.com/edgebft/edgebft/workloads/market"
)

// reservationPeriod is how long the page reserves a connector, unless the ledger's limit is lower.
const reservationPeriod = 15 * time.Minute

type stationView struct {
	titledDevice
	market.Tariff
	Place    string
	Owner    uint64
	Open     bool
	Occupied []uint16
	Free     uint16 // the first free connector, counted from 1
	Least    uint64 // the minimum amount that a driver must lock
	NoShow   uint64 // the fee for an unused reservation
}

type sessionRow struct {
	market.Session
	ID       market.ID
	At       titledDevice
	Is       string // the name of the state
	Wh, Back uint64
	Took     string
}

// chargingPage is the template data of /charging.
type chargingPage struct {
	*sectorPageContext
	Stations tablePage[stationView]
	Sessions tablePage[sessionRow]
	HeldMS   uint64
	Held     string
}

func (s *server) fillChargingPage(v *ledger.View, in *sectorPageContext) (any, string) {
	x := &chargingPage{sectorPageContext: in, HeldMS: min(uint64(reservationPeriod.Milliseconds()), v.Param(market.ReserveMS))}
	x.Held = formatDuration(milliseconds(x.HeldMS))
	stations := v.Stations
	if in.Device != nil {
		if _, ok := v.Tariff(in.Device.ID); !ok {
			return nil, "This device has no tariff for charging."
		}
		stations = []market.ID{in.Device.ID}
	}
	x.Stations = paginate(in, "stations", stations, nil, func(id market.ID) stationView {
		d, _ := v.Device(id)
		t, _ := v.Tariff(id)
		row := stationView{s.titledDevice(v, id), t, formatPosition(d.Lat, d.Lon), d.Owner, isForSale(&d), slices.Clone(v.Occupied[id]), 1, 0, 0}
		if in.Fair {
			row.NoShow = max(costAtHourlyPrice(t.HourPrice, x.HeldMS), costAtHourlyPrice(1, x.HeldMS)*in.HoldPrice)
		}
		row.Least = max(t.Price(0, 0), row.NoShow)
		for row.Free < math.MaxUint8 && slices.Contains(row.Occupied, row.Free) {
			row.Free++
		}
		return row
	})
	x.Sessions = paginate(in, "sessions", in.selectIDs(v.Sessions, v.SessionsOf, v.SessionsAt), func(id market.ID) uint64 {
		c, _ := v.Session(id)
		return activeFirstRank(c.State < market.SessionClosed, c.Due)
	}, func(id market.ID) sessionRow {
		c, _ := v.Session(id)
		row := sessionRow{Session: c, ID: id, At: s.titledDevice(v, c.Station), Is: plain.Name(c.State), Back: c.MaxCost - c.Cost - c.NoShowFee}
		if c.State == market.SessionStopped || c.State == market.SessionClosed {
			row.Wh, row.Took = c.StopWh-c.StartWh, formatHoursAndMinutes(c.StopTime-c.StartTime)
		}
		return row
	})
	return x, ""
}
