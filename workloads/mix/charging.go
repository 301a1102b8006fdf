// SPDX-License-Identifier: Apache-2.0

package mix

import (
	"time"

	"github.com/edgebft/edgebft/workloads/market"
)

// chargingSessionsPerCycle is the length of the repeating cycle of charging sessions. In each cycle, three sessions
// change a tariff, two reserve a connector without using it, and the others charge a car.
const chargingSessionsPerCycle = 36

const (
	kwhPrice        = 400
	maxChargingCost = 100_000
	// maxChargingMS is the maximum charging time under a timetable, in ms.
	maxChargingMS = 3_600_000
	// maxOperatorBacklog limits an operator's queued transactions. At this limit, the operator's stations get no new
	// sessions.
	maxOperatorBacklog = 4
)

// station is a device that charges cars. It has 256 connectors, the most that the ledger allows, so that a popular
// station does not run out of connectors when time is compressed.
type station struct {
	occupiedConnectors  [4]uint64 // bitmap of the occupied connectors
	tariffChanges       uint32    // tariff changes since genesis; the genesis tariff has revision 1
	pendingReservations uint16    // reservations in flight, during which the tariff must not change
	changingTariff      bool      // a tariff change is in flight
}

func (x *station) isOccupied(connector uint8) bool {
	return x.occupiedConnectors[connector/64]>>(connector%64)&1 != 0
}

func (x *station) toggleOccupied(connector uint8) {
	x.occupiedConnectors[connector/64] ^= 1 << (connector % 64)
}

func tariffOf(id market.ID, price uint64) market.TariffPut {
	return market.TariffPut{Station: id, KwhPrice: price, StepWh: 100, MinPrice: 100, HourPrice: 60}
}

// chargingSession is a charging session from the reservation to the stop, or a change of tariff.
type chargingSession struct {
	id                    market.ID
	stationIndex          int
	connector             uint8
	noShow                bool // the driver does not come
	driver, operator      *account
	expiresAt             int64
	startedAt, durationMS int64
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
	driver := g.findIdleAccount(g.shard.users, g.uniform(g.shard.users.n))
	if driver < 0 || len(g.stations) == 0 {
		return false
	}
	turn := *g.stats.sessionCounter(Charging) % chargingSessionsPerCycle
	s := &chargingSession{driver: g.account(g.shard.users, driver), noShow: turn%18 == 7}
	// An earlier run on this ledger made the same random draws, and may have left the drawn connector occupied. Add the
	// driver's nonce, which differs between runs, to select another connector.
	s.connector = uint8(uint64(g.uniform(256)) + s.driver.wallet.Nonce)
	tariff, first := turn%12 == 5, g.shard.stationZipf.Key(g.r.Uint64())
	for i := range 64 {
		s.stationIndex, s.connector = (first+i)%len(g.stations), s.connector+1
		s.operator = g.account(g.shard.users, g.shard.devices[s.stationIndex].owner)
		switch x := &g.stations[s.stationIndex]; {
		case x.changingTariff || len(s.operator.waitingJobs) >= maxOperatorBacklog:
		case tariff && x.pendingReservations == 0:
			x.changingTariff = true
			g.schedule(0, s, s.operator, stepTariff, 0)
			return true
		case (!tariff || i >= 32) && !x.isOccupied(s.connector):
			if s.driver == s.operator {
				s.driver = g.account(g.shard.users, (driver+1)%g.shard.users.n)
			}
			x.toggleOccupied(s.connector)
			x.pendingReservations++
			g.schedule(0, s, s.driver, stepReserve, 0)
			return true
		}
	}
	return false
}

func (s *chargingSession) buildPayload(g *Generator, step uint8, _ int) (market.Payload, []market.Signer) {
	id, x, now := g.shard.devices[s.stationIndex].id, &g.stations[s.stationIndex], g.clockMS()
	switch step {
	case stepTariff:
		p := tariffOf(id, uint64(kwhPrice/2+g.uniform(kwhPrice)))
		return &p, nil
	case stepReserve:
		s.expiresAt = now + 2*g.windowMS() + 4*maxOperatorBacklog*g.latencyMS()
		return &market.SessionReserve{Station: id, Connector: s.connector, Revision: x.tariffChanges + 1, MaxCost: maxChargingCost, Expires: uint64(s.expiresAt)}, nil
	case stepStart:
		if now+g.latencyMS() >= s.expiresAt {
			g.stats.GivenUp++
			s.scheduleExpiry(g)
			return nil, nil
		}
		s.startedAt, s.durationMS = now, g.randomDelayMS()
		if slot := min(g.cfg.slotMS(), int64(15*time.Minute/time.Millisecond)); slot > 0 {
			// Charge the car for one to three 15-minute slots.
			s.durationMS = slot + int64(g.uniform(int(2*slot)))
		}
		return &market.SessionStart{Session: s.id, Time: uint64(now)}, nil
	case stepStop:
		return &market.SessionStop{
			Session: s.id, MeterWh: uint64(2_000 + g.uniform(38_000)), Time: uint64(s.startedAt + s.durationMS), RecordHash: deriveSalt(s.operator.wallet.Seed, s.id, 0),
		}, []market.Signer{s.driver.wallet.Signer(market.RoleCounterparty)}
	}
	if !g.cfg.Explicit { // the ledger's expiry queue has ended the reservation
		x.toggleOccupied(s.connector)
		return nil, nil
	}
	return &market.SessionExpire{Session: s.id}, nil
}

func (s *chargingSession) scheduleExpiry(g *Generator) {
	g.schedule(s.expiresAt+g.ledgerLagMS(), s, s.driver, stepExpire, 0)
}

func (s *chargingSession) onResult(g *Generator, j *job, code market.Code, result []byte) {
	x, ok := &g.stations[s.stationIndex], code == market.OK
	if !ok && j.step != stepExpire {
		g.stats.GivenUp++
	}
	switch j.step {
	case stepTariff:
		if x.changingTariff = false; ok {
			x.tariffChanges++
		}
	case stepReserve:
		x.pendingReservations--
		if !ok || len(result) < 18 {
			x.toggleOccupied(s.connector)
			return
		}
		if s.id = market.ID(result[2:18]); s.noShow {
			s.scheduleExpiry(g)
		} else {
			g.schedule(0, s, s.operator, stepStart, 0)
		}
	case stepStart:
		if ok {
			g.schedule(s.startedAt+s.durationMS, s, s.operator, stepStop, 0)
		} else {
			s.scheduleExpiry(g)
		}
	default:
		x.toggleOccupied(s.connector)
	}
}
