// SPDX-License-Identifier: Apache-2.0

package marketmodel

import (
	"math"
	"math/big"

	"github.com/edgebft/edgebft/workloads/market"
)

// session is one visit of a driver at a station.
type session struct {
	id               market.ID
	station          *device
	connector        uint8
	driver, operator uint64
	tariff           market.Tariff
	opened           uint64 // position in the order, which selects the parameters
	most             uint64 // that the driver pays
	state            market.SessionState
	until            uint64 // the state lasts
	start            market.SessionStart
	stop             market.SessionStop
	noShowFee        uint64
}

// plugged reports whether the session has its connector.
func (s *session) plugged() bool {
	return s.state == market.SessionReserved || s.state == market.SessionActive
}

func (s *session) live() bool { return s.plugged() || s.state == market.SessionStopped }

// price is what a tariff asks for energy and time, or the greatest number if it asks for more.
func price(t market.Tariff, wh, ms uint64) uint64 {
	number := func(v uint64) *big.Int { return new(big.Int).SetUint64(v) }
	times := func(a *big.Int, b uint64) *big.Int { return a.Mul(a, number(b)) }
	up := func(a *big.Int, b uint64) *big.Int { return a.Div(a.Add(a, number(b-1)), number(b)) }

	step := max(uint64(t.StepWh), 1)
	billed := times(up(number(wh), step), step)
	sum := number(t.Flat)
	sum.Add(sum, up(times(billed, t.KwhPrice), 1000))
	sum.Add(sum, up(times(number(ms), t.HourPrice), 60*minute))
	if !sum.IsUint64() {
		return math.MaxUint64
	}
	return max(sum.Uint64(), t.MinPrice)
}

// bill is what the driver pays for a session that was stopped, and what the tariff asks beyond that.
func (s *session) bill() (cost, overrun uint64) {
	asked := price(s.tariff, s.stop.MeterWh-s.start.MeterWh, s.stop.Time-s.start.Time)
	cost = min(asked, s.most)
	return cost, asked - cost
}

func (l *Ledger) tariffPut(p *market.TariffPut) market.Code {
	d := l.devices[p.Station]
	switch {
	case d == nil:
		return market.ErrDeviceUnknown
	case d.owner != l.tx.Sender:
		return market.ErrNotOwner
	}
	d.charge(p)
	return market.OK
}

// charge gives a station its next tariff.
func (d *device) charge(p *market.TariffPut) {
	d.tariff = market.Tariff{
		Revision: d.tariff.Revision + 1, KwhPrice: p.KwhPrice, StepWh: p.StepWh, MinPrice: p.MinPrice, HourPrice: p.HourPrice, Flat: p.Flat,
	}
}

// occupant is the session that has a connector, if there is one.
func (l *Ledger) occupant(d *device, connector uint8) *session {
	for _, s := range ordered(l.sessions) {
		if s.plugged() && s.station == d && s.connector == connector {
			return s
		}
	}
	return nil
}

// noShowFee is the price of a reservation that expires unused.
func (l *Ledger) noShowFee(d *device, expires uint64) uint64 {
	ms := expires - l.now
	return l.since5(max(price(market.Tariff{HourPrice: d.tariff.HourPrice}, 0, ms), l.holdCost(ms)))
}

