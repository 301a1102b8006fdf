// SPDX-License-Identifier: Apache-2.0

package mix

import (
	"time"

	"github.com/edgebft/edgebft/workloads/market"
)

// As in the workload table, three of every chargingRound sessions change a tariff, two are no-show reservations, and
// the others charge a car.
const chargingRound = 36

const (
	kwhPrice = 400
	maxCost  = 100_000
	// longestCharge is the maximum charging time under a timetable, in ms.
	longestCharge = 3_600_000
	// operatorBacklog is the number of queued transactions at which an operator's stations get no new sessions.
	operatorBacklog = 4
)

// station is a device that charges cars. It has all the 256 connectors that the ledger allows, so that a
// popular one stays popular when time is compressed.
type station struct {
	taken     [4]uint64 // bitmap of the occupied connectors
	changes   uint32    // tariff changes since genesis, where the revision is 1
	reserving uint16    // reservations in flight, during which the tariff must not change
	pricing   bool      // a tariff change is in flight
}

func (x *station) has(connector uint8) bool { return x.taken[connector/64]>>(connector%64)&1 != 0 }

func (x *station) flip(connector uint8) { x.taken[connector/64] ^= 1 << (connector % 64) }

func tariffOf(id market.ID, price uint64) market.TariffPut {
	return market.TariffPut{Station: id, KwhPrice: price, StepWh: 100, MinPrice: 100, HourPrice: 60}
}

// charge is a charging session from the reservation to the stop, or a change of tariff.
type charge struct {
	id               market.ID
	station          int
	connector        uint8
	absent           bool // the driver does not come
	driver, operator *account
	expires          int64
	began, duration  int64
}

const (
	stepTariff uint8 = iota
	stepReserve
	stepStart
	stepStop
	stepExpire
)

// startCharging starts a session at a popular station or, if that station is unavailable, at one of the next few.
func (g *Generator) startCharging() bool {
	driver := g.free(g.c.users, g.uniform(g.c.users.n))
	if driver < 0 || len(g.stations) == 0 {
		return false
	}
	turn := *g.stats.sessions(Charging) % chargingRound
	s := &charge{driver: g.account(g.c.users, driver), absent: turn%18 == 7}
	// An earlier load may have left unknown sessions open. It made the same random draws but had other nonces, so adding
	// the nonce varies the connector.
	s.connector = uint8(uint64(g.uniform(256)) + s.driver.w.Nonce)
	tariff, first := turn%12 == 5, g.c.stationZipf.Key(g.r.Uint64())
	for i := range 64 {
		s.station, s.connector = (first+i)%len(g.stations), s.connector+1
		s.operator = g.account(g.c.users, g.c.devices[s.station].owner)
		switch x := &g.stations[s.station]; {
		case x.pricing || len(s.operator.waiting) >= operatorBacklog:
		case tariff && x.reserving == 0:
			x.pricing = true
			g.after(0, s, s.operator, stepTariff, 0)
			return true
		case (!tariff || i >= 32) && !x.has(s.connector):
			if s.driver == s.operator {
				s.driver = g.account(g.c.users, (driver+1)%g.c.users.n)
			}
			x.flip(s.connector)
			x.reserving++
			g.after(0, s, s.driver, stepReserve, 0)
			return true
		}
	}
	return false
}

func (s *charge) payload(g *Generator, step uint8, _ int) (market.Payload, []market.Signer) {
	id, x, now := g.c.devices[s.station].id, &g.stations[s.station], g.clock()
	switch step {
	case stepTariff:
		p := tariffOf(id, uint64(kwhPrice/2+g.uniform(kwhPrice)))
		return &p, nil
	case stepReserve:
		s.expires = now + 2*g.window() + 4*operatorBacklog*g.latency()
		return &market.SessionReserve{Station: id, Connector: s.connector, Revision: x.changes + 1, MaxCost: maxCost, Expires: uint64(s.expires)}, nil
	case stepStart:
		if now+g.latency() >= s.expires {
			g.stats.GivenUp++
			s.expire(g)
			return nil, nil
		}
		s.began, s.duration = now, g.pause()
		if slot := min(g.cfg.slotMS(), int64(15*time.Minute/time.Millisecond)); slot > 0 { // half an hour on average
			s.duration = slot + int64(g.uniform(int(2*slot)))
		}
		return &market.SessionStart{Session: s.id, Time: uint64(now)}, nil
	case stepStop:
		return &market.SessionStop{
			Session: s.id, MeterWh: uint64(2_000 + g.uniform(38_000)), Time: uint64(s.began + s.duration), RecordHash: salt(s.operator.w.Seed, s.id, 0),
		}, []market.Signer{s.driver.w.Signer(market.RoleCounterparty)}
	}
	if !g.cfg.Explicit { // the ledger's queue has ended it
		x.flip(s.connector)
		return nil, nil
	}
	return &market.SessionExpire{Session: s.id}, nil
}

func (s *charge) expire(g *Generator) { g.after(s.expires+g.lag(), s, s.driver, stepExpire, 0) }

func (s *charge) result(g *Generator, j *job, code market.Code, result []byte) {
	x, ok := &g.stations[s.station], code == market.OK
	if !ok && j.step != stepExpire {
		g.stats.GivenUp++
	}
	switch j.step {
	case stepTariff:
		if x.pricing = false; ok {
			x.changes++
		}
	case stepReserve:
		x.reserving--
		if !ok || len(result) < 18 {
			x.flip(s.connector)
			return
		}
		if s.id = market.ID(result[2:18]); s.absent {
			s.expire(g)
		} else {
			g.after(0, s, s.operator, stepStart, 0)
		}
	case stepStart:
		if ok {
			g.after(s.began+s.duration, s, s.operator, stepStop, 0)
		} else {
			s.expire(g)
		}
	default:
		x.flip(s.connector)
	}
}
