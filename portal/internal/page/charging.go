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

// heldFor is for how long the page reserves a connector, unless the ledger allows less.
const heldFor = 15 * time.Minute

type station struct {
	named
	market.Tariff
	Place    string
	Owner    uint64
	Open     bool
	Occupied []uint16
	Free     uint16 // the first connector that is, from 1
	Least    uint64 // that a driver has to lock
	NoShow   uint64 // the fee for an unused reservation
}

type session struct {
	market.Session
	ID       market.ID
	At       named
	Is       string // its state
	Wh, Back uint64
	Took     string
}

// chargers is the page of charging.
type chargers struct {
	*scope
	Stations sheet[station]
	Sessions sheet[session]
	HeldMS   uint64
	Held     string
}

func (s *server) charging(v *ledger.View, in *scope) (any, string) {
	x := &chargers{scope: in, HeldMS: min(uint64(heldFor.Milliseconds()), v.Param(market.ReserveMS))}
	x.Held = span(milliseconds(x.HeldMS))
	stations := v.Stations
	if in.Device != nil {
		if _, ok := v.Tariff(in.Device.ID); !ok {
			return nil, "This device has no tariff for charging."
		}
		stations = []market.ID{in.Device.ID}
	}
	x.Stations = leaf(in, "stations", stations, nil, func(id market.ID) station {
		d, _ := v.Device(id)
		t, _ := v.Tariff(id)
		row := station{s.named(v, id), t, degrees(d.Lat, d.Lon), d.Owner, forSale(&d), slices.Clone(v.Occupied[id]), 1, 0, 0}
		if in.Fair {
			row.NoShow = max(hourly(t.HourPrice, x.HeldMS), hourly(1, x.HeldMS)*in.HoldPrice)
		}
		row.Least = max(t.Price(0, 0), row.NoShow)
		for row.Free < math.MaxUint8 && slices.Contains(row.Occupied, row.Free) {
			row.Free++
		}
		return row
	})
	x.Sessions = leaf(in, "sessions", in.choose(v.Sessions, v.SessionsOf, v.SessionsAt), func(id market.ID) uint64 {
		c, _ := v.Session(id)
		return urgency(c.State < market.SessionClosed, c.Due)
	}, func(id market.ID) session {
		c, _ := v.Session(id)
		row := session{Session: c, ID: id, At: s.named(v, c.Station), Is: plain.Name(c.State), Back: c.MaxCost - c.Cost - c.NoShowFee}
		if c.State == market.SessionStopped || c.State == market.SessionClosed {
			row.Wh, row.Took = c.StopWh-c.StartWh, hoursAndMinutes(c.StopTime-c.StartTime)
		}
		return row
	})
	return x, ""
}
