// SPDX-License-Identifier: Apache-2.0

package marketmodel

import (
	"math"
	"math/big"

	"github.com/edgebft/edgebft/workloads/market"
)

// session is one charging session of a driver at a station.
type session struct {
	id               market.ID
	station          *device
	connector        uint8
	driver, operator uint64
	tariff           market.Tariff
	openPosition     uint64 // ledger position at opening, which selects the parameter values
	maxCost          uint64 // the maximum that the driver pays
	state            market.SessionState
	deadline         uint64 // deadline of the current state
	start            market.SessionStart
	stop             market.SessionStop
	noShowFee        uint64
}

// occupiesConnector reports whether the session is reserved or active.
func (s *session) occupiesConnector() bool {
	return s.state == market.SessionReserved || s.state == market.SessionActive
}

func (s *session) isLive() bool { return s.occupiesConnector() || s.state == market.SessionStopped }

// tariffPrice returns the price of the energy and time under a tariff, saturating at math.MaxUint64.
func tariffPrice(t market.Tariff, wh, ms uint64) uint64 {
	number := func(v uint64) *big.Int { return new(big.Int).SetUint64(v) }
	times := func(a *big.Int, b uint64) *big.Int { return a.Mul(a, number(b)) }
	up := func(a *big.Int, b uint64) *big.Int { return a.Div(a.Add(a, number(b-1)), number(b)) }

	step := max(uint64(t.StepWh), 1)
	billed := times(up(number(wh), step), step)
	sum := number(t.Flat)
	sum.Add(sum, up(times(billed, t.KwhPrice), 1000))
	sum.Add(sum, up(times(number(ms), t.HourPrice), 60*minuteMS))
	if !sum.IsUint64() {
		return math.MaxUint64
	}
	return max(sum.Uint64(), t.MinPrice)
}

// bill returns the cost of a stopped session, capped at maxCost, and the amount by which the price under the tariff
// exceeds that cap.
func (s *session) bill() (cost, overrun uint64) {
	asked := tariffPrice(s.tariff, s.stop.MeterWh-s.start.MeterWh, s.stop.Time-s.start.Time)
	cost = min(asked, s.maxCost)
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
	d.setTariff(p)
	return market.OK
}

// setTariff replaces a station's tariff and increments its revision.
func (d *device) setTariff(p *market.TariffPut) {
	d.tariff = market.Tariff{
		Revision: d.tariff.Revision + 1, KwhPrice: p.KwhPrice, StepWh: p.StepWh, MinPrice: p.MinPrice, HourPrice: p.HourPrice, Flat: p.Flat,
	}
}

// sessionAtConnector returns the session that occupies a connector, or nil.
func (l *Ledger) sessionAtConnector(d *device, connector uint8) *session {
	for _, s := range sortedByID(l.sessions) {
		if s.occupiesConnector() && s.station == d && s.connector == connector {
			return s
		}
	}
	return nil
}

// noShowFee is the price of a reservation that expires unused.
func (l *Ledger) noShowFee(d *device, expires uint64) uint64 {
	ms := expires - l.now
	return l.zeroBeforeV5(max(tariffPrice(market.Tariff{HourPrice: d.tariff.HourPrice}, 0, ms), l.reservationCost(ms)))
}

func (l *Ledger) sessionReserve(p *market.SessionReserve) market.Code {
	d := l.devices[p.Station]
	switch {
	case d == nil || !d.isCheckedIn:
		return market.ErrNotCheckedIn
	case l.sessionAtConnector(d, p.Connector) != nil:
		return market.ErrEVSEBusy
	case d.tariff.Revision == 0 || d.tariff.Revision != p.Revision:
		return market.ErrTariffChanged
	case p.Expires <= l.now || p.Expires > satAdd(l.now, l.currentParam(market.ReserveMS)):
		return market.ErrTimestamp
	case p.MaxCost < tariffPrice(d.tariff, 0, 0), p.MaxCost < l.noShowFee(d, p.Expires):
		return market.ErrEscrow
	case l.sender().balance < p.MaxCost:
		return market.ErrFunds
	case l.atObjectLimit(l.tx.Sender):
		return market.ErrLimit
	}
	s := &session{
		id: deriveID("BFTMKT/session/v1", l.ownChainID, l.tx.Sender, l.tx.Nonce), station: d, connector: p.Connector,
		driver: l.tx.Sender, operator: d.owner, tariff: d.tariff, openPosition: l.appliedCount, maxCost: p.MaxCost,
		noShowFee: l.noShowFee(d, p.Expires),
	}
	l.sender().balance -= p.MaxCost
	l.sessions[s.id] = s
	l.setSessionState(s, market.SessionReserved, p.Expires)
	l.resultBody = s.id[:]
	return market.OK
}