func (l *Ledger) sessionReserve(p *market.SessionReserve) market.Code {
	d := l.devices[p.Station]
	switch {
	case d == nil || !d.open:
		return market.ErrNotCheckedIn
	case l.occupant(d, p.Connector) != nil:
		return market.ErrEVSEBusy
	case d.tariff.Revision == 0 || d.tariff.Revision != p.Revision:
		return market.ErrTariffChanged
	case p.Expires <= l.now || p.Expires > after(l.now, l.present(market.ReserveMS)):
		return market.ErrTimestamp
	case p.MaxCost < price(d.tariff, 0, 0), p.MaxCost < l.noShowFee(d, p.Expires):
		return market.ErrEscrow
	case l.sender().balance < p.MaxCost:
		return market.ErrFunds
	case l.crowded(l.tx.Sender):
		return market.ErrLimit
	}
	s := &session{
		id: name("BFTMKT/session/v1", l.chain, l.tx.Sender, l.tx.Nonce), station: d, connector: p.Connector,
		driver: l.tx.Sender, operator: d.owner, tariff: d.tariff, opened: l.applied, most: p.MaxCost,
		noShowFee: l.noShowFee(d, p.Expires),
	}
	l.sender().balance -= p.MaxCost
	l.sessions[s.id] = s
	l.advance(s, market.SessionReserved, p.Expires)
	l.body = s.id[:]
	return market.OK
}

// advance gives a session its next state, and that its end.
func (l *Ledger) advance(s *session, state market.SessionState, until uint64) {
	l.forget(s.until, market.ExpireSession, s.id)
	s.state, s.until = state, until
	l.expect(until, market.ExpireSession, s.id)
}

// fromStation reports whether the sender may speak for the station of a session.
func (l *Ledger) fromStation(s *session) bool {
	return l.tx.Sender == s.operator || l.sender().key == s.station.key && !s.station.revoked
}

func (l *Ledger) sessionStart(p *market.SessionStart) market.Code {
	s := l.sessions[p.Session]
	switch {
	case s == nil || s.state != market.SessionReserved || l.now >= s.until:
		return market.ErrSessionState
	case !l.fromStation(s):
		return market.ErrRole
	}
	s.start, s.noShowFee = *p, 0
	l.advance(s, market.SessionActive, after(after(l.now, l.param(market.SessionMS, s.opened)), l.param(market.EVDispute, s.opened)))
	return market.OK
}

func (l *Ledger) sessionStop(p *market.SessionStop) market.Code {
	s := l.sessions[p.Session]
	if s == nil || s.state != market.SessionActive && s.state != market.SessionStopped || l.now >= s.until {
		return market.ErrSessionState
	}
	stopped, joint := s.state == market.SessionStopped, len(l.tx.Signatures) > 1
	confirms := stopped && l.tx.Sender == s.driver && *p == s.stop
	agreed := joint || confirms
	switch {
	case !l.fromStation(s) && !confirms, joint && l.tx.Signatures[1].Signer != s.driver:
		return market.ErrRole
	case stopped && !agreed:
		return market.ErrSessionState
	case p.MeterWh < s.start.MeterWh || p.Time < s.start.Time || !agreed && p.Time > after(s.start.Time, l.param(market.SessionMS, s.opened)):
		return market.ErrMeter
	}
	s.stop = *p
	if agreed {
		l.endSession(s, market.SessionClosed)
	} else {
		l.advance(s, market.SessionStopped, after(l.now, l.param(market.EVDispute, s.opened)))
	}
	return market.OK
}

func (l *Ledger) sessionExpire(p *market.SessionExpire) market.Code {
	s := l.sessions[p.Session]
	if s == nil || !s.live() || l.now < s.until {
		return market.ErrSessionState
	}
	l.expireSession(s)
	return market.OK
}

func (l *Ledger) expireSession(s *session) {
	switch {
	case s.plugged():
		l.endSession(s, market.SessionExpired)
	case s.live():
		l.endSession(s, market.SessionClosed)
	default:
		delete(l.sessions, s.id)
	}
}

// endSession pays the operator of a session that is closed, and the rest to the driver.
func (l *Ledger) endSession(s *session, state market.SessionState) {
	if !s.station.open || s.station.owner != s.operator {
		s.noShowFee = 0
	}
	cost := s.noShowFee
	if state == market.SessionClosed {
		cost, _ = s.bill()
	}
	l.accounts[s.operator].balance += cost
	l.accounts[s.driver].balance += s.most - cost
	l.advance(s, state, l.retention())
}
