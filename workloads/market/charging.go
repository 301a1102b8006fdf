// SPDX-License-Identifier: Apache-2.0

package market

import "github.com/edgebft/edgebft/internal/base/arith"

const hourMS = 3_600_000

// Price returns the cost of charging wh watt-hours in ms milliseconds. Each component is rounded up.
func (v *Tariff) Price(wh, ms uint64) uint64 {
	step := uint64(max(v.StepWh, 1))
	billed := mulSat(arith.MulDivUp(wh, 1, step), step)
	return max(addSat(addSat(arith.MulDivUp(billed, v.KwhPrice, 1000), arith.MulDivUp(ms, v.HourPrice, hourMS)), v.Flat), v.MinPrice)
}

func (s *State) tariffPut(p *TariffPut) Code {
	switch d := s.devices.get(p.Station); {
	case d == nil:
		return ErrDeviceUnknown
	case d.Owner != s.tx.Sender:
		return ErrNotOwner
	}
	old, _ := read(s.tariffs, p.Station)
	s.tariffs.put(p.Station, Tariff{old.Revision + 1, p.KwhPrice, p.StepWh, p.MinPrice, p.HourPrice, p.Flat})
	return OK
}

func (s *State) sessionReserve(p *SessionReserve) Code {
	driver, now := s.tx.Sender, s.Now()
	d, tariff := s.devices.get(p.Station), s.tariffs.get(p.Station)
	_, busy := s.SessionAt(p.Station, p.Connector)
	switch {
	case d == nil || !d.CheckedIn:
		return ErrNotCheckedIn
	case busy:
		return ErrEVSEBusy
	case tariff == nil || tariff.Revision != p.Revision:
		return ErrTariffChanged
	case p.Expires <= now || p.Expires-now > s.param(ReserveMS):
		return ErrTimestamp
	case p.MaxCost < max(tariff.Price(0, 0), s.noShowFee(tariff, p.Expires)):
		return ErrEscrow
	case s.accounts.get(driver).Balance < p.MaxCost:
		return ErrFunds
	case s.isAtOpenObjectLimit(driver):
		return ErrLimit
	}
	id := SessionID(s.config.currentChainID, driver, s.tx.Nonce)
	s.lockFunds(driver, PotSessions, p.MaxCost)
	v := s.sessions.put(id, Session{
		Station: p.Station, Connector: p.Connector, Driver: driver, Operator: d.Owner, Tariff: *tariff, Opened: s.Position(), State: SessionReserved, MaxCost: p.MaxCost,
		NoShowFee: s.noShowFee(tariff, p.Expires),
	})
	s.rescheduleExpiry(&v.Due, p.Expires, ExpireSession, id)
	s.appendResultID(id)
	return OK
}

// noShowFee is the price of holding a connector without charging: the tariff's time price, and at least HoldPrice.
func (s *State) noShowFee(t *Tariff, expires uint64) uint64 {
	if !s.usesRulesV5() {
		return 0
	}
	return max(arith.MulDivUp(s.msUntil(expires), t.HourPrice, hourMS), s.occupancyCost(s.msUntil(expires), s.Position()))
}

// occupiesConnector reports whether the session holds its connector.
func (v *Session) occupiesConnector() bool { return v.State <= SessionActive }

// sentByStation reports whether the sender is the session's operator or the session's station. A revoked station does
// not count.
func (s *State) sentByStation(v *Session) bool {
	d := s.devices.get(v.Station)
	return s.tx.Sender == v.Operator || !d.Revoked && s.accounts.get(s.tx.Sender).Key == d.Key
}

// sessionStart records that charging has begun. The driver's funds stay locked for the maximum session length plus the
// dispute window, so that a station that was offline can still report.
func (s *State) sessionStart(p *SessionStart) Code {
	v := s.sessions.get(p.Session)
	switch {
	case v == nil || v.State != SessionReserved || s.Now() >= v.Due:
		return ErrSessionState
	case !s.sentByStation(v):
		return ErrRole
	}
	v = s.sessions.mut(p.Session)
	v.State, v.StartWh, v.StartTime, v.NoShowFee = SessionActive, p.MeterWh, p.Time, 0
	s.rescheduleExpiry(&v.Due, addSat(s.Now(), addSat(s.paramAt(SessionMS, v.Opened), s.paramAt(EVDispute, v.Opened))), ExpireSession, p.Session)
	return OK
}

func (s *State) sessionStop(p *SessionStop) Code {
	v := s.sessions.get(p.Session)
	if v == nil || v.State != SessionActive && v.State != SessionStopped || s.Now() >= v.Due {
		return ErrSessionState
	}
	other, stopped := s.signerWithRole(RoleCounterparty), v.State == SessionStopped
	confirms := stopped && s.tx.Sender == v.Driver && p.MeterWh == v.StopWh && p.Time == v.StopTime && p.RecordHash == v.RecordHash
	agreed := confirms || other == v.Driver
	switch {
	case !confirms && !s.sentByStation(v), other != 0 && other != v.Driver:
		return ErrRole
	case stopped && !agreed:
		return ErrSessionState
	case p.MeterWh < v.StartWh || p.Time < v.StartTime || !agreed && p.Time-v.StartTime > s.paramAt(SessionMS, v.Opened):
		return ErrMeter
	}
	next := *v
	next.State, next.StopWh, next.StopTime, next.RecordHash = SessionStopped, p.MeterWh, p.Time, p.RecordHash
	price := v.Tariff.Price(p.MeterWh-v.StartWh, p.Time-v.StartTime)
	next.Cost, next.Overrun = min(price, v.MaxCost), price-min(price, v.MaxCost)
	v = s.sessions.replace(p.Session, next)
	if agreed {
		s.endSession(p.Session)
	} else {
		s.rescheduleExpiry(&v.Due, addSat(s.Now(), s.paramAt(EVDispute, v.Opened)), ExpireSession, p.Session)
	}
	return OK
}

func (s *State) sessionExpire(p *SessionExpire) Code {
	if v := s.sessions.get(p.Session); v == nil || v.State >= SessionClosed || s.Now() < v.Due {
		return ErrSessionState
	}
	s.endSession(p.Session)
	return OK
}

// endSession pays the cost reported by SessionStop, or the fee for an unused reservation, and refunds the rest.
func (s *State) endSession(id ID) {
	next := *s.sessions.get(id)
	if next.State == SessionStopped {
		next.State = SessionClosed
	} else {
		next.State = SessionExpired
	}
	if d := s.devices.get(next.Station); !d.CheckedIn || d.Owner != next.Operator { // the driver may have been turned away
		next.NoShowFee = 0
	}
	v := s.sessions.replace(id, next)
	s.unlockFunds(v.Driver, PotSessions, v.MaxCost, v.Operator, v.Cost+v.NoShowFee)
	s.scheduleTier2Pruning(&v.Due, ExpireSession, id)
}

// onSessionDeadline handles a session's entry in the expiry queue: it ends a live session, and prunes a session that
// has already ended.
func (s *State) onSessionDeadline(id ID) {
	switch v := s.sessions.get(id); {
	case v == nil:
	case v.State < SessionClosed:
		s.endSession(id)
	default:
		s.sessions.del(id)
	}
}