// setSessionState sets a session's state and schedules the expiry of that state.
func (l *Ledger) setSessionState(s *session, state market.SessionState, until uint64) {
	l.cancelExpiry(s.deadline, market.ExpireSession, s.id)
	s.state, s.deadline = state, until
	l.scheduleExpiry(until, market.ExpireSession, s.id)
}

// isSentByStation reports whether the sender may report on behalf of the session's station.
func (l *Ledger) isSentByStation(s *session) bool {
	return l.tx.Sender == s.operator || l.sender().key == s.station.key && !s.station.revoked
}

func (l *Ledger) sessionStart(p *market.SessionStart) market.Code {
	s := l.sessions[p.Session]
	switch {
	case s == nil || s.state != market.SessionReserved || l.now >= s.deadline:
		return market.ErrSessionState
	case !l.isSentByStation(s):
		return market.ErrRole
	}
	s.start, s.noShowFee = *p, 0
	l.setSessionState(s, market.SessionActive,
		satAdd(satAdd(l.now, l.paramAt(market.SessionMS, s.openPosition)), l.paramAt(market.EVDispute, s.openPosition)))
	return market.OK
}

func (l *Ledger) sessionStop(p *market.SessionStop) market.Code {
	s := l.sessions[p.Session]
	if s == nil || s.state != market.SessionActive && s.state != market.SessionStopped || l.now >= s.deadline {
		return market.ErrSessionState
	}
	stopped, joint := s.state == market.SessionStopped, len(l.tx.Signatures) > 1
	confirms := stopped && l.tx.Sender == s.driver && *p == s.stop
	agreed := joint || confirms
	switch {
	case !l.isSentByStation(s) && !confirms, joint && l.tx.Signatures[1].Signer != s.driver:
		return market.ErrRole
	case stopped && !agreed:
		return market.ErrSessionState
	case p.MeterWh < s.start.MeterWh || p.Time < s.start.Time ||
		!agreed && p.Time > satAdd(s.start.Time, l.paramAt(market.SessionMS, s.openPosition)):
		return market.ErrMeter
	}
	s.stop = *p
	if agreed {
		l.endSession(s, market.SessionClosed)
	} else {
		l.setSessionState(s, market.SessionStopped, satAdd(l.now, l.paramAt(market.EVDispute, s.openPosition)))
	}
	return market.OK
}

func (l *Ledger) sessionExpire(p *market.SessionExpire) market.Code {
	s := l.sessions[p.Session]
	if s == nil || !s.isLive() || l.now < s.deadline {
		return market.ErrSessionState
	}
	l.expireSession(s)
	return market.OK
}

func (l *Ledger) expireSession(s *session) {
	switch {
	case s.occupiesConnector():
		l.endSession(s, market.SessionExpired)
	case s.isLive():
		l.endSession(s, market.SessionClosed)
	default:
		delete(l.sessions, s.id)
	}
}

// endSession pays the session's cost to the operator and refunds the rest to the driver.
func (l *Ledger) endSession(s *session, state market.SessionState) {
	if !s.station.isCheckedIn || s.station.owner != s.operator {
		s.noShowFee = 0
	}
	cost := s.noShowFee
	if state == market.SessionClosed {
		cost, _ = s.bill()
	}
	l.accounts[s.operator].balance += cost
	l.accounts[s.driver].balance += s.maxCost - cost
	l.cancelExpiry(s.deadline, market.ExpireSession, s.id)
	s.state, s.deadline = state, l.pruneTime()
	if l.budget.hasStarted {
		s.deadline = l.now
	}
	l.schedulePruning(l.pruneTime(), market.ExpireSession, s.id)
}
